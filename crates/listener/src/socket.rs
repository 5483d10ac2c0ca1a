//! A listening socket together with its certificate.

use std::net::{SocketAddr, TcpListener};

use rustls::ServerConfig;

use crate::{ListenError, ProxyProtocol, TlsOptions};

/// Everything of a port that can fail to open. A node of a cluster keeps it through all its roles,
/// so that a fail-over never depends on a free address or on the files of a certificate.
#[derive(Debug)]
pub struct ListeningSocket {
    /// The socket, which does not block.
    pub tcp: TcpListener,
    /// Who names its clients by the PROXY protocol: at first nobody.
    pub proxy_protocol: ProxyProtocol,
    tls: Option<ServerConfig>,
}

impl ListeningSocket {
    /// Loads the certificate, if there is one, and binds the address.
    ///
    /// # Errors
    /// If the address is in use or not a local one, or TLS cannot be set up.
    pub fn bind(address: SocketAddr, backlog: u32, tls: &TlsOptions) -> Result<Self, ListenError> {
        let tls = tls.enabled().then(|| tls.server_config(&[])).transpose()?;
        let tcp = crate::bind(address, backlog).map_err(|source| ListenError::Bind { address, source })?;
        tcp.set_nonblocking(true).map_err(ListenError::Start)?;
        Ok(Self { tcp, proxy_protocol: ProxyProtocol::default(), tls })
    }

    /// The configuration of TLS, if it is on. `protocols` are offered to clients (ALPN), the
    /// preferred one first.
    pub fn tls(&self, protocols: &[&str]) -> Option<ServerConfig> {
        let mut config = self.tls.clone()?;
        config.alpn_protocols = protocols.iter().map(|name| name.as_bytes().to_vec()).collect();
        Some(config)
    }

    /// The address that it listens on.
    ///
    /// # Errors
    /// If the system does not know it.
    pub fn address(&self) -> Result<SocketAddr, ListenError> {
        self.tcp.local_addr().map_err(ListenError::Start)
    }

    /// Returns another handle of the same socket and certificate.
    ///
    /// # Errors
    /// If the process has no free file descriptor.
    pub fn try_clone(&self) -> Result<Self, ListenError> {
        let tcp = self.tcp.try_clone().map_err(ListenError::Start)?;
        Ok(Self { tcp, proxy_protocol: self.proxy_protocol.clone(), tls: self.tls.clone() })
    }
}
