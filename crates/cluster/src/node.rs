//! A running node of a cluster: leader election and replication by Raft, the store, and the tasks
//! between them.

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::{FutureExt, TryFutureExt};
use openraft::Raft;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::metrics::{RaftMetrics, RaftServerMetrics};
use parking_lot::Mutex;
use store::{FlushMode, Replica, ReplicaStart, ReplicatedLog, Store};
use tokio::sync::broadcast;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::catch_up::CatchUpTarget;
use crate::drift::ConfigDrift;
use crate::error::ClusterError;
use crate::free_space::FreeSpace;
use crate::lagging::LaggingFollowers;
use crate::lease::FollowerLeases;
use crate::log_reversion::ConfirmedEntries;
use crate::log_storage::LogStorage;
use crate::maintenance::STATISTICS;
use crate::members::{AskAnyone, ask_anyone};
use crate::network::{CurrentMembers, Dial, Network};
use crate::options::{ClusterOptions, FollowerWrites};
use crate::predecessor::Predecessor;
use crate::raft_config::raft_config;
use crate::raft_types::{Member, RaftTypes};
use crate::rpc::CallQueue;
use crate::snapshot_transfer::ArrivingSnapshot;
use crate::state_machine::StateMachine;
use crate::statistics::{SnapshotKind, Statistics};
use crate::transfer::Transfers;
use crate::wire::Departure;
use crate::write_stall::WriteStall;

/// Time between looks at the size of the log and at requests without an outcome.
pub(crate) const HOUSEKEEPING: Duration = Duration::from_millis(250);

/// A node of the cluster.
pub(crate) struct RaftNode {
    pub(crate) raft: Raft<RaftTypes, StateMachine>,
    pub(crate) replica: Replica,
    pub(crate) log: ReplicatedLog,
    /// How the others know this node.
    pub(crate) member: Member,
    pub(crate) options: ClusterOptions,
    pub(crate) arriving: ArrivingSnapshot,
    pub(crate) catch_up: CatchUpTarget,
    pub(crate) lagging: Arc<LaggingFollowers>,
    pub(crate) free_space: Arc<FreeSpace>,
    pub(crate) follower_leases: Arc<FollowerLeases>,
    pub(crate) write_stall: Mutex<WriteStall>,
    /// One change of the members at a time.
    pub(crate) changing: tokio::sync::Mutex<()>,
    /// When a leader with a majority was last heard.
    pub(crate) heard: Mutex<Option<Instant>>,
    /// Whether a caller has expected another node at this address.
    pub(crate) predecessor: Mutex<Predecessor>,
    /// Whether attempts to open a link to the current leader have failed for a while.
    pub(crate) lacks_link: AtomicBool,
    /// When the consensus of this node started.
    pub(crate) started: Instant,
    /// When it began to load its data, and what time that was once a majority of clocks has agreed.
    pub(crate) opened: Instant,
    pub(crate) agreed_start_ms: OnceLock<u64>,
    /// Whether it has closed its ports for clients, because it stops.
    pub(crate) draining: AtomicBool,
    /// Whether it has ended because it was removed from the cluster.
    pub(crate) is_removed: AtomicBool,
    /// Nodes that have said that they stop.
    pub(crate) departures: broadcast::Sender<Departure>,
    /// The last term whose leader has said so, and when.
    pub(crate) ending_term: Mutex<Option<(u64, Instant)>>,
    pub(crate) transfers: Transfers,
    pub(crate) drift: ConfigDrift,
    /// Takes the calls to the program on this node.
    pub(crate) program: CallQueue,
    /// The same for the program that runs while this node leads.
    pub(crate) leader_program: CallQueue,
    /// Whether a task is about to append a blank entry.
    pub(crate) resuming: AtomicBool,
    /// Addresses of nodes whose cluster this one was told to join.
    pub(crate) invited: Mutex<Vec<String>>,
    pub(crate) ask: AskAnyone,
    pub(crate) statistics: Arc<Statistics>,
    /// Cancelled when the node stops.
    pub(crate) closing: CancellationToken,
    pub(crate) mode: FlushMode,
}

