//! The choice of the standby. Each publisher waits for it, so it is the follower with the lowest
//! latency.

use std::time::Duration;

use cluster::Administrator;
use cluster::reports::ClusterPeer;
use tokio::time::sleep;

/// The feature level from which on each new leader deletes the key `topic:standby`.
const LEVEL: u32 = 2;

/// A follower that was silent for so long is not asked.
const SILENCE_MAX_MS: u64 = 1_000;

/// A standby is replaced if its latency exceeds that of another follower by this factor and margin.
/// During a replacement there is no standby, so small differences must not cause one.
const SLOWER_FACTOR: f64 = 4.0;
const SLOWER_MARGIN_MS: f64 = 20.0;

/// A follower that can be the standby.
pub(super) struct Candidate {
    pub(super) peer: ClusterPeer,
    /// The median latency of its last answers to Raft requests.
    latency_ms: f64,
}

/// All candidates, the fastest first.
pub(super) fn candidates(cluster: &Administrator) -> Vec<Candidate> {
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

/// Compares the standby with the other candidates at an interval, until one is much faster. Returns
/// the name of that node.
pub(super) async fn much_faster(cluster: &Administrator, standby: u64, interval: Duration) -> String {
    loop {
        sleep(interval).await;
        let all = candidates(cluster);
        if let Some((fastest, own)) = all.first().zip(all.iter().find(|it| it.peer.id == standby))
            && own.latency_ms > SLOWER_FACTOR * fastest.latency_ms + SLOWER_MARGIN_MS
        {
            return fastest.peer.name.clone();
        }
    }
}
