//! Leasing: workers that get leases pushed over their session (`jobs:work`, `jobs:rest`), and polls
//! for jobs (`jobs:lease`).

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use serde_json::json;
use tokio::sync::{Mutex, OwnedMutexGuard};

use super::super::namespace::MethodNamespace;
use super::super::topics::session_of;
use super::ack::answer;
use super::lease_delivery::{LeaseDelivery, fail};
use super::{JobDeps, WORK};
use crate::api::{
    self, JobLeases, JobShape, JobWorker, JobsLeaseParams, JobsRestParams, JobsRunning, JobsWorkParams,
};
use jobs::WorkerRegistration;
use protocol::{ErrorCode, OUTGOING_BYTES_MAX, Payload};
use session::dispatch::{Context, MethodError, MethodOptions, Transport};

/// The highest number of workers of one session.
const WORKERS_MAX: usize = 16;

/// Payloads up to this length fit into a message with every codec.
const LONG: usize = 256 * 1024;

/// The highest number of bytes that a message has besides its payload.
const ENVELOPE_BYTES: usize = 1_024;

/// How much longer than its wait a request for leases may take.
const SLACK: Duration = Duration::from_secs(10);

pub(super) fn add(jobs: &mut MethodNamespace<'_, JobDeps>) {
    let about = MethodOptions::described;
    let patience = jobs.deps.queue.options().wait_max.get() + SLACK;
    let text = "Registers a worker: leases are pushed as notifications jobs:lease or jobs:leases, up to its concurrency.";
    jobs.method(api::JOBS_WORK, WORK, about(text).with_session(), work);
    let text = "Stops leasing to a worker. Its remaining leases are released, unless it is to finish them.";
    jobs.method(api::JOBS_REST, WORK, about(text).idempotent().with_session(), rest);
    let text = "Leases jobs, and waits for the first one (long polling).";
    jobs.method(api::JOBS_LEASE, WORK, about(text).with_timeout(patience), lease);
}

/// The names of the workers of a session, each with the user as whom it was registered.
#[derive(Default)]
pub(super) struct WorkerNames(pub(super) HashMap<String, Option<String>>);

/// Serializes `jobs:work` and `jobs:rest` of a session: a registration waits for the store.
#[derive(Default)]
struct RegistrationLock(Arc<Mutex<()>>);

async fn lock_registrations(ctx: &Context) -> OwnedMutexGuard<()> {
    ctx.starling().extensions().with(|lock: &mut RegistrationLock| Arc::clone(&lock.0)).lock_owned().await
}

/// The workers of the server have no owner, so a caller without a name could stop or replace them.
fn check_name(worker: &str) -> Result<(), MethodError> {
    match worker.starts_with("server:") {
        true => Err(MethodError::invalid(["/worker: names that begin with \"server:\" are reserved"])),
        false => Ok(()),
    }
}

async fn work(ctx: Context, deps: JobDeps, params: JobsWorkParams) -> Result<JobWorker, MethodError> {
    let JobsWorkParams { worker, types, concurrency, held, resumed, reconnects, together } = params;
    check_name(&worker)?;
    let (page_ended, client) = (ctx.starling().page_ended(), session_of(&ctx)?);
    let gaps = client.gaps();
    let _lock = lock_registrations(&ctx).await;
    let full = ctx
        .starling()
        .extensions()
        .with(|workers: &mut WorkerNames| !workers.0.contains_key(&worker) && workers.0.len() >= WORKERS_MAX);
    if full {
        let text = format!("A session may have at most {WORKERS_MAX} workers");
        return Err(
            MethodError::of(ErrorCode::QuotaExceeded, text).with_details(&json!({ "limit": WORKERS_MAX }))
        );
    }
    let by = ctx.principal().name().map(str::to_owned);
    let held = held.into_iter().map(|held| (held.id, held.lease_token)).collect();
    let session = Some(ctx.starling().id());
    let request = WorkerRegistration {
        worker: worker.clone(),
        by: by.clone(),
        types,
        concurrency,
        held,
        resumed,
        session,
        gaps,
        reconnects,
    };
    let session = answer(deps.queue.register_worker(request).await)?;
    ctx.starling().extensions().with(|workers: &mut WorkerNames| workers.0.insert(worker.clone(), by));
    let answer = JobWorker { worker: worker.clone(), lost: session.lost().to_vec() };
    actix_rt::spawn(
        LeaseDelivery { ctx, client, deps, worker, together, reconnects, page_ended }.run(session),
    );
    Ok(answer)
}

