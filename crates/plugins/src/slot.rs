//! A plugin in its place: whether it is enabled, how its calls are made, and how they have ended.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use serde_json::Value as Json;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

use crate::breaker::Breaker;
use crate::command::StoreCommand;
use crate::lanes::{CallLane, CallLanes};
use crate::manifest::{Manifest, Permission};
use crate::metrics::PluginMetrics;
use crate::plugin::{Plugin, PluginError, PluginEvent, Verdict};
use crate::status::{PluginState, PluginStats, PluginStatus};

/// How many threads of a plugin may examine hypotheses or write reports. One more is for events,
/// and the rest for decisions.
const REQUESTS_MAX: usize = 2;

/// Events that may wait for a plugin. Further ones are dropped and counted.
const EVENTS_MAX: usize = 1_024;

/// The bytes of commands in the events that wait. A larger command may wait alone.
const EVENT_BYTES_MAX: usize = 64 << 20;

/// An event, and its share of [`EVENT_BYTES_MAX`].
type QueuedEvent = (PluginEvent, OwnedSemaphorePermit);

/// Where a plugin comes from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum PluginOrigin {
    BuiltIn,
    Application,
    Folder,
}

/// A plugin and its state.
#[derive(Debug)]
pub(crate) struct PluginSlot {
    pub(crate) plugin: Arc<dyn Plugin>,
    pub(crate) origin: PluginOrigin,
    lanes: CallLanes,
    state: Mutex<SlotState>,
    requests: Arc<Semaphore>,
    event_bytes: Arc<Semaphore>,
    counts: Counts,
    metrics: Arc<PluginMetrics>,
}

#[derive(Debug, Default)]
struct SlotState {
    enabled: bool,
    settings: Json,
    /// Why it does not work although it should.
    problem: Option<String>,
    last_error: Option<String>,
    events: Option<mpsc::Sender<QueuedEvent>>,
}

#[derive(Debug, Default)]
struct Counts {
    calls: AtomicU64,
    failures: AtomicU64,
    refused: AtomicU64,
    dropped: AtomicU64,
    took_us: AtomicU64,
}

impl PluginSlot {
    pub(crate) fn new(
        plugin: Arc<dyn Plugin>,
        origin: PluginOrigin,
        metrics: &Arc<PluginMetrics>,
    ) -> Arc<Self> {
        Arc::new(Self {
            plugin,
            origin,
            lanes: CallLanes::default(),
            state: Mutex::default(),
            event_bytes: Arc::new(Semaphore::new(EVENT_BYTES_MAX)),
            requests: Arc::new(Semaphore::new(REQUESTS_MAX)),
            counts: Counts::default(),
            metrics: Arc::clone(metrics),
        })
    }

    pub(crate) fn manifest(&self) -> &Manifest {
        self.plugin.manifest()
    }

    pub(crate) fn name(&self) -> &str {
        &self.manifest().name
    }

    /// Whether it is called for what this permission stands for.
    pub(crate) fn does(&self, permission: Permission) -> bool {
        let state = self.state.lock();
        state.enabled && state.problem.is_none() && self.manifest().may(permission)
    }

    /// Whether all commands are refused (fail closed), because it should decide and cannot start.
    pub(crate) fn blocks_commands(&self) -> bool {
        !self.manifest().fail_open && self.fails_to(Permission::Commands)
    }

    /// Whether it should be called for what this permission stands for, and cannot start.
    pub(crate) fn fails_to(&self, permission: Permission) -> bool {
        self.manifest().may(permission) && self.state.lock().problem.is_some()
    }

    /// Ends its events. It still decides about commands that have begun.
    pub(crate) fn retire(&self) {
        self.state.lock().events = None;
    }

    /// Whether it is notified of events of this kind now: a disabled plugin costs no data.
    pub(crate) fn gets(&self, kind: &str) -> bool {
        self.manifest().wants(kind) && self.state.lock().events.is_some()
    }

    /// Enables it with these settings, or disables it. What keeps it from working is its problem.
    pub(crate) fn set(self: &Arc<Self>, enabled: bool, settings: Json, granted: Result<(), String>) {
        let configured = if enabled { self.plugin.configure(&settings) } else { Ok(()) };
        let mut state = self.state.lock();
        if state.enabled != enabled || state.settings != settings {
            self.lanes.breakers().for_each(Breaker::reset);
        }
        let problem = granted.and(configured).err().filter(|_| enabled);
        let listens = enabled && problem.is_none() && self.manifest().may(Permission::Events);
        (state.enabled, state.settings, state.problem) = (enabled, settings, problem);
        match (listens, &state.events) {
            (true, None) => {
                let (sender, receiver) = mpsc::channel(EVENTS_MAX);
                state.events = Some(sender);
                tokio::spawn(Arc::clone(self).deliver(receiver));
            }
            (false, _) => state.events = None,
            (true, Some(_)) => {}
        }
    }

    /// Asks for the decision about a command.
    pub(crate) async fn decide(self: &Arc<Self>, command: StoreCommand) -> Result<Verdict, PluginError> {
        let within_ms = self.manifest().decision_timeout_ms;
        let lane = &self.lanes.of(command.size(self.manifest().may(Permission::Values))).decisions;
        self.call(lane, within_ms, move |plugin| plugin.before_command(&command)).await
    }

