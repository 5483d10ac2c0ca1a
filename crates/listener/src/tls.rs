//! TLS: its options, and the certificate and private key from PEM files.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::ServerConfig;
use rustls::crypto::ring;
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::certificates::CertificateStore;
use super::expiry::CertificateExpiry;

/// TLS. Set both files or neither.
#[derive(Clone, Default, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct TlsOptions {
    /// PEM file with the certificate chain; "" disables TLS.
    pub cert: PathBuf,
    /// PEM file with the private key.
    pub key: PathBuf,
}

impl TlsOptions {
    /// Whether TLS is on.
    pub fn enabled(&self) -> bool {
        !self.cert.as_os_str().is_empty()
    }

    /// Checks that certificate and key are set together.
    pub fn problem(&self) -> Option<String> {
        let one = self.cert.as_os_str().is_empty() != self.key.as_os_str().is_empty();
        one.then(|| "cert and key belong together: set both or none".to_owned())
    }

    /// Loads both files. When they change, later handshakes get the new certificate. `protocols`
    /// are offered to clients (ALPN), the preferred one first.
    ///
    /// # Errors
    /// If they cannot be read, or do not work together.
    pub fn server_config(&self, protocols: &[&str]) -> Result<ServerConfig, TlsError> {
        CertificateStore::open(std::slice::from_ref(self), protocols)
            .map(|store| Arc::new(store).server_config())
    }

    /// Loads the certificate chain with its key, and warns if it has expired.
    ///
    /// # Errors
    /// If they cannot be read, or do not work together.
    pub fn certified_key(&self) -> Result<CertifiedKey, TlsError> {
        let wrong = |path: &Path, what: &'static str| {
            let path = path.to_owned();
            move |source| TlsError::File { path, what, source }
        };
        let certificates: Vec<CertificateDer<'static>> = CertificateDer::pem_file_iter(&self.cert)
            .and_then(Iterator::collect)
            .map_err(wrong(&self.cert, "certificate"))?;
        if certificates.is_empty() {
            return Err(TlsError::Empty(self.cert.clone()));
        }
        let key = PrivateKeyDer::from_pem_file(&self.key).map_err(wrong(&self.key, "private key"))?;
        let key =
            CertifiedKey::from_der(certificates, key, &ring::default_provider()).map_err(TlsError::Pair)?;
        if let Some(CertificateExpiry::Since(days)) = CertificateExpiry::of(&key) {
            tracing::warn!(file = %self.cert.display(), days, "a certificate has expired: clients will refuse it");
        }
        Ok(key)
    }
}

/// Why TLS could not be set up.
#[derive(Debug, Error)]
pub enum TlsError {
    /// A file cannot be read, or is not a PEM file of the right kind.
    #[error("{} cannot be read as a PEM file with a {what}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// What it should hold.
        what: &'static str,
        /// The cause.
        #[source]
        source: pem::Error,
    },
    /// The file holds no certificate.
    #[error("{} holds no certificate", .0.display())]
    Empty(PathBuf),
    /// Certificate and key do not match, or are not supported.
    #[error("the certificate and the key do not work together")]
    Pair(#[source] rustls::Error),
    /// A peer that trusts the authority would refuse the certificate.
    #[error("{} fails verification against {}", cert.display(), ca.display())]
    Untrusted {
        /// The file of the certificate.
        cert: PathBuf,
        /// The file of the authority.
        ca: PathBuf,
        /// The cause.
        #[source]
        source: rustls::Error,
    },
}
