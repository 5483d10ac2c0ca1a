//! A job and a lease, as `jobs:*` returns them.

use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;

use crate::api::HeldLease;
use jobs::{AttemptOutcome, Job, JobId, JobLogLine, JobType, Lease, LeaseToken, Progress, Status};

/// The most bytes of payload and result in one answer. Beyond it the payload is left out.
pub(crate) const ANSWER_BYTES_MAX: usize = 1_000 * 1_024;

/// Next to a longer payload or result, earlier attempts are shown without their errors, so that the
/// message is not too long.
const LONG: usize = ANSWER_BYTES_MAX / 2;

answers! {
    /// Waits between attempts.
    #[derive(Deserialize)]
    JobBackoff {
        initial_ms: u64,
        max_ms: u64,
    }
    /// An earlier attempt.
    #[derive(Deserialize)]
    #[schemars(rename = "JobAttempt")]
    JobAttemptShape {
        attempt: u32,
        worker_id: String,
        started_at: u64,
        ended_at: u64,
        #[schemars(with = "String")]
        outcome: AttemptOutcome,
        error?: Option<String>,
    }
    /// A job. Times are in milliseconds since the Unix epoch, durations in seconds.
    #[derive(Deserialize)]
    #[schemars(rename = "Job")]
    JobShape {
        #[schemars(with = "String")]
        id: JobId,
        #[schemars(with = "String")]
        r#type: JobType,
        #[schemars(with = "Option<Value>")]
        payload?: Option<Box<RawValue>>,
        /// The payload is too large for this answer.
        payload_omitted?: Option<bool>,
        status: Status,
        priority: i8,
        attempts: u32,
        max_attempts: u32,
        visibility_timeout: u64,
        timeout?: Option<u64>,
        created_at: u64,
        last_updated: u64,
        run_at?: Option<u64>,
        lease_until?: Option<u64>,
        worker_id?: Option<String>,
        dedup_id?: Option<String>,
        error?: Option<String>,
        #[schemars(with = "Option<Value>")]
        result?: Option<Box<RawValue>>,
        completed_at?: Option<u64>,
        created_by?: Option<String>,
        schedule?: Option<String>,
        backoff: JobBackoff,
        retention: u64,
        history: Vec<JobAttemptShape>,
        /// What its handlers have logged, the oldest line first; not in lists.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        log: Vec<JobLogLine>,
        sequence: u64,
        #[schemars(with = "Option<Progress>")]
        progress?: Option<Option<Progress>>,
        /// The span of this attempt, as W3C Trace Context writes it, for the spans of the worker;
        /// only in leases.
        traceparent?: Option<String>,
        /// What other systems have added to its trace; only in leases.
        tracestate?: Option<String>,
        /// Proves the lease; only in leases.
        #[schemars(with = "Option<String>")]
        lease_token?: Option<LeaseToken>,
    }
}

impl JobShape {
    /// A job with its progress.
    pub(crate) fn with_progress(job: Job, progress: Option<Progress>) -> Self {
        Self { progress: Some(progress), ..Self::of(job) }
    }

    /// A lease: the job with what proves the lease.
    pub(crate) fn of_lease(Lease { job, token, until }: Lease) -> Self {
        let (lease_until, lease_token, span) = (Some(until), Some(token), job.attempt_span());
        let tracestate = span.and_then(telemetry::trace_state_of).map(|state| state.to_string());
        let traceparent = span.map(|span| span.to_string());
        // The log is not for workers, and could make the message too long.
        Self { lease_until, lease_token, traceparent, tracestate, log: Vec::new(), ..Self::of(job) }
    }

    /// The job id and lease token that identify the lease; `None` if the job has no lease token.
    pub(crate) fn held_lease(&self) -> Option<HeldLease> {
        Some(HeldLease { id: self.id, lease_token: self.lease_token? })
    }

    fn of(job: Job) -> Self {
        let bytes = |text: &Option<Box<RawValue>>| text.as_ref().map_or(0, |text| text.get().len());
        let bytes = bytes(&job.payload) + bytes(&job.result);
        let fits = bytes <= ANSWER_BYTES_MAX;
        let attempt = |attempt: jobs::JobAttempt| JobAttemptShape {
            attempt: attempt.attempt,
            worker_id: attempt.worker_id,
            started_at: attempt.started_at,
            ended_at: attempt.ended_at,
            outcome: attempt.outcome,
            error: attempt.error.filter(|_| bytes <= LONG),
        };
        Self {
            id: job.id,
            r#type: job.kind,
            payload: job.payload.filter(|_| fits),
            payload_omitted: (!fits).then_some(true),
            status: job.status,
            priority: job.priority,
            attempts: job.attempts,
            max_attempts: job.max_attempts,
            visibility_timeout: job.visibility_timeout,
            timeout: job.timeout,
            created_at: job.created_at,
            last_updated: job.last_updated,
            run_at: job.run_at,
            lease_until: job.lease_until,
            worker_id: job.worker_id,
            dedup_id: job.dedup_id,
            error: job.error,
            result: job.result,
            completed_at: job.completed_at,
            created_by: job.created_by,
            schedule: job.schedule,
            backoff: JobBackoff { initial_ms: job.backoff.initial_ms, max_ms: job.backoff.max_ms },
            retention: job.retention,
            history: job.history.into_iter().map(attempt).collect(),
            log: job.log,
            sequence: job.sequence,
            progress: None,
            traceparent: None,
            tracestate: None,
            lease_token: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_lease_is_the_job_and_what_proves_it() {
        let stored = json!({
            "id": JobId::generate(), "type": "a", "payload": { "b_c": 1 }, "status": "IN_PROGRESS", "priority": -3,
            "attempts": 2, "max_attempts": 3, "visibility_timeout": 300, "created_at": 1, "last_updated": 2,
            "lease_until": 3, "worker_id": "w", "dedup_id": "d", "dedup_release": true, "error": "e", "created_by": "c",
            "schedule": "s", "backoff": { "initial_ms": 4, "max_ms": 5 }, "retention": 6, "sequence": 7, "order": 8,
            "owner": { "subject": "c" },
            "history": [{ "attempt": 1, "worker_id": "w", "started_at": 1, "ended_at": 2, "outcome": "failed", "error": "e" }],
        });
        let job: Job = serde_json::from_str(&stored.to_string()).unwrap();
        let token = LeaseToken::generate();
        let mut lease = json!(JobShape::of_lease(Lease { job: job.clone(), token, until: 3 }));
        assert_eq!(lease.as_object_mut().unwrap().remove("leaseToken"), Some(json!(token)));
        let mut shown = json!(JobShape::with_progress(job, None));
        assert_eq!(shown.as_object_mut().unwrap().remove("progress"), Some(Value::Null));
        assert_eq!(shown, lease);
        assert_eq!(
            (&shown["payload"], &shown["history"][0]["workerId"]),
            (&json!({ "b_c": 1 }), &json!("w"))
        );
        let read: JobShape = serde_json::from_str(&shown.to_string()).unwrap();
        assert_eq!(json!(read), shown, "a caller reads all of it");
        let hidden = ["owner", "order", "dedupRelease", "lease"];
        assert!(hidden.iter().all(|name| shown.get(name).is_none()), "{shown}");
    }
}
