//! Calls one HTTP endpoint from inside the program, as the proxy calls backends: connections are
//! used again, names are resolved when they expire, and a circuit breaker spares an endpoint that
//! fails.

use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use base::Bulkhead;
use bytes::{Bytes, BytesMut};
use http::header::{CONTENT_TYPE, HOST, HeaderName, HeaderValue};
use http::uri::Scheme;
use http::{Request, Uri};
use http_body::Body;
use prometheus::Registry;
use thiserror::Error;
use tokio::runtime::{Builder, Handle};
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::body::RequestBody;
use crate::config::{Backend, HealthCheck, UpstreamTls};
use crate::endpoint::{BackendEndpoint, RequestOutcome};
use crate::health::{Availability, FailureOptions, probe};
use crate::http1::{BodyLength, write_request};
use crate::metrics::ProxyMetrics;
use crate::upstream::{
    BackendConnection, Connector, Exchange, IdleConnections, OutgoingRequest, UpstreamFailure, follow_name,
    resolver,
};

/// An HTTP endpoint that is called with JSON. Clones share its connections.
#[derive(Clone, Debug)]
pub struct HttpCaller(Arc<Caller>);

#[derive(Debug)]
struct Caller {
    endpoint: Arc<BackendEndpoint>,
    url: Uri,
    /// The runtime that all connections belong to. Callers may have runtimes that end.
    background: Handle,
    /// Calls beyond these wait: thousands of sessions may end at once.
    turns: Semaphore,
    /// Fair queueing: one call of each client waits for a turn, and one of each of its sessions for
    /// that place.
    waiting: Bulkhead,
}

/// One call of an [`HttpCaller`].
pub struct HttpCall {
    /// The body of the request, in JSON.
    pub body: Bytes,
    /// Its headers, besides those of the host and the body.
    pub headers: Vec<(HeaderName, HeaderValue)>,
    /// How long the endpoint may take, once it is the turn of this call.
    pub timeout: Duration,
    /// Who has caused it, such as a user. Clients take turns, however many calls each has.
    pub client: String,
    /// The session that has caused it. Those of one client take turns too.
    pub session: String,
    /// Ends the wait for its turn. A call that has begun goes on.
    pub cancelled: CancellationToken,
    /// Asked at its turn: if it says so, the call is not sent.
    pub is_fenced: Box<dyn FnOnce() -> bool + Send>,
}

impl fmt::Debug for HttpCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HttpCall").field("client", &self.client).finish_non_exhaustive()
    }
}

/// Why a call has no response.
#[derive(Debug, Error)]
pub enum HttpCallError {
    /// The URL cannot be used. It is not quoted: its query may be a secret.
    #[error("the URL cannot be called: {problem}")]
    Url {
        /// What is wrong with it.
        problem: String,
    },
    /// The endpoint has failed several times in a row and is left alone for a while.
    #[error("the endpoint has failed several times and is not called for a while")]
    Unavailable,
    /// It was not called: the caller has given up before its turn.
    #[error("the call was cancelled before its turn")]
    Cancelled,
    /// It has not answered.
    #[error("the endpoint has failed: {0}")]
    Failed(String),
    /// It has not answered in time.
    #[error("the endpoint has not answered within {0:?}")]
    Timeout(Duration),
}

/// Calls at the same time.
const CALLS_MAX: usize = 128;

/// The longest response.
const RESPONSE_MAX: usize = 1 << 20;

/// How often a call looks whether the name of the endpoint is resolved.
const RESOLVING: Duration = Duration::from_millis(10);

/// How often time passes for the circuit breaker.
const STEP: Duration = Duration::from_millis(250);

/// How long the circuit stays open. Its checks only connect, so they say little.
const COOLDOWN: Duration = Duration::from_secs(5);

impl HttpCaller {
    /// Prepares calls of a URL such as `https://app.example/hooks`.
    ///
    /// # Errors
    /// If the URL cannot be used, or its thread cannot be started.
    pub fn new(url: &str) -> Result<Self, HttpCallError> {
        let wrong = |problem: String| HttpCallError::Url { problem };
        let parsed: Uri = url.parse().map_err(|error: http::uri::InvalidUri| wrong(error.to_string()))?;
        let tls = match parsed.scheme() {
            Some(scheme) if *scheme == Scheme::HTTP => None,
            Some(scheme) if *scheme == Scheme::HTTPS => Some(UpstreamTls::default()),
            _ => return Err(wrong("it must begin with http:// or https://".into())),
        };
        let host = parsed.host().unwrap_or_default();
        let port = parsed.port_u16().unwrap_or(if tls.is_some() { 443 } else { 80 });
        let health = HealthCheck { path: String::new(), ..HealthCheck::default() };
        let backend = Backend { tls, health, ..Backend::new(format!("{host}:{port}")) };
        let connector = Connector::new(&backend).map_err(wrong)?;
        connector.load_tls().map_err(wrong)?;
        let metrics = ProxyMetrics::new(&Registry::new()).map_err(|error| wrong(error.to_string()))?;
        let failures = FailureOptions {
            cooldown: base::DurationOption::secs(COOLDOWN.as_secs()),
            ..FailureOptions::default()
        };
        let endpoint = Arc::new(BackendEndpoint::new(
            ("hooks", &backend),
            (&failures, true),
            connector,
            IdleConnections::new(1),
            metrics.backend("hooks"),
            &Arc::default(),
        ));
        let resolver = Arc::new(resolver(&[]).map_err(|error| wrong(error.to_string()))?);
        let runtime =
            Builder::new_current_thread().enable_all().build().map_err(|error| wrong(error.to_string()))?;
        let background = runtime.handle().clone();
        let watched = Arc::clone(&endpoint);
        let work = move || runtime.block_on(watch(watched, resolver));
        thread::Builder::new()
            .name("http-caller".into())
            .spawn(work)
            .map_err(|error| wrong(error.to_string()))?;
        let (turns, waiting) = (Semaphore::new(CALLS_MAX), Bulkhead::new(1));
        Ok(Self(Arc::new(Caller { endpoint, url: parsed, background, turns, waiting })))
    }

