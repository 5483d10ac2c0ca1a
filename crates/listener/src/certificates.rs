//! Several certificates on one address: chosen by the host name that a client asks for (SNI), and
//! loaded again when their files change.

use std::sync::Arc;

use rustls::ServerConfig;
use rustls::client::verify_server_name;
use rustls::pki_types::ServerName;
use rustls::server::{ClientHello, ParsedCertificate, ResolvesServerCert};
use rustls::sign::CertifiedKey;

use super::reloading::ReloadingTls;
use super::tls::{TlsError, TlsOptions};

/// Certificates that follow their files: handshakes after a change get the new ones.
#[derive(Debug)]
pub struct CertificateStore(ReloadingTls<ServerConfig>);

impl CertificateStore {
    /// Loads certificates. `protocols` are offered to clients (ALPN), the preferred one first.
    ///
    /// # Errors
    /// If a file cannot be read, or a certificate and its key do not work together.
    pub fn open(files: &[TlsOptions], protocols: &[&str]) -> Result<Self, TlsError> {
        let protocols: Vec<Vec<u8>> = protocols.iter().map(|name| name.as_bytes().to_vec()).collect();
        let paths = files.iter().flat_map(|tls| [tls.cert.clone(), tls.key.clone()]).collect();
        let files = files.to_vec();
        ReloadingTls::open(paths, move || load(&files, &protocols)).map(Self)
    }

    /// The configuration for the next handshake.
    pub fn config(&self) -> Arc<ServerConfig> {
        self.0.current()
    }

    /// A configuration for servers that take one for good. Each handshake gets the current
    /// certificate.
    pub fn server_config(self: &Arc<Self>) -> ServerConfig {
        let mut config = ServerConfig::clone(&self.config());
        config.cert_resolver = Arc::clone(self) as Arc<dyn ResolvesServerCert>;
        config
    }
}

impl ResolvesServerCert for CertificateStore {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.config().cert_resolver.resolve(hello)
    }
}

fn load(files: &[TlsOptions], protocols: &[Vec<u8>]) -> Result<ServerConfig, TlsError> {
    let keys = files.iter().map(|tls| tls.certified_key().map(Arc::new)).collect::<Result<_, _>>()?;
    let builder = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let builder = builder.with_safe_default_protocol_versions().map_err(TlsError::Pair)?;
    let mut config = builder.with_no_client_auth().with_cert_resolver(Arc::new(ByName(keys)));
    config.alpn_protocols = protocols.to_vec();
    Ok(config)
}

/// Chooses the first certificate that is valid for a name, or the first of all.
#[derive(Debug)]
struct ByName(Vec<Arc<CertifiedKey>>);

impl ResolvesServerCert for ByName {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let name = hello.server_name().and_then(|name| ServerName::try_from(name).ok());
        let valid = |key: &&Arc<CertifiedKey>| {
            let parsed = key.end_entity_cert().and_then(ParsedCertificate::try_from);
            name.as_ref()
                .zip(parsed.ok())
                .is_some_and(|(name, parsed)| verify_server_name(&parsed, name).is_ok())
        };
        self.0.iter().find(valid).or(self.0.first()).cloned()
    }
}
