//! A node of a cluster as a program runs it: with threads and sockets of its own.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use futures_util::TryFutureExt;
use listener::ListenError;
use store::{FlushMode, Health, ReplicaStart, Store, StoreDeps, StoreOptions, Tenure, open_replica};
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::{Semaphore, mpsc};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use crate::administrator::Administrator;
use crate::error::ClusterError;
use crate::node::RaftNode;
use crate::options::{ClusterOptions, ReadConsistency};
use crate::raft_types::{FEATURE_LEVEL, Member};
use crate::relay::Relay;
use crate::rpc::NodeCall;
use crate::server::{Forwarded, NodeServer, bind};
use crate::tcp::Dialer;
use crate::tls::NodeTls;
use crate::transfer::TransferRequest;
use crate::uplink::Uplink;

/// Stack of the threads that execute requests: long keys and large commits need it. Unused stack
/// takes no memory.
const STACK_BYTES: usize = 8 << 20;

/// A running node of a cluster. Dropping it ends its threads; close its store first.
pub struct ClusterNode {
    node: Arc<RaftNode>,
    dialer: Dialer,
    uplink: Arc<Uplink>,
    /// The address on which it listens for other nodes.
    address: SocketAddr,
    runtime: Option<Runtime>,
    handle: Handle,
}

impl ClusterNode {
    /// Opens the data directory, listens for other nodes, and looks for its place in the cluster.
    /// `clients` is where the store is served, for clients of other nodes. Their connections arrive
    /// through the channel.
    ///
    /// # Errors
    /// If an option is invalid, the address is in use, or files are damaged.
    pub async fn start(
        options: &ClusterOptions,
        store: &StoreOptions,
        deps: StoreDeps,
        clients: &str,
    ) -> Result<(Self, mpsc::Receiver<Forwarded>), ClusterError> {
        Self::open(options, (store, deps), clients, options.reads == ReadConsistency::Lease).await
    }

    /// As [`ClusterNode::start`], for a cluster whose leader reads under its lease
    /// ([`Relay::lease`]) whatever the options say. A node that has run before takes part only
    /// after two election timeouts: it may have promised a leader not to vote for another one.
    ///
    /// # Errors
    /// As [`ClusterNode::start`].
    pub async fn start_with_leases(
        options: &ClusterOptions,
        store: &StoreOptions,
        deps: StoreDeps,
        clients: &str,
    ) -> Result<(Self, mpsc::Receiver<Forwarded>), ClusterError> {
        Self::open(options, (store, deps), clients, true).await
    }

    async fn open(
        options: &ClusterOptions,
        (store, deps): (&StoreOptions, StoreDeps),
        clients: &str,
        uses_leases: bool,
    ) -> Result<(Self, mpsc::Receiver<Forwarded>), ClusterError> {
        if let Some((key, text)) = options.problems().into_iter().next() {
            return Err(ClusterError::Options { key, text });
        }
        let opened = Instant::now();
        let tls = NodeTls::open(&options.tls)?;
        let dialer = Dialer::new(tls.clone());
        let listener = bind(&options.listen)?;
        let address = listener.local_addr().map_err(ListenError::Start)?;
        // The port was free, so an earlier process of this node has ended by now.
        let promises_end = Instant::now() + 2 * options.election_timeout.get();
        let deps = StoreDeps { clock: deps.clock.guarded(), ..deps };
        let start = open_replica(store, deps, FlushMode::Thread)?;
        let runtime = Builder::new_multi_thread()
            .worker_threads(2)
            .thread_name("atlas-cluster")
            .thread_stack_size(STACK_BYTES)
            .enable_all()
            .build()
            .map_err(ClusterError::Threads)?;
        if uses_leases && start.log.state().last.is_some() {
            sleep_until(promises_end).await;
        }
        let member = Member {
            name: options.node.clone(),
            address: options.address().to_owned(),
            clients: clients.to_owned(),
            level: FEATURE_LEVEL,
        };
        let dial = Arc::new(dialer.clone());
        let starting = spawn_node(&runtime, (start, opened, member), options, dial).await;
        let node = match starting.map_err(|error| ClusterError::Threads(io::Error::other(error))) {
            Ok(Ok(node)) => node,
            Ok(Err(error)) | Err(error) => {
                // Waiting for its threads would block the caller's.
                runtime.shutdown_background();
                return Err(error);
            }
        };
        let (forward, forwarded) = mpsc::channel(16);
        let connections = Semaphore::new(options.connections_max);
        let server =
            NodeServer { node: Arc::clone(&node), tls, forward, connections, links: Default::default() };
        spawn_server(&runtime, server, listener);
        let (handle, uplink) = (runtime.handle().clone(), Arc::default());
        Ok((Self { node, dialer, uplink, address, runtime: Some(runtime), handle }, forwarded))
    }

