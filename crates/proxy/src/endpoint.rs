//! A backend at run time: its condition, its counters, and how to connect to it.

use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore};
use tokio_util::sync::CancellationToken;

use crate::config::Backend;
use crate::health::{Availability, FailureOptions, HealthCondition, HealthEvent, Latency};
use crate::metrics::BackendMetrics;
use crate::upstream::{Connector, IdleConnections};

/// Counts changes of the availability of any backend, so that pools notice them.
pub(crate) type Generation = Arc<AtomicU64>;

/// Connections that are lost within this time have one cause.
const BURST: Duration = Duration::from_millis(100);

/// The connection attempts to a backend that may outlive their requests: enough for their failures
/// to open the circuit. Each holds a file descriptor.
const DETACHED_MAX: usize = 8;

/// One server. It lives on when the configuration changes, as long as it is the same server.
#[derive(Debug)]
pub(crate) struct BackendEndpoint {
    pub(crate) id: Arc<str>,
    /// The record that it was created from. Weight, zone and draining may have changed since.
    pub(crate) server: Backend,
    pub(crate) connector: Connector,
    pub(crate) idle: IdleConnections,
    /// Limits the connection attempts that have outlived their requests.
    pub(crate) detached: Semaphore,
    pub(crate) latency: Latency,
    pub(crate) metrics: BackendMetrics,
    /// Asks for an active check without waiting for the next one.
    pub(crate) check_now: Notify,
    /// Cancelled when the backend is no longer configured.
    pub(crate) retired: CancellationToken,
    /// The last active check.
    pub(crate) last_check: Mutex<Option<CheckResult>>,
    condition: Mutex<HealthCondition>,
    /// When a lost connection last counted as a failure.
    last_loss: Mutex<Option<Instant>>,
    /// Whether requests must be admitted by the condition, and their success reported to it. While
    /// all is well nobody takes its lock.
    careful: AtomicBool,
    share: AtomicU32,
    started: Instant,
    generation: Generation,
}

/// The result of an active check.
#[derive(Clone, Debug)]
pub(crate) struct CheckResult {
    /// Milliseconds since the Unix epoch.
    pub(crate) at_ms: u64,
    /// Why it failed.
    pub(crate) failure: Option<String>,
}

/// How a request to a backend ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum RequestOutcome {
    /// It has begun to respond, with a server error or without. `took` leaves out waits for the
    /// client, and is absent if those are unknown.
    Responded { took: Option<Duration>, server_error: bool },
    /// The connection was lost during a request that had begun at this time.
    Lost { started: Instant },
    /// There was no usable response.
    Failed,
}

/// The right to send a request to a backend; counts it as running until dropped.
#[derive(Debug)]
pub(crate) struct Permit {
    endpoint: Arc<BackendEndpoint>,
    /// Whether the condition waits for the outcome.
    trial: bool,
    /// Whether it was admitted although the backend seems to fail.
    desperate: bool,
}

impl BackendEndpoint {
    pub(crate) fn new(
        (id, server): (&str, &Backend),
        (options, warm): (&FailureOptions, bool),
        connector: Connector,
        idle: IdleConnections,
        metrics: BackendMetrics,
        generation: &Generation,
    ) -> Self {
        let condition = HealthCondition::new(options, &server.health, warm, 0);
        metrics.changed(condition.is_up(), condition.circuit());
        Self {
            id: id.into(),
            server: server.clone(),
            connector,
            idle,
            detached: Semaphore::new(DETACHED_MAX),
            latency: Latency::default(),
            metrics,
            check_now: Notify::new(),
            retired: CancellationToken::new(),
            last_check: Mutex::default(),
            share: AtomicU32::new(condition.share(0)),
            condition: Mutex::new(condition),
            last_loss: Mutex::default(),
            careful: AtomicBool::new(false),
            started: Instant::now(),
            generation: Arc::clone(generation),
        }
    }

    /// Milliseconds since it was created: the time of its state machine.
    fn now_ms(&self) -> u64 {
        self.started.elapsed().as_millis() as u64
    }

