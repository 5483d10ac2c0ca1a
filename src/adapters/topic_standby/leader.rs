//! The leader's side: takes the topics over from the last standby, and keeps a new one current.

use std::convert::Infallible;
use std::io;
use std::pin::pin;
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

use super::candidates::{Candidate, candidates, much_faster};
use super::{BATCH_BYTES, StandbyRequest};

const KEY: &[u8] = b"topic:standby";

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

/// How often the latency of the standby is compared with that of the others. It doubles with each
/// replacement, because the faster node may fail as a standby again and again.
const COMPARISON_MIN: Duration = Duration::from_secs(5);
const COMPARISON_MAX: Duration = Duration::from_secs(600);

/// What a leader remembers of its earlier standbys.
struct StandbySearch {
    /// The nodes that have failed since there was a standby.
    tried: Vec<u64>,
    backoff: Duration,
    comparison: Duration,
}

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

    /// Keeps the fastest follower current, and the next one if that fails.
    pub(crate) async fn run(self: Arc<Self>) {
        let mut search =
            StandbySearch { tried: Vec::new(), backoff: Duration::ZERO, comparison: COMPARISON_MIN };
        loop {
            match candidates(&self.cluster).iter().find(|it| !search.tried.contains(&it.peer.id)) {
                Some(Candidate { peer, .. }) => {
                    let Err(error) = self.replicate_to(peer, &mut search).await;
                    debug!(%error, node = peer.name, "a node is no standby of the volatile topics");
                    search.tried.push(peer.id);
                }
                None => search.tried.clear(),
            }
            sleep(RETRY).await;
        }
    }

    /// Before a handover: waits until a standby has everything, if there can be one.
    pub(crate) async fn flush(&self) {
        let flushed = self.flushed.notified();
        self.flush_requested.notify_one();
        if !candidates(&self.cluster).is_empty() && timeout(FLUSH_MAX, flushed).await.is_err() {
            warn!("no standby has all volatile topics: their subscribers may be notified of a gap");
        }
    }

    async fn replicate_to(&self, peer: &ClusterPeer, search: &mut StandbySearch) -> io::Result<Infallible> {
        let (mut standby, copy) = (self.channel(peer.id)?, Random::from_system().next_u64());
        StandbyRequest::Begin { copy, term: self.term }.send(&mut standby).await?;
        self.source.start();
        let Err(error) = self.keep_current(&mut standby, peer, copy, search).await;
        info!(%error, node = peer.name, "the standby of the volatile topics is given up");
        if self.metrics.standbys.get() > 0 {
            (search.tried, search.backoff) = (Vec::new(), Duration::ZERO);
        } else {
            search.backoff = (2 * search.backoff).clamp(RETRY, BACKOFF_MAX);
        }
        self.metrics.standbys.set(0);
        // Without a majority this never succeeds, and the server ends.
        while self.delete_record().await.is_err() {
            sleep(RETRY).await;
        }
        self.source.stop();
        sleep(search.backoff).await;
        Err(error)
    }

    async fn keep_current(
        &self,
        standby: &mut NodeChannel,
        peer: &ClusterPeer,
        copy: u64,
        search: &mut StandbySearch,
    ) -> io::Result<Infallible> {
        // First the bulk, while publishers do not wait; then what they have published meanwhile.
        self.send_pending(standby, copy).await?;
        self.source.make_synchronous();
        self.send_pending(standby, copy).await?;
        self.write_record(StandbyRecord { node: peer.id, copy }).await?;
        info!(node = peer.name, "the volatile topics have a standby");
        self.metrics.standbys.set(1);
        let mut faster = pin!(much_faster(&self.cluster, peer.id, search.comparison));
        while self.store.view().get(KEY).is_some() {
            self.send_pending(standby, copy).await?;
            if self.source.pending() == 0 {
                self.flushed.notify_waiters();
            }
            tokio::select! {
                node = &mut faster => {
                    search.comparison = (2 * search.comparison).min(COMPARISON_MAX);
                    return Err(io::Error::other(format!("{node} answers much faster")));
                }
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
