//! The methods `jobs:*` of the job queue. Callers need a permission for each role: to enqueue, to
//! view, to cancel, to run and to administer jobs.

mod ack;
mod audit_trail;
mod batch;
mod enqueue;
mod event_publisher;
mod lease_delivery;
mod manage;
mod ownership;
mod queries;
mod schedules;
mod work;

use std::sync::Arc;

pub use self::audit_trail::JobAuditTrail;
pub use self::event_publisher::publish_job_events;
use super::kv::KeyRules;
use super::namespace::MethodNamespace;
use super::topics::TopicDeps;
use crate::api;
use base::BlockingPool;
use hub::{Access, NamespaceOptions, TopicOptions};
use identity::Principal;
use jobs::JobQueue;
use plugins::Plugins;
use session::dispatch::{Context, MethodError, MethodOptions, RegistryBuilder};

/// The permissions of callers.
pub(super) const CREATE: &str = "job:create";
const VIEW: &str = "job:view";
const CANCEL: &str = "job:cancel";
const WORK: &str = "job:work";
const ADMIN: &str = "job:admin";
/// Permits a caller to view and cancel only the jobs that it has enqueued.
const OWN: &str = "job:own";

/// The method that checks subscriptions to the topics of jobs.
pub(super) const MAY_SUBSCRIBE: &str = "jobs:mayHear";

/// The state that the methods share.
#[derive(Clone, Debug)]
pub(super) struct JobDeps {
    pub(super) queue: JobQueue,
    pub(super) topics: TopicDeps,
    /// Whether every caller may write keys, for the effects of an acknowledgement.
    pub(super) kv_everyone: bool,
    /// The access rules for keys, for the same.
    pub(super) kv_rules: Arc<KeyRules>,
    /// The audit trail.
    pub(super) trail: JobAuditTrail,
    /// Plugins that decide about the commands of an acknowledgement.
    pub(super) plugins: Plugins,
    /// The threads that search among the jobs.
    pub(super) searches: BlockingPool,
}

impl JobDeps {
    /// Whether a caller has a permission for jobs.
    pub(super) fn may(&self, principal: &Principal, permission: &str) -> bool {
        self.queue.options().everyone || principal.has_permission(permission)
    }
}

/// Adds the namespace of events of jobs.
pub(super) fn add_topics(to: &mut TopicOptions) {
    // No history is needed: the state of a job can be queried at any time.
    let rules = NamespaceOptions {
        subscribe: Access::Method(MAY_SUBSCRIBE.to_owned()),
        history_size: 0,
        ..NamespaceOptions::default()
    };
    to.namespaces.insert("jobs".to_owned(), rules);
}

pub(super) fn add(to: &mut RegistryBuilder, deps: &JobDeps) {
    let about = MethodOptions::described;
    let mut jobs = MethodNamespace { to, deps, everyone: deps.queue.options().everyone };
    let text = "Enqueues a background job, which survives a restart of the server.";
    jobs.method(api::JOBS_ENQUEUE, CREATE, about(text).run_to_completion(), enqueue::enqueue);
    let text = "Enqueues several jobs, each independent of the others. Returns a result for each.";
    jobs.method(api::JOBS_ENQUEUE_EACH, CREATE, about(text).run_to_completion(), enqueue::enqueue_each);
    let text = "Returns a job with its progress.";
    jobs.method(api::JOBS_GET, VIEW, about(text).read_only().or_own(OWN), queries::get);
    let text = "Lists jobs, by status and type.";
    jobs.method(api::JOBS_LIST, VIEW, about(text).read_only().or_own(OWN), queries::list);
    jobs.method(
        api::JOBS_STATS,
        VIEW,
        about("Counts the jobs by state and type, and lists the registered workers.").read_only(),
        queries::stats,
    );
    let text = "Cancels a job that has not finished.";
    jobs.method(api::JOBS_CANCEL, CANCEL, about(text).idempotent().or_own(OWN), manage::cancel);
    let text = "Retries a failed or cancelled job.";
    jobs.method(api::JOBS_RETRY, CANCEL, about(text).or_own(OWN), manage::retry);
    jobs.method(
        api::JOBS_REPLAY,
        ADMIN,
        about("Retries all jobs of the dead-letter queue, or with another final status."),
        manage::replay,
    );
    let text = "Deletes all jobs of the dead-letter queue, or with another final status.";
    jobs.method(api::JOBS_PURGE, ADMIN, about(text), manage::purge);
    let text = "Pauses a job type: its jobs wait, and those that run go on.";
    jobs.method(api::JOBS_PAUSE, ADMIN, about(text).idempotent(), manage::pause);
    let text = "Creates a schedule, or replaces the one with the same name.";
    jobs.method(api::JOBS_SCHEDULE, ADMIN, about(text), schedules::set);
    jobs.method(api::JOBS_UNSCHEDULE, ADMIN, about("Deletes a schedule."), schedules::remove);
    jobs.method(api::JOBS_SCHEDULES, VIEW, about("Lists schedules by name.").read_only(), schedules::list);
    work::add(&mut jobs);
    ack::add(&mut jobs);
    let mut options = about("Whether a caller may subscribe to the events of jobs.");
    options.private = true;
    if !deps.queue.options().everyone {
        options.permission = Some(VIEW.to_owned());
        options.own_permission = Some(OWN.to_owned());
    }
    let deps = deps.clone();
    to.built_in(MAY_SUBSCRIBE, options, move |ctx: Context, params: ownership::TopicParams| {
        let deps = deps.clone();
        async move { Ok::<_, MethodError>(ownership::may_subscribe(&deps, &ctx, &params)) }
    });
}
