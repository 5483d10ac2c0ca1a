//! The leader's side: takes the topics over from the last standby, and keeps a new one current.

use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use base::Random;
use cluster::reports::ClusterPeer;
use cluster::{Administrator, NodeChannel};
use hub::{ReplicationSource, TopicChanges, TopicMetrics};
use serde::{Deserialize, Serialize};
use store::{Command, Condition, Expiry, Store, StoreError, Value};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tracing::{debug, info, warn};

use super::{BATCH_BYTES, StandbyRequest};

const KEY: &[u8] = b"topic:standby";

/// The feature level from which on each new leader deletes the key.
const LEVEL: u32 = 2;

/// How long a new leader fetches the copy at most. All clients wait for that.
const TAKEOVER_MAX: Duration = Duration::from_secs(2);

/// How long a leader that hands over waits for a standby: enough to give one up for another.
const FLUSH_MAX: Duration = Duration::from_secs(3);

/// How often an idle leader makes sure that the standby is still there.
const HEARTBEAT: Duration = Duration::from_millis(500);

/// Time between attempts to find a standby, or to delete the key.
const RETRY: Duration = Duration::from_millis(50);

/// The end of the exponential backoff after copies that were sent in vain.
const BACKOFF_MAX: Duration = Duration::from_secs(10);

/// A follower that was silent for so long is not asked.
const SILENCE_MAX_MS: u64 = 1_000;

/// The value of the key.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct StandbyRecord {
    node: u64,
    copy: u64,
}

/// Replicates the volatile topics of a leader.
#[derive(Debug)]
pub(crate) struct TopicReplicator {
    source: ReplicationSource,
    store: Store,
    cluster: Administrator,
    /// The term of Raft in which this node leads.
    term: u64,
    metrics: Arc<TopicMetrics>,
    flush_requested: Notify,
    /// A standby that the key names has acknowledged everything.
    flushed: Notify,
}

impl TopicReplicator {
    /// Continues the topics of the previous leader as far as its standby has them.
    ///
    /// # Errors
    /// If the key cannot be deleted. The server must not start then: the copy would lack its
    /// publications.
    pub(crate) async fn take_over(
        source: ReplicationSource,
        store: &Store,
        cluster: &Administrator,
    ) -> Result<Self, StoreError> {
        let (store, cluster, metrics) = (store.clone(), cluster.clone(), store.metrics().group());
        let term = cluster.status().node.term;
        let replicator = Self {
            source,
            store,
            cluster,
            term,
            metrics,
            flush_requested: Notify::new(),
            flushed: Notify::new(),
        };
        let Some(record) = replicator.record() else { return Ok(replicator) };
        replicator.delete_record().await?;
        match timeout(TAKEOVER_MAX, replicator.fetch(record)).await.unwrap_or_else(|late| Err(late.into())) {
            Ok(topics) => info!(topics, "volatile topics were taken over from the standby"),
            Err(error) => {
                warn!(%error, "not all volatile topics were taken over: their subscribers are notified of a gap");
            }
        }
        Ok(replicator)
    }

    /// Restores the copy page by page. Returns the number of its topics.
    async fn fetch(&self, StandbyRecord { node, copy }: StandbyRecord) -> io::Result<usize> {
        let (mut standby, mut topics) = (self.channel(node)?, 0);
        loop {
            let page = StandbyRequest::Take { copy }.send(&mut standby).await?;
            let page: TopicChanges = serde_json::from_slice(&page)?;
            if page.count() == 0 {
                return Ok(topics);
            }
            topics += page.count();
            self.source.restore(page);
        }
    }

    /// Keeps one follower current, and the next one if that fails.
    pub(crate) async fn run(self: Arc<Self>) {
        let (mut last, mut backoff) = (None, Duration::ZERO);
        loop {
            let candidates = self.candidates();
            if let Some(peer) = candidates.iter().find(|peer| Some(peer.id) > last).or(candidates.first()) {
                last = Some(peer.id);
                let Err(error) = self.replicate_to(peer, &mut backoff).await;
                debug!(%error, node = peer.name, "a node is no standby of the volatile topics");
            }
            sleep(RETRY).await;
        }
    }

