//! The writer of the audit log: it appends records in order, and each contains the hash of the one
//! before (hash chain).

use tokio::sync::OwnedRwLockWriteGuard;

use super::head::{AuditHead, append};
use super::key_of;
use super::lock::{AuditLock, LockMode};
use super::record::{AuditCaller, AuditEntry, AuditRecord};
use super::segments::{SegmentReader, Segments};
use crate::error::StoreFailure;
use base::Bulkhead;
use store::{AtomicCommit, CommandError, CommitOutcome, Headroom, Store, StoreError, View};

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
    pub(super) lock: AuditLock,
    /// Lets one commit of each caller wait for the lock: a flood must not delay a revocation.
    turns: Bulkhead,
}

/// Actions that every user may take in a full store, as long as there is a credential to end.
const REVOCATIONS: [&str; 4] = ["auth.logout", "auth.logout_everywhere", "auth.refresh.reused", "key.revoke"];

impl AuditLog {
    /// Opens the audit log of a store. The last `keep` records stay in the store.
    /// [`AuditLog::run_maintenance`] moves older ones to sealed segments, which are kept for
    /// `keep_ms` milliseconds, or forever if that is 0.
    pub fn new(store: &Store, keep: u64, keep_ms: u64) -> Self {
        Self { store: store.clone(), keep, keep_ms, lock: AuditLock::new(), turns: Bulkhead::new(1) }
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
    pub async fn write_lock(&self) -> OwnedRwLockWriteGuard<()> {
        self.lock.exclusive().await
    }

    /// The current version of the store.
    pub fn view(&self) -> View {
        self.store.view()
    }

    /// Appends a record of an action that changes nothing in the store. The records of different
    /// callers share a flush (group commit).
    ///
    /// # Errors
    /// If the record cannot be written.
    pub async fn record(&self, caller: &AuditCaller, entry: AuditEntry) -> Result<(), StoreError> {
        let plan = |_: &View| Ok::<_, StoreError>((entry, AtomicCommit::default()));
        written(self.commit_in(LockMode::Shared, caller.clone(), Box::new(plan)).await?)
    }

    /// Records an action before it is taken. `entry` is called under the lock. The record shares no
    /// flush, so that such actions begin in the order of their records.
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
        let (lock, audit) = (self.lock.acquire(LockMode::Shared, &self.store).await, self.clone());
        run_to_completion(lock, async move {
            let view = audit.store.view();
            all.retain(|(caller, entry)| audit.check_room(&view, caller, entry).is_ok());
            if all.is_empty() {
                return Ok(());
            }
            let commit = AtomicCommit { commands: vec![append(all)], ..AtomicCommit::default() };
            written(audit.store.commit_with_priority(commit).await?)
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
        self.commit_in(LockMode::Exclusive, caller.clone(), Box::new(plan)).await
    }

    /// As [`AuditLog::commit`], in either mode of the lock. Commits of one caller never overlap.
    pub(crate) async fn commit_in<E: From<StoreFailure> + Send + 'static>(
        &self,
        mode: LockMode,
        caller: AuditCaller,
        plan: Plan<E>,
    ) -> Result<CommitOutcome, E> {
        let network = caller.address.filter(|_| caller.name.is_none()).map(base::network);
        let turn = self.turns.acquire((caller.user, &caller.name, network)).await;
        let (lock, audit) = (self.lock.acquire(mode, &self.store).await, self.clone());
        run_to_completion((lock, turn), async move {
            let view = audit.store.view();
            let (entry, mut commit) = plan(&view)?;
            if (commit.commands.is_empty() || !REVOCATIONS.contains(&entry.action))
                && let Err(refusal) = audit.check_room(&view, &caller, &entry)
            {
                return Ok(CommitOutcome::Refused { command: 0, refusal });
            }
            commit.commands.push(append(vec![(caller, entry)]));
            mode.fence(&view, &mut commit);
            audit.store.commit_with_priority(commit).await.map_err(|error| StoreFailure(error).into())
        })
        .await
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

/// Runs a write to its end and holds `guards` until then, even if the caller stops waiting.
async fn run_to_completion<T: Send + 'static, E: From<StoreFailure> + Send + 'static>(
    guards: impl Send + 'static,
    write: impl Future<Output = Result<T, E>> + Send + 'static,
) -> Result<T, E> {
    let task = tokio::spawn(async move {
        let _guards = guards;
        write.await
    });
    task.await.unwrap_or_else(|_| Err(StoreFailure(StoreError::Closed).into()))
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
