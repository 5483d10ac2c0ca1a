//! The certificate authorities for outgoing HTTPS: of the trace exporter, and of the crates above.

use std::sync::LazyLock;

use ureq::tls::{Certificate, RootCerts, TlsConfig};

static ROOTS: LazyLock<RootCerts> = LazyLock::new(|| {
    let found = rustls_native_certs::load_native_certs();
    for error in &found.errors {
        tracing::warn!(%error, "a part of the system's trust store cannot be read");
    }
    match found.certs.is_empty() {
        true => RootCerts::WebPki,
        false => found.certs.iter().map(|der| Certificate::from_der(der).to_owned()).into(),
    }
});

/// Trusts the authorities of the system, or those of `SSL_CERT_FILE` and `SSL_CERT_DIR`. They are
/// read at the first call. Where there are none, as in an empty image, it trusts those of Mozilla.
pub fn system_tls() -> TlsConfig {
    TlsConfig::builder().root_certs(ROOTS.clone()).build()
}
