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
    AtomicCommit, Command, CommitOutcome, Condition, Expiry, Key, Store, StoreEntry, StoreWork, Value, View,
    WorkResult,
};

/// A session archive in the key-value store.
#[derive(Clone, Debug)]
pub(crate) struct SessionArchive(Store);

/// The maximum number and size of commands in one commit.
const COMMANDS_MAX: usize = 4_000;
const BYTES_MAX: usize = 8 << 20;

const RECORDS: &str = "session:id:";
const UPTIME: &[u8] = b"session:uptime";

/// The prefixes of everything that belongs to a session, apart from its record.
const PARTS: [&str; 4] = ["session:out:", "session:call:", "session:data:", "session:topic:"];

impl SessionArchive {
    /// Creates an archive in `store`.
    pub(crate) fn new(store: &Store) -> Self {
        Self(store.clone())
    }

    /// Writes commands in commits of limited size.
    async fn commit(&self, commands: Vec<Command>) -> Result<(), SessionStorageError> {
        let mut written = Ok(());
        let mut rest = commands.into_iter().peekable();
        while rest.peek().is_some() {
            let mut bytes = 0;
            let mut part = Vec::new();
            while part.len() < COMMANDS_MAX && bytes < BYTES_MAX {
                let Some(command) = rest.next() else { break };
                if let Command::Set { value, .. } = &command {
                    bytes += value.len();
                }
                part.push(command);
            }
            match self.commit_part(part).await {
                Err(SessionStorageError::Unavailable) => return Err(SessionStorageError::Unavailable),
                Err(refused) => written = Err(refused),
                Ok(()) => {}
            }
        }
        written
    }

    /// Writes one commit. If the store rejects it because of a single command, the others are
    /// executed one by one.
    async fn commit_part(&self, commands: Vec<Command>) -> Result<(), SessionStorageError> {
        let again: Vec<Command> = commands.iter().filter_map(copy_command).collect();
        match self.0.commit(AtomicCommit { checks: Vec::new(), commands, keep_going: false }).await {
            Ok(CommitOutcome::Done { .. }) => return Ok(()),
            Ok(_) => {}
            Err(error) => {
                tracing::error!(%error, "cannot save the changes of sessions");
                return Err(SessionStorageError::Unavailable);
            }
        }
        let mut written = Ok(());
        for done in self
            .0
            .run_all(again.into_iter().map(StoreWork::One).collect())
            .await
            .map_err(|_| SessionStorageError::Unavailable)?
        {
            match done {
                WorkResult::One(Ok(_)) | WorkResult::Commit(_) => {}
                WorkResult::One(Err(refusal)) => {
                    tracing::error!(%refusal, "the store rejected a change of a session");
                    written = Err(SessionStorageError::Refused);
                }
                WorkResult::Failed(_) => return Err(SessionStorageError::Unavailable),
            }
        }
        written
    }
}

/// Copies a command. The archive uses only these two kinds.
fn copy_command(command: &Command) -> Option<Command> {
    match command {
        Command::Set { key, value, condition, expiry } => Some(Command::Set {
            key: Arc::clone(key),
            value: value.clone(),
            condition: *condition,
            expiry: *expiry,
        }),
        Command::Delete { key, condition } => {
            Some(Command::Delete { key: Arc::clone(key), condition: *condition })
        }
        _ => None,
    }
}

impl SessionStorage for SessionArchive {
    fn write(&self, notes: Arc<[JournalEntry]>) -> BoxFuture<Result<(), SessionStorageError>> {
        let archive = self.clone();
        Box::pin(async move {
            let view = archive.0.view();
            let mut commands = Vec::new();
            for note in &*notes {
                command(&view, note, &mut commands);
            }
            drop(view);
            archive.commit(commands).await
        })
    }

    fn sessions(&self) -> Vec<(StarlingId, SessionRecord)> {
        let view = self.0.view();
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
        let view = self.0.view();
        let one = |(key, entry): (&[u8], &StoreEntry)| {
            let (id, topic) = std::str::from_utf8(&key[PARTS[3].len()..]).ok()?.split_once(':')?;
            let written = serde_json::from_slice(entry.value.as_bytes()).ok()?;
            Some((id.parse().ok()?, topic.to_owned(), written))
        };
        view.prefix(PARTS[3].as_bytes()).filter_map(one).collect()
    }

    fn contents(&self, id: StarlingId) -> StoredContents {
        let view = self.0.view();
        let mut contents = StoredContents::default();
        for (tail, entry) in entries_of(&view, PARTS[0], id) {
            if let Ok(number) = tail.parse() {
                contents.messages.push((number, entry.value.as_bytes().to_vec()));
            }
        }
        for (tail, entry) in entries_of(&view, PARTS[1], id) {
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
        let (view, prefix) = (self.0.view(), format!("{}{id}:", PARTS[0]));
        let last = view.prefix(prefix.as_bytes()).last();
        last.and_then(|(key, _)| std::str::from_utf8(&key[prefix.len()..]).ok()?.parse().ok()).unwrap_or(0)
    }

    fn is_revoked(&self, id: StarlingId) -> bool {
        self.0.view().get(&revoked(id)).is_some()
    }

    fn uptime_ms(&self) -> Option<u64> {
        serde_json::from_slice(self.0.view().get(UPTIME)?.value.as_bytes()).ok()
    }

    fn write_uptime(&self, uptime_ms: Option<u64>) -> BoxFuture<Result<(), SessionStorageError>> {
        let command = match uptime_ms {
            Some(ms) => set(UPTIME.into(), Value::json(ms.to_string().into_bytes()), Expiry::Never),
            None => delete(UPTIME.into()),
        };
        let store = self.0.clone();
        Box::pin(async move {
            let done = store.run(command).await.map_err(|_| SessionStorageError::Unavailable)?;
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
    format!("session:revoked:{id}").into_bytes().into()
}

fn message(id: StarlingId, number: u64) -> Key {
    format!("{}{id}:{number:020}", PARTS[0]).into_bytes().into()
}

fn call(id: StarlingId, request: RequestId) -> Key {
    format!("{}{id}:{request}", PARTS[1]).into_bytes().into()
}

fn set(key: Key, value: Value, expiry: Expiry) -> Command {
    Command::Set { key, value, condition: Condition::Always, expiry }
}

fn delete(key: Key) -> Command {
    Command::Delete { key, condition: Condition::Always }
}

/// Sets the value of a name, or deletes it.
fn set_or_delete(part: &str, id: StarlingId, name: &str, json: Option<String>) -> Command {
    let key: Key = format!("{part}{id}:{name}").into_bytes().into();
    match json {
        Some(text) => set(key, Value::json(text.into_bytes()), Expiry::Never),
        None => delete(key),
    }
}

/// Appends the commands that store a change of a session.
fn command(view: &View, note: &JournalEntry, to: &mut Vec<Command>) {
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
