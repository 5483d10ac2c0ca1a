//! Records the events of jobs in the metrics and the log.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::ids::{JobId, JobType};
use super::job::{Job, Status};
use super::metrics::JobMetrics;
use super::reads::JobCounts;
use super::step::{EventKind, JobEvent};
use telemetry::{EndedSpan, Metrics, Span, SpanKind};

/// Types that get a metric label of their own. Callers choose the types, and labels are never
/// dropped.
const LABELS_MAX: usize = 100;

#[derive(Debug)]
pub(super) struct EventRecorder {
    metrics: Arc<JobMetrics>,
    labels: Mutex<HashSet<JobType>>,
}

impl EventRecorder {
    pub(super) fn new(metrics: &Arc<Metrics>) -> Self {
        Self { metrics: metrics.group(), labels: Mutex::default() }
    }

    /// The metric label of a type.
    fn label<'a>(&self, kind: &'a JobType) -> &'a str {
        let mut labels = self.labels.lock();
        if labels.contains(kind) {
            return kind.as_str();
        }
        if labels.len() >= LABELS_MAX {
            return "other";
        }
        labels.insert(kind.clone());
        kind.as_str()
    }

    pub(super) fn emit(&self, event: &JobEvent) {
        let (jobs, job) = (&self.metrics, &event.job);
        let (id, kind) = (job.id, job.kind.as_str());
        let seconds = |from_ms: u64| event.at.saturating_sub(from_ms) as f64 / 1_000.0;
        match event.kind {
            EventKind::Enqueued => jobs.enqueued.inc(),
            EventKind::Dequeued => {
                jobs.dequeued.inc();
                let waited_since = job.history.last().map_or(job.created_at, |attempt| attempt.ended_at);
                jobs.wait.observe(seconds(waited_since));
            }
            EventKind::Acked => {
                record_attempt(job, None);
                jobs.completed.inc();
                let began = job.history.last().map_or(event.at, |attempt| attempt.started_at);
                jobs.duration.with_label_values(&[self.label(&job.kind)]).observe(seconds(began));
            }
            EventKind::Nacked => {
                record_attempt(job, Some(job.error.as_deref().unwrap_or("failed")));
                jobs.failed.inc();
            }
            EventKind::LeaseExpired => {
                record_attempt(job, Some("the lease has expired"));
                jobs.leases_expired.inc();
                jobs.failed.inc();
                let (attempts, worker, reason) = (job.attempts, &job.worker_id, &event.reason);
                tracing::warn!(job = %id, kind, attempts, worker, reason, "the lease of a job has expired");
            }
            EventKind::Released | EventKind::Cancelled | EventKind::Retried => {}
        }
        if job.status == Status::Dlq {
            let (attempts, error) = (job.attempts, job.error.as_deref());
            tracing::warn!(job = %id, kind, attempts, error, "a job is in the dead-letter queue: no attempts are left");
        }
        tracing::debug!(job = %id, kind, event = event.kind.as_str(), status = job.status.as_str(), "job");
    }

    /// Records that a slot was freed whose lease had ended before: a bug of the bookkeeping, which
    /// was repaired.
    pub(super) fn slot_freed(&self, job: JobId) {
        self.metrics.slots_freed.inc();
        tracing::error!(%job, "a worker slot was occupied by a lease that had ended: it was freed");
    }

    /// Updates the gauges. A worker could take `ready` jobs now.
    pub(super) fn measure(&self, all: &JobCounts, ready: usize) {
        let jobs = &self.metrics;
        for status in Status::ALL {
            jobs.depth.with_label_values(&[status.as_str()]).set(all.of(status) as i64);
        }
        jobs.ready.set(ready as i64);
        jobs.dead_letters.set(all.dlq as i64);
    }
}

/// Records the span of an attempt that has ended, whichever worker made it. Without a trace of the
/// caller that enqueued the job, it is one of its own.
fn record_attempt(job: &Job, error: Option<&str>) {
    let Some(attempt) = job.history.last() else { return };
    let caused = job.trace.zip(job.attempt_span());
    let span = caused.map_or_else(|| Span::begin(None), |(trace, span)| Span::resume(span, trace));
    let took = Duration::from_millis(attempt.ended_at.saturating_sub(attempt.started_at));
    span.end(error, || {
        EndedSpan::new(SpanKind::Consumer, "worker.process_job", took)
            .with("messaging.system", "helios")
            .with("messaging.destination.name", job.kind.as_str().to_owned())
            .with("messaging.message.id", job.id.to_string())
            .with("messaging.client.id", attempt.worker_id.clone())
            .with("helios.job.attempt", i64::from(attempt.attempt))
    });
}
