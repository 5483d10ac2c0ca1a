//! The sockets on which a proxy listens.

use std::net::SocketAddr;
use std::sync::Arc;

use listener::{CertificateStore, ListenError};

use crate::options::ProxyOptions;
use crate::worker::ProxyListener;

/// The listening sockets of a proxy. They are bound before anything else is started, so that an
/// address in use is found early.
#[derive(Debug)]
pub struct ProxySockets(pub(crate) Vec<ProxyListener>);

impl ProxySockets {
    /// Binds the addresses of the options.
    ///
    /// # Errors
    /// If one is in use, or a certificate cannot be loaded.
    pub fn bind(options: &ProxyOptions) -> Result<Self, ListenError> {
        let mut listeners = Vec::new();
        for (address, tls) in [(&options.listen, false), (&options.listen_tls, true)] {
            let Ok(address) = address.parse::<SocketAddr>() else { continue };
            let certificates = match tls {
                true => Some(Arc::new(CertificateStore::open(&options.certificates, &["h2", "http/1.1"])?)),
                false => None,
            };
            let bind = |source| ListenError::Bind { address, source };
            let socket = listener::bind(address, 4_096).map_err(bind)?;
            socket.set_nonblocking(true).map_err(bind)?;
            listeners.push(ProxyListener { socket, certificates });
        }
        Ok(Self(listeners))
    }
}
