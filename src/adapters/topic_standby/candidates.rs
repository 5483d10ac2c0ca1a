//! The choice of standbys. Each publisher waits for them, so they are the followers with the lowest
//! latency.

use std::time::Duration;

use cluster::Administrator;
use cluster::reports::ClusterPeer;
use hub::STANDBYS_MAX;
use parking_lot::Mutex;
use tokio::time::sleep;

/// The feature level from which on each new leader deletes the key `topic:standby`.
const LEVEL: u32 = 2;

/// A follower that was silent for so long is not asked.
const SILENCE_MAX_MS: u64 = 1_000;

/// A standby is replaced if its latency exceeds that of another follower by this factor and margin.
/// During a replacement a copy is missing, so small differences must not cause one.
const SLOWER_FACTOR: f64 = 4.0;
const SLOWER_MARGIN_MS: f64 = 20.0;

/// The followers of one leader, from which its slots choose.
#[derive(Debug)]
pub(super) struct StandbyCandidates {
    pub(super) cluster: Administrator,
    /// The term of Raft in which this node leads.
    pub(super) term: u64,
    /// The nodes that a slot has. A node keeps only one copy.
    claimed: Mutex<Vec<u64>>,
}

impl StandbyCandidates {
    pub(super) fn new(cluster: &Administrator) -> Self {
        Self { cluster: cluster.clone(), term: cluster.status().node.term, claimed: Mutex::default() }
    }

    /// The number of standbys: as many as nodes may fail, up to [`STANDBYS_MAX`]. A handover needs
    /// at least one.
    pub(super) fn wanted(&self) -> usize {
        (self.cluster.voter_count().saturating_sub(1) / 2).clamp(1, STANDBYS_MAX)
    }

    pub(super) fn is_empty(&self) -> bool {
        candidates(&self.cluster).is_empty()
    }

    /// Returns the fastest node that is free and was not `tried`. It is not free until it is
    /// released.
    pub(super) fn claim(&self, tried: &[u64]) -> Option<ClusterPeer> {
        let mut peers = candidates(&self.cluster).into_iter().map(|it| it.peer);
        let mut claimed = self.claimed.lock();
        let peer = peers.find(|peer| !claimed.contains(&peer.id) && !tried.contains(&peer.id))?;
        claimed.push(peer.id);
        Some(peer)
    }

    pub(super) fn release(&self, node: u64) {
        self.claimed.lock().retain(|other| *other != node);
    }

    /// Compares a standby with the free nodes at an interval, until one is much faster. Returns the
    /// name of that node.
    pub(super) async fn much_faster(&self, standby: u64, interval: Duration) -> String {
        loop {
            sleep(interval).await;
            let all = candidates(&self.cluster);
            let free = all.iter().find(|it| !self.claimed.lock().contains(&it.peer.id));
            if let Some((fastest, own)) = free.zip(all.iter().find(|it| it.peer.id == standby))
                && own.latency_ms > SLOWER_FACTOR * fastest.latency_ms + SLOWER_MARGIN_MS
            {
                return fastest.peer.name.clone();
            }
        }
    }
}

/// A follower that can be a standby.
struct Candidate {
    peer: ClusterPeer,
    /// The median latency of its last answers to Raft requests.
    latency_ms: f64,
}

/// All candidates, the fastest first.
fn candidates(cluster: &Administrator) -> Vec<Candidate> {
    let (status, latency) = (cluster.status(), cluster.latency());
    let answers = |peer: &ClusterPeer| peer.contact_ms.is_some_and(|ms| ms < SILENCE_MAX_MS);
    let is_fit = |peer: &ClusterPeer| status.level >= LEVEL && peer.id != status.node.id && answers(peer);
    let measured = |peer: ClusterPeer| {
        let median = latency.peers.get(&peer.name).and_then(|it| it.all.p50);
        Candidate { peer, latency_ms: median.unwrap_or(f64::INFINITY) }
    };
    let mut all = Vec::from_iter(status.peers.iter().filter(|peer| is_fit(peer)).cloned().map(measured));
    all.sort_by(|one, other| one.latency_ms.total_cmp(&other.latency_ms));
    all
}
