//! `kv:commit`: an atomic commit of several operations, with optimistic concurrency control.

use serde_json::{Value as Json, json};

use super::super::errors;
use super::super::jobs;
use super::super::topics::TopicDeps;
use super::target::{KvDeps, KvTarget, WRITE};
use super::write::result_of;
use super::{DELETE, KeyAction, WRITE as WRITE_KEYS, guard, stored};
use crate::api::{
    Encoding, JobEnqueued, KvCheck, KvCommit, KvCommitParams, KvCommitted, KvConflict, KvEmit, KvExpire,
    KvOperation,
};
use ::jobs::{Enqueued, PendingTransaction};
use identity::Principal;
use plugins::{Plugins, StoreCommand};
use session::dispatch::{Context, MethodError};
use store::{AtomicCommit, Check, Command, CommitOutcome, Condition, Expiry};

impl KvOperation {
    /// Returns an error if the operation is not allowed in this commit.
    fn misplaced(&self, target: &KvTarget) -> Option<&'static str> {
        let named = match self {
            Self::Set(set) => set.universe.is_some(),
            Self::Delete(delete) => delete.universe.is_some(),
            Self::Increment(increment) => increment.universe.is_some(),
            Self::Expire(_) | Self::Emit(_) | Self::Publish(_) | Self::Enqueue(_) => false,
        };
        let tells = matches!(self, Self::Emit(_) | Self::Publish(_) | Self::Enqueue(_));
        match target {
            _ if named => Some("/universe: set it for the whole commit, not for an operation"),
            KvTarget::Universe(..) if tells => Some("/op: universes have no notifications, topics and jobs"),
            _ => None,
        }
    }

    /// The key that the operation changes or notifies about.
    fn key(&self) -> Option<&str> {
        match self {
            Self::Set(set) => Some(set.key()),
            Self::Delete(delete) => Some(delete.key()),
            Self::Increment(increment) => Some(increment.key()),
            Self::Expire(expire) => Some(&expire.key),
            Self::Emit(emit) => Some(&emit.key),
            Self::Publish(_) | Self::Enqueue(_) => None,
        }
    }

    /// The permission that the operation needs.
    fn permission(&self) -> &'static str {
        match self {
            Self::Delete(_) => DELETE,
            Self::Enqueue(_) => jobs::CREATE,
            Self::Publish(_) | Self::Set(_) | Self::Increment(_) | Self::Expire(_) | Self::Emit(_) => {
                WRITE_KEYS
            }
        }
    }

    /// Checks that a caller may execute the operation.
    fn check(&self, principal: &Principal, deps: &jobs::JobDeps) -> Result<(), MethodError> {
        let permission = self.permission();
        let open = match self {
            Self::Enqueue(_) => deps.may(principal, permission),
            _ => deps.kv_everyone || principal.has_permission(permission),
        };
        if !open {
            return Err(MethodError::permission(permission));
        }
        self.key().map_or(Ok(()), |key| deps.kv_rules.check(principal, key, KeyAction::Write))
    }

    /// Converts the operation to a store command. Errors name the invalid field.
    async fn command(self, ctx: &Context, deps: &CommitDeps<'_>) -> Result<PlannedCommand, OperationError> {
        let command = match self {
            Self::Set(set) => set.command().map_err(OperationError::Value)?,
            Self::Delete(delete) => delete.command(),
            Self::Increment(increment) => increment.command(),
            Self::Expire(KvExpire { key, ttl_ms }) => {
                Command::Expire { key: stored(&key), expiry: ttl_ms.map_or(Expiry::Never, Expiry::After) }
            }
            Self::Emit(KvEmit { key, value }) => {
                let data = Encoding::Json.read(&value).map_err(OperationError::Value)?;
                Command::Emit { channel: stored(&key), data }
            }
            Self::Publish(publish) => {
                publish.command(ctx, deps.owner, deps.topics).await.map_err(OperationError::Refused)?
            }
            Self::Enqueue(params) => {
                let Some(jobs) = deps.jobs else {
                    return Err(OperationError::Value("/op: the job queue is disabled".to_owned()));
                };
                let by = ctx.principal();
                let job = params.job(deps.owner.unwrap_or(&by), jobs).map_err(OperationError::Refused)?;
                let made = jobs.queue.enqueue_in_commit(job);
                let (command, pending) =
                    made.map_err(|error| OperationError::Refused(errors::queue(&error)))?;
                return Ok((command, Some(pending)));
            }
        };
        Ok((command, None))
    }
}

/// What operations need beside the key-value store.
struct CommitDeps<'a> {
    topics: &'a TopicDeps,
    plugins: &'a Plugins,
    jobs: Option<&'a jobs::JobDeps>,
    /// Who enqueued the job that these are effects of; also owns the jobs that they enqueue.
    owner: Option<&'a Principal>,
}

/// A command and, for a new job, what remains to be done after the commit.
type PlannedCommand = (Command, Option<PendingTransaction<Enqueued>>);

/// The commands of operations. `pending` has the index of each operation that enqueues a job.
#[derive(Debug)]
pub(in crate::methods) struct OperationEffects {
    pub(in crate::methods) commands: Vec<Command>,
    pub(in crate::methods) pending: Vec<(usize, PendingTransaction<Enqueued>)>,
    /// What plugins were shown of them, to report the outcome to them.
    pub(in crate::methods) shown: Vec<StoreCommand>,
}

