//! TLS termination and the PROXY protocol for a connection that is then forwarded.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;

use cluster::Stream;
use listener::{ListeningSocket, PendingConnections, ProxyProtocol};

/// How long a TLS handshake may take.
const HANDSHAKE: Duration = Duration::from_secs(10);

/// Performs the handshakes of one port.
#[derive(Clone)]
pub(crate) struct ClientAcceptor {
    balancers: ProxyProtocol,
    tls: Option<TlsAcceptor>,
    handshakes: PendingConnections,
}

impl ClientAcceptor {
    pub(crate) fn new(socket: &ListeningSocket, handshakes_max: usize) -> Self {
        Self {
            balancers: socket.proxy_protocol.clone(),
            tls: socket.tls(&["http/1.1"]).map(|config| Arc::new(config).into()),
            handshakes: PendingConnections::for_handshakes(handshakes_max),
        }
    }

    /// Returns the plain text of a connection, and the address of its client.
    pub(crate) async fn accept(
        self,
        mut tcp: TcpStream,
        peer: SocketAddr,
    ) -> io::Result<(Box<dyn Stream>, SocketAddr)> {
        tcp.set_nodelay(true)?;
        let client = self.balancers.client_address(&mut tcp, peer).await?;
        let Some(tls) = self.tls else { return Ok((Box::new(tcp), client)) };
        let stream = self.handshakes.handshake(tcp, client.ip(), HANDSHAKE, |tcp| tls.accept(tcp)).await?;
        Ok((Box::new(stream), client))
    }
}