    /// Returns a handle to the store.
    pub fn store(&self) -> Store {
        self.node.store()
    }

    /// Returns a handle to the store that writes in one tenure only ([`Relay::tenure`]).
    pub fn store_of(&self, tenure: Tenure) -> Store {
        self.node.replica.store_of(tenure)
    }

    /// Returns why the node cannot go on, once its store has [ended](Store::ended): its disk has
    /// failed, or it was removed from the cluster.
    pub fn failure(&self) -> Option<String> {
        self.node.removal_reason().or_else(|| match self.store().health() {
            Health::Writable => None,
            Health::Full(reason) | Health::Broken(reason) => Some(reason),
        })
    }

    /// Returns the address on which it listens for other nodes.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Before a planned stop: lets another node lead, so that clients do not wait for an election.
    pub async fn hand_over(&self) {
        if let Some(runtime) = &self.runtime {
            let _ = spawn_hand_over(runtime, Arc::clone(&self.node)).await;
        }
    }

    /// Before a planned stop, after [`ClusterNode::hand_over`]: waits up to 10 s while the majority
    /// depends on this node because another one is still starting, or silent. It does not wait for
    /// nodes that refuse connections or stop too.
    pub async fn guard_quorum(&self) {
        let _ = spawn_guard_quorum(&self.handle, Arc::clone(&self.node)).await;
    }

    /// Makes each leadership transfer wait for the receiver, so that a server can hand its clients
    /// over first. Call it once. [`ClusterNode::hand_over`] does not ask the receiver, so drain the
    /// server first. Drop the receiver or keep reading it during that call: otherwise the call
    /// deadlocks with a concurrent transfer.
    pub fn transfer_requests(&self) -> mpsc::Receiver<TransferRequest> {
        self.node.transfers.subscribe(true)
    }

    /// Like [`ClusterNode::transfer_requests`], for a program without sessions. Its leader can
    /// still be removed without a transfer.
    pub fn store_transfer_requests(&self) -> mpsc::Receiver<TransferRequest> {
        self.node.transfers.subscribe(false)
    }

    /// Returns the calls that arrive through [`Administrator::channel`]. Call it once.
    pub fn calls(&self) -> mpsc::Receiver<NodeCall> {
        self.node.program.subscribe()
    }

    /// Stops the node at once: later requests fail, and the outcome of those in progress is
    /// unknown.
    pub async fn close(&self) {
        let node = Arc::clone(&self.node);
        if let Some(runtime) = &self.runtime {
            let _ = runtime.spawn(async move { node.stop().await }).await;
        }
    }

    /// Returns a token that is cancelled when the data directory can be opened again: soon after
    /// this node was dropped, with its [`Administrator`]s and [`Relay`]s.
    pub fn unlocked(&self) -> CancellationToken {
        self.node.replica.unlocked()
    }

    /// Returns what administers the cluster from this node.
    pub fn administrator(&self) -> Administrator {
        Administrator {
            node: Arc::clone(&self.node),
            dialer: self.dialer.clone(),
            runtime: self.handle.clone(),
        }
    }

    /// Returns what takes clients to the leader.
    pub fn relay(&self) -> Relay {
        Relay { node: Arc::clone(&self.node), dialer: self.dialer.clone(), uplink: Arc::clone(&self.uplink) }
    }
}

impl Drop for ClusterNode {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

// An `async fn` is compiled again by each crate that awaits it, with everything it spawns. What is
// spawned by these functions is compiled once.

fn spawn_node(
    runtime: &Runtime,
    (start, opened, member): (ReplicaStart, Instant, Member),
    options: &ClusterOptions,
    dialer: Arc<Dialer>,
) -> JoinHandle<Result<Arc<RaftNode>, ClusterError>> {
    let starting =
        RaftNode::start((start, opened), member, options.clone(), Arc::clone(&dialer), FlushMode::Thread);
    let keep_pools = move |node: &Arc<RaftNode>| node.spawn(Arc::clone(node).keep_pools((*dialer).clone()));
    runtime.spawn(starting.inspect_ok(keep_pools))
}

fn spawn_server(runtime: &Runtime, server: NodeServer, listener: TcpListener) {
    runtime.spawn(server.run(listener));
}

/// Runs in the runtime of the node, which has its timers.
fn spawn_hand_over(runtime: &Runtime, node: Arc<RaftNode>) -> JoinHandle<()> {
    runtime.spawn(async move {
        if node.replica.leads()
            && let Err(reason) = node.hand_over().await
        {
            tracing::info!(reason, "leadership was not handed over");
        }
    })
}

fn spawn_guard_quorum(runtime: &Handle, node: Arc<RaftNode>) -> JoinHandle<()> {
    runtime.spawn(async move { node.guard_quorum().await })
}
