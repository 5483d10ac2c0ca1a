//! The audit trail of jobs: an entry for each job that is cancelled, retried or purged, for each
//! change of a schedule, and for callers that enqueue. A caller that enqueues many jobs gets an
//! entry for the first one, and then one entry per minute.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::json;

use super::super::accounts::{audit_before, caller_of};
use accounts::{Accounts, AuditCaller, AuditEntry, AuditLog};
use jobs::{Enqueued, JobId};
use session::dispatch::{Context, MethodError, RateLimitKey};
use store::Store;

/// How often callers that enqueue many jobs get an entry.
const EVERY: Duration = Duration::from_secs(60);

/// The highest number of callers that are counted. Further callers get an entry for each request.
const CALLERS_MAX: usize = 10_000;

/// The entries of one commit. In a handover, all clients wait until the last one is written.
const BATCH: usize = 500;

/// The audit trail of jobs. Clones share it. Without accounts there is no audit log, and it records
/// nothing.
#[derive(Clone, Debug, Default)]
pub struct JobAuditTrail(Option<Arc<Inner>>);

#[derive(Debug)]
struct Inner {
    audit: AuditLog,
    counted: Mutex<HashMap<CallerKey, Count>>,
}

/// A caller that enqueues: its account or address, and the transport that it uses.
type CallerKey = (RateLimitKey, &'static str);

/// What a caller has enqueued since its last entry.
#[derive(Clone, Debug)]
struct Count {
    caller: AuditCaller,
    jobs: u64,
    first: Option<JobId>,
    last: Option<JobId>,
}

impl Count {
    fn entry(&self) -> AuditEntry {
        let summary = json!({ "jobs": self.jobs, "first": self.first, "last": self.last });
        AuditEntry::done("job.enqueue", "jobs").with_change(None, Some(summary))
    }
}

impl JobAuditTrail {
    /// Creates the audit trail of a server with these accounts.
    pub fn new(accounts: Option<&Accounts>) -> Self {
        let inner =
            |accounts: &Accounts| Inner { audit: accounts.audit().clone(), counted: Mutex::default() };
        Self(accounts.map(|accounts| Arc::new(inner(accounts))))
    }

    /// Records an operation before it is carried out: what cannot be recorded is refused.
    ///
    /// # Errors
    /// If the audit log cannot be written, or the caller has lost rights meanwhile.
    pub(super) async fn record(&self, ctx: &Context, entry: AuditEntry) -> Result<(), MethodError> {
        let Some(inner) = &self.0 else { return Ok(()) };
        audit_before(&inner.audit, ctx, entry).await
    }

    /// Records jobs that a caller has enqueued.
    pub(in crate::methods) fn enqueued<'a>(
        &self,
        ctx: &Context,
        made: impl IntoIterator<Item = &'a Enqueued>,
    ) {
        let Some(inner) = &self.0 else { return };
        let ids: Vec<JobId> = made.into_iter().filter(|made| !made.duplicate).map(|made| made.id).collect();
        if ids.is_empty() {
            return;
        }
        let who = (ctx.caller_key(), ctx.starling().transport().as_str());
        let of_these = Count {
            caller: caller_of(ctx),
            jobs: ids.len() as u64,
            first: ids.first().copied(),
            last: ids.last().copied(),
        };
        if let Some(first) = inner.count(who, of_these) {
            let audit = inner.audit.clone();
            actix_rt::spawn(async move { write(&audit, &[first]).await });
        }
    }

    /// Writes the counted entries once per interval, until the store is closed.
    pub async fn run_maintenance(self, store: Store) {
        loop {
            tokio::select! {
                () = tokio::time::sleep(EVERY) => self.flush().await,
                () = store.ended() => return,
            }
        }
    }

    /// Writes an entry for each caller that has enqueued jobs since its last one.
    pub async fn flush(&self) {
        let Some(inner) = &self.0 else { return };
        // A caller without new jobs is forgotten: its next job gets an entry at once.
        let counted: Vec<Count> = {
            let mut all = inner.counted.lock();
            all.retain(|_, count| count.jobs > 0);
            let take = |count: &mut Count| std::mem::replace(count, Count { jobs: 0, ..count.clone() });
            all.values_mut().map(take).collect()
        };
        for batch in counted.chunks(BATCH) {
            write(&inner.audit, batch).await;
        }
    }
}

impl Inner {
    /// Counts the jobs of a caller. Returns them if they need an entry at once.
    fn count(&self, who: CallerKey, of_these: Count) -> Option<Count> {
        let mut counted = self.counted.lock();
        match counted.get_mut(&who) {
            Some(count) => {
                count.first = if count.jobs == 0 { of_these.first } else { count.first };
                (count.jobs, count.last) = (count.jobs + of_these.jobs, of_these.last);
                count.caller = of_these.caller;
                None
            }
            None => {
                if counted.len() < CALLERS_MAX {
                    counted.insert(who, Count { jobs: 0, ..of_these.clone() });
                }
                Some(of_these)
            }
        }
    }
}

async fn write(audit: &AuditLog, counts: &[Count]) {
    let records = counts.iter().map(|count| (count.caller.clone(), count.entry()));
    if let Err(error) = audit.record_all(records.collect()).await {
        tracing::error!(%error, "the audit log could not record who has enqueued jobs");
    }
}
