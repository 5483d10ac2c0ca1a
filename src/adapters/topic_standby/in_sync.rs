//! The in-sync copies of the volatile topics: those that the key `topic:standby` names.
//!
//! Such a copy has every publication whose publisher was answered. So a leader must remove a copy
//! from the key before it answers without that standby, which one that was deposed cannot.

use std::io;
use std::iter::once;
use std::sync::Arc;

use hub::TopicMetrics;
use serde::{Deserialize, Serialize};
use store::{Command, Condition, Expiry, Store, StoreError, Value};
use tokio::sync::Mutex;
use tokio::time::sleep;

use super::RETRY;

const KEY: &[u8] = b"topic:standby";

/// A copy, and the node that has it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct StandbyCopy {
    pub(super) node: u64,
    pub(super) copy: u64,
}

/// The value of the key. Versions with one standby read only the first copy.
#[derive(Debug, Serialize, Deserialize)]
struct StandbyRecord {
    #[serde(flatten)]
    first: StandbyCopy,
    #[serde(default)]
    others: Vec<StandbyCopy>,
}

/// The copies of this leader.
#[derive(Debug)]
pub(super) struct InSyncCopies {
    store: Store,
    /// Locked during a write, so that an older list never replaces a newer one.
    copies: Mutex<Vec<StandbyCopy>>,
    metrics: Arc<TopicMetrics>,
}

impl InSyncCopies {
    pub(super) fn new(store: &Store) -> Self {
        Self { store: store.clone(), copies: Mutex::default(), metrics: store.metrics().group() }
    }

    /// Returns the copies of the previous leader, and deletes the key: they will lack the
    /// publications of this one.
    pub(super) async fn take_previous(&self) -> Result<Vec<StandbyCopy>, StoreError> {
        let read = |value: &Value| serde_json::from_slice(value.as_bytes()).ok();
        let record = self.store.view().get(KEY).and_then(|entry| read(&entry.value));
        let Some(StandbyRecord { first, others }) = record else { return Ok(Vec::new()) };
        self.delete().await?;
        Ok(once(first).chain(others).collect())
    }

    /// Whether the key exists.
    pub(super) fn is_stored(&self) -> bool {
        self.store.view().get(KEY).is_some()
    }

    /// Adds a copy. After an error it may have been added, and must be removed.
    pub(super) async fn add(&self, copy: StandbyCopy) -> io::Result<()> {
        let mut copies = self.copies.lock().await;
        self.write(&[&copies[..], &[copy]].concat()).await?;
        copies.push(copy);
        self.metrics.standbys.set(copies.len() as i64);
        Ok(())
    }

    /// Whether a copy that works may be given up, because so many `others` remain. It then no
    /// longer counts for them, and must be removed.
    pub(super) fn retire(&self, copy: StandbyCopy, others: usize) -> bool {
        let enough = self.copies.try_lock().ok().filter(|copies| copies.len() > others);
        enough.map(|mut copies| copies.retain(|other| *other != copy)).is_some()
    }

    /// Removes a copy. Without a majority this never completes, and the server ends.
    pub(super) async fn remove(&self, copy: StandbyCopy) {
        let mut copies = self.copies.lock().await;
        copies.retain(|other| *other != copy);
        self.metrics.standbys.set(copies.len() as i64);
        // A key that is gone is not created again: a full store would refuse that.
        while self.write(if self.is_stored() { &copies } else { &[] }).await.is_err() {
            sleep(RETRY).await;
        }
    }

    async fn write(&self, copies: &[StandbyCopy]) -> io::Result<()> {
        let [first, others @ ..] = copies else { return self.delete().await.map_err(io::Error::other) };
        let value =
            Value::bytes(serde_json::to_vec(&StandbyRecord { first: *first, others: others.to_vec() })?);
        let set =
            Command::Set { key: KEY.into(), value, condition: Condition::Always, expiry: Expiry::Never };
        self.store.run(set).await.map_err(io::Error::other)?.map(drop).map_err(io::Error::other)
    }

    async fn delete(&self) -> Result<(), StoreError> {
        // A deletion without a condition is not refused.
        self.store.run(Command::delete(KEY)).await.map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_with_one_standby_and_with_two_read_the_record_of_each_other() {
        let (first, other) = (StandbyCopy { node: 1, copy: u64::MAX }, StandbyCopy { node: 2, copy: 7 });
        let new = serde_json::to_string(&StandbyRecord { first, others: vec![other] }).unwrap();
        assert_eq!(serde_json::from_str::<StandbyCopy>(&new).unwrap(), first);
        let old: StandbyRecord = serde_json::from_str(&serde_json::to_string(&first).unwrap()).unwrap();
        assert_eq!((old.first, old.others), (first, Vec::new()));
    }
}
