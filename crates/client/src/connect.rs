//! The WebSocket handshake of a client.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rustls::pki_types::pem;
use thiserror::Error;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::{sleep, timeout};
use tokio_tungstenite::tungstenite::client::{IntoClientRequest, uri_mode};
use tokio_tungstenite::tungstenite::http::header::{
    AUTHORIZATION, HeaderName, ORIGIN, SEC_WEBSOCKET_PROTOCOL,
};
use tokio_tungstenite::tungstenite::http::{HeaderMap, HeaderValue, StatusCode, Uri};
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::tungstenite::stream::Mode;
use tokio_tungstenite::tungstenite::{self};
use tokio_tungstenite::{Connector, MaybeTlsStream, WebSocketStream, client_async_tls_with_config};

use super::heartbeat::WatchedStream;
use super::{ClientError, authority};
use base::race_attempts;
use protocol::{Dialect, SUBPROTOCOL_JSON, SUBPROTOCOL_MSGPACK, SUBPROTOCOL_RESUME};

pub(super) type Socket = WebSocketStream<MaybeTlsStream<WatchedStream>>;

/// The library zeroes its read buffer before each read. Its default of 128 KiB is more than a
/// gigabyte for 10,000 clients.
const READ_BYTES: usize = 16 * 1024;

/// Connection options.
#[derive(Clone, Debug)]
pub struct ClientOptions {
    /// The access token or API key that authenticates the client, sent in a header of the
    /// handshake.
    pub credential: Option<Credential>,
    /// Requests the MessagePack codec.
    pub msgpack: bool,
    /// Requests no protocol extensions, as existing clients do. Excludes `msgpack`.
    pub plain: bool,
    /// Resumes a session.
    pub resume: Option<Resume>,
    /// A PEM file with certificates to trust instead of those of the system.
    pub ca: Option<PathBuf>,
    /// The `Origin` header that a browser would send.
    pub origin: Option<String>,
    /// The time limit for the handshake and for each message.
    pub timeout: Duration,
}

/// An access token or an API key. `Debug` does not reveal it.
#[derive(Clone, PartialEq, Eq)]
pub struct Credential(pub String);

impl fmt::Debug for Credential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Credential")
    }
}

/// What is needed to resume a session.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Resume {
    /// The session token from `starling:state`.
    pub token: String,
    /// The number of the last message that was handled. Without it, the server replays everything
    /// that it has stored.
    pub position: Option<u64>,
    /// Distinguishes this client from others with the same token. It must be random and secret.
    pub instance: Option<String>,
    /// The number of this client's connection attempt: a delayed attempt does not replace a later
    /// one.
    pub attempt: u64,
    /// The position of the last handled publication of each topic.
    pub topics: Option<BTreeMap<String, String>>,
    /// Where the token is sent. Clients without extensions can only use the URL.
    pub way: TokenPlacement,
    /// An additional access token, sent in the first message.
    pub access_token: Option<String>,
}

impl fmt::Debug for Resume {
    /// Hides the token, which is as good as a password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Resume")
            .field("way", &self.way)
            .field("position", &self.position)
            .finish_non_exhaustive()
    }
}

/// Where the session token is sent.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum TokenPlacement {
    /// In the first message.
    #[default]
    Message,
    /// In the `Authorization` header.
    Header,
    /// In the URL, as `?recover=`.
    Url,
}

impl Default for ClientOptions {
    fn default() -> Self {
        Self {
            credential: None,
            msgpack: false,
            plain: false,
            resume: None,
            ca: None,
            origin: None,
            timeout: Duration::from_secs(30),
        }
    }
}

