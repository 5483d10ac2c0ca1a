//! The writer of the audit log: it appends records in order, and each contains the hash of the one
//! before (hash chain).

use std::borrow::Cow;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tokio::sync::{Mutex, OwnedMutexGuard};

use super::record::{AuditCaller, AuditEntry, AuditRecord, hash, no_hash};
use super::segments::{SegmentReader, Segments};
use super::{HEAD, key_of};
use crate::error::StoreFailure;
use base::Bulkhead;
use store::{
    AtomicCommit, Check, Command, CommandError, CommitOutcome, Condition, Headroom, Store, StoreError, Value,
    View,
};

/// Boxed, so that a task is not compiled again for each kind of change.
type Plan<E> = Box<dyn FnOnce(&View) -> Result<(AuditEntry, AtomicCommit), E> + Send>;

/// The audit log of a store. Clones share it.
#[derive(Clone, Debug)]
pub struct AuditLog {
    store: Store,
    /// The number of records that stay in the store.
    keep: u64,
    /// How long sealed segments are kept, in milliseconds; 0 is forever.
    keep_ms: u64,
    /// Held while a record is appended, because the next one needs its hash.
    write_lock: Arc<Mutex<()>>,
    /// Lets one commit of each caller wait for the lock: a flood must not delay a revocation.
    turns: Bulkhead,
}

/// Actions that every user may take in a full store, as long as there is a credential to end.
const REVOCATIONS: [&str; 4] = ["auth.logout", "auth.logout_everywhere", "auth.refresh.reused", "key.revoke"];

/// The head of the log: its last record, and where store and segments begin.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct AuditHead {
    /// The number of the last record.
    pub(super) number: u64,
    /// Its hash.
    pub(super) hash: String,
    /// The number of the first record in the store.
    pub(super) first: u64,
    /// The hash of the record before that one, which is in a segment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) before: Option<String>,
    /// The number of the oldest record that is kept, in the store or in a segment; 0 means `first`.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(super) oldest: u64,
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde asks for it")]
fn is_zero(number: &u64) -> bool {
    *number == 0
}

impl AuditHead {
    /// Reads the head from a version of the store, with the version of its entry. An unreadable
    /// head counts as a missing one here; verification reports it.
    pub(super) fn of(view: &View) -> (Self, u64) {
        let entry = view.get(HEAD);
        let head = entry.and_then(|entry| serde_json::from_slice(entry.value.as_bytes()).ok());
        let head =
            head.unwrap_or_else(|| Self { number: 0, hash: no_hash(), first: 1, before: None, oldest: 0 });
        (head, entry.map_or(0, |entry| entry.version))
    }

    /// The number of the oldest record that is kept.
    pub(super) fn oldest(&self) -> u64 {
        if self.oldest == 0 { self.first } else { self.oldest }
    }
}

impl AuditLog {
    /// Opens the audit log of a store. The last `keep` records stay in the store.
    /// [`AuditLog::run_maintenance`] moves older ones to sealed segments, which are kept for
    /// `keep_ms` milliseconds, or forever if that is 0.
    pub fn new(store: &Store, keep: u64, keep_ms: u64) -> Self {
        Self { store: store.clone(), keep, keep_ms, write_lock: Arc::default(), turns: Bulkhead::new(1) }
    }

    pub(super) fn store(&self) -> &Store {
        &self.store
    }

    pub(super) fn keep(&self) -> u64 {
        self.keep
    }

    pub(super) fn keep_ms(&self) -> u64 {
        self.keep_ms
    }

    pub(super) fn segments(&self) -> Segments {
        Segments(self.store.archive())
    }

    /// Locks the log: no record is written until the guard is dropped.
    pub async fn write_lock(&self) -> OwnedMutexGuard<()> {
        Arc::clone(&self.write_lock).lock_owned().await
    }

    /// The current version of the store.
    pub fn view(&self) -> View {
        self.store.view()
    }

    /// Appends a record of an action that changes nothing in the store.
    ///
    /// # Errors
    /// If the record cannot be written.
    pub async fn record(&self, caller: &AuditCaller, entry: AuditEntry) -> Result<(), StoreError> {
        self.record_with(caller, || entry).await
    }

    /// As [`AuditLog::record`], with an entry that is made when it has its turn.
    ///
    /// # Errors
    /// If the record cannot be written.
    pub async fn record_with(
        &self,
        caller: &AuditCaller,
        entry: impl FnOnce() -> AuditEntry + Send + 'static,
    ) -> Result<(), StoreError> {
        let plan = |_: &View| Ok::<_, StoreError>((entry(), AtomicCommit::default()));
        written(self.commit(caller, plan).await?)
    }

    /// Appends several records in one commit. Those of users are left out if the store is too full.
    ///
    /// # Errors
    /// If the records cannot be written.
    pub async fn record_all(&self, mut all: Vec<(AuditCaller, AuditEntry)>) -> Result<(), StoreError> {
        self.exclusively(async move |audit| {
            let view = audit.store.view();
            all.retain(|(caller, entry)| audit.check_room(&view, caller, entry).is_ok());
            if all.is_empty() {
                return Ok(());
            }
            written(
                audit
                    .store
                    .commit_with_priority(audit.with_records(&view, all, AtomicCommit::default()))
                    .await?,
            )
        })
        .await
    }

