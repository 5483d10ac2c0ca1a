//! Ownership: a caller may view and cancel the jobs that it has enqueued, and the effects of a job
//! may do no more than its owner may.

use std::sync::Arc;

use serde::Deserialize;
use uuid::Uuid;

use super::{JobDeps, VIEW};
use base::UserId;
use identity::{Account, Principal, Proof};
use jobs::{Job, JobId, JobOwner, QueueError};
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError};

/// The owner of the jobs that a caller enqueues.
pub(super) fn owner_of(principal: &Principal) -> JobOwner {
    let scopes = principal.account().and_then(|account| account.scopes.as_deref()).map(<[_]>::to_vec);
    JobOwner { subject: principal.subject(), grants: principal.grants(), scopes }
}

/// The [`principal_of`] a job, in whose name its effects happen.
///
/// # Errors
/// If its account was disabled or deleted: somebody else may have its name now, and so its keys.
pub(super) fn active_owner(ctx: &Context, job: &Job) -> Result<Option<Principal>, MethodError> {
    let owner = principal_of(job);
    let user = owner.as_ref().and_then(Principal::account).map(|account| account.user);
    if ctx.starling().server().accounts.as_ref().zip(user).is_some_and(|(all, user)| !all.is_active(user)) {
        let text = "The account that has enqueued this job is disabled or deleted, so it can have no effects";
        return Err(MethodError::of(ErrorCode::PermissionDenied, text));
    }
    Ok(owner)
}

/// The caller that enqueued a job, with its permissions at that time. `None` is the server itself.
fn principal_of(job: &Job) -> Option<Principal> {
    let JobOwner { subject, grants, scopes } = job.owner.as_ref()?;
    // The subject of a caller without an account is its name, which may be a UUID too.
    let user =
        subject.as_ref().filter(|_| *subject != job.created_by).and_then(|id| id.parse::<UserId>().ok());
    Some(match (&job.created_by, user) {
        // Jobs that the effects enqueue belong to the same account.
        (Some(name), Some(user)) => {
            let proof = Proof::Key { id: Uuid::nil(), expires_at: 0 };
            let scopes = scopes.as_deref().map(Arc::from);
            let account = Account { user, roles: Arc::default(), scopes, proof };
            Principal::of_account(name, grants.clone().into(), account)
        }
        (Some(name), None) => Principal::named(name.as_str(), grants.iter().cloned()),
        (None, _) => Principal::anonymous_with(grants.clone().into()),
    })
}

/// Restricts a caller without `permission` to its jobs: the subject that has to own them. `None`
/// means all jobs.
pub(super) fn owner_filter(deps: &JobDeps, ctx: &Context, permission: &str) -> Option<String> {
    let principal = ctx.principal();
    let all = deps.may(&principal, permission);
    // An anonymous caller owns no jobs: no subject is empty.
    (!all).then(|| principal.subject().unwrap_or_default())
}

/// A job that a caller may access, without a large payload. A job of another owner looks like one
/// that does not exist.
///
/// # Errors
/// If there is no such job, or another caller owns it.
pub(super) fn accessible_job(
    deps: &JobDeps,
    ctx: &Context,
    id: JobId,
    permission: &str,
) -> Result<Job, QueueError> {
    check_owner(deps, ctx, deps.queue.job_record(id)?, permission)
}

/// Returns a job if a caller may access it.
pub(super) fn check_owner(
    deps: &JobDeps,
    ctx: &Context,
    job: Job,
    permission: &str,
) -> Result<Job, QueueError> {
    match owner_filter(deps, ctx, permission) {
        Some(subject) if !job.is_owned_by(&subject) => Err(QueueError::NotFound(job.id)),
        _ => Ok(job),
    }
}

/// The question of the topic rules: a topic.
#[derive(Deserialize)]
pub(super) struct TopicParams {
    topic: String,
}

/// Whether a caller may subscribe to the events of all jobs, or of the job that it owns.
pub(super) fn may_subscribe(deps: &JobDeps, ctx: &Context, TopicParams { topic }: &TopicParams) -> bool {
    let id = || topic.strip_prefix("jobs:").and_then(|id| id.parse().ok());
    owner_filter(deps, ctx, VIEW).is_none()
        || id().is_some_and(|id| accessible_job(deps, ctx, id, VIEW).is_ok())
}
