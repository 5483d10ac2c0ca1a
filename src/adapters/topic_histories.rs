//! Durable histories of topics in the key-value store.
//!
//! | key | value |
//! |---|---|
//! | `topic:epoch` | identifies the histories of this store in positions |
//! | `topic:epoch:<namespace>` | its part of the epoch; changes while it is not durable |
//! | `topic:last:<topic>` | the offset of the last publication |
//! | `topic:log:<topic>/<offset>` | a publication, JSON; offsets have 20 digits; expires |
//!
//! Publications can be written by any commit. A watch on the log passes each one to the hub once it
//! is on disk, and the hub sends it to the subscribers.

use std::collections::HashMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use super::history_trimming::{HistoryTrimmer, Trim};
use hub::{AppendFuture, HistoryStore, Hub, NotPersisted, StoredHistory, TopicOptions};
use store::{
    AtomicCommit, Change, Command, CommandError, CommandOutcome, CommitOutcome, Condition, Expiry, Key,
    Store, StoreEntry, StoreError, Value, Watch, WatchError,
};

/// The durable history of topics, kept in the store.
#[derive(Clone, Debug)]
pub(crate) struct StoreHistories {
    store: Store,
    epoch: Arc<AtomicU32>,
    /// For each durable namespace, its part of the epoch.
    namespaces: Arc<HashMap<String, u32>>,
}

const EPOCH: &str = "topic:epoch";
const LOG: &str = "topic:log:";

impl StoreHistories {
    /// Opens the histories of the durable namespaces, if there are any. Call it at each start: the
    /// others get a new epoch if they were durable, because their histories will have holes.
    ///
    /// # Errors
    /// If the store cannot be written.
    pub(crate) async fn open(store: &Store, topics: &TopicOptions) -> Result<Option<Self>, StoreError> {
        let names = |durable| {
            topics.namespaces.iter().filter(move |(_, it)| it.durable == durable).map(|(name, _)| name)
        };
        let paused = names(false).filter(|name| was_durable(store, name)).map(|name| epoch_key(name));
        let mut commands = Vec::from_iter(paused.map(|key| set_epoch(&key, new_epoch(), Condition::Always)));
        let any_durable = names(true).next().is_some();
        commands.extend(any_durable.then(|| set_epoch(EPOCH, new_epoch(), Condition::IfAbsent)));
        // 0 keeps the positions from versions without these keys valid.
        commands.extend(names(true).map(|name| set_epoch(&epoch_key(name), 0, Condition::IfAbsent)));
        if !commands.is_empty() {
            save_epochs(store, commands).await?;
        }
        let of_namespace = |name: &String| (name.clone(), read_epoch(store, &epoch_key(name)).unwrap_or(0));
        // An unreadable value was written by someone else. A new epoch makes old positions invalid.
        let epoch = read_epoch(store, EPOCH).unwrap_or_else(new_epoch);
        Ok(any_durable.then(|| Self {
            store: store.clone(),
            epoch: Arc::new(AtomicU32::new(combine_with_history(store, epoch))),
            namespaces: Arc::new(names(true).map(of_namespace).collect()),
        }))
    }

    /// Passes written publications to the hub, and trims histories, until the store is closed.
    pub(crate) async fn follow(self, hub: Hub) {
        let (trimmer, trimming) = HistoryTrimmer::new(self.store.clone());
        tokio::select! {
            () = self.watch_log(&hub, trimmer) => {}
            () = trimming => {}
        }
    }

    async fn watch_log(&self, hub: &Hub, mut trimmer: HistoryTrimmer) {
        let mut from = None;
        loop {
            match self.store.watch(LOG.as_bytes(), from) {
                Ok(watch) => {
                    if from.is_none() {
                        // Publications written before the watch started.
                        hub.catch_up();
                    }
                    from = match self.forward_changes(hub, &mut trimmer, watch).await {
                        WatchError::Lagged(position) => Some(position),
                        _ => return,
                    };
                }
                Err(WatchError::Closed) => return,
                // More publications were written meanwhile than the store remembers.
                Err(_) => {
                    tracing::warn!(
                        "publications are written faster than they are sent to subscribers; catching up from the history"
                    );
                    hub.forward_durable_gap();
                    from = None;
                }
            }
        }
    }

    /// Passes the changes of a watch to the hub until the watch ends.
    async fn forward_changes(&self, hub: &Hub, trimmer: &mut HistoryTrimmer, mut watch: Watch) -> WatchError {
        loop {
            match watch.next().await {
                Ok(changes) => {
                    for change in &changes.changes {
                        self.handle_change(hub, trimmer, change).await;
                    }
                }
                Err(end) => return end,
            }
        }
    }

    async fn handle_change(&self, hub: &Hub, trimmer: &mut HistoryTrimmer, change: &Change) {
        match change {
            Change::Put { key, value, .. } => {
                let place = std::str::from_utf8(&key[LOG.len()..]).ok().and_then(|key| key.split_once('/'));
                let Some((topic, Ok(offset))) = place.map(|(topic, offset)| (topic, offset.parse())) else {
                    return;
                };
                hub.deliver_persisted(topic, offset, value.as_bytes()).await;
                if let Some(bytes_max) = hub.namespace(topic).map(|it| it.options().history_bytes.0) {
                    let trim = Trim { prefix: log_prefix(topic), delivered: key.clone(), bytes_max };
                    trimmer.note_growth(value.len(), trim);
                }
            }
            Change::Clear { .. } => self.start_new_epoch(hub).await,
            Change::Delete { .. } | Change::Expire { .. } | Change::Emit { .. } => {}
        }
    }

