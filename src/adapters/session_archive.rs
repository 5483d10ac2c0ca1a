//! Persists sessions in the store, so that clients can resume them after a restart of the server.
//!
//! | key | value |
//! |---|---|
//! | `session:id:<session>` | the record, JSON |
//! | `session:out:<session>:<number>` | a message without acknowledgement, as sent (replay buffer) |
//! | `session:call:<session>:<request>` | the byte 1, the CRC-32C of the call, its answer; expires |
//! | `session:data:<session>:<name>` | a value stored in the session, JSON |
//! | `session:topic:<session>:<topic>` | a subscription: position and options, JSON |
//! | `session:revoked:<session>` | a revocation, empty; expires with the last token |
//! | `session:uptime` | milliseconds, JSON; only while sessions are disconnected |
//!
//! Numbers are written with 20 digits, so that keys are in numeric order. `session:call` is for
//! deduplication: a repeated call gets the stored answer. Its checksum covers method and payload.

use std::sync::Arc;

use serde_json::Value as Json;

use base::StarlingId;
use protocol::RequestId;
use session::dispatch::BoxFuture;
use session::{
    JournalEntry, SessionChange, SessionRecord, SessionStorage, SessionStorageError, StoredContents,
};
use store::{
    AtomicCommit, Command, CommitOutcome, Condition, Expiry, Headroom, Key, Store, StoreEntry, StoreError,
    StoreWork, Value, View, WorkResult,
};

/// A session archive in the key-value store.
#[derive(Clone, Debug)]
pub(crate) struct SessionArchive {
    store: Store,
    /// Read once: [`Store::history`] takes a lock that each commit needs.
    history: u64,
}

/// Commands and bytes in one commit. Only the changes of its last session may exceed them.
const COMMANDS_MAX: usize = 4_000;
const BYTES_MAX: usize = 8 << 20;

pub(super) const RECORDS: &str = "session:id:";
pub(super) const REVOKED: &str = "session:revoked:";
const UPTIME: &[u8] = b"session:uptime";

/// The prefixes of everything that belongs to a session, apart from its record.
const PARTS: [&str; 4] = ["session:out:", "session:call:", "session:data:", "session:topic:"];

impl SessionArchive {
    /// Creates an archive in `store`.
    pub(crate) fn new(store: &Store) -> Self {
        Self { store: store.clone(), history: store.history() }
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
                has_room || part.last().is_some_and(|last| entries[last.0].is_atomic_with(&entries[next.0]))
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

/// A key, and its new value or its deletion. Unlike a command, it can be executed again.
struct KeyWrite(Key, Option<(Value, Expiry)>);

/// A write, with the index of the journal entry that it belongs to.
type IndexedWrite = (usize, KeyWrite);

impl KeyWrite {
    fn command(&self) -> Command {
        let key = Arc::clone(&self.0);
        match self.1.clone() {
            Some((value, expiry)) => Command::Set { key, value, condition: Condition::Always, expiry },
            None => Command::delete(key),
        }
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
            let (view, mut writes, mut of_entry) = (archive.store.view(), Vec::new(), Vec::new());
            for (index, entry) in entries.iter().enumerate() {
                add_writes(&view, entry, &mut of_entry);
                writes.extend(of_entry.drain(..).map(|write| (index, write)));
            }
            drop(view);
            archive.commit(writes, &entries).await.map_err(|error| {
                tracing::error!(%error, "cannot save the changes of sessions");
                SessionStorageError::Unavailable
            })
        })
    }