    /// Tells its condition what has happened.
    pub(crate) fn apply(&self, event: HealthEvent) {
        let now_ms = self.now_ms();
        let mut condition = self.condition.lock();
        let before = condition.availability();
        let circuit = condition.circuit();
        condition.apply(event, now_ms);
        let after = condition.availability();
        self.careful.store(condition.is_in_doubt(), Ordering::Release);
        self.share.store(condition.share(now_ms), Ordering::Relaxed);
        if after != before || condition.circuit() != circuit {
            // The metrics belong to its successor then.
            if !self.retired.is_cancelled() {
                self.metrics.changed(condition.is_up(), condition.circuit());
            }
            // What it has answered before it was down must not get it ejected now.
            if before == Availability::Down && after != before {
                self.latency.forget();
            }
            self.generation.fetch_add(1, Ordering::Release);
            drop(condition);
            match after {
                Availability::Ready => tracing::info!(backend = &*self.id, ?before, "a backend is available"),
                _ => {
                    tracing::warn!(backend = &*self.id, ?before, now = ?after, "the state of a backend has changed")
                }
            }
        }
    }

    /// Lets time pass in its condition.
    pub(crate) fn tick(&self) {
        let quiet = self.share.load(Ordering::Relaxed) == 1_000 && !self.careful.load(Ordering::Acquire);
        if !quiet || self.condition.lock().availability() != Availability::Ready {
            self.apply(HealthEvent::Tick);
        }
    }

    pub(crate) fn availability(&self) -> Availability {
        self.condition.lock().availability()
    }

    /// A copy of its condition.
    pub(crate) fn condition(&self) -> HealthCondition {
        self.condition.lock().clone()
    }

    /// Slow start: the share of its requests that it gets, in thousandths.
    pub(crate) fn share(&self) -> u32 {
        self.share.load(Ordering::Relaxed)
    }

    /// The latency to expect, in microseconds.
    pub(crate) fn expected_latency(&self) -> f32 {
        self.latency.average_micros(self.now_ms())
    }

    /// The number of running requests.
    pub(crate) fn running(&self) -> u32 {
        u32::try_from(self.metrics.running.get()).unwrap_or(0)
    }

    /// Whether a lost connection counts as a failure. Requests that are cut off together count
    /// once: one event says nothing about the next request.
    fn counts_loss(&self, started: Instant) -> bool {
        let mut last_loss = self.last_loss.lock();
        let counts = last_loss.is_none_or(|last| started >= last || last.elapsed() > BURST);
        if counts {
            *last_loss = Some(Instant::now());
        }
        counts
    }

    /// Counts a failed request or connection attempt against the backend, and asks for a check.
    pub(crate) fn count_failure(&self) {
        self.metrics.errors.inc();
        self.apply(HealthEvent::RequestFailed);
        self.check_now.notify_one();
    }

    /// Asks to send a request. `None` if a trial is running whose outcome decides, unless nobody
    /// else is left.
    pub(crate) fn admit(self: &Arc<Self>, desperate: bool) -> Option<Permit> {
        let careful = self.careful.load(Ordering::Acquire);
        if careful && !self.condition.lock().admit() && !desperate {
            return None;
        }
        self.metrics.running.inc();
        Some(Permit { endpoint: Arc::clone(self), trial: careful, desperate })
    }
}

impl Permit {
    /// Reports how the request ended, as far as it concerns the backend.
    pub(crate) fn report(&mut self, outcome: RequestOutcome) {
        let (endpoint, trial) = (&self.endpoint, std::mem::take(&mut self.trial));
        match outcome {
            RequestOutcome::Responded { took, server_error } => {
                if let Some(took) = took {
                    endpoint.latency.observe(took, server_error, endpoint.now_ms());
                    endpoint.metrics.latency.observe(took.as_secs_f64());
                }
                if self.desperate {
                    endpoint.apply(HealthEvent::Revived);
                } else if trial || endpoint.careful.load(Ordering::Acquire) {
                    endpoint.apply(HealthEvent::RequestSucceeded);
                }
            }
            RequestOutcome::Lost { started } if !endpoint.counts_loss(started) => {
                endpoint.metrics.errors.inc();
                // A trial ends without a result.
                self.trial = trial;
            }
            RequestOutcome::Lost { .. } | RequestOutcome::Failed => endpoint.count_failure(),
        }
    }
}

impl Deref for Permit {
    type Target = Arc<BackendEndpoint>;

    fn deref(&self) -> &Arc<BackendEndpoint> {
        &self.endpoint
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.endpoint.metrics.running.dec();
        if self.trial {
            self.endpoint.apply(HealthEvent::TrialAbandoned);
        }
    }
}
