//! Configuration drift: each node compares its options with those of the others. Any of them may
//! lead next, and then its options apply.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use prometheus::{IntGauge, Registry};
use telemetry::MetricGroup;
use telemetry::register::gauge;
use tokio::time::sleep;

use crate::node::{HOUSEKEEPING, RaftNode};
use crate::reports::ClusterPeer;
use crate::wire::{NodeRequest, NodeResponse};

/// A hash of the value of each option, by its key.
pub type OptionDigests = BTreeMap<String, u64>;

/// Hashes the options of this node with a salt.
type DigestOptions = dyn Fn(u64) -> OptionDigests + Send + Sync;

/// Time between comparisons.
const INTERVAL: Duration = Duration::from_secs(5);

/// What a node knows of the options in its cluster.
#[derive(Default)]
pub(crate) struct ConfigDrift {
    /// Weak, to avoid a reference cycle: the function may hold this node. Its task owns it.
    digest: OnceLock<Weak<DigestOptions>>,
    /// By the id of each node that has answered the last comparison: the keys in which it differs.
    differences: Mutex<BTreeMap<u64, Vec<String>>>,
}

#[derive(Debug)]
struct DriftMetric(IntGauge);

impl MetricGroup for DriftMetric {
    fn register(of: &Registry) -> Self {
        Self(gauge(of, "raft_cluster_drifted_peers", "Nodes whose options differ from those of this one"))
    }
}

impl ConfigDrift {
    /// The keys in which a node differs from this one, if that is known.
    pub(crate) fn of(&self, node: u64) -> Option<Vec<String>> {
        self.differences.lock().get(&node).cloned()
    }

    /// Takes the result of a comparison, and logs what has changed. Returns how many nodes differ.
    fn update(&self, compared: Vec<(&ClusterPeer, Vec<String>)>) -> usize {
        let mut differences = self.differences.lock();
        let before = std::mem::take(&mut *differences);
        for (peer, keys) in compared {
            let (node, has_changed) =
                (&peer.name, before.get(&peer.id).map_or(&[][..], Vec::as_slice) != keys);
            if has_changed && keys.is_empty() {
                tracing::info!(node, "the configuration drift of a node has ended");
            } else if has_changed {
                let options = keys.join(", ");
                tracing::warn!(
                    node,
                    options,
                    "configuration drift: a node has other values, which apply if it becomes the leader"
                );
            }
            differences.insert(peer.id, keys);
        }
        differences.values().filter(|keys| !keys.is_empty()).count()
    }
}

impl RaftNode {
    /// Compares the options every [`INTERVAL`]. A second call returns at once.
    pub(crate) async fn watch_drift(self: Arc<Self>, digest: Arc<DigestOptions>) {
        if self.drift.digest.set(Arc::downgrade(&digest)).is_err() {
            return;
        }
        let metric = self.store().metrics().group::<DriftMetric>();
        loop {
            let Some(own) = self.own_digests().await else {
                sleep(HOUSEKEEPING).await;
                continue;
            };
            let peers = self.peers();
            let compare = async |peer| Some((peer, self.compare_with(peer, &own).await?));
            let compared = join_all(peers.iter().map(compare)).await.into_iter().flatten().collect();
            metric.0.set(self.drift.update(compared) as i64);
            sleep(INTERVAL).await;
        }
    }

    /// Returns the keys in which a peer differs; `None` if it does not answer, or its version does
    /// not know the request.
    async fn compare_with(&self, peer: &ClusterPeer, own: &OptionDigests) -> Option<Vec<String>> {
        if peer.id == self.id() {
            return Some(Vec::new());
        }
        let request = NodeRequest::Options { checksum: checksum(own) };
        let NodeResponse::Done(answer) = self.ask(&peer.address, request).await.ok()? else { return None };
        let other: OptionDigests = serde_json::from_value(answer).ok()?;
        // A key that only one node has is new in its version, or belongs to an entry such as a
        // namespace, whose section is reported instead.
        let differs = |key: &&String| other.get(*key).is_some_and(|digest| own.get(*key) != Some(digest));
        Some(own.keys().filter(differs).cloned().collect())
    }

    /// Answers [`NodeRequest::Options`].
    pub(crate) async fn answer_options(&self, callers_checksum: u64) -> Result<OptionDigests, &'static str> {
        let own = self.own_digests().await.ok_or("this node does not compare its options")?;
        Ok(if checksum(&own) == callers_checksum { OptionDigests::new() } else { own })
    }

    /// `None` until this node belongs to a cluster, whose id is the salt.
    async fn own_digests(&self) -> Option<OptionDigests> {
        let (digest, salt) = (self.drift.digest.get()?.upgrade()?, self.replica.history()?);
        // The consensus must not wait for it.
        tokio::task::spawn_blocking(move || digest(salt)).await.ok()
    }
}

fn checksum(digests: &OptionDigests) -> u64 {
    digests.values().fold(0, |sum, digest| sum ^ digest)
}
