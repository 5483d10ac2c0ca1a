//! Listens on the port of the store, and serves its connections on worker threads.

use std::net::{SocketAddr, TcpListener as StdListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::JoinHandle;

use tokio::sync::mpsc;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

use super::channels::Channels;
use super::options::AtlasOptions;
use super::port::PortState;
use super::publish::ChannelTopics;
use super::relay::{ClientRelay, ClientStream};
use super::worker::{ForwardedClient, PortWorker};
use accounts::Accounts;
use listener::{ListenError, ListeningSocket, spawn_worker};
use plugins::Plugins;
use store::{Keyspace, Store};

/// The open port. Dropping it closes the port, once each connection has its responses.
#[derive(Debug)]
pub struct AtlasPort {
    address: SocketAddr,
    closing: CancellationToken,
    port: Arc<PortState>,
    threads: Vec<JoinHandle<()>>,
    /// To each worker: clients that other nodes of the cluster have forwarded.
    forwarded: Vec<mpsc::UnboundedSender<ForwardedClient>>,
    /// The worker that gets the next one.
    turn: AtomicUsize,
}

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
        let (closing, threads, forwarded, turn) = Default::default();
        // If a thread fails, dropping this stops the others.
        let mut opened = Self { address, closing, port, threads, forwarded, turn };
        for worker in 0..opened.port.options.worker_threads() {
            let listener = listener.try_clone().map_err(ListenError::Start)?;
            let (forward, arriving) = mpsc::unbounded_channel();
            opened.forwarded.push(forward);
            let work = PortWorker {
                port: Arc::clone(&opened.port),
                closing: opened.closing.clone(),
                tls: tls.clone(),
            };
            let run = move |runtime: &_| work.run(runtime, listener, arriving, worker == 0);
            opened
                .threads
                .push(spawn_worker(format!("atlas-port-{worker}"), run).map_err(ListenError::Start)?);
        }
        Ok(opened)
    }

    /// Serves a client that another node of the cluster has forwarded.
    pub fn serve(&self, stream: Box<dyn ClientStream>, client: SocketAddr) {
        let turn = self.turn.fetch_add(1, Ordering::Relaxed) % self.forwarded.len().max(1);
        if let Some(worker) = self.forwarded.get(turn) {
            // If the port is closing, the client sees the end of its connection.
            let _ = worker.send((stream, client));
        }
    }

    /// Closes the port without waiting. Requests that have begun are still answered.
    pub fn close(&self) {
        self.port.drain.end();
        self.begin_drain();
    }

    fn begin_drain(&self) {
        self.port.drain.begin();
        self.closing.cancel();
        self.port.executing.close();
    }

    /// Closes the port, and waits until it executes no more requests; pipelines have a second to
    /// finish. Unlike dropping it, this does not wait for clients that read their responses slowly.
    pub async fn drain(&self) {
        self.begin_drain();
        self.port.executing.wait().await;
    }

    /// Takes over what clients have changed by CONFIG SET on an earlier port of the same store.
    pub fn inherit_config(&self, earlier: &Self) {
        self.port.notifications.set(earlier.port.notifications.events(), &self.port.store);
    }

    /// Whether some of its channels are topics of the server.
    pub fn has_topics(&self) -> bool {
        self.port.topics.is_some()
    }

    /// The address it listens on.
    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

impl Drop for AtlasPort {
    fn drop(&mut self) {
        self.begin_drain();
        self.port.dropped.cancel();
        for thread in self.threads.drain(..) {
            // A thread that has panicked has reported it.
            let _ = thread.join();
        }
    }
}