impl RaftNode {
    /// Starts the consensus and the tasks of a node.
    pub(crate) async fn start<D: Dial>(
        (ReplicaStart { replica, log }, opened): (ReplicaStart, Instant),
        member: Member,
        options: ClusterOptions,
        dial: Arc<D>,
        mode: FlushMode,
    ) -> Result<Arc<Self>, ClusterError> {
        let (id, config) = (replica.node(), raft_config(&options)?);
        let store = replica.store();
        let (registry, clock) = (store.metrics().registry(), store.clock().clone());
        let statistics = Statistics::new(&member.name, registry, clock, replica.read_note(STATISTICS));
        let statistics = Arc::new(statistics.map_err(|error| ClusterError::Raft(error.to_string()))?);
        let (members, lagging, free_space, follower_leases, health) = Default::default();
        let network = Arc::new(Network {
            node: id,
            dial: Arc::clone(&dial),
            members: Arc::clone(&members),
            lagging: Arc::clone(&lagging),
            free_space: Arc::clone(&free_space),
            leases: Arc::clone(&follower_leases),
            health: Arc::clone(&health),
            confirmed: ConfirmedEntries::default(),
            mode,
            statistics: Arc::clone(&statistics),
            is_partitioned: OnceLock::new(),
        });
        let machine = StateMachine { replica: replica.clone(), mode, statistics: Arc::clone(&statistics) };
        if let Some(file) = replica.snapshot_file() {
            machine.count(SnapshotKind::Restored, Some(&file), Instant::now());
        }
        let raft = Raft::new(id, config, Arc::clone(&network), LogStorage(log.clone()), machine).await;
        let raft = raft.map_err(|error| ClusterError::Raft(error.to_string()))?;
        let (arriving, changing, closing) =
            (ArrivingSnapshot::default(), tokio::sync::Mutex::default(), CancellationToken::new());
        let resuming = AtomicBool::new(false);
        let node = Arc::new(Self {
            raft,
            replica,
            log,
            member,
            options,
            arriving,
            catch_up: CatchUpTarget::default(),
            lagging,
            free_space,
            follower_leases,
            write_stall: Mutex::default(),
            changing,
            heard: Mutex::default(),
            predecessor: Mutex::default(),
            lacks_link: AtomicBool::new(false),
            started: Instant::now(),
            opened,
            agreed_start_ms: OnceLock::new(),
            draining: AtomicBool::new(false),
            is_removed: AtomicBool::new(false),
            departures: broadcast::Sender::new(16),
            ending_term: Mutex::default(),
            transfers: Transfers::default(),
            drift: ConfigDrift::default(),
            program: CallQueue::default(),
            leader_program: CallQueue::default(),
            resuming,
            invited: Mutex::default(),
            ask: ask_anyone(&dial),
            statistics,
            closing,
            mode,
        });
        network.is_partitioned.get_or_init(|| Box::new(node.partition_probe()));
        if let Err(error) = node.check_level().and_then(|()| node.check_not_duplicate()).await {
            node.stop().await;
            return Err(error);
        }
        node.make_room_at_start().await;
        node.spawn(Arc::clone(&node).follow_leader(members));
        node.spawn(Arc::clone(&node).propose());
        node.spawn(Arc::clone(&node).confirm_reads());
        node.spawn(Arc::clone(&node).run_maintenance());
        node.spawn(Arc::clone(&node).keep_statistics());
        node.spawn(Arc::clone(&node).remove_abandoned_snapshots());
        node.spawn(Arc::clone(&node).watch_disk());
        node.spawn(Arc::clone(&node).watch_disk_space());
        node.spawn(Arc::clone(&node).watch_replication(health));
        node.spawn(Arc::clone(&node).watch_reachability());
        node.spawn(Arc::clone(&node).watch_membership());
        node.spawn(Arc::clone(&node).watch_clock());
        node.spawn(Arc::clone(&node).watch_quorum());
        Ok(node)
    }

    /// Runs a task until the node stops.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        tokio::spawn(self.closing.clone().run_until_cancelled_owned(task.boxed()));
    }

    pub(crate) fn id(&self) -> u64 {
        self.replica.node()
    }

    /// What the consensus tells about this node. It is a copy: as long as it is only borrowed, the
    /// consensus waits, and so does the next borrower.
    pub(crate) fn metrics(&self) -> RaftMetrics<RaftTypes> {
        self.raft.metrics().borrow_watched().clone()
    }

    /// The same of the members and the leader, which change seldom.
    pub(crate) fn server_metrics(&self) -> RaftServerMetrics<RaftTypes> {
        self.raft.server_metrics().borrow_watched().clone()
    }

    pub(crate) fn store(&self) -> Store {
        self.replica.store()
    }

    /// Stops the consensus, then the store.
    pub(crate) async fn stop(&self) {
        self.closing.cancel();
        let shutdown = async {
            self.save_statistics(true).await;
            self.raft.shutdown().await
        };
        tokio::select! {
            biased;
            stopped = shutdown => if let Err(error) = stopped {
                tracing::warn!(%error, "the consensus did not stop cleanly");
            },
            () = self.disk_stalled() => tracing::warn!("this node stops without waiting for its disk"),
        }
        self.log.write_committed();
        self.replica.close();
    }

    /// Tells the store who leads, and the network where the members are.
    async fn follow_leader(self: Arc<Self>, members: CurrentMembers) {
        let (mut changes, mut known) = (self.raft.server_metrics(), None);
        loop {
            let (elected, leader) = {
                let now = changes.borrow_watched().clone();
                let membership = now.membership_config.membership();
                *members.lock() = membership.nodes().map(|(id, member)| (*id, member.clone())).collect();
                let member = now.current_leader.and_then(|leader| membership.get_node(&leader));
                // Clients that are forwarded need no address.
                let redirect_to = member.filter(|_| self.options.writes == FollowerWrites::Refuse);
                let serves = now.state.is_leader() && !self.awaits_peers(&now);
                let elected = serves.then_some(now.vote.leader_id.term);
                (elected, redirect_to.map(|member| member.clients.clone()))
            };
            if elected.is_some() {
                self.check_clock().await;
            }
            self.replica.set_leader(elected, leader.filter(|address| !address.is_empty()));
            let (now, name) = (self.leader(), |(_, member): &(u64, Member)| member.name.clone());
            if now.as_ref().map(name) != known {
                known = now.as_ref().map(name);
                if let Some(leader) = &known {
                    tracing::info!(leader, "the cluster has a leader");
                }
            }
            if changes.changed().await.is_err() {
                return self.consensus_ended();
            }
        }
    }

    /// Without the consensus, the node is of no use: the disk has failed, most likely.
    pub(crate) fn consensus_ended(&self) {
        if self.closing.is_cancelled() || self.store().health().check().is_err() {
            return;
        }
        let reason = match (self.log.failure(), self.metrics().running_state) {
            (Some(failure), _) => failure.to_owned(),
            (None, Ok(())) => "the consensus has ended".to_owned(),
            (None, Err(fatal)) => fatal.to_string(),
        };
        self.replica.set_leader(None, None);
        self.replica.fail(&reason);
        self.replica.close();
    }
}
