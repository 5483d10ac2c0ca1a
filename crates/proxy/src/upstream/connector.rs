//! Opens connections to a backend.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use arc_swap::ArcSwap;
use base::race_attempts;
use listener::ReloadingTls;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;

use super::UpstreamFailure;
use crate::config::{Backend, UpstreamTls};
use crate::io::ProxyTransport;

/// The addresses of a backend, and TLS if it has it.
pub(crate) struct Connector {
    /// Several if its name has several. Empty until the name was resolved.
    pub(crate) addresses: ArcSwap<Vec<SocketAddr>>,
    next: AtomicUsize,
    tls: Option<BackendTls>,
}

/// The TLS settings of a backend. Its certificate authorities are read until that succeeds, and
/// again when their file has changed.
struct BackendTls {
    options: UpstreamTls,
    host: String,
    loaded: OnceLock<ReloadingTls<ClientTls, String>>,
}

/// TLS to a backend. It must be known before which version of HTTP will be spoken.
struct ClientTls {
    http1: TlsConnector,
    http2: TlsConnector,
    name: ServerName<'static>,
}

impl std::fmt::Debug for Connector {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Connector({:?})", self.addresses.load())
    }
}

/// Too many open files, in the system and in the process: the same numbers on Linux and macOS.
const ENFILE: i32 = 23;
const EMFILE: i32 = 24;

impl Connector {
    /// # Errors
    /// If its address is invalid.
    pub(crate) fn new(backend: &Backend) -> Result<Self, String> {
        let (host, port) = backend.host_and_port().ok_or("the address is invalid")?;
        let literal = host.parse::<IpAddr>().ok().map(|address| SocketAddr::new(address, port));
        let tls = |options| BackendTls { options, host: host.to_owned(), loaded: OnceLock::new() };
        let tls = backend.tls.clone().map(tls);
        let addresses = ArcSwap::from_pointee(literal.into_iter().collect());
        Ok(Self { addresses, next: AtomicUsize::new(0), tls })
    }

    /// Reads the files of its TLS settings, if it has some.
    ///
    /// # Errors
    /// What is wrong with these settings. Connections fail as long as it is.
    pub(crate) fn load_tls(&self) -> Result<(), String> {
        self.tls.as_ref().map_or(Ok(()), |tls| tls.load().map(drop))
    }

    /// Connects to the first address that accepts (Happy Eyeballs), beginning with another one each
    /// time. `limit` is for each address.
    pub(crate) async fn connect(
        &self,
        limit: Duration,
        http2: bool,
    ) -> Result<ProxyTransport, UpstreamFailure> {
        let addresses = self.addresses.load_full();
        let start = self.next.fetch_add(1, Ordering::Relaxed);
        let attempt = |turn: usize| {
            let opened = timeout(limit, self.open(addresses[(start + turn) % addresses.len()], http2));
            async move { opened.await.unwrap_or(Err(UpstreamFailure::ConnectTimeout(limit))) }
        };
        let raced = race_attempts((0..addresses.len()).map(attempt), sleep).await;
        raced.unwrap_or(Err(UpstreamFailure::Unresolved))
    }

    async fn open(&self, address: SocketAddr, http2: bool) -> Result<ProxyTransport, UpstreamFailure> {
        let stream = TcpStream::connect(address).await.map_err(|error| match error.raw_os_error() {
            Some(ENFILE | EMFILE) => UpstreamFailure::Exhausted,
            _ => UpstreamFailure::Connect(error),
        })?;
        if !listener::leaves_descriptors(&stream) {
            return Err(UpstreamFailure::Exhausted);
        }
        stream.set_nodelay(true).map_err(UpstreamFailure::Connect)?;
        // A stream of events may be silent for long, and so is a dead machine.
        listener::set_keepalive(&stream).map_err(UpstreamFailure::Connect)?;
        match &self.tls {
            None => Ok(ProxyTransport::Tcp(stream)),
            Some(tls) => {
                let tls = tls.load().map_err(UpstreamFailure::TlsSettings)?;
                let connector = if http2 { &tls.http2 } else { &tls.http1 };
                let stream =
                    connector.connect(tls.name.clone(), stream).await.map_err(UpstreamFailure::Tls)?;
                Ok(ProxyTransport::Tls(Box::new(stream.into())))
            }
        }
    }
}

impl BackendTls {
    fn load(&self) -> Result<Arc<ClientTls>, String> {
        if let Some(loaded) = self.loaded.get() {
            return Ok(loaded.current());
        }
        let (options, host) = (self.options.clone(), self.host.clone());
        let loaded = ReloadingTls::open(vec![options.ca.clone()], move || client_tls(&options, &host))?;
        Ok(self.loaded.get_or_init(|| loaded).current())
    }
}

fn client_tls(options: &UpstreamTls, host: &str) -> Result<ClientTls, String> {
    let name = if options.name.is_empty() { host } else { &options.name };
    let name =
        ServerName::try_from(name.to_owned()).map_err(|_| format!("\"{name}\" is not a name for TLS"))?;
    let mut roots = RootCertStore::empty();
    for certificate in authorities(&options.ca)? {
        // The system may list some that are not understood.
        let _ = roots.add(certificate);
    }
    if roots.is_empty() {
        return Err("there is no certificate authority to trust: set tls.ca".into());
    }
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let config = config.map_err(|error| error.to_string())?.with_root_certificates(roots);
    let config = config.with_no_client_auth();
    let speaking = |protocol: &[u8]| {
        let mut config = config.clone();
        config.alpn_protocols = vec![protocol.to_vec()];
        TlsConnector::from(Arc::new(config))
    };
    Ok(ClientTls { http1: speaking(b"http/1.1"), http2: speaking(b"h2"), name })
}

/// The certificates of a PEM file, or those that the system trusts.
fn authorities(file: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    if file.as_os_str().is_empty() {
        return Ok(rustls_native_certs::load_native_certs().certs);
    }
    let read = CertificateDer::pem_file_iter(file).and_then(Iterator::collect);
    read.map_err(|error| {
        format!("{} cannot be read as a PEM file with certificates: {error}", file.display())
    })
}
