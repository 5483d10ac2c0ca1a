//! Volatile topics on their way from a leader that stops to the next one, in the key
//! `topic:handover`.

use serde::{Deserialize, Serialize};
use tracing::warn;

use hub::{Hub, TopicsSnapshot};
use store::{Command, Condition, Expiry, Store, Value};

const KEY: &[u8] = b"topic:handover";

/// All clients wait while it is written and read, so it is small.
const BYTES_MAX: usize = 4 << 20;

/// How long it waits for the next leader.
const LIFETIME_MS: u64 = 60_000;

/// Passes volatile topics on through the store. If that fails, their subscribers are notified of a
/// gap.
#[derive(Debug)]
pub(crate) struct TopicHandover {
    store: Store,
    /// The term of Raft in which this node leads.
    term: u64,
    namespaces: Vec<String>,
}

#[derive(Serialize, Deserialize)]
struct HandoverRecord {
    /// The term of the leader that has written it.
    term: u64,
    topics: TopicsSnapshot,
}

impl TopicHandover {
    pub(crate) fn new(store: &Store, term: u64, namespaces: Vec<String>) -> Self {
        Self { store: store.clone(), term, namespaces }
    }

    /// Closes the hub, and leaves its topics to the next leader.
    pub(crate) async fn send(&self, hub: &Hub) {
        let record =
            HandoverRecord { term: self.term, topics: hub.close_with_snapshot(&self.namespaces, BYTES_MAX) };
        let Ok(text) = serde_json::to_vec(&record) else { return };
        let (value, expiry) = (Value::bytes(text), Expiry::At(self.store.now_ms() + LIFETIME_MS));
        let set = Command::Set { key: KEY.into(), value, condition: Condition::Always, expiry };
        if let Err(error) = self.write(set).await {
            warn!(%error, "volatile topics were not handed over: their subscribers are notified of a gap");
        }
    }

    /// Continues the topics of the previous leader in a new hub, if it has left them.
    pub(crate) async fn receive(&self, hub: &Hub) {
        let Some(value) = self.store.view().get(KEY).map(|entry| entry.value.clone()) else { return };
        // First, or a server that starts after this one would give out the same positions again.
        if let Err(error) =
            self.write(Command::Delete { key: KEY.into(), condition: Condition::Always }).await
        {
            return warn!(%error, "volatile topics were not taken over: their subscribers are notified of a gap");
        }
        // A leader in between may be of a version that leaves the key alone, and may have
        // published.
        let record = serde_json::from_slice::<HandoverRecord>(value.as_bytes()).ok();
        if let Some(record) = record.filter(|record| self.term.checked_sub(1) == Some(record.term)) {
            hub.restore(&record.topics, &self.namespaces);
        }
    }

    async fn write(&self, command: Command) -> Result<(), Box<dyn std::error::Error>> {
        self.store.run(command).await??;
        Ok(())
    }
}
