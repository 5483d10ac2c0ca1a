//! The ports of a node that does not lead: clients are forwarded to the leader.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use ::cluster::{ClientPort, Forwarded, Relay, Stream};
use listener::{ListeningSocket, PendingConnections, ProxyProtocol};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::connection_limit::ConnectionLimit;
use super::port_relay::refusal;
use crate::app::shutdown::reconnect_window;
use crate::gateway::{GatewayOptions, empty_event_stream};

/// How long a TLS handshake may take.
const HANDSHAKE: Duration = Duration::from_secs(10);

/// How long a node that stops waits for the next client to move to another one, and for all of
/// them.
const MOVE: Duration = Duration::from_secs(1);
const MOVE_MAX: Duration = Duration::from_secs(5);

/// Time until the next attempt after a connection could not be accepted.
const PAUSE: Duration = Duration::from_millis(50);

/// A port for clients.
pub(super) struct ClientPortListener {
    pub(super) socket: ListeningSocket,
    pub(super) port: ClientPort,
    pub(super) limit: ConnectionLimit,
}

impl ClientPortListener {
    /// Forwards clients until it is closed.
    pub(super) async fn open(mut self, clients: Clients, closed: CancellationToken) {
        // Half the places may be taken by clients that wait on the leader, for a login or a slot.
        let handshakes = PendingConnections::for_handshakes(self.limit.max / 2);
        let lingering = PendingConnections::for_closes(self.limit.max);
        // TLS ends here. The leader gets HTTP/1.1, or the protocol of the store.
        let tls = self.socket.tls(&["http/1.1"]);
        let tls = tls.map(|config| (TlsAcceptor::from(Arc::new(config)), handshakes));
        let listener = match TcpListener::from_std(self.socket.tcp) {
            Ok(listener) => listener,
            Err(error) => return tracing::error!(%error, "this node cannot listen for clients"),
        };
        loop {
            let accepted = tokio::select! {
                accepted = listener.accept() => accepted,
                () = closed.cancelled() => return,
            };
            let (stream, address) = match accepted {
                Ok(accepted) => accepted,
                Err(error) => {
                    // Most likely out of file descriptors: other connections must end first.
                    tracing::warn!(%error, "a connection was not accepted");
                    tokio::time::sleep(PAUSE).await;
                    continue;
                }
            };
            let Some(place) = self.limit.admit().filter(|_| listener::leaves_descriptors(&stream)) else {
                if self.port == ClientPort::Store {
                    // Does not block: a client that does not read the error sees the close.
                    drop(stream.try_write(redis::TOO_MANY_CLIENTS));
                }
                continue;
            };
            let (port, tls, to) = ((self.port, lingering.clone()), tls.clone(), clients.clone());
            let balancers = self.socket.proxy_protocol.clone();
            clients.running.spawn(async move {
                let _place = place;
                if let Err(error) = to.forward(stream, address, port, balancers, tls).await {
                    tracing::debug!(%error, %address, "a forwarded connection has failed");
                }
            });
        }
    }
}

/// The clients that are forwarded.
#[derive(Clone)]
pub(super) struct Clients {
    pub(super) relay: Relay,
    /// Takes those that arrive while this node becomes the leader.
    pub(super) here: mpsc::Sender<Forwarded>,
    pub(super) running: TaskTracker,
    /// Ends them, once they have their answers.
    pub(super) end: CancellationToken,
}

impl Clients {
    /// The graceful shutdown of a follower. Clients that can do so open a connection to another
    /// node while this one still works (make before break). The others are disconnected when their
    /// time is over.
    pub(super) async fn drain(self, options: GatewayOptions) {
        self.running.close();
        let window = reconnect_window(self.running.len(), &options);
        if !self.running.is_empty() && self.relay.announce_departure(window).await {
            tracing::info!(connections = self.running.len(), "clients are asked to move to other nodes");
            // Those that are left are ended next.
            let _ = timeout(window + MOVE_MAX, self.moved(window)).await;
        }
        self.end.cancel();
        self.running.wait().await;
    }

    /// Completes when all clients have left, or none has for a while. Not all of them can move.
    async fn moved(&self, window: Duration) {
        let (mut count, mut patience) = (self.running.len(), window + MOVE);
        while timeout(patience, self.running.wait()).await.is_err() && self.running.len() < count {
            (count, patience) = (self.running.len(), MOVE);
        }
    }

    async fn forward(
        self,
        mut stream: TcpStream,
        peer: SocketAddr,
        (port, lingering): (ClientPort, PendingConnections),
        balancers: ProxyProtocol,
        tls: Option<(TlsAcceptor, PendingConnections)>,
    ) -> io::Result<()> {
        stream.set_nodelay(true)?;
        let accept = async {
            let address = balancers.client_address(&mut stream, peer).await?;
            let stream: Box<dyn Stream> = match tls {
                None => Box::new(stream),
                Some((tls, handshakes)) => Box::new(
                    handshakes.handshake(stream, address.ip(), HANDSHAKE, |tcp| tls.accept(tcp)).await?,
                ),
            };
            io::Result::Ok((stream, address))
        };
        // A node that stops does not wait for a silent client. Boxed, or each client would keep the
        // room for its handshake.
        let (stream, address) = tokio::select! {
            biased;
            accepted = Box::pin(accept) => accepted?,
            () = self.end.cancelled() => return Ok(()),
        };
        let refusal = |error: &io::Error, request: &[u8]| {
            empty_event_stream(request).unwrap_or_else(|| refusal(port, error))
        };
        match self.relay.forward((stream, address), (port, &lingering), &self.end, refusal).await? {
            Some(stream) => {
                let client = Forwarded { stream, client: address, port, via: None };
                self.here.send(client).await.map_err(io::Error::other)
            }
            None => Ok(()),
        }
    }
}