async fn rest(ctx: Context, deps: JobDeps, params: JobsRestParams) -> Result<JobsRunning, MethodError> {
    check_name(&params.worker)?;
    let mut by = ctx.principal().name().map(str::to_owned);
    let _lock = lock_registrations(&ctx).await;
    let registered_as = ctx.starling().extensions().with(|WorkerNames(names)| match params.finish {
        true => names.get(&params.worker).cloned(),
        false => names.remove(&params.worker),
    });
    // A worker that was taken over must not stop its successor. After a restart, only the age of
    // the sessions tells them apart.
    let own = ctx.starling().id();
    match deps.queue.session_of_worker(&params.worker) {
        // The session may have another user by now.
        Some(holder) if holder == own => by = registered_as.unwrap_or(by),
        Some(_) if registered_as.is_some() => return Ok(JobsRunning { running: 0 }),
        Some(holder) if holder > own => {
            let text = "A newer session has this worker: stop it there, or from a new session";
            return Err(
                MethodError::of(ErrorCode::Conflict, text).with_details(&json!({ "worker": params.worker }))
            );
        }
        _ => {}
    }
    let left = answer(deps.queue.rest(&params.worker, by.as_deref(), params.finish).await)?;
    Ok(JobsRunning { running: left as u64 })
}

/// How often a call that waits for jobs is checked again.
const RECHECK: Duration = Duration::from_millis(250);

/// Completes when a long poll must end early: its node stops, or its permission is revoked.
async fn interruption(ctx: &Context) -> Result<(), MethodError> {
    loop {
        tokio::time::sleep(RECHECK).await;
        ctx.recheck_permission()?;
        if ctx.starling().is_behind_stopping_node() {
            return Ok(());
        }
    }
}

async fn lease(ctx: Context, deps: JobDeps, params: JobsLeaseParams) -> Result<JobLeases, MethodError> {
    let JobsLeaseParams { worker, types, max, wait_ms } = params;
    check_name(&worker)?;
    let by = ctx.principal().name().map(str::to_owned);
    let request = WorkerRegistration {
        worker,
        by,
        types,
        concurrency: max.unwrap_or(1),
        ..WorkerRegistration::default()
    };
    let wait = Duration::from_millis(wait_ms).min(deps.queue.options().wait_max.get());
    let leases = tokio::select! {
        leases = deps.queue.lease(request, wait) => answer(leases)?,
        // The caller has disconnected: leases that it would have got are released.
        _ = ctx.cancelled() => Vec::new(),
        ended = interruption(&ctx) => ended.map(|()| Vec::new())?,
    };
    let answer = JobLeases { jobs: leases.into_iter().map(JobShape::of_lease).collect() };
    if let ([lease], Transport::Socket) = (&*answer.jobs, ctx.starling().transport())
        && lease.payload.as_ref().is_some_and(|payload| payload.get().len() > LONG)
        && let Ok(message) = Payload::write(ctx.starling().dialect().codec, &answer)
        && message.len() + ENVELOPE_BYTES > OUTGOING_BYTES_MAX
    {
        // Every further attempt to deliver it would fail too.
        fail(&deps.queue, lease, "it is longer than a message may be").await;
        return Ok(JobLeases { jobs: Vec::new() });
    }
    Ok(answer)
}
