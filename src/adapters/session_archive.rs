//! Persists sessions in the store, so that clients can resume them after a restart of the server.

use std::sync::Arc;

use serde_json::Value as Json;

use super::session_keys::{IndexedWrite, PARTS, RECORDS, UPTIME, delete, read_call, revoked, set, writes_of};
use super::session_quota::{QuotaDecision, SessionQuota};
use base::StarlingId;
use identity::Principal;
use protocol::RequestId;
use session::dispatch::BoxFuture;
use session::{
    JournalEntry, SessionOptions, SessionRecord, SessionStorage, SessionStorageError, StoredContents,
};
use store::{
    AtomicCommit, CommitOutcome, Expiry, Headroom, Store, StoreEntry, StoreError, StoreWork, Value, View,
    WorkResult,
};
use telemetry::Metrics;

/// A session archive in the key-value store.
#[derive(Clone, Debug)]
pub(crate) struct SessionArchive {
    store: Store,
    /// Read once: [`Store::history`] takes a lock that each commit needs.
    history: u64,
    quota: Option<Arc<SessionQuota>>,
}

/// Commands and bytes in one commit. Only the changes of its last session may exceed them.
const COMMANDS_MAX: usize = 4_000;
const BYTES_MAX: usize = 8 << 20;

impl SessionArchive {
    /// Creates an archive in `store`.
    pub(crate) fn new(store: &Store, options: &SessionOptions, metrics: &Metrics) -> Self {
        let quota = options.quota.then(|| Arc::new(SessionQuota::new(store, metrics.group())));
        Self { store: store.clone(), history: store.history(), quota }
    }

    /// Stores those of `entries` that are within the quota. Returns the refused entries.
    async fn store(&self, entries: &[JournalEntry]) -> Result<Vec<usize>, StoreError> {
        let writes = writes_of(&self.store.view(), entries);
        let Some(quota) = &self.quota else { return self.commit(writes, entries).await };
        let QuotaDecision { admitted, refused: over_quota, mut inexact } =
            quota.decide(writes, entries).await;
        let mut refused = self.commit(admitted, entries).await.inspect_err(|_| quota.reset())?;
        inexact.extend(refused.iter().map(|index| entries[*index].session));
        quota.recount(inexact);
        refused.extend(over_quota);
        Ok(refused)
    }

    /// Stores `entries` in commits of limited size. Returns the refused entries.
    async fn commit(
        &self,
        writes: Vec<IndexedWrite>,
        entries: &[JournalEntry],
    ) -> Result<Vec<usize>, StoreError> {
        let mut refused = Vec::new();
        let mut rest = writes.into_iter().peekable();
        while rest.peek().is_some() {
            let (mut bytes, mut part) = (0, Vec::<IndexedWrite>::new());
            while let Some((index, write)) = rest.next_if(|next| {
                let has_room = part.len() < COMMANDS_MAX && bytes < BYTES_MAX;
                // A crash must not leave a part of a change, or of an ended session.
                let continues =
                    |last: usize| last == next.0 || entries[last].is_atomic_with(&entries[next.0]);
                has_room || part.last().is_some_and(|last| continues(last.0))
            }) {
                bytes += write.1.as_ref().map_or(0, |(value, _)| value.len());
                part.push((index, write));
            }
            if !matches!(self.store.commit_with_priority(commit_of(&part)).await?, CommitOutcome::Done { .. })
            {
                refused.extend(self.commit_separately(&part, entries).await?);
            }
        }
        Ok(refused)
    }

    /// Writes the change of each session in a commit of its own, after the store has refused them
    /// together. Returns the refused entries.
    async fn commit_separately(
        &self,
        writes: &[IndexedWrite],
        entries: &[JournalEntry],
    ) -> Result<Vec<usize>, StoreError> {
        let groups = || writes.chunk_by(|(a, _), (b, _)| entries[*a].is_atomic_with(&entries[*b]));
        let work = groups().map(|group| StoreWork::Commit(commit_of(group))).collect();
        let mut refused = Vec::new();
        for (done, group) in self.store.run_with_priority(work).await?.into_iter().zip(groups()) {
            match done {
                WorkResult::Commit(CommitOutcome::Refused { refusal, .. }) => {
                    let session = entries[group[0].0].session;
                    tracing::error!(%refusal, %session, "the store rejected a change of a session");
                    refused.extend(group.iter().map(|(index, _)| *index));
                }
                WorkResult::Failed(error) => return Err(error),
                WorkResult::Commit(_) | WorkResult::One(_) => {}
            }
        }
        Ok(refused)
    }
}

