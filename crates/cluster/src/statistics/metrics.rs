//! The metrics `raft_*`. Labels are the names of nodes, which only operators choose.

use std::time::Duration;

use prometheus::core::Collector;
use prometheus::{
    Counter, CounterVec, Gauge, GaugeVec, HistogramOpts, HistogramVec, IntCounterVec, IntGauge, Opts,
    Registry,
};
use store::SnapshotMeta;

use super::contacts::{Contacts, RequestKind};
use super::snapshots::{SnapshotHistory, SnapshotKind};
use super::uptime::Uptime;
use crate::reports::{ClusterPeer, LogIndices};

/// From 0.5 ms to 1 s.
const LATENCY: [f64; 11] = [0.000_5, 0.001, 0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0];

/// From 0.1 s to a minute.
const SNAPSHOT: [f64; 8] = [0.1, 0.25, 0.5, 1.0, 5.0, 10.0, 30.0, 60.0];

/// What a node tells about its past, in the order of `Uptime::values`.
const NODE_GAUGES: [(&str, &str); 11] = [
    ("raft_node_uptime_seconds", "Time since the start"),
    ("raft_node_total_uptime_seconds", "Time of all runs"),
    ("raft_node_total_downtime_seconds", "Time between runs"),
    ("raft_node_sessions_total", "Runs"),
    ("raft_node_leader_time_seconds", "Time as leader"),
    ("raft_node_follower_time_seconds", "Time as follower"),
    ("raft_node_candidate_time_seconds", "Time as candidate"),
    ("raft_node_elections_total", "Elections started"),
    ("raft_node_terms_as_leader_total", "Elections won"),
    ("raft_node_mtbf_seconds", "Mean time between crashes"),
    ("raft_node_leadership_ratio", "Share of the time as leader"),
];

/// What follows them there.
const NODE_COUNTERS: [(&str, &str); 2] = [
    ("raft_node_restarts_total", "Starts after the first one"),
    ("raft_node_crashes_total", "Unclean shutdowns"),
];

/// The metrics of a node.
#[derive(Debug)]
pub(super) struct ClusterMetrics {
    latency: HistogramVec,
    requests: IntCounterVec,
    healthy: GaugeVec,
    silence: GaugeVec,
    failures: GaugeVec,
    peer_lag: GaugeVec,
    node_lag: Gauge,
    healthy_peers: IntGauge,
    unhealthy_peers: IntGauge,
    node: Vec<Gauge>,
    node_counters: Vec<Counter>,
    shares: GaugeVec,
    snapshots: IntCounterVec,
    snapshot_duration: HistogramVec,
    snapshot_bytes: IntCounterVec,
    snapshot_errors: IntCounterVec,
    /// Of the last snapshot: size, index, term, how many there are on the disk, age.
    snapshot: [Gauge; 5],
    compacted: Counter,
    name: String,
}

fn register<M: Collector + Clone + 'static>(registry: &Registry, metric: M) -> prometheus::Result<M> {
    registry.register(Box::new(metric.clone()))?;
    Ok(metric)
}

impl ClusterMetrics {
    pub(super) fn new(node: &str, to: &Registry) -> prometheus::Result<Self> {
        let gauges = |name: &str, help: &str, labels: &[&str]| {
            register(to, GaugeVec::new(Opts::new(name, help), labels)?)
        };
        let counters = |name: &str, help: &str, labels: &[&str]| {
            register(to, IntCounterVec::new(Opts::new(name, help), labels)?)
        };
        let histograms = |name: &str, help: &str, buckets: &[f64], labels: &[&str]| {
            let options = HistogramOpts::new(name, help).buckets(buckets.to_vec());
            register(to, HistogramVec::new(options, labels)?)
        };
        let of_node = |name: &str, help: &str| {
            gauges(name, help, &["node_id"]).map(|gauge| gauge.with_label_values(&[node]))
        };
        let counter_of_node = |name: &str, help: &str| {
            let counters = register(to, CounterVec::new(Opts::new(name, help), &["node_id"])?);
            counters.map(|counters| counters.with_label_values(&[node]))
        };
        let node_counters = NODE_COUNTERS.iter().map(|(name, help)| counter_of_node(name, help));
        Ok(Self {
            node_counters: node_counters.collect::<Result<_, _>>()?,
            latency: histograms(
                "raft_peer_latency_seconds",
                "Time until another node answers",
                &LATENCY,
                &["peer_id", "rpc_type"],
            )?,
            requests: counters(
                "raft_peer_rpc_total",
                "Requests to other nodes",
                &["peer_id", "rpc_type", "result"],
            )?,
            healthy: gauges("raft_peer_healthy", "Whether a node answers", &["peer_id"])?,
            silence: gauges("raft_peer_last_contact_seconds", "Time since its last answer", &["peer_id"])?,
            failures: gauges("raft_peer_consecutive_errors", "Failures in a row", &["peer_id"])?,
            peer_lag: gauges(
                "raft_peer_lag_entries",
                "Replication lag: committed entries that a follower lacks, on the leader",
                &["peer_id"],
            )?,
            node_lag: of_node("raft_node_lag_entries", "Committed entries that this node has not applied")?,
            healthy_peers: register(
                to,
                IntGauge::new("raft_cluster_healthy_peers", "Other nodes that answer")?,
            )?,
            unhealthy_peers: register(
                to,
                IntGauge::new("raft_cluster_unhealthy_peers", "Other nodes that do not answer")?,
            )?,
            node: NODE_GAUGES.iter().map(|(name, help)| of_node(name, help)).collect::<Result<_, _>>()?,
            shares: gauges(
                "raft_node_uptime_percentage",
                "Share of a period in which the node ran",
                &["node_id", "period"],
            )?,
            snapshots: counters("raft_snapshot_total", "Snapshots", &["node_id", "type"])?,
            snapshot_duration: histograms(
                "raft_snapshot_duration_seconds",
                "Time of a snapshot",
                &SNAPSHOT,
                &["node_id", "operation"],
            )?,
            snapshot_bytes: counters(
                "raft_snapshot_bytes_written_total",
                "Bytes of snapshots",
                &["node_id"],
            )?,
            snapshot_errors: counters("raft_snapshot_errors_total", "Snapshots that failed", &["node_id"])?,
            snapshot: [
                of_node("raft_snapshot_size_bytes", "Size of the last snapshot")?,
                of_node("raft_snapshot_index", "Last entry in the last snapshot")?,
                of_node("raft_snapshot_term", "Term of that entry")?,
                of_node("raft_snapshots_on_disk", "Snapshots on the disk")?,
                of_node(
                    "raft_snapshot_age_seconds",
                    "Time since the last snapshot was written, received or loaded",
                )?,
            ],
            compacted: counter_of_node(
                "raft_snapshot_entries_compacted_total",
                "Entries that snapshots have replaced",
            )?,
            name: node.to_owned(),
        })
    }

