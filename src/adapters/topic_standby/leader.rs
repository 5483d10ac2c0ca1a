//! The leader's side: takes the topics over from the last standbys, and keeps new ones current.

use std::sync::Arc;
use std::time::Duration;

use cluster::Administrator;
use futures_util::future::join_all;
use hub::{ReplicationSource, STANDBYS_MAX};
use store::{Store, StoreError};
use tokio::time::{sleep, timeout};
use tracing::warn;

use super::RETRY;
use super::candidates::StandbyCandidates;
use super::in_sync::InSyncCopies;
use super::slot::ReplicationSlot;
use super::takeover::restore_topics;

/// How long a leader that hands over waits for its standbys: enough to give one up for another.
const FLUSH_MAX: Duration = Duration::from_secs(3);

/// Replicates the volatile topics of a leader.
#[derive(Debug)]
pub(crate) struct TopicReplicator {
    slots: Vec<ReplicationSlot>,
    candidates: Arc<StandbyCandidates>,
}

impl TopicReplicator {
    /// Continues the topics of the previous leader as far as a standby has them.
    ///
    /// # Errors
    /// If the key of the standbys cannot be deleted. The server must not start then: their copies
    /// would lack its publications.
    pub(crate) async fn take_over(
        sources: [ReplicationSource; STANDBYS_MAX],
        store: &Store,
        cluster: &Administrator,
    ) -> Result<Self, StoreError> {
        let candidates = Arc::new(StandbyCandidates::new(cluster));
        let in_sync = Arc::new(InSyncCopies::new(store));
        let previous = in_sync.take_previous().await?;
        if !previous.is_empty() {
            restore_topics(cluster, &previous, &sources[0]).await;
        }
        let slot = |(number, source)| ReplicationSlot::new(number, source, &candidates, &in_sync);
        Ok(Self { slots: sources.into_iter().enumerate().map(slot).collect(), candidates })
    }

    /// Keeps the fastest followers current, and others if they fail.
    pub(crate) async fn run(self: Arc<Self>) {
        join_all(self.slots.iter().map(ReplicationSlot::run)).await;
    }

    /// While clients are still served before a handover: waits until there is an in-sync copy, if
    /// there can be one. In a rolling restart, the standby has just lost its own.
    pub(crate) async fn wait_for_standby(&self) {
        while !self.candidates.is_empty()
            && !join_all(self.slots.iter().map(ReplicationSlot::probe)).await.contains(&true)
        {
            sleep(RETRY).await;
        }
    }

    /// Before a handover: waits until there is an in-sync copy, if there can be one, and each has
    /// everything. The next leader may choose any.
    pub(crate) async fn flush(&self) {
        let flushed = async {
            while !join_all(self.slots.iter().map(ReplicationSlot::flush)).await.contains(&true) {
                sleep(RETRY).await;
            }
        };
        if !self.candidates.is_empty() && timeout(FLUSH_MAX, flushed).await.is_err() {
            warn!("a standby lacks some volatile topics: their subscribers may be notified of a gap");
        }
    }
}
