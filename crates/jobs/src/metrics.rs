//! Metrics of the job queue.

use prometheus::{Histogram, HistogramVec, IntCounter, IntGauge, IntGaugeVec, Registry};

use telemetry::MetricGroup;
use telemetry::register::{counter, gauge, gauges, long_histogram, long_histograms};

/// The metrics `worker_*`.
#[derive(Debug)]
pub struct JobMetrics {
    /// Jobs that were enqueued.
    pub enqueued: IntCounter,
    /// Leases granted.
    pub dequeued: IntCounter,
    /// Jobs acknowledged.
    pub completed: IntCounter,
    /// Failed attempts: the worker reported it, or disconnected while it held the lease.
    pub failed: IntCounter,
    /// Leases that expired, or ended with their worker.
    pub leases_expired: IntCounter,
    /// Slots of workers that were still occupied by leases that had ended. These are accounting
    /// errors, and are corrected.
    pub slots_freed: IntCounter,
    /// Jobs, by status.
    pub depth: IntGaugeVec,
    /// Jobs that a worker could take now.
    pub ready: IntGauge,
    /// Dead letters: jobs that have used up their attempts.
    pub dead_letters: IntGauge,
    /// Time from a lease to its acknowledgement, by type.
    pub duration: HistogramVec,
    /// Time from enqueueing, or the end of the last attempt, to the lease.
    pub wait: Histogram,
}

impl MetricGroup for JobMetrics {
    fn register(of: &Registry) -> Self {
        let took = "Time from a lease to its acknowledgement";
        Self {
            enqueued: counter(of, "worker_jobs_enqueued_total", "Jobs enqueued"),
            dequeued: counter(of, "worker_jobs_dequeued_total", "Leases granted"),
            completed: counter(of, "worker_jobs_completed_total", "Jobs acknowledged"),
            failed: counter(of, "worker_jobs_failed_total", "Failed attempts"),
            leases_expired: counter(of, "worker_lease_expired_total", "Leases expired"),
            slots_freed: counter(of, "worker_slots_freed_total", "Slots that an ended lease left occupied"),
            depth: gauges(of, "worker_job_queue_depth", "Jobs by status", &["status"]),
            ready: gauge(of, "worker_jobs_ready", "Jobs that a worker could take now"),
            dead_letters: gauge(of, "worker_dlq_depth", "Dead letters"),
            duration: long_histograms(of, "worker_job_duration_seconds", took, &["type"]),
            wait: long_histogram(of, "worker_job_wait_seconds", "Time from enqueueing to the lease"),
        }
    }
}

impl JobMetrics {
    /// Forgets the jobs of a server that has ended although the process continues.
    pub fn server_ended(&self) {
        self.depth.reset();
        self.ready.set(0);
        self.dead_letters.set(0);
    }
}
