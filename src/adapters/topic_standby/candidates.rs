//! The choice of standbys. Each publisher waits for them, so they are the followers with the lowest
//! latency.

use std::mem::replace;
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

/// A follower is unreliable if it misses a request this often. Its median latency does not show
/// packet loss, but each publisher waits for the retransmissions.
const MISS_INTERVAL: Duration = Duration::from_secs(2);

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

    /// Returns a node that is free and was not `tried`: the `preferred` one, or else the fastest.
    /// It is not free until it is released.
    pub(super) fn claim(&self, preferred: Option<u64>, tried: &[u64]) -> Option<ClusterPeer> {
        let peers = candidates(&self.cluster).into_iter().map(|it| it.peer);
        let mut claimed = self.claimed.lock();
        let free = peers.filter(|peer| !claimed.contains(&peer.id) && !tried.contains(&peer.id));
        let peer = free.min_by_key(|peer| Some(peer.id) != preferred)?;
        claimed.push(peer.id);
        Some(peer)
    }

    pub(super) fn release(&self, node: u64) {
        self.claimed.lock().retain(|other| *other != node);
    }

    /// Compares a standby with the free nodes at an interval, until a reliable one is much faster,
    /// or the standby was unreliable twice in a row. Returns that node.
    pub(super) async fn much_better(&self, standby: u64, interval: Duration) -> ClusterPeer {
        let (mut all, mut was_unreliable) = (candidates(&self.cluster), false);
        loop {
            sleep(interval).await;
            let before = replace(&mut all, candidates(&self.cluster));
            let Some(own) = all.iter().find(|it| it.peer.id == standby) else { continue };
            let is_unreliable = !own.is_reliable(&before, interval);
            let stays_unreliable = replace(&mut was_unreliable, is_unreliable) && is_unreliable;
            let mut free = all.iter().filter(|it| !self.claimed.lock().contains(&it.peer.id));
            if let Some(best) = free.find(|it| it.is_reliable(&before, interval))
                && (stays_unreliable || own.latency_ms > SLOWER_FACTOR * best.latency_ms + SLOWER_MARGIN_MS)
            {
                return best.peer.clone();
            }
        }
    }
}

/// A follower that can be a standby.
struct Candidate {
    peer: ClusterPeer,
    /// The median latency of its last answers to Raft requests.
    latency_ms: f64,
    /// How many Raft requests it has not answered in time.
    misses: u64,
}

impl Candidate {
    /// Whether it has missed few requests in the `interval` since `before`.
    fn is_reliable(&self, before: &[Self], interval: Duration) -> bool {
        let misses_max = interval.as_secs() / MISS_INTERVAL.as_secs();
        before.iter().any(|it| it.peer.id == self.peer.id && self.misses <= it.misses + misses_max)
    }
}

/// All candidates, the fastest first.
fn candidates(cluster: &Administrator) -> Vec<Candidate> {
    let (status, latency) = (cluster.status(), cluster.latency());
    let answers = |peer: &ClusterPeer| peer.contact_ms.is_some_and(|ms| ms < SILENCE_MAX_MS);
    let is_fit = |peer: &ClusterPeer| status.level >= LEVEL && peer.id != status.node.id && answers(peer);
    let measured = |peer: ClusterPeer| {
        let requests = latency.peers.get(&peer.name).map(|it| &it.all);
        let latency_ms = requests.and_then(|it| it.p50).unwrap_or(f64::INFINITY);
        Candidate { peer, latency_ms, misses: requests.map_or(0, |it| it.error_count) }
    };
    let mut all = Vec::from_iter(status.peers.iter().filter(|peer| is_fit(peer)).cloned().map(measured));
    all.sort_by(|one, other| one.latency_ms.total_cmp(&other.latency_ms));
    all
}