    fn has_room(&self) -> bool {
        self.store.check_headroom(Headroom::Sessions).is_ok()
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

/// The first byte of a call that is stored with its checksum. No message begins with it.
const CHECKSUMMED: u8 = 1;

/// Splits a stored call into its checksum and answer. Earlier versions stored only the answer.
fn read_call(value: &[u8]) -> (Option<u32>, Option<Vec<u8>>) {
    let (sum, answer) = match value {
        [CHECKSUMMED, a, b, c, d, answer @ ..] => (Some(u32::from_le_bytes([*a, *b, *c, *d])), answer),
        answer => (None, answer),
    };
    (sum, Some(answer.to_vec()).filter(|answer| !answer.is_empty()))
}

/// Lists the entries of one kind that belong to a session. Keys are returned without the prefix.
fn entries_of(view: &View, part: &str, id: StarlingId) -> Vec<(String, StoreEntry)> {
    let prefix = format!("{part}{id}:");
    let tail = |key: &[u8]| String::from_utf8_lossy(&key[prefix.len()..]).into_owned();
    view.prefix(prefix.as_bytes()).map(|(key, entry)| (tail(key), entry.clone())).collect()
}

fn record(id: StarlingId) -> Key {
    format!("{RECORDS}{id}").into_bytes().into()
}

fn revoked(id: StarlingId) -> Key {
    format!("{REVOKED}{id}").into_bytes().into()
}

fn message(id: StarlingId, number: u64) -> Key {
    format!("{}{id}:{number:020}", PARTS[0]).into_bytes().into()
}

fn call(id: StarlingId, request: RequestId) -> Key {
    format!("{}{id}:{request}", PARTS[1]).into_bytes().into()
}

fn set(key: Key, value: Value, expiry: Expiry) -> KeyWrite {
    KeyWrite(key, Some((value, expiry)))
}

fn delete(key: Key) -> KeyWrite {
    KeyWrite(key, None)
}

/// Sets the value of a name, or deletes it.
fn set_or_delete(part: &str, id: StarlingId, name: &str, json: Option<String>) -> KeyWrite {
    let key: Key = format!("{part}{id}:{name}").into_bytes().into();
    match json {
        Some(text) => set(key, Value::json(text.into_bytes()), Expiry::Never),
        None => delete(key),
    }
}

/// Appends the writes that store a change of a session.
fn add_writes(view: &View, note: &JournalEntry, to: &mut Vec<KeyWrite>) {
    let id = note.session;
    match &note.change {
        SessionChange::Session(session) => match serde_json::to_vec(session) {
            Ok(text) => to.push(set(record(id), Value::json(text), Expiry::Never)),
            Err(error) => tracing::error!(%error, "cannot write the record of a session"),
        },
        SessionChange::Message { number, payload } => {
            to.push(set(message(id, *number), Value::bytes(Arc::clone(payload)), Expiry::Never));
        }
        SessionChange::Delivered { number } => to.push(delete(message(id, *number))),
        SessionChange::Call { id: request, sum, answer, until_ms } => {
            let (sum, answer) = (sum.to_le_bytes(), answer.as_deref().unwrap_or_default());
            let value = [&[CHECKSUMMED][..], &sum, answer].concat();
            to.push(set(call(id, *request), Value::bytes(value), Expiry::At(*until_ms)));
        }
        SessionChange::CallForgotten { id: request } => to.push(delete(call(id, *request))),
        SessionChange::Data { name, value } => {
            to.push(set_or_delete(PARTS[2], id, name, value.as_deref().map(str::to_owned)))
        }
        SessionChange::Subscription { topic, options } => {
            to.push(set_or_delete(PARTS[3], id, topic, options.as_ref().map(Json::to_string)))
        }
        SessionChange::Ended { revoked_until_ms } => {
            for part in PARTS {
                let prefix = format!("{part}{id}:");
                to.extend(view.prefix(prefix.as_bytes()).map(|(key, _)| delete(key.into())));
            }
            if let Some(until_ms) = revoked_until_ms {
                to.push(set(revoked(id), Value::bytes([]), Expiry::At(*until_ms)));
            }
            // The record is deleted last: if it still exists after a crash, the next start
            // completes the deletion.
            to.push(delete(record(id)));
        }
    }
}