fn commit_of(writes: &[IndexedWrite]) -> AtomicCommit {
    AtomicCommit {
        commands: writes.iter().map(|(_, write)| write.command()).collect(),
        ..AtomicCommit::default()
    }
}

impl SessionStorage for SessionArchive {
    fn write(&self, entries: Arc<[JournalEntry]>) -> BoxFuture<Result<Vec<usize>, SessionStorageError>> {
        let archive = self.clone();
        Box::pin(async move {
            archive.store(&entries).await.map_err(|error| {
                tracing::error!(%error, "cannot save the changes of sessions");
                SessionStorageError::Unavailable
            })
        })
    }

    fn has_room(&self) -> bool {
        self.store.check_headroom(Headroom::Sessions).is_ok()
    }

    fn is_within_quota(&self, id: StarlingId, owner: &Principal, data_bytes: usize) -> bool {
        self.quota.as_ref().is_none_or(|quota| quota.allows(id, owner, data_bytes))
    }

    fn history(&self) -> u64 {
        self.history
    }

    fn sessions(&self) -> Vec<(StarlingId, SessionRecord)> {
        let view = self.store.view();
        let record = |(key, entry): (&[u8], &StoreEntry)| {
            let id = std::str::from_utf8(&key[RECORDS.len()..]).ok()?.parse().ok()?;
            match serde_json::from_slice(entry.value.as_bytes()) {
                Ok(record) => Some((id, record)),
                Err(error) => {
                    tracing::error!(session = %id, %error, "cannot read the record of a session");
                    None
                }
            }
        };
        view.prefix(RECORDS.as_bytes()).filter_map(record).collect()
    }

    fn subscriptions(&self) -> Vec<(StarlingId, String, Json)> {
        let view = self.store.view();
        let one = |(key, entry): (&[u8], &StoreEntry)| {
            let (id, topic) = std::str::from_utf8(&key[PARTS[3].len()..]).ok()?.split_once(':')?;
            let written = serde_json::from_slice(entry.value.as_bytes()).ok()?;
            Some((id.parse().ok()?, topic.to_owned(), written))
        };
        view.prefix(PARTS[3].as_bytes()).filter_map(one).collect()
    }

    fn contents(&self, id: StarlingId) -> StoredContents {
        let view = self.store.view();
        let mut contents = StoredContents::default();
        for (tail, entry) in entries_of(&view, PARTS[0], id) {
            if let Ok(number) = tail.parse() {
                contents.messages.push((number, entry.value.as_bytes().to_vec()));
            }
        }
        let mut calls = entries_of(&view, PARTS[1], id);
        calls.sort_by_key(|(_, entry)| entry.version);
        for (tail, entry) in calls {
            if let Some(request) = RequestId::parse(&tail) {
                let (sum, answer) = read_call(entry.value.as_bytes());
                contents.calls.push((request, sum, answer));
            }
        }
        for (name, entry) in entries_of(&view, PARTS[2], id) {
            if let Ok(value) = serde_json::from_slice(entry.value.as_bytes()) {
                contents.data.push((name, value));
            }
        }
        contents
    }

    fn last_message(&self, id: StarlingId) -> u64 {
        let (view, prefix) = (self.store.view(), format!("{}{id}:", PARTS[0]));
        let last = view.prefix(prefix.as_bytes()).last();
        last.and_then(|(key, _)| std::str::from_utf8(&key[prefix.len()..]).ok()?.parse().ok()).unwrap_or(0)
    }

    fn is_revoked(&self, id: StarlingId) -> bool {
        self.store.view().get(&revoked(id)).is_some()
    }

    fn uptime_ms(&self) -> Option<u64> {
        serde_json::from_slice(self.store.view().get(UPTIME)?.value.as_bytes()).ok()
    }

    fn write_uptime(&self, uptime_ms: Option<u64>) -> BoxFuture<Result<(), SessionStorageError>> {
        let write = match uptime_ms {
            Some(ms) => set(UPTIME.into(), Value::json(ms.to_string().into_bytes()), Expiry::Never),
            None => delete(UPTIME.into()),
        };
        let store = self.store.clone();
        Box::pin(async move {
            let done = store.run(write.command()).await.map_err(|_| SessionStorageError::Unavailable)?;
            done.map(drop).map_err(|_| SessionStorageError::Refused)
        })
    }
}

/// Lists the entries of one kind that belong to a session. Keys are returned without the prefix.
fn entries_of(view: &View, part: &str, id: StarlingId) -> Vec<(String, StoreEntry)> {
    let prefix = format!("{part}{id}:");
    let tail = |key: &[u8]| String::from_utf8_lossy(&key[prefix.len()..]).into_owned();
    view.prefix(prefix.as_bytes()).map(|(key, entry)| (tail(key), entry.clone())).collect()
}