/// Why connecting failed.
#[derive(Debug, Error)]
pub enum ConnectError {
    /// The URL is invalid or the server cannot be reached.
    #[error("cannot connect to {url}")]
    Unreachable {
        /// The URL.
        url: String,
        /// The cause.
        #[source]
        source: Box<tungstenite::Error>,
    },
    /// The server rejected the handshake.
    #[error("the server rejected the connection with status {status}: {text}")]
    Refused {
        /// The HTTP status.
        status: StatusCode,
        /// The response headers.
        headers: Box<HeaderMap>,
        /// The response body, or its `error.message` if it is a JSON error.
        text: String,
    },
    /// The message that resumes the session could not be sent.
    #[error("the session cannot be resumed")]
    Resume(#[source] Box<ClientError>),
    /// The handshake took too long.
    #[error("the server did not answer within {0:?}")]
    Timeout(Duration),
    /// The file of trusted certificates is not usable.
    #[error("{} contains no usable certificate", path.display())]
    Authority {
        /// The file.
        path: PathBuf,
        /// The cause.
        #[source]
        source: AuthorityError,
    },
}

/// Why a file of trusted certificates is not usable.
#[derive(Debug, Error)]
pub enum AuthorityError {
    /// It is not a valid PEM file.
    #[error(transparent)]
    Pem(#[from] pem::Error),
    /// A certificate in it is invalid.
    #[error(transparent)]
    Tls(#[from] rustls::Error),
}

pub(super) async fn connect(url: &str, options: &ClientOptions) -> Result<(Socket, Dialect), ConnectError> {
    let unreachable = |source: tungstenite::Error| match source {
        tungstenite::Error::Http(answer) => {
            let text = answer.body().as_deref().map(String::from_utf8_lossy).unwrap_or_default();
            // A refusal before the handshake was read has the error envelope of the REST API.
            let envelope: serde_json::Value = serde_json::from_str(&text).unwrap_or_default();
            let text = envelope["error"]["message"].as_str().unwrap_or(text.trim_end()).to_owned();
            let status = answer.status();
            ConnectError::Refused { status, headers: Box::new(answer.headers().clone()), text }
        }
        other => ConnectError::Unreachable { url: url.to_owned(), source: Box::new(other) },
    };
    let resume = options.resume.as_ref();
    let way = |wanted: TokenPlacement| resume.filter(|resume| resume.way == wanted);
    let with_token = way(TokenPlacement::Url).map(|resume| {
        let joint = if url.contains('?') { '&' } else { '?' };
        format!("{url}{joint}recover={}", resume.token)
    });
    let mut request = with_token.as_deref().unwrap_or(url).into_client_request().map_err(unreachable)?;
    let headers = request.headers_mut();
    if !options.plain {
        let codec = if options.msgpack { SUBPROTOCOL_MSGPACK } else { SUBPROTOCOL_JSON };
        let wanted = match way(TokenPlacement::Message) {
            Some(_) => format!("{codec}, {SUBPROTOCOL_RESUME}"),
            None => codec.to_owned(),
        };
        put(headers, SEC_WEBSOCKET_PROTOCOL, &wanted);
    }
    if let Some(resume) = way(TokenPlacement::Header) {
        put(headers, AUTHORIZATION, &format!("Bearer {}", resume.token));
        if let Some(position) = resume.position {
            put(headers, HeaderName::from_static("starling-position"), &position.to_string());
        }
        if let Some(instance) = &resume.instance {
            put(headers, HeaderName::from_static("starling-instance"), instance);
            put(headers, HeaderName::from_static("starling-attempt"), &resume.attempt.to_string());
        }
    }
    match &options.credential {
        Some(Credential(key)) if key.starts_with("hk_") => {
            put(headers, HeaderName::from_static("x-api-key"), key);
        }
        Some(Credential(token)) => put(headers, AUTHORIZATION, &format!("Bearer {token}")),
        None => {}
    }
    if let Some(origin) = options.origin.as_deref().and_then(|origin| HeaderValue::from_str(origin).ok()) {
        headers.insert(ORIGIN, origin);
    }
    let connector = options.ca.as_deref().map(trusting).transpose()?;
    let config = WebSocketConfig::default().read_buffer_size(READ_BYTES);
    let connecting = async {
        let stream = dial(request.uri()).await?;
        client_async_tls_with_config(request, stream, Some(config), connector).await
    };
    let connected = timeout(options.timeout, connecting).await;
    let (socket, answer) =
        connected.map_err(|_| ConnectError::Timeout(options.timeout))?.map_err(unreachable)?;
    let chosen = answer.headers().get(SEC_WEBSOCKET_PROTOCOL).and_then(|name| name.to_str().ok());
    Ok((socket, chosen.and_then(Dialect::of_subprotocol).unwrap_or(Dialect::LEGACY)))
}

async fn dial(uri: &Uri) -> Result<WatchedStream, tungstenite::Error> {
    let port = uri.port_u16().unwrap_or(if matches!(uri_mode(uri)?, Mode::Tls) { 443 } else { 80 });
    let addresses = lookup_host(format!("{}:{port}", uri.host().unwrap_or_default())).await?;
    let tcp = race_attempts(addresses.map(TcpStream::connect), sleep).await;
    let tcp = tcp.ok_or_else(|| std::io::Error::other("the name has no address"))??;
    tcp.set_nodelay(true)?;
    Ok(WatchedStream::new(tcp))
}

/// Sets a header. Values that are not valid in a header are left out, and the server reports them
/// as missing.
fn put(headers: &mut HeaderMap, name: HeaderName, value: &str) {
    if let Ok(value) = HeaderValue::from_str(value) {
        headers.insert(name, value);
    }
}

fn trusting(path: &Path) -> Result<Connector, ConnectError> {
    let config = authority::trusting(path);
    let config = config.map_err(|source| ConnectError::Authority { path: path.to_owned(), source })?;
    Ok(Connector::Rustls(Arc::new(config)))
}
