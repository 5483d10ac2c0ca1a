//! `/api/v1/jobs`: the job queue for clients and workers without a WebSocket, with the names and
//! units of existing servers.

use serde_json::{Map, Value as Json};

use super::method_route::{AnswerForm, MethodRoute, RenamedParam, bare, renamed, seconds};
use crate::api;

/// The routes. Those of one path stand next to each other, and fixed paths before those with
/// braces.
pub(super) const ROUTES: &[MethodRoute] = &[
    bare("list_jobs", "get", "/jobs", api::JOBS_LIST.name),
    MethodRoute {
        form: AnswerForm::Created("job_id"),
        default: Some(("type", default_type)),
        ..bare("enqueue", "post", "/jobs", api::JOBS_ENQUEUE.name).status(201).renaming(&[DELAY, DEDUP_TTL])
    },
    bare("job_stats", "get", "/jobs/stats", api::JOBS_STATS.name),
    bare("lease", "post", "/jobs/lease", api::JOBS_LEASE.name).renaming(&[WORKER_ID, WAIT]),
    bare("dead", "get", "/jobs/dlq", api::JOBS_LIST.name).with("status", "DLQ"),
    bare("replay_jobs", "post", "/jobs/dlq/replay", api::JOBS_REPLAY.name),
    bare("purge_jobs", "post", "/jobs/dlq/purge", api::JOBS_PURGE.name),
    bare("schedules", "get", "/jobs/schedules", api::JOBS_SCHEDULES.name),
    bare("set_schedule", "put", "/jobs/schedules/{name}", api::JOBS_SCHEDULE.name),
    bare("remove_schedule", "delete", "/jobs/schedules/{name}", api::JOBS_UNSCHEDULE.name),
    bare("job", "get", "/jobs/{id}", api::JOBS_GET.name),
    bare("cancel_job", "post", "/jobs/{id}/cancel", api::JOBS_CANCEL.name),
    bare("retry_job", "post", "/jobs/{id}/retry", api::JOBS_RETRY.name),
    bare("ack", "post", "/jobs/{id}/ack", api::JOBS_ACK.name),
    bare("nack", "post", "/jobs/{id}/nack", api::JOBS_NACK.name).renaming(&[DELAY]),
    bare("release", "post", "/jobs/{id}/release", api::JOBS_RELEASE.name),
    bare("extend", "post", "/jobs/{id}/extend", api::JOBS_EXTEND.name),
    bare("job_progress", "post", "/jobs/{id}/progress", api::JOBS_PROGRESS.name),
];

const DELAY: RenamedParam = seconds("delay", "delayMs", "Seconds to wait before the next attempt.");
const DEDUP_TTL: RenamedParam =
    seconds("dedup_ttl", "dedupLifetimeMs", "How long the deduplication id is remembered, in seconds.");
const WAIT: RenamedParam = seconds("wait", "waitMs", "Long polling: seconds to wait for the first job.");
const WORKER_ID: RenamedParam = renamed("worker_id", "worker");

/// Existing clients name the type in the payload, or have none.
fn default_type(job: &Map<String, Json>) -> Json {
    job.get("payload").and_then(|payload| payload["task"].as_str()).unwrap_or("default").into()
}