    /// Writes a commit and its audit record atomically. `plan` builds both from the current version
    /// of the store. Calls run one after the other, so what `plan` reads is still true when the
    /// commit is written. A write that has begun is completed, even if the caller stops waiting.
    ///
    /// # Errors
    /// With the error of `plan`, or if the commit cannot be written.
    pub async fn commit<E: From<StoreFailure> + Send + 'static>(
        &self,
        caller: &AuditCaller,
        plan: impl FnOnce(&View) -> Result<(AuditEntry, AtomicCommit), E> + Send + 'static,
    ) -> Result<CommitOutcome, E> {
        self.commit_boxed(caller.clone(), Box::new(plan)).await
    }

    async fn commit_boxed<E: From<StoreFailure> + Send + 'static>(
        &self,
        caller: AuditCaller,
        plan: Plan<E>,
    ) -> Result<CommitOutcome, E> {
        let network = caller.address.filter(|_| caller.name.is_none()).map(base::network);
        let _turn = self.turns.acquire((caller.user, &caller.name, network)).await;
        self.exclusively(async move |audit| {
            let view = audit.store.view();
            let (entry, commit) = plan(&view)?;
            if (commit.commands.is_empty() || !REVOCATIONS.contains(&entry.action))
                && let Err(refusal) = audit.check_room(&view, &caller, &entry)
            {
                return Ok(CommitOutcome::Refused { command: 0, refusal });
            }
            let commit = audit.with_records(&view, vec![(caller, entry)], commit);
            audit.store.commit_with_priority(commit).await.map_err(|error| StoreFailure(error).into())
        })
        .await
    }

    /// Runs a write under the lock, to its end even if the caller stops waiting.
    async fn exclusively<T, E, F>(&self, write: impl FnOnce(Self) -> F) -> Result<T, E>
    where
        T: Send + 'static,
        E: From<StoreFailure> + Send + 'static,
        F: Future<Output = Result<T, E>> + Send + 'static,
    {
        let (write_lock, write) = (self.write_lock().await, write(self.clone()));
        let carried = tokio::spawn(async move {
            let _guard = write_lock;
            write.await
        });
        carried.await.unwrap_or_else(|_| Err(StoreFailure(StoreError::Closed).into()))
    }

    fn check_room(&self, view: &View, caller: &AuditCaller, entry: &AuditEntry) -> Result<(), CommandError> {
        if let Err(refusal) = self.store.check_headroom(Headroom::Users)
            && !caller.is_administrative(view)
        {
            let AuditEntry { action, target, .. } = entry;
            tracing::warn!(action, target, "the store is too full for the audit record of a user");
            return Err(refusal);
        }
        Ok(())
    }

    fn with_records(
        &self,
        view: &View,
        all: Vec<(AuditCaller, AuditEntry)>,
        mut commit: AtomicCommit,
    ) -> AtomicCommit {
        let (mut head, version) = AuditHead::of(view);
        for (caller, AuditEntry { action, target, before, after, done }) in all {
            head.number += 1;
            let record = AuditRecord {
                number: head.number,
                at: self.store.now_ms(),
                caller,
                action: Cow::Borrowed(action),
                target,
                done,
                before: before.map(readable),
                after: after.map(readable),
                previous: head.hash,
            };
            let bytes = serde_json::to_vec(&record).unwrap_or_default();
            head.hash = hash(&bytes);
            commit.commands.push(Command::set(key_of(head.number), Value::json(bytes)));
        }
        commit.checks.push(Check { key: HEAD.into(), condition: Condition::IfVersion(version) });
        commit.commands.push(Command::set(HEAD, Value::json(serde_json::to_vec(&head).unwrap_or_default())));
        commit
    }

    /// Returns the newest records before the number `before` for which `fits` holds, and the number
    /// to continue from. Reads sealed segments from their files, which blocks.
    pub fn page(
        &self,
        before: Option<u64>,
        limit: usize,
        fits: impl Fn(&AuditRecord) -> bool,
    ) -> (Vec<AuditRecord>, Option<u64>) {
        let view = self.store.view();
        let (head, _) = AuditHead::of(&view);
        let mut found = Vec::new();
        let mut number = before.unwrap_or(u64::MAX).min(head.number + 1);
        let mut sealed = SegmentReader::new(self.segments(), &head);
        for _ in 0..LOOKED_AT_MAX {
            if number <= head.oldest() {
                return (found, None);
            }
            if found.len() >= limit {
                break;
            }
            number -= 1;
            let record: Option<AuditRecord> = match number >= head.first {
                true => view
                    .get(&key_of(number))
                    .and_then(|entry| serde_json::from_slice(entry.value.as_bytes()).ok()),
                false => sealed.record(number),
            };
            found.extend(record.filter(&fits));
        }
        (found, Some(number))
    }
}

fn written(outcome: CommitOutcome) -> Result<(), StoreError> {
    match outcome {
        CommitOutcome::Done { .. } => Ok(()),
        CommitOutcome::Refused { refusal, .. } => Err(StoreError::Refused(refusal)),
        _ => Err(StoreError::Broken("another process writes to the audit log".to_owned())),
    }
}

/// The number of records that one call examines. A caller with a rare filter continues from there.
const LOOKED_AT_MAX: usize = 20_000;

/// Makes a text of a value that is too deep: a record that cannot be parsed breaks the chain.
fn readable(value: serde_json::Value) -> serde_json::Value {
    let text = value.to_string();
    if base::is_json_too_deep(&text) { text.into() } else { value }
}