    /// Posts JSON and returns the status and the body of the response.
    ///
    /// # Errors
    /// If there is no response in time.
    pub async fn post(&self, call: HttpCall) -> Result<(u16, Vec<u8>), HttpCallError> {
        self.spawn(call).await.unwrap_or_else(|error| Err(HttpCallError::Failed(error.to_string())))
    }

    /// Calls on the runtime of the connections, and to the end even if nobody waits any more. No
    /// `async fn`: those are compiled again by each crate that awaits them.
    fn spawn(&self, call: HttpCall) -> JoinHandle<Result<(u16, Vec<u8>), HttpCallError>> {
        let HttpCall { body, headers, timeout, client, session, cancelled, is_fenced } = call;
        let caller = Arc::clone(&self.0);
        self.0.background.spawn(async move {
            let turn = async {
                let _of_session = caller.waiting.acquire((&client, Some(&session))).await;
                let _of_client = caller.waiting.acquire((&client, None::<&String>)).await;
                caller.turns.acquire().await
            };
            let _turn = tokio::select! {
                biased;
                turn = turn => turn,
                () = cancelled.cancelled() => return Err(HttpCallError::Cancelled),
            };
            if is_fenced() {
                return Err(HttpCallError::Cancelled);
            }
            caller.call(body, headers, timeout).await
        })
    }
}

impl Caller {
    async fn call(
        &self,
        body: Bytes,
        headers: Vec<(HeaderName, HeaderValue)>,
        limit: Duration,
    ) -> Result<(u16, Vec<u8>), HttpCallError> {
        let endpoint = &self.endpoint;
        let closed = matches!(endpoint.availability(), Availability::Open | Availability::Down);
        let mut permit = endpoint.admit(false).filter(|_| !closed).ok_or(HttpCallError::Unavailable)?;
        let started = Instant::now();
        let answered = match tokio::time::timeout(limit, self.exchange(body, headers)).await {
            Ok(answered) => answered.map_err(|failure| HttpCallError::Failed(failure.to_string())),
            Err(_) => Err(HttpCallError::Timeout(limit)),
        };
        permit.report(match &answered {
            Ok((status, _)) => {
                RequestOutcome::Responded { took: Some(started.elapsed()), server_error: *status >= 500 }
            }
            Err(_) => RequestOutcome::Failed,
        });
        answered
    }

    async fn exchange(
        &self,
        body: Bytes,
        headers: Vec<(HeaderName, HeaderValue)>,
    ) -> Result<(u16, Vec<u8>), UpstreamFailure> {
        let endpoint = &self.endpoint;
        while endpoint.connector.addresses.load().is_empty() {
            tokio::time::sleep(RESOLVING).await;
        }
        let connection = match endpoint.idle.take(0, false) {
            Some(connection) => connection,
            None => {
                BackendConnection::new(Instant::now(), endpoint.connector.connect(COOLDOWN, false).await?)
            }
        };
        let mut parts = Request::post(self.url.path_and_query().map_or("/", |path| path.as_str()))
            .header(CONTENT_TYPE, "application/json")
            .header(HOST, self.url.authority().map_or("", |host| host.as_str()))
            .body(())
            .map_or_else(|_| Request::new(()).into_parts().0, |request| request.into_parts().0);
        parts.headers.extend(headers);
        let length = BodyLength::Known(body.len() as u64);
        let mut head = BytesMut::new();
        write_request(&mut head, &parts, length, &endpoint.server.address);
        let request = OutgoingRequest { method: parts.method, head, length, body: RequestBody::text(body) };
        let mut exchange = Exchange::new(connection, Some((Arc::clone(endpoint), 0)), request);
        let head = poll_fn(|cx| exchange.poll_head(cx, &mut |_| {})).await?;
        let mut text = Vec::new();
        while let Some(frame) = poll_fn(|cx| Pin::new(&mut exchange).poll_frame(cx)).await {
            text.extend_from_slice(frame?.data_ref().map_or(&[], |data| &data[..]));
            if text.len() > RESPONSE_MAX {
                return Err(crate::http1::BadMessage::new("it is longer than 1 MiB").into());
            }
        }
        Ok((head.parts.status.as_u16(), text))
    }
}

impl Drop for Caller {
    fn drop(&mut self) {
        self.endpoint.retired.cancel();
    }
}

/// Looks after an endpoint until it is retired.
async fn watch(endpoint: Arc<BackendEndpoint>, resolver: Arc<crate::upstream::Resolver>) {
    tokio::spawn(follow_name(Arc::clone(&endpoint), resolver));
    tokio::spawn(probe(Arc::clone(&endpoint)));
    while !endpoint.retired.is_cancelled() {
        endpoint.tick();
        endpoint.idle.close_old();
        tokio::time::sleep(STEP).await;
    }
}
