//! The ports of a node that does not lead: clients are forwarded to the leader.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use ::cluster::{ClientPort, Forwarded, Relay};
use futures_util::TryFutureExt;
use listener::{ListeningSocket, PendingConnections};
use protocol::ErrorCode;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::connection_limit::ConnectionLimit;
use super::node_config::NodeConfig;
use super::port_relay::cluster_down;
use crate::app::shutdown::reconnect_window;
use crate::gateway::{ClientAcceptor, GatewayOptions, RawRequest};

/// How long a node that stops waits for the next client to move to another one, and for all of
/// them. Our reverse proxy reuses an idle connection for a POST for a second.
const MOVE: Duration = Duration::from_millis(1_250);
const MOVE_MAX: Duration = Duration::from_secs(5);

/// How often a follower tells the leader that it stops.
const NOTICE_INTERVAL: Duration = Duration::from_millis(500);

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
    pub(super) async fn open(self, clients: Clients, closed: CancellationToken) {
        let (socket, mut forward) = self.forwarding_to(clients);
        let listener = match TcpListener::from_std(socket.tcp) {
            Ok(listener) => listener,
            Err(error) => return tracing::error!(%error, "this node cannot listen for clients"),
        };
        while let Some(accepted) = closed.run_until_cancelled(listener.accept()).await {
            match accepted {
                Ok((stream, address)) => forward(stream, address),
                Err(_) if closed.is_cancelled() => return,
                Err(error) => {
                    // Most likely out of file descriptors: other connections must end first.
                    tracing::warn!(%error, "a connection was not accepted");
                    tokio::time::sleep(PAUSE).await;
                }
            }
        }
    }

    /// Forwards the clients that have connected by now, and refuses all later ones.
    pub(super) fn shut_down(self, clients: Clients) {
        let (socket, forward) = self.forwarding_to(clients);
        socket.shut_down(forward);
    }

    /// Returns the socket, and what forwards one of its connections.
    fn forwarding_to(self, clients: Clients) -> (ListeningSocket, impl FnMut(TcpStream, SocketAddr)) {
        let Self { socket, port, mut limit } = self;
        // Half the places may be taken by clients that wait on the leader, for a login or a slot.
        let acceptor = ClientAcceptor::new(&socket, limit.max / 2);
        let lingering = PendingConnections::for_closes(limit.max);
        // The console's port is full long before the leader would shed any of its connections.
        let shedding =
            (port == ClientPort::Console).then(|| PendingConnections::new(limit.max - limit.max.div_ceil(8)));
        let forward = move |stream: TcpStream, address: SocketAddr| {
            let Some(place) = limit.admit().filter(|_| listener::leaves_descriptors(&stream)) else {
                if port == ClientPort::Store {
                    // Does not block: a client that does not read the error sees the close.
                    drop(stream.try_write(redis::TOO_MANY_CLIENTS));
                }
                return;
            };
            let (port, acceptor, to) = ((port, lingering.clone()), acceptor.clone(), clients.clone());
            let served = async move {
                let _place = place;
                if let Err(error) = to.forward(stream, address, port, acceptor).await {
                    tracing::debug!(%error, %address, "a forwarded connection has failed");
                }
            };
            let warn = move |_| tracing::warn!(%address, "console.listen is full: a connection is closed");
            match &shedding {
                Some(all) => drop(clients.running.spawn(all.serve(address.ip(), served).map_err(warn))),
                None => drop(clients.running.spawn(served)),
            }
        };
        (socket, forward)
    }
}

/// The clients that are forwarded.
#[derive(Clone)]
pub(super) struct Clients {
    pub(super) relay: Relay,
    pub(super) config: NodeConfig,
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
            let drained = async {
                // Those that are left are ended next.
                let _ = timeout(window + MOVE_MAX, self.moved(window)).await;
                self.end_all().await;
            };
            tokio::select! {
                () = drained => return,
                never = self.repeat_notice() => match never {},
            }
        }
        self.end_all().await;
    }

    async fn end_all(&self) {
        self.end.cancel();
        self.running.wait().await;
    }

    /// Announces the stop again, for clients that were in their handshake and for a new leader.
    async fn repeat_notice(&self) -> Infallible {
        loop {
            tokio::time::sleep(NOTICE_INTERVAL).await;
            self.relay.announce_departure(Duration::ZERO).await;
        }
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
        stream: TcpStream,
        peer: SocketAddr,
        (port, lingering): (ClientPort, PendingConnections),
        acceptor: ClientAcceptor,
    ) -> io::Result<()> {
        // A node that stops does not wait for a silent client. Boxed, or each client would keep the
        // room for its handshake.
        let (stream, address) = tokio::select! {
            biased;
            accepted = Box::pin(acceptor.accept(stream, peer)) => accepted?,
            () = self.end.cancelled() => return Ok(()),
        };
        let refusal = |error: &io::Error, request: &[u8]| match port {
            ClientPort::Store => cluster_down(error),
            ClientPort::Web | ClientPort::Console => RawRequest::parse(request, &self.config.cors_origins())
                .unavailable(ErrorCode::StoreUnavailable.as_str(), &error.to_string()),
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
