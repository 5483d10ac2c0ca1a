//! A worker thread of the port: accepts connections, does their admission control, and serves them.

use std::io;
use std::net::{SocketAddr, TcpListener as StdListener};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio::sync::mpsc;
use tokio::task::LocalSet;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

use super::connection::RedisConnection;
use super::pending_logins::{ClientRoute, PendingLogin};
use super::port::PortState;
use super::relay::ClientStream;

/// The answer to a connection beyond the limit.
pub const TOO_MANY_CLIENTS: &[u8] = b"-ERR max number of clients reached\r\n";

const UNPROTECTED: &[u8] =
    b"-DENIED the leader of the cluster has no password: give all nodes the same atlas.password\r\n";

/// A client whose connection ends at another node.
pub(super) type ForwardedClient = (Box<dyn ClientStream>, SocketAddr);

/// One worker thread. All share the listening socket, and an idle one accepts the next connection.
#[derive(Clone)]
pub(super) struct PortWorker {
    pub(super) port: Arc<PortState>,
    pub(super) closing: CancellationToken,
    pub(super) tls: Option<TlsAcceptor>,
}

impl PortWorker {
    pub(super) fn run(
        self,
        runtime: &Runtime,
        listener: StdListener,
        arriving: mpsc::UnboundedReceiver<ForwardedClient>,
        is_first: bool,
    ) {
        let work = LocalSet::new();
        work.block_on(runtime, async move {
            // Not in the set, which is awaited to its end.
            tokio::spawn(store::deliver_replies());
            if is_first {
                let (port, closing) = (Arc::clone(&self.port), self.closing.clone());
                tokio::task::spawn_local(async move { port.publish_changes(&closing).await });
            }
            match TcpListener::from_std(listener) {
                Ok(listener) => self.accept(listener, arriving).await,
                Err(error) => tracing::error!(%error, "a worker thread of the atlas port cannot listen"),
            }
        });
        // Lets connections finish their requests; they know that the port closes.
        runtime.block_on(work);
    }

    async fn accept(&self, listener: TcpListener, mut arriving: mpsc::UnboundedReceiver<ForwardedClient>) {
        loop {
            let accepted = tokio::select! {
                accepted = listener.accept() => accepted,
                Some((stream, address)) = arriving.recv() => {
                    self.serve_forwarded(stream, address);
                    continue;
                }
                () = self.closing.cancelled() => return,
            };
            match accepted {
                Ok((stream, address)) => self.serve_accepted(stream, address),
                Err(error) => {
                    // Most likely out of file descriptors: other connections must end first.
                    tracing::warn!(%error, "a connection to the port of the store was not accepted");
                    tokio::time::sleep(std::time::Duration::from_millis(50)).await;
                }
            }
        }
    }

    fn serve_accepted(&self, stream: TcpStream, address: SocketAddr) {
        match listener::leaves_descriptors(&stream).then(|| self.admit(address)).flatten() {
            Some(client) => {
                client.spawn(address, ClientRoute::Direct, |login| self.clone().serve(stream, address, login))
            }
            // Does not block: a client that does not read the error sees the close.
            None => drop(stream.try_write(TOO_MANY_CLIENTS)),
        }
    }

    /// The node that forwards a client may have a password that this one lacks.
    fn serve_forwarded(&self, stream: Box<dyn ClientStream>, address: SocketAddr) {
        let Some(client) = self.admit(address) else {
            return drop(tokio::task::spawn_local(refuse(stream, TOO_MANY_CLIENTS)));
        };
        let route = ClientRoute::Forwarded;
        match self.port.options.is_safe_for(address) {
            true => client.spawn(address, route, |login| self.connection(stream, address, Some(login))),
            false => client.spawn(address, route, |_| refuse(stream, UNPROTECTED)),
        }
    }

    /// Counts a client, unless there are too many and none makes room.
    fn admit(&self, address: SocketAddr) -> Option<ClientGuard> {
        let atlas = self.port.store.atlas_metrics();
        let max = self.port.options.connections_max.min(listener::client_descriptors() / 2);
        if self.port.clients.fetch_add(1, Ordering::Relaxed) >= max {
            atlas.connections_refused.with_label_values(&["limit"]).inc();
            if !self.port.pending_logins.make_room(address) {
                self.port.clients.fetch_sub(1, Ordering::Relaxed);
                return None;
            }
        }
        atlas.connections.inc();
        Some(ClientGuard(Arc::clone(&self.port)))
    }

    /// Serves a client here.
    fn connection<S: ClientStream>(
        &self,
        stream: S,
        address: SocketAddr,
        login: Option<PendingLogin>,
    ) -> impl Future<Output = io::Result<()>> + use<S> {
        let id = self.port.accepted.fetch_add(1, Ordering::Relaxed) + 1;
        RedisConnection::new(stream, Arc::clone(&self.port), id, (address, login), self.closing.clone())
            .serve()
    }

    async fn serve(self, stream: TcpStream, address: SocketAddr, login: PendingLogin) -> io::Result<()> {
        stream.set_nodelay(true)?;
        let Some(acceptor) = &self.tls else { return self.serve_or_forward(stream, address, login).await };
        let handshake = tokio::time::timeout(std::time::Duration::from_secs(10), acceptor.accept(stream));
        let stream = tokio::select! {
            done = handshake => done.map_err(|_| io::ErrorKind::TimedOut)??,
            () = self.closing.cancelled() => return Ok(()),
        };
        self.serve_or_forward(stream, address, login).await
    }

    async fn serve_or_forward<S: ClientStream + 'static>(
        &self,
        stream: S,
        address: SocketAddr,
        login: PendingLogin,
    ) -> io::Result<()> {
        let Some(relay) = self.port.relay.as_ref().filter(|relay| !relay.serves_here()) else {
            return self.connection(stream, address, Some(login)).await;
        };
        // The leader sees the login, and counts the connection until then.
        drop(login);
        match relay.forward(Box::new(stream), address, &self.closing).await? {
            Some(stream) => self.connection(stream, address, None).await,
            None => Ok(()),
        }
    }
}

async fn refuse(mut stream: Box<dyn ClientStream>, error: &[u8]) -> io::Result<()> {
    stream.write_all(error).await?;
    stream.shutdown().await
}

/// Counts a connection until it ends, however it ends.
struct ClientGuard(Arc<PortState>);

impl ClientGuard {
    /// Runs the connection until it ends, or has to make room before its login.
    fn spawn<F>(self, address: SocketAddr, route: ClientRoute, serve: impl FnOnce(PendingLogin) -> F)
    where
        F: Future<Output = io::Result<()>> + 'static,
    {
        let (login, evicted) = self.0.pending_logins.add(address, route);
        let serving = serve(login);
        tokio::task::spawn_local(async move {
            let _counted = self;
            let served = tokio::select! {
                biased;
                () = evicted => Err(io::Error::other("the connection was evicted before its login")),
                served = serving => served,
            };
            if let Err(error) = served {
                tracing::debug!(%error, %address, "a connection to the port of the store has failed");
            }
        });
    }
}

impl Drop for ClientGuard {
    fn drop(&mut self) {
        self.0.clients.fetch_sub(1, Ordering::Relaxed);
        self.0.store.atlas_metrics().connections.dec();
    }
}
