//! What an operator needs to know of a node's past: how fast the others answer, how long it ran and
//! in which role, and its snapshots. As reports for `helios cluster` and `/admin/cluster/*`, and as
//! metrics.

mod contacts;
mod metrics;
mod snapshots;
mod uptime;

use std::time::Duration;

use base::Clock;
use openraft::ServerState;
use parking_lot::Mutex;
use prometheus::Registry;
use store::SnapshotMeta;
use tokio::time::Instant;

use self::contacts::Contacts;
pub(crate) use self::contacts::RequestKind;
use self::metrics::ClusterMetrics;
use self::snapshots::SnapshotHistory;
pub(crate) use self::snapshots::SnapshotKind;
use self::uptime::Uptime;
use crate::reports::{ClusterPeer, LatencyReport, LogIndices, SnapshotReport, UptimeReport};

/// What a node remembers about itself and the others.
#[derive(Debug)]
pub(crate) struct Statistics {
    contacts: Mutex<Contacts>,
    snapshots: Mutex<SnapshotHistory>,
    uptime: Mutex<Uptime>,
    /// When the time was counted last.
    ticked: Mutex<Instant>,
    metrics: ClusterMetrics,
    clock: Clock,
}

/// The state of the consensus, as far as it is counted.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RaftState {
    pub(crate) state: ServerState,
    pub(crate) term: u64,
    /// The last entry that a snapshot has replaced.
    pub(crate) purged: u64,
}

impl Statistics {
    /// Continues what the node has saved before.
    pub(crate) fn new(
        node: &str,
        registry: &Registry,
        clock: Clock,
        saved: Option<Vec<u8>>,
    ) -> prometheus::Result<Self> {
        let saved = saved.and_then(|saved| serde_json::from_slice(&saved).ok());
        Ok(Self {
            contacts: Mutex::default(),
            snapshots: Mutex::default(),
            uptime: Mutex::new(Uptime::begin(saved.unwrap_or_default(), clock.now_ms())),
            ticked: Mutex::new(Instant::now()),
            metrics: ClusterMetrics::new(node, registry)?,
            clock,
        })
    }

    /// Counts a request to the node with this id and name. `None` if there was no answer.
    pub(crate) fn called(&self, peer @ (_, name): (u64, &str), kind: RequestKind, took: Option<Duration>) {
        if self.contacts.lock().add(peer, kind, took, self.clock.now_ms()) {
            self.metrics.called(name, kind.name(), took);
        }
    }

    /// Counts a snapshot, or a failed attempt.
    pub(crate) fn snapshot(&self, kind: SnapshotKind, of: Option<(&SnapshotMeta, u64)>, took: Duration) {
        self.snapshots.lock().add(kind, of, took, self.clock.now_ms());
        self.metrics.snapshot(kind, of, took);
    }

    /// Counts the time since the last call, forgets all nodes but `peers`, and updates the metrics.
    pub(crate) fn tick(&self, state: RaftState, peers: &[String]) {
        self.contacts.lock().keep(peers).iter().for_each(|gone| self.metrics.forget(gone));
        let passed = std::mem::replace(&mut *self.ticked.lock(), Instant::now()).elapsed();
        let (now_ms, mut uptime) = (self.clock.now_ms(), self.uptime.lock());
        uptime.tick(state, now_ms, passed.as_millis() as u64);
        self.metrics.update(&uptime, &self.contacts.lock(), &self.snapshots.lock(), now_ms);
        self.metrics.compacted(state.purged);
    }

    /// Updates the metrics of the replication lag, of this node and of those that follow it.
    pub(crate) fn update_lag(&self, indices: &LogIndices, followers: &[ClusterPeer]) {
        self.metrics.update_lag(indices, followers);
    }

    /// Returns what to save for the next start.
    pub(crate) fn save(&self, stopping: bool) -> Vec<u8> {
        let mut uptime = self.uptime.lock();
        uptime.mark_stopped(stopping);
        serde_json::to_vec(&*uptime).unwrap_or_default()
    }

    pub(crate) fn latency(&self) -> LatencyReport {
        self.contacts.lock().report(self.clock.now_ms())
    }

    pub(crate) fn uptime(&self, events: usize, runs: usize) -> UptimeReport {
        self.uptime.lock().report(events, runs)
    }

    pub(crate) fn snapshots(&self, current: Option<&SnapshotMeta>, events: usize) -> SnapshotReport {
        self.snapshots.lock().report(current, events, self.clock.now_ms())
    }

    /// Forgets what one of the reports is about.
    pub(crate) fn reset(&self, what: &str) -> bool {
        match what {
            "latency" => *self.contacts.lock() = Contacts::default(),
            "uptime" => *self.uptime.lock() = Uptime::begin(Uptime::default(), self.clock.now_ms()),
            "snapshots" => *self.snapshots.lock() = SnapshotHistory::default(),
            _ => return false,
        }
        true
    }
}