    /// Before a handover: waits until a standby has everything, if there can be one.
    pub(crate) async fn flush(&self) {
        let flushed = self.flushed.notified();
        self.flush_requested.notify_one();
        if !self.candidates().is_empty() && timeout(FLUSH_MAX, flushed).await.is_err() {
            warn!("no standby has all volatile topics: their subscribers may be notified of a gap");
        }
    }

    /// The followers that can be the standby, by id.
    fn candidates(&self) -> Vec<ClusterPeer> {
        let status = self.cluster.status();
        let answers = |peer: &ClusterPeer| peer.contact_ms.is_some_and(|ms| ms < SILENCE_MAX_MS);
        let is_fit = |peer: &ClusterPeer| status.level >= LEVEL && peer.id != status.node.id && answers(peer);
        status.peers.into_iter().filter(is_fit).collect()
    }

    async fn replicate_to(&self, peer: &ClusterPeer, backoff: &mut Duration) -> io::Result<Infallible> {
        let (mut standby, copy) = (self.channel(peer.id)?, Random::from_system().next_u64());
        StandbyRequest::Begin { copy, term: self.term }.send(&mut standby).await?;
        self.source.start();
        let Err(error) = self.keep_current(&mut standby, peer, copy).await;
        info!(%error, node = peer.name, "the standby of the volatile topics is given up");
        let was_current = self.metrics.standbys.get() > 0;
        *backoff = if was_current { Duration::ZERO } else { (2 * *backoff).clamp(RETRY, BACKOFF_MAX) };
        self.metrics.standbys.set(0);
        // Without a majority this never succeeds, and the server ends.
        while self.delete_record().await.is_err() {
            sleep(RETRY).await;
        }
        self.source.stop();
        sleep(*backoff).await;
        Err(error)
    }

    async fn keep_current(
        &self,
        standby: &mut NodeChannel,
        peer: &ClusterPeer,
        copy: u64,
    ) -> io::Result<Infallible> {
        // First the bulk, while publishers do not wait; then what they have published meanwhile.
        self.send_pending(standby, copy).await?;
        self.source.make_synchronous();
        self.send_pending(standby, copy).await?;
        self.write_record(StandbyRecord { node: peer.id, copy }).await?;
        info!(node = peer.name, "the volatile topics have a standby");
        self.metrics.standbys.set(1);
        while self.store.view().get(KEY).is_some() {
            self.send_pending(standby, copy).await?;
            if self.source.pending() == 0 {
                self.flushed.notify_waiters();
            }
            tokio::select! {
                () = self.source.changed() => {}
                () = self.flush_requested.notified() => {}
                () = sleep(HEARTBEAT) => {}
            }
        }
        Err(io::Error::other("its key was deleted, by another leader or with the whole store"))
    }

    /// Sends at least the topics that are pending now, or else a heartbeat.
    async fn send_pending(&self, standby: &mut NodeChannel, copy: u64) -> io::Result<()> {
        let mut pending = self.source.pending();
        loop {
            let changes = self.source.take_changes(BATCH_BYTES);
            pending = pending.saturating_sub(changes.count());
            StandbyRequest::Apply { copy, changes }.send(standby).await?;
            self.source.acknowledge();
            if pending == 0 {
                return Ok(());
            }
        }
    }

    fn channel(&self, node: u64) -> io::Result<NodeChannel> {
        self.cluster.channel(node).ok_or_else(|| io::Error::other("the standby has left the cluster"))
    }

    fn record(&self) -> Option<StandbyRecord> {
        serde_json::from_slice(self.store.view().get(KEY)?.value.as_bytes()).ok()
    }

    async fn write_record(&self, record: StandbyRecord) -> io::Result<()> {
        let value = Value::bytes(serde_json::to_vec(&record)?);
        let set =
            Command::Set { key: KEY.into(), value, condition: Condition::Always, expiry: Expiry::Never };
        self.store.run(set).await.map_err(io::Error::other)?.map(drop).map_err(io::Error::other)
    }

    async fn delete_record(&self) -> Result<(), StoreError> {
        // A deletion without a condition is not refused.
        self.store.run(Command::Delete { key: KEY.into(), condition: Condition::Always }).await.map(drop)
    }
}