/// Converts the effects of a job: operations that a worker commits atomically with the end of the
/// job. Checks the permissions of the worker and of `owner`, who enqueued the job.
///
/// # Errors
/// If one of them lacks a permission, or an operation is invalid.
pub(in crate::methods) async fn effects(
    ctx: &Context,
    deps: &jobs::JobDeps,
    owner: Option<&Principal>,
    operations: Vec<KvOperation>,
) -> Result<OperationEffects, MethodError> {
    for operation in &operations {
        operation.check(&ctx.principal(), deps)?;
        if let Some(owner) = owner {
            let placement = match operation {
                KvOperation::Publish(publish) => publish.check(owner, &deps.topics),
                _ => Ok(()),
            };
            operation.check(owner, deps).and(placement).map_err(|error| {
                let text = format!("The owner of the job may not do this: {}", error.message());
                error.with_message(text)
            })?;
        }
    }
    let target = KvTarget::Main(deps.queue.store().clone());
    let commit_deps = CommitDeps { topics: &deps.topics, plugins: &deps.plugins, jobs: Some(deps), owner };
    commands(ctx, &target, &commit_deps, operations, "/effects").await
}

/// Converts operations to commands. `at` is their position in the payload.
async fn commands(
    ctx: &Context,
    target: &KvTarget,
    commit_deps: &CommitDeps<'_>,
    operations: Vec<KvOperation>,
    at: &str,
) -> Result<OperationEffects, MethodError> {
    let now_ms = target.now_ms();
    let (mut commands, mut pendings, mut all_shown) =
        (Vec::with_capacity(operations.len()), Vec::new(), Vec::new());
    for (index, operation) in operations.into_iter().enumerate() {
        if let Some(text) = operation.misplaced(target) {
            return Err(MethodError::invalid([format!("{at}/{index}{text}")]));
        }
        let wrong = |wrong: OperationError| match wrong {
            OperationError::Value(text) => MethodError::invalid([format!("{at}/{index}{text}")]),
            OperationError::Refused(error) => error,
        };
        let (mut command, pending) = operation.command(ctx, commit_deps).await.map_err(wrong)?;
        if matches!(target, KvTarget::Main(_)) {
            all_shown.extend(guard::before_write(commit_deps.plugins, ctx, &mut command, now_ms).await?);
        }
        ctx.check_deadline()?;
        commands.push(command);
        pendings.extend(pending.map(|pending| (index, pending)));
    }
    Ok(OperationEffects { commands, pending: pendings, shown: all_shown })
}

/// Why an operation cannot be converted to a command.
enum OperationError {
    /// An invalid field: its position and the error.
    Value(String),
    /// An error for the caller.
    Refused(MethodError),
}

/// Returns whether the commit succeeded, and the result of each operation.
pub(super) async fn commit(
    ctx: Context,
    deps: KvDeps,
    (topics, jobs): (TopicDeps, Option<jobs::JobDeps>),
    params: KvCommitParams,
) -> Result<KvCommit, MethodError> {
    let target = deps.get(&ctx, params.universe.as_deref(), WRITE)?;
    for operation in &params.operations {
        let may = match operation {
            KvOperation::Delete(_) => deps.may(&ctx.principal(), DELETE),
            KvOperation::Enqueue(_) => {
                jobs.as_ref().is_none_or(|jobs| jobs.may(&ctx.principal(), jobs::CREATE))
            }
            _ => true,
        };
        if !may {
            return Err(MethodError::permission(operation.permission()));
        }
        if let Some(key) = operation.key() {
            deps.check(&ctx, key, KeyAction::Write)?;
            if matches!(operation, KvOperation::Increment(_)) {
                deps.check_sum(&ctx, key)?;
            }
        }
    }
    for check in &params.checks {
        // The version of a key reveals something about it.
        deps.check(&ctx, &check.key, KeyAction::Read)?;
    }
    let commit_deps =
        CommitDeps { topics: &topics, plugins: &deps.plugins, jobs: jobs.as_ref(), owner: None };
    let decide = commands(&ctx, &target, &commit_deps, params.operations, "/operations");
    let OperationEffects { commands, pending, shown } = guard::in_order(&deps.plugins, &ctx, decide).await?;
    ctx.check_deadline()?;
    let check =
        |check: &KvCheck| Check { key: stored(&check.key), condition: Condition::IfVersion(check.version) };
    let checks = params.checks.iter().map(check).collect();
    let commit = AtomicCommit { checks, commands, keep_going: false };
    let outcome = target.commit(commit).await;
    let committed = matches!(outcome, Ok(CommitOutcome::Done { .. }));
    shown.iter().for_each(|shown| deps.plugins.command_executed(shown, committed));
    match outcome? {
        CommitOutcome::Done { revision, outcomes } => {
            let mut results: Vec<Json> = outcomes.iter().flatten().map(result_of).collect();
            for (index, pending) in pending {
                let made = pending.committed().await.map_err(|error| errors::queue(&error))?;
                jobs.iter().for_each(|jobs| jobs.trail.enqueued(&ctx, [&made]));
                results[index] = json!(JobEnqueued::from(&made));
            }
            Ok(KvCommit::Committed(KvCommitted { committed: true, revision, results }))
        }
        CommitOutcome::Conflict { check, version } => {
            let key = params.checks[check].key.clone();
            Ok(KvCommit::Conflict(KvConflict { committed: false, check: check as u64, key, version }))
        }
        CommitOutcome::Refused { command, refusal } => {
            let declined = pending.into_iter().find(|(index, _)| *index == command);
            match declined.and_then(|(_, pending)| pending.abort_reason()) {
                Some(error) => Err(errors::queue(&error)),
                None => Err(errors::refusal(&format!("/operations/{command}"), &refusal)),
            }
        }
    }
}