    /// Starts a new epoch after the store was cleared: its offsets start again.
    async fn start_new_epoch(&self, hub: &Hub) {
        let epoch = new_epoch();
        self.epoch.store(combine_with_history(&self.store, epoch), Ordering::Relaxed);
        hub.reset_histories();
        let all = self.namespaces.iter().map(|(name, own)| (epoch_key(name), *own));
        let all = all.chain([(EPOCH.to_owned(), epoch)]);
        let commands = all.map(|(key, epoch)| set_epoch(&key, epoch, Condition::Always)).collect();
        if let Err(error) = save_epochs(&self.store, commands).await {
            tracing::error!(%error, "cannot save the new epoch of topics");
        }
    }
}

/// Whether a namespace has an epoch, or the histories of a version without such epochs.
fn was_durable(store: &Store, namespace: &str) -> bool {
    let (view, topic) = (store.view(), offset_key(namespace));
    view.get(epoch_key(namespace).as_bytes()).is_some()
        || view.get(&topic).is_some()
        || view.prefix(&[&topic[..], b":"].concat()).next().is_some()
}

/// Writes epochs. A refusal is only logged: a server with a full store must still start, so that
/// room can be made.
async fn save_epochs(store: &Store, commands: Vec<Command>) -> Result<(), StoreError> {
    let commit = AtomicCommit { commands, ..AtomicCommit::default() };
    if let CommitOutcome::Refused { refusal, .. } = store.commit(commit).await? {
        tracing::error!(%refusal, "cannot save the epochs of topics");
    }
    Ok(())
}

fn new_epoch() -> u32 {
    base::Random::from_system().next_u64() as u32
}

fn epoch_key(namespace: &str) -> String {
    format!("{EPOCH}:{namespace}")
}

fn set_epoch(key: &str, epoch: u32, condition: Condition) -> Command {
    let value = Value::bytes(format!("{epoch:08x}").into_bytes());
    Command::Set { key: key.as_bytes().into(), value, condition, expiry: Expiry::Never }
}

fn read_epoch(store: &Store, key: &str) -> Option<u32> {
    let view = store.view();
    u32::from_str_radix(std::str::from_utf8(view.get(key.as_bytes())?.value.as_bytes()).ok()?, 16).ok()
}

/// Combines the epoch with the identity of the store's history: a restored backup has the same
/// epoch in its keys, but another history.
fn combine_with_history(store: &Store, epoch: u32) -> u32 {
    let history = store.history();
    epoch ^ (history ^ history >> 32) as u32
}

fn log_prefix(topic: &str) -> String {
    // Topic names cannot contain a slash, so no log contains that of another topic.
    format!("{LOG}{topic}/")
}

/// Returns the command that appends a publication. Its age counts from the commit: one that had
/// expired by then would be neither written nor delivered.
pub(crate) fn append_command(topic: &str, line: Vec<u8>, keep: u64, age_ms: u64) -> Command {
    Command::AppendToList {
        counter: offset_key(topic),
        prefix: log_prefix(topic).into_bytes().into(),
        value: Value::json(line),
        keep,
        expiry: Expiry::After(age_ms),
    }
}

fn offset_key(topic: &str) -> Key {
    format!("topic:last:{topic}").into_bytes().into()
}

impl HistoryStore for StoreHistories {
    fn epoch(&self, namespace: &str) -> u32 {
        self.epoch.load(Ordering::Relaxed) ^ self.namespaces.get(namespace).copied().unwrap_or(0)
    }

    fn append(&self, topic: &str, entry: Vec<u8>, keep: u64, age_ms: u64) -> AppendFuture {
        let command = append_command(topic, entry, keep, age_ms);
        let (store, commit) =
            (self.store.clone(), AtomicCommit { commands: vec![command], ..AtomicCommit::default() });
        Box::pin(async move {
            match store.commit(commit).await {
                Ok(CommitOutcome::Done { outcomes, .. }) => match outcomes.first() {
                    Some(Ok(CommandOutcome::Number(offset))) => Ok(offset.unsigned_abs()),
                    _ => Err(NotPersisted::Unavailable),
                },
                Ok(CommitOutcome::Refused { refusal: CommandError::Quota { .. }, .. }) => {
                    Err(NotPersisted::Full)
                }
                Ok(CommitOutcome::Refused { refusal: CommandError::DiskNearlyFull, .. }) => {
                    Err(NotPersisted::DiskFull)
                }
                Ok(CommitOutcome::Refused { refusal, .. }) => {
                    tracing::error!(%refusal, "the store rejected a publication");
                    Err(NotPersisted::Unavailable)
                }
                Ok(CommitOutcome::Conflict { .. }) => Err(NotPersisted::Unavailable),
                Err(StoreError::OutcomeUnknown) => Err(NotPersisted::OutcomeUnknown),
                Err(error) => {
                    tracing::error!(%error, "cannot write a publication");
                    Err(NotPersisted::Unavailable)
                }
            }
        })
    }

    fn load(&self, topic: &str, offsets: RangeInclusive<u64>) -> StoredHistory {
        let view = self.store.view();
        let offset = view.get(&offset_key(topic)).and_then(|entry| {
            std::str::from_utf8(entry.value.as_bytes()).ok().and_then(|text| text.parse().ok())
        });
        let prefix = log_prefix(topic);
        let entry = |(key, entry): (&[u8], &StoreEntry)| {
            let number = std::str::from_utf8(&key[prefix.len()..]).ok()?.parse().ok()?;
            Some((number, entry.value.as_bytes().to_vec()))
        };
        let [first, last] = [offsets.start(), offsets.end()].map(|offset| format!("{prefix}{offset:020}"));
        let kept = view.range_from(first.as_bytes()).take_while(|(key, _)| *key <= last.as_bytes());
        let entries = kept.filter_map(entry).collect();
        StoredHistory { offset: offset.unwrap_or(0), entries }
    }
}
