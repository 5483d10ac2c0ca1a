//! Several certificates on one address: chosen by the host name that a client asks for (SNI), and
//! loaded again when their files change.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use rustls::ServerConfig;
use rustls::client::verify_server_name;
use rustls::pki_types::ServerName;
use rustls::server::{ClientHello, ParsedCertificate, ResolvesServerCert};
use rustls::sign::CertifiedKey;

use super::tls::{TlsError, TlsOptions};

/// Certificates that follow their files: handshakes after a change get the new ones.
pub struct CertificateStore {
    files: Vec<TlsOptions>,
    protocols: Vec<Vec<u8>>,
    config: ArcSwap<ServerConfig>,
    checked: Mutex<CheckedFiles>,
}

/// What was known of the files when they were looked at.
struct CheckedFiles {
    at: Instant,
    modified: Vec<Option<SystemTime>>,
}

/// How often the files are looked at, at most.
const INTERVAL: Duration = Duration::from_secs(2);

impl CertificateStore {
    /// Loads certificates. `protocols` are offered to clients (ALPN), the preferred one first.
    ///
    /// # Errors
    /// If a file cannot be read, or a certificate and its key do not work together.
    pub fn open(files: &[TlsOptions], protocols: &[&str]) -> Result<Self, TlsError> {
        let protocols: Vec<Vec<u8>> = protocols.iter().map(|name| name.as_bytes().to_vec()).collect();
        let checked = Mutex::new(CheckedFiles { at: Instant::now(), modified: modified(files) });
        let config = ArcSwap::new(load(files, &protocols)?);
        Ok(Self { files: files.to_vec(), protocols, config, checked })
    }

    /// The configuration for the next handshake.
    pub fn config(&self) -> Arc<ServerConfig> {
        self.follow_files();
        self.config.load_full()
    }

    /// A configuration for servers that take one for good. Each handshake gets the current
    /// certificate.
    pub fn server_config(self: &Arc<Self>) -> ServerConfig {
        let mut config = ServerConfig::clone(&self.config());
        config.cert_resolver = Arc::clone(self) as Arc<dyn ResolvesServerCert>;
        config
    }

    /// Loads the files again if one has changed. If that fails, the certificates from before stay
    /// in use.
    fn follow_files(&self) {
        // Another handshake is looking already.
        let Some(mut checked) = self.checked.try_lock() else { return };
        if checked.at.elapsed() < INTERVAL {
            return;
        }
        checked.at = Instant::now();
        let now = modified(&self.files);
        if now == checked.modified {
            return;
        }
        match load(&self.files, &self.protocols) {
            Ok(config) => {
                tracing::info!("certificates were loaded again");
                self.config.store(config);
            }
            // Perhaps only one of two files has been written yet: the next change tries again.
            Err(error) => tracing::error!(%error, "changed certificates cannot be used"),
        }
        checked.modified = now;
    }
}

fn modified(files: &[TlsOptions]) -> Vec<Option<SystemTime>> {
    let files = files.iter().flat_map(|tls| [&tls.cert, &tls.key]);
    files.map(|path: &PathBuf| path.metadata().and_then(|about| about.modified()).ok()).collect()
}

impl fmt::Debug for CertificateStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.files.iter().map(|tls| &tls.cert)).finish()
    }
}

impl ResolvesServerCert for CertificateStore {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.follow_files();
        self.config.load().cert_resolver.resolve(hello)
    }
}

fn load(files: &[TlsOptions], protocols: &[Vec<u8>]) -> Result<Arc<ServerConfig>, TlsError> {
    let keys = files.iter().map(|tls| tls.certified_key().map(Arc::new)).collect::<Result<_, _>>()?;
    let builder = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let builder = builder.with_safe_default_protocol_versions().map_err(TlsError::Pair)?;
    let mut config = builder.with_no_client_auth().with_cert_resolver(Arc::new(ByName(keys)));
    config.alpn_protocols = protocols.to_vec();
    Ok(Arc::new(config))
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