    /// Makes a call, within its time and with a panic as a failure.
    async fn call<T: Send + 'static>(
        self: &Arc<Self>,
        CallLane { breaker, threads }: &CallLane,
        within_ms: u64,
        run: impl FnOnce(&dyn Plugin) -> Result<T, PluginError> + Send + 'static,
    ) -> Result<T, PluginError> {
        // A little more than a module has itself, so that its own error is the one that is
        // reported.
        let patience = Duration::from_millis(within_ms + 50);
        if !breaker.allows(patience) {
            return Err(PluginError::Suspended);
        }
        let began = Instant::now();
        let plugin = Arc::clone(&self.plugin);
        let guarded = move || {
            catch_unwind(AssertUnwindSafe(|| run(&*plugin)))
                .unwrap_or_else(|_| Err(PluginError::Failed("it has panicked".to_owned())))
        };
        let ended = if self.plugin.is_quick() {
            guarded()
        } else {
            let threads = Arc::clone(threads);
            let working = async move {
                let closed = |_| PluginError::Failed("the server stops".to_owned());
                let permit = threads.acquire_owned().await.map_err(closed)?;
                let work = tokio::task::spawn_blocking(move || {
                    let ended = guarded();
                    drop(permit);
                    ended
                });
                work.await.unwrap_or_else(|error| Err(PluginError::Failed(error.to_string())))
            };
            tokio::time::timeout(patience, working).await.unwrap_or(Err(PluginError::TimedOut(within_ms)))
        };
        breaker.record(ended.is_ok());
        self.record(began, ended.as_ref().err());
        ended
    }

    /// Makes a long call that a user has requested. It waits for its turn outside the circuit
    /// breaker and leaves threads free (a bulkhead), so that no flood of them fails decisions.
    pub(crate) async fn request<T: Send + 'static>(
        self: &Arc<Self>,
        run: impl FnOnce(&dyn Plugin) -> Result<T, PluginError> + Send + 'static,
    ) -> Result<T, PluginError> {
        let within_ms = self.manifest().call_timeout_ms;
        let turn = Arc::clone(&self.requests).acquire_owned();
        let turn = tokio::time::timeout(Duration::from_millis(within_ms), turn).await;
        let turn = turn.map_err(|_| PluginError::TimedOut(within_ms))?;
        let run = move |plugin: &dyn Plugin| {
            // Held until the work has ended, even if the caller is gone.
            let _turn = turn;
            run(plugin)
        };
        self.call(&self.lanes.of(0).others, within_ms, run).await
    }

    fn record(&self, began: Instant, error: Option<&PluginError>) {
        let took = began.elapsed();
        self.counts.calls.fetch_add(1, Ordering::Relaxed);
        self.counts.took_us.fetch_add(u64::try_from(took.as_micros()).unwrap_or(u64::MAX), Ordering::Relaxed);
        let outcome = if error.is_none() { "ok" } else { "error" };
        self.metrics.calls.with_label_values(&[self.name(), outcome]).inc();
        self.metrics.duration.with_label_values(&[self.name()]).observe(took.as_secs_f64());
        if let Some(error) = error {
            self.counts.failures.fetch_add(1, Ordering::Relaxed);
            tracing::warn!(plugin = self.name(), %error, "a plugin has failed");
            self.state.lock().last_error = Some(error.to_string());
        }
    }

    /// Counts a command that the plugin has refused.
    pub(crate) fn refused(&self) {
        self.counts.refused.fetch_add(1, Ordering::Relaxed);
        self.metrics.calls.with_label_values(&[self.name(), "refused"]).inc();
    }

    /// Queues an event with a command of so many `bytes`. It is only made if there is room for it.
    pub(crate) fn notify(&self, bytes: usize, event: impl FnOnce() -> PluginEvent) {
        let Some(events) = self.state.lock().events.clone() else { return };
        let room = Arc::clone(&self.event_bytes).try_acquire_many_owned(bytes.min(EVENT_BYTES_MAX) as u32);
        if let (Ok(room), Ok(place)) = (room, events.try_reserve()) {
            place.send((event(), room));
        } else {
            self.count_dropped();
        }
    }

    fn count_dropped(&self) {
        self.counts.dropped.fetch_add(1, Ordering::Relaxed);
        self.metrics.dropped.with_label_values(&[self.name()]).inc();
    }

    /// Delivers events one after the other until the plugin is disabled.
    async fn deliver(self: Arc<Self>, mut events: mpsc::Receiver<QueuedEvent>) {
        while let Some((event, room)) = events.recv().await {
            let within = self.manifest().call_timeout_ms;
            let lane = &self.lanes.of(room.num_permits()).others;
            // Other failures are counted and logged.
            if self.call(lane, within, move |plugin| plugin.on_event(&event)).await
                == Err(PluginError::Suspended)
            {
                self.count_dropped();
            }
        }
    }

    pub(crate) fn status(&self) -> PluginStatus {
        let (state, manifest) = (self.state.lock(), self.manifest().clone());
        let calls = self.counts.calls.load(Ordering::Relaxed);
        let took_us = self.counts.took_us.load(Ordering::Relaxed);
        PluginStatus {
            name: manifest.name.clone(),
            origin: match self.origin {
                PluginOrigin::BuiltIn => "built-in",
                PluginOrigin::Application => "application",
                PluginOrigin::Folder => "folder",
            }
            .to_owned(),
            state: match (&state.problem, state.enabled) {
                (Some(_), _) => PluginState::Failed,
                (None, false) => PluginState::Disabled,
                (None, true) if self.lanes.breakers().any(Breaker::is_open) => PluginState::Suspended,
                (None, true) => PluginState::Running,
            },
            problem: state.problem.clone(),
            settings: if state.settings.is_null() { serde_json::json!({}) } else { state.settings.clone() },
            manifest: Some(manifest),
            stats: PluginStats {
                calls,
                failures: self.counts.failures.load(Ordering::Relaxed),
                refused: self.counts.refused.load(Ordering::Relaxed),
                dropped_events: self.counts.dropped.load(Ordering::Relaxed),
                average_us: if calls == 0 { 0.0 } else { took_us as f64 / calls as f64 },
                last_error: state.last_error.clone(),
            },
        }
    }
}
