//! A listening socket together with its certificate.

use std::net::{Shutdown, SocketAddr, TcpListener};

use rustls::ServerConfig;
use socket2::SockRef;
use tokio::net::TcpStream;

use crate::{ListenError, ProxyProtocol, TlsOptions};

/// Bounds the emptying of a backlog while clients keep connecting.
const BACKLOG_MAX: usize = 4_096;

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

    /// Checks that a port could be opened. It never listens: that would reset the clients which
    /// connect meanwhile.
    ///
    /// # Errors
    /// As [`ListeningSocket::bind`].
    pub fn check(address: SocketAddr, tls: &TlsOptions) -> Result<(), ListenError> {
        tls.enabled().then(|| tls.server_config(&[])).transpose()?;
        crate::bind_without_listening(address)
            .map(drop)
            .map_err(|source| ListenError::Bind { address, source })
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

    /// Refuses new connections, and waits for the TCP handshakes that are under way, so that
    /// [`ListeningSocket::shut_down`] resets none. Does nothing if the system cannot refuse them.
    pub async fn finish_handshakes(&self) {
        if crate::refuse_new_connections(&self.tcp) {
            tokio::time::sleep(crate::HANDSHAKE_WAIT).await;
        }
    }

    /// Stops listening on all handles of the socket, and calls `serve` with the connections in its
    /// backlog, which a close would reset, as far as file descriptors allow.
    /// Needs a Tokio runtime.
    ///
    /// Returns `false` if the socket goes on listening until it is dropped, as on macOS.
    pub fn shut_down(&self, mut serve: impl FnMut(TcpStream, SocketAddr)) -> bool {
        let accepted = std::iter::from_fn(|| self.tcp.accept().ok()).take(BACKLOG_MAX);
        let backlog: Vec<_> = accepted.take_while(|(tcp, _)| crate::leaves_descriptors(tcp)).collect();
        let is_shut_down = SockRef::from(&self.tcp).shutdown(Shutdown::Read).is_ok();
        for (tcp, peer) in backlog {
            if let Ok(tcp) = tcp.set_nonblocking(true).and_then(|()| TcpStream::from_std(tcp)) {
                serve(tcp, peer);
            }
        }
        is_shut_down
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

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use super::*;

    #[test]
    fn a_check_fails_while_the_address_is_in_use() {
        let (any, tls) = (([127, 0, 0, 1], 0).into(), TlsOptions::default());
        ListeningSocket::check(any, &tls).unwrap();
        let socket = ListeningSocket::bind(any, 8, &tls).unwrap();
        ListeningSocket::check(socket.address().unwrap(), &tls).unwrap_err();
    }

    #[tokio::test]
    async fn a_shutdown_hands_out_the_backlog_and_refuses_later_clients() {
        let socket = ListeningSocket::bind(([127, 0, 0, 1], 0).into(), 8, &TlsOptions::default()).unwrap();
        let (address, mut served) = (socket.address().unwrap(), Vec::new());
        let client = TcpStream::connect(address).await.unwrap();
        assert!(socket.shut_down(|_, peer| served.push(peer)));
        assert_eq!(served, [client.local_addr().unwrap()]);
        TcpStream::connect(address).await.unwrap_err();
    }
}