    pub(super) fn called(&self, peer: &str, kind: &str, took: Option<Duration>) {
        let result = if took.is_some() { "ok" } else { "error" };
        self.requests.with_label_values(&[peer, kind, result]).inc();
        if let Some(took) = took {
            self.latency.with_label_values(&[peer, kind]).observe(took.as_secs_f64());
        }
    }

    pub(super) fn snapshot(&self, kind: SnapshotKind, of: Option<(&SnapshotMeta, u64)>, took: Duration) {
        self.snapshots.with_label_values(&[&self.name, kind.name()]).inc();
        let Some((meta, bytes)) = of else {
            return self.snapshot_errors.with_label_values(&[&self.name]).inc();
        };
        if kind != SnapshotKind::Restored {
            self.snapshot_duration.with_label_values(&[&self.name, kind.name()]).observe(took.as_secs_f64());
            self.snapshot_bytes.with_label_values(&[&self.name]).inc_by(bytes);
        }
        let values = [bytes, meta.at.index, meta.at.term, 1];
        self.snapshot.iter().zip(values).for_each(|(gauge, value)| gauge.set(value as f64));
    }

    pub(super) fn update(
        &self,
        uptime: &Uptime,
        contacts: &Contacts,
        snapshots: &SnapshotHistory,
        now_ms: u64,
    ) {
        let values = uptime.values();
        self.node.iter().zip(values).for_each(|(gauge, value)| gauge.set(value));
        let counted = values.into_iter().skip(NODE_GAUGES.len());
        self.node_counters.iter().zip(counted).for_each(|(counter, value)| raise(counter, value));
        for (period, share) in uptime.shares() {
            self.shares.with_label_values(&[&self.name, period]).set(share);
        }
        let mut healthy_peers = [0, 0];
        for (peer, silence, failures, healthy) in contacts.states(now_ms) {
            healthy_peers[usize::from(healthy)] += 1;
            self.healthy.with_label_values(&[peer]).set(f64::from(u8::from(healthy)));
            self.failures.with_label_values(&[peer]).set(failures as f64);
            if let Some(silence) = silence {
                self.silence.with_label_values(&[peer]).set(silence as f64 / 1_000.0);
            }
        }
        self.unhealthy_peers.set(healthy_peers[0]);
        self.healthy_peers.set(healthy_peers[1]);
        if let Some((_, age_ms)) = snapshots.last(now_ms) {
            self.snapshot[4].set(age_ms as f64 / 1_000.0);
        }
    }

    /// Sets the replication lag of this node, and of its followers if it leads. One that has not
    /// answered this leader yet, or needs a snapshot, counts as having no entries.
    pub(super) fn update_lag(&self, indices: &LogIndices, followers: &[ClusterPeer]) {
        self.node_lag.set(indices.lag_of(indices.applied_index) as f64);
        if followers.is_empty() {
            self.peer_lag.reset();
        }
        for peer in followers {
            self.peer_lag.with_label_values(&[&peer.name]).set(indices.lag_of(peer.match_index) as f64);
        }
    }

    /// Removes the series of a node.
    pub(super) fn forget(&self, peer: &str) {
        // Those that were never set are not there.
        [&self.healthy, &self.silence, &self.failures, &self.peer_lag]
            .into_iter()
            .for_each(|gauge| drop(gauge.remove_label_values(&[peer])));
        for kind in RequestKind::ALL.map(RequestKind::name) {
            drop(self.latency.remove_label_values(&[peer, kind]));
            drop(["ok", "error"].map(|result| self.requests.remove_label_values(&[peer, kind, result])));
        }
    }

    pub(super) fn compacted(&self, entries: u64) {
        raise(&self.compacted, entries as f64);
    }
}

/// Raises a counter to a value that is counted elsewhere, also before the start.
fn raise(counter: &Counter, value: f64) {
    counter.inc_by((value - counter.get()).max(0.0));
}
