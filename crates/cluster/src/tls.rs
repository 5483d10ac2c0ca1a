//! TLS 1.3 between nodes: each has a certificate of the cluster's own authority, for its name.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use listener::{ReloadingTls, TlsError, TlsOptions};
use parking_lot::Mutex;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::ring;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::sign::SingleCertAndKey;
use rustls::version::TLS13;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::options::ClusterTls;

/// A name in the certificates of all nodes. A new node knows only the address of the others.
pub const NODE_NAME: &str = "node.helios-cluster";

/// Time between warnings of failed handshakes.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// The TLS client and server of a node. Both are reloaded when their files change.
pub(crate) struct NodeTls {
    sides: ReloadingTls<(TlsConnector, TlsAcceptor)>,
    warned: Mutex<Option<Instant>>,
}

impl NodeTls {
    /// Loads the files. `None` if TLS is off.
    pub(crate) fn open(tls: &ClusterTls) -> Result<Option<Arc<Self>>, TlsError> {
        if !tls.enabled() {
            return Ok(None);
        }
        let (files, tls) = (vec![tls.ca.clone(), tls.cert.clone(), tls.key.clone()], tls.clone());
        let load = move || Ok((Arc::new(client(&tls)?).into(), Arc::new(server(&tls)?).into()));
        Ok(Some(Arc::new(Self { sides: ReloadingTls::open(files, load)?, warned: Mutex::default() })))
    }

    pub(crate) fn connector(&self) -> TlsConnector {
        self.sides.current().0.clone()
    }

    pub(crate) fn acceptor(&self) -> TlsAcceptor {
        self.sides.current().1.clone()
    }

    /// Logs a failure to connect if TLS is its cause. Open connections outlast their certificates,
    /// so nothing else shows an expired one before the next election.
    pub(crate) fn report(&self, address: &str, error: &io::Error) {
        let is_of_tls = matches!(error.get_ref(), Some(cause) if cause.is::<rustls::Error>());
        let mut warned = self.warned.lock();
        if is_of_tls && warned.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
            *warned = Some(Instant::now());
            tracing::warn!(address, %error, "the TLS handshake with a node has failed: check cluster.tls on both");
        }
    }
}

impl ClusterTls {
    /// Loads the files, and verifies the certificate as another node with this authority would.
    ///
    /// # Errors
    /// If a file cannot be used, or the certificate is expired, of another authority, or not one
    /// of a node.
    pub fn verify(&self) -> Result<(), TlsError> {
        let chain = self.identity().certified_key()?.cert;
        let (own, intermediates) = chain.split_first().ok_or_else(|| TlsError::Empty(self.cert.clone()))?;
        let now = UnixTime::now();
        let as_server = server_verifier(self)?.verify_server_cert(own, intermediates, &node_name(), &[], now);
        let as_client = client_verifier(self)?.verify_client_cert(own, intermediates, now);
        let untrusted = |source| TlsError::Untrusted { cert: self.cert.clone(), ca: self.ca.clone(), source };
        as_server.and(as_client).map(drop).map_err(untrusted)
    }

    /// Returns the files of this node's certificate and key.
    pub fn identity(&self) -> TlsOptions {
        TlsOptions { cert: self.cert.clone(), key: self.key.clone() }
    }
}

pub(crate) fn node_name() -> ServerName<'static> {
    #[expect(clippy::unwrap_used, reason = "the constant is a valid name")]
    ServerName::try_from(NODE_NAME).unwrap()
}

fn authority(tls: &ClusterTls) -> Result<Arc<RootCertStore>, TlsError> {
    let wrong = |source| TlsError::File { path: tls.ca.clone(), what: "certificate", source };
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_file_iter(&tls.ca).map_err(wrong)? {
        roots.add(certificate.map_err(wrong)?).map_err(TlsError::Pair)?;
    }
    if roots.is_empty() { Err(TlsError::Empty(tls.ca.clone())) } else { Ok(Arc::new(roots)) }
}

fn own(tls: &ClusterTls) -> Result<Arc<SingleCertAndKey>, TlsError> {
    Ok(Arc::new(SingleCertAndKey::from(tls.identity().certified_key()?)))
}

fn server_verifier(tls: &ClusterTls) -> Result<Arc<WebPkiServerVerifier>, TlsError> {
    let verifier =
        WebPkiServerVerifier::builder_with_provider(authority(tls)?, ring::default_provider().into());
    verifier.build().map_err(|error| TlsError::Pair(rustls::Error::General(error.to_string())))
}

fn client_verifier(tls: &ClusterTls) -> Result<Arc<dyn ClientCertVerifier>, TlsError> {
    let verifier =
        WebPkiClientVerifier::builder_with_provider(authority(tls)?, ring::default_provider().into());
    verifier.build().map_err(|error| TlsError::Pair(rustls::Error::General(error.to_string())))
}

/// For connections to other nodes.
fn client(tls: &ClusterTls) -> Result<ClientConfig, TlsError> {
    let provider = Arc::new(ring::default_provider());
    let builder = ClientConfig::builder_with_provider(provider).with_protocol_versions(&[&TLS13]);
    let builder = builder.map_err(TlsError::Pair)?.with_webpki_verifier(server_verifier(tls)?);
    Ok(builder.with_client_cert_resolver(own(tls)?))
}

/// For connections of other nodes.
fn server(tls: &ClusterTls) -> Result<ServerConfig, TlsError> {
    let provider = Arc::new(ring::default_provider());
    let builder = ServerConfig::builder_with_provider(provider).with_protocol_versions(&[&TLS13]);
    let builder = builder.map_err(TlsError::Pair)?.with_client_cert_verifier(client_verifier(tls)?);
    Ok(builder.with_cert_resolver(own(tls)?))
}
