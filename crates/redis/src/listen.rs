//! Listens on the port of the store, and serves its connections on worker threads.

use std::io;
use std::net::{SocketAddr, TcpListener as StdListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::{self, JoinHandle};

use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Builder;
use tokio::sync::mpsc;
use tokio::task::LocalSet;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

use super::channels::{ChannelTopics, Channels};
use super::connection::RedisConnection;
use super::options::AtlasOptions;
use super::port::PortState;
use super::relay::{ClientRelay, ClientStream};
use accounts::Accounts;
use listener::{ListenError, ListeningSocket};
use plugins::Plugins;
use store::{Keyspace, Store};

/// The answer to a connection beyond the limit.
pub const TOO_MANY_CLIENTS: &[u8] = b"-ERR max number of clients reached\r\n";

const UNPROTECTED: &[u8] =
    b"-DENIED the leader of the cluster has no password: give all nodes the same atlas.password\r\n";

/// The open port. Dropping it closes the port, once each connection has its responses.
#[derive(Debug)]
pub struct AtlasPort {
    address: SocketAddr,
    closing: CancellationToken,
    threads: Vec<JoinHandle<()>>,
    /// To each worker: clients that other nodes of the cluster have forwarded.
    forwarded: Vec<mpsc::UnboundedSender<Forwarded>>,
    /// The worker that gets the next one.
    turn: AtomicUsize,
}

/// A client whose connection ends at another node.
type Forwarded = (Box<dyn ClientStream>, SocketAddr);

/// The listening socket of the port. It is bound before the store is opened, so that an address in
/// use is found before any data is created.
pub struct AtlasSocket {
    listener: StdListener,
    tls: Option<TlsAcceptor>,
    relay: Option<Arc<dyn ClientRelay>>,
    channels: (Arc<Channels>, Option<Arc<dyn ChannelTopics>>),
    shutdown: Option<CancellationToken>,
    plugins: Option<Plugins>,
}

impl AtlasSocket {
    /// Binds the address, if the options have one.
    ///
    /// # Errors
    /// If the address is in use or TLS cannot be set up.
    pub fn bind(options: &AtlasOptions) -> Result<Option<Self>, ListenError> {
        Ok(options.bind()?.map(Self::new))
    }

    /// Uses a socket that is bound already.
    pub fn new(socket: ListeningSocket) -> Self {
        let tls = socket.tls(&[]).map(|config| TlsAcceptor::from(Arc::new(config)));
        Self {
            listener: socket.tcp,
            tls,
            relay: None,
            channels: Default::default(),
            shutdown: None,
            plugins: None,
        }
    }

    /// Forwards clients to the leader of a cluster whenever that is another node.
    #[must_use]
    pub fn in_cluster(self, relay: Arc<dyn ClientRelay>) -> Self {
        Self { relay: Some(relay), ..self }
    }

    /// Lets clients stop the program: SHUTDOWN cancels the token.
    #[must_use]
    pub fn with_shutdown(self, shutdown: &CancellationToken) -> Self {
        Self { shutdown: Some(shutdown.clone()), ..self }
    }

    /// Lets plugins decide about commands.
    #[must_use]
    pub fn with_plugins(self, plugins: &Plugins) -> Self {
        Self { plugins: Some(plugins.clone()), ..self }
    }

    /// Some channels are topics of the server: what is published there must be delivered to
    /// `channels`.
    #[must_use]
    pub fn with_topics(self, channels: Arc<Channels>, topics: Arc<dyn ChannelTopics>) -> Self {
        Self { channels: (channels, Some(topics)), ..self }
    }
}

impl AtlasPort {
    /// Opens the port. `keyspace` is what clients see without an account that may access
    /// everything; with [`Keyspace::Application`], FLUSHALL never deletes the server's own keys,
    /// whoever sends it.
    ///
    /// # Errors
    /// If its threads cannot be started.
    pub fn open(
        AtlasSocket { listener, tls, relay, channels, shutdown, plugins }: AtlasSocket,
        store: &Store,
        options: &AtlasOptions,
        accounts: Option<&Accounts>,
        keyspace: Keyspace,
    ) -> Result<Self, ListenError> {
        let address = listener.local_addr().map_err(ListenError::Start)?;
        let (store, options, accounts) = (store.clone(), options.clone(), accounts.cloned());
        let port = PortState::new(store, options, accounts, keyspace, relay, channels, (shutdown, plugins));
        let closing = CancellationToken::new();
        let workers = match port.options.workers {
            // The writer and the thread that frees old versions need processors too.
            0 => thread::available_parallelism().map_or(1, |processors| processors.get().div_ceil(2)),
            workers => workers,
        };
        let (mut threads, mut forwarded) = (Vec::new(), Vec::new());
        for worker in 0..workers {
            let listener = listener.try_clone().map_err(ListenError::Start)?;
            let (forward, arriving) = mpsc::unbounded_channel();
            forwarded.push(forward);
            let work = Worker { port: Arc::clone(&port), closing: closing.clone(), tls: tls.clone() };
            let named = thread::Builder::new().name(format!("atlas-port-{worker}"));
            let is_first = worker == 0;
            let run = move || work.run(listener, arriving, is_first);
            threads.push(named.spawn(run).map_err(ListenError::Start)?);
        }
        Ok(Self { address, closing, threads, forwarded, turn: AtomicUsize::new(0) })
    }

    /// Serves a client that another node of the cluster has forwarded.
    pub fn serve(&self, stream: Box<dyn ClientStream>, client: SocketAddr) {
        let turn = self.turn.fetch_add(1, Ordering::Relaxed) % self.forwarded.len().max(1);
        if let Some(worker) = self.forwarded.get(turn) {
            // If the port is closing, the client sees the end of its connection.
            let _ = worker.send((stream, client));
        }
    }

    /// The address it listens on.
    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

impl Drop for AtlasPort {
    fn drop(&mut self) {
        self.closing.cancel();
        for thread in self.threads.drain(..) {
            // A thread that has panicked has reported it.
            let _ = thread.join();
        }
    }
}

/// One worker thread. All share the listening socket, and an idle one accepts the next connection.
#[derive(Clone)]
struct Worker {
    port: Arc<PortState>,
    closing: CancellationToken,
    tls: Option<TlsAcceptor>,
}

impl Worker {
    fn run(self, listener: StdListener, arriving: mpsc::UnboundedReceiver<Forwarded>, is_first: bool) {
        let runtime = match Builder::new_current_thread().enable_io().enable_time().build() {
            Ok(runtime) => runtime,
            Err(error) => return tracing::error!(%error, "a worker thread of the atlas port cannot start"),
        };
        let work = LocalSet::new();
        work.block_on(&runtime, async move {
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

    async fn accept(&self, listener: TcpListener, mut arriving: mpsc::UnboundedReceiver<Forwarded>) {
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
                Ok((stream, address)) => match self.admit().filter(|_| listener::leaves_descriptors(&stream))
                {
                    Some(client) => Self::spawn(client, address, self.clone().serve(stream, address)),
                    // Does not block: a client that does not read the error sees the close.
                    None => drop(stream.try_write(TOO_MANY_CLIENTS)),
                },
                Err(error) => {
                    // Most likely out of file descriptors: other connections must end first.
                    tracing::warn!(%error, "a connection to the port of the store was not accepted");
                    tokio::time::sleep(std::time::Duration::from_millis(50)).await;
                }
            }
        }
    }

    /// The node that forwards a client may have a password that this one lacks.
    fn serve_forwarded(&self, stream: Box<dyn ClientStream>, address: SocketAddr) {
        let Some(client) = self.admit() else {
            return drop(tokio::task::spawn_local(refuse(stream, TOO_MANY_CLIENTS)));
        };
        match self.port.options.is_safe_for(address) {
            true => Self::spawn(client, address, self.connection(stream, address)),
            false => Self::spawn(client, address, refuse(stream, UNPROTECTED)),
        }
    }

    /// Counts a client, unless there are too many.
    fn admit(&self) -> Option<ClientGuard> {
        let atlas = self.port.store.atlas_metrics();
        let max = self.port.options.connections_max.min(listener::client_descriptors() / 2);
        if self.port.clients.fetch_add(1, Ordering::Relaxed) >= max {
            self.port.clients.fetch_sub(1, Ordering::Relaxed);
            atlas.connections_refused.with_label_values(&["limit"]).inc();
            return None;
        }
        atlas.connections.inc();
        Some(ClientGuard(Arc::clone(&self.port)))
    }

    fn spawn(
        client: ClientGuard,
        address: SocketAddr,
        serving: impl Future<Output = io::Result<()>> + 'static,
    ) {
        tokio::task::spawn_local(async move {
            let _counted = client;
            if let Err(error) = serving.await {
                tracing::debug!(%error, %address, "a connection to the port of the store has failed");
            }
        });
    }

    /// Serves a client here.
    fn connection<S: ClientStream>(
        &self,
        stream: S,
        address: SocketAddr,
    ) -> impl Future<Output = io::Result<()>> + use<S> {
        let id = self.port.accepted.fetch_add(1, Ordering::Relaxed) + 1;
        RedisConnection::new(stream, Arc::clone(&self.port), id, address, self.closing.clone()).serve()
    }

    async fn serve(self, stream: TcpStream, address: SocketAddr) -> io::Result<()> {
        stream.set_nodelay(true)?;
        let Some(acceptor) = &self.tls else { return self.serve_or_forward(stream, address).await };
        let handshake = tokio::time::timeout(std::time::Duration::from_secs(10), acceptor.accept(stream));
        let stream = tokio::select! {
            done = handshake => done.map_err(|_| io::ErrorKind::TimedOut)??,
            () = self.closing.cancelled() => return Ok(()),
        };
        self.serve_or_forward(stream, address).await
    }

    async fn serve_or_forward<S: ClientStream + 'static>(
        &self,
        stream: S,
        address: SocketAddr,
    ) -> io::Result<()> {
        let Some(relay) = self.port.relay.as_ref().filter(|relay| !relay.serves_here()) else {
            return self.connection(stream, address).await;
        };
        match relay.forward(Box::new(stream), address, &self.closing).await? {
            Some(stream) => self.connection(stream, address).await,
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

impl Drop for ClientGuard {
    fn drop(&mut self) {
        self.0.clients.fetch_sub(1, Ordering::Relaxed);
        self.0.store.atlas_metrics().connections.dec();
    }
}
