//! Maintenance of topics over time: history expiry, the end of presence grace periods, presence
//! diffs, and eviction of idle topics. One timer serves all of it, so idle topics cost nothing.
//! It only ticks while it has tasks.

use std::collections::VecDeque;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::time::Instant;

use super::Hub;
use super::history::HistoryBuffer;
use super::presence::PresenceChanged;
use super::publication::PublicationKind;
use super::replication::ChangeQueue;
use super::topic::{Topic, TopicState};
use base::{DurationOption, StarlingId, TimerWheel};
use protocol::Payload;

/// The resolution of the timers.
const TICK: Duration = Duration::from_millis(50);

/// Slots of the wheel; tasks further ahead are rescheduled once per revolution.
const WIDTH: usize = 2_048;

/// The shortest interval between presence diffs of one topic.
const PRESENCE_DIFF_INTERVAL: DurationOption = DurationOption::millis(250);

/// How many topics one early eviction looks at: they may be in use again.
const EVICTION_TRIES: usize = 10_000;

/// Scheduled tasks.
#[derive(Debug)]
pub(super) struct Tasks {
    started: Instant,
    wheel: TimerWheel<Task>,
    /// The tasks for idle topics, oldest first: all wait equally long.
    idle: VecDeque<Task>,
}

#[derive(Debug)]
struct Task {
    due: u64,
    topic: Weak<Topic>,
    kind: TaskKind,
}

#[derive(Clone, Copy, Debug)]
enum TaskKind {
    /// Expires old publications.
    Expiry,
    /// Evicts the topic if it is idle and was not used since.
    Idle(u32),
    /// Ends the grace period of a disconnected session.
    Departure(StarlingId, u32),
    /// Sends a presence diff to subscribers.
    Difference,
}

impl Tasks {
    pub(super) fn new() -> Self {
        Self { started: Instant::now(), wheel: TimerWheel::new(WIDTH, 0), idle: VecDeque::new() }
    }

    fn is_empty(&self) -> bool {
        self.wheel.is_empty() && self.idle.is_empty()
    }

    fn now(&self) -> u64 {
        (self.started.elapsed().as_millis() / TICK.as_millis()) as u64
    }

    fn plan(&mut self, topic: &Arc<Topic>, kind: TaskKind, wait_ms: u64) {
        // One more tick, because the current one has started.
        let due = self.now() + wait_ms.div_ceil(TICK.as_millis() as u64) + 1;
        let task = Task { due, topic: Arc::downgrade(topic), kind };
        match kind {
            TaskKind::Idle(_) => self.idle.push_back(task),
            _ => self.wheel.insert(due, task),
        }
    }

    fn due(&mut self) -> Vec<Task> {
        let (now, mut handed) = (self.now(), Vec::new());
        self.wheel.advance(now, &mut handed);
        let (mut due, early): (Vec<_>, Vec<_>) = handed.into_iter().partition(|task| task.due <= now);
        for task in early {
            self.wheel.insert(task.due, task);
        }
        due.extend(self.idle.drain(..self.idle.partition_point(|task| task.due <= now)));
        if self.idle.len() < self.idle.capacity() / 4 {
            self.idle.shrink_to(2 * self.idle.len());
        }
        due
    }
}

impl Hub {
    /// Runs due tasks until [`Hub::close`].
    pub async fn run_maintenance(self) {
        while !self.0.closed.load(Ordering::SeqCst) {
            if self.0.tasks.lock().is_empty() {
                self.0.tasks_changed.notified().await;
                continue;
            }
            tokio::time::sleep(TICK).await;
            let due = self.0.tasks.lock().due();
            for task in due {
                if let Some(topic) = task.topic.upgrade() {
                    self.perform(&topic, task.kind);
                }
            }
        }
    }

    /// Shuts the hub down. Publications whose fan-out is not complete are dropped.
    pub fn close(&self) {
        self.0.closed.store(true, Ordering::SeqCst);
        self.0.tasks_changed.notify_one();
        self.0.in_flight.close();
        self.0.persisted_in_flight.close();
        self.0.changes.iter().for_each(ChangeQueue::close);
        self.0.shards.read().iter().for_each(|shard| shard.close());
        self.0.pending_publishes.lock().clear();
    }

    /// Returns whether the hub was shut down.
    pub fn is_closed(&self) -> bool {
        self.0.closed.load(Ordering::SeqCst)
    }

    fn plan(&self, topic: &Arc<Topic>, kind: TaskKind, wait_ms: u64) {
        self.0.tasks.lock().plan(topic, kind, wait_ms);
        self.0.tasks_changed.notify_one();
    }

    fn perform(&self, topic: &Arc<Topic>, kind: TaskKind) {
        match kind {
            TaskKind::Idle(used) => _ = self.forget(topic, used),
            TaskKind::Expiry => {
                let mut state = topic.state.lock();
                state.expiry_planned = false;
                self.expire(&mut state, topic);
            }
            TaskKind::Departure(session, absence) => {
                let mut state = topic.state.lock();
                let changed = state.presence.as_mut().map(|here| here.leave_if_absent(session, absence));
                self.schedule_presence_diff(topic, &mut state, changed.unwrap_or(PresenceChanged::No));
                self.schedule_idle_check(topic, &mut state);
            }
            TaskKind::Difference => self.send_presence_diff(topic),
        }
    }

    pub(super) fn expire(&self, state: &mut TopicState, topic: &Arc<Topic>) {
        let (before, now_ms) = (state.history.bytes(), self.0.deps.clock.now_ms());
        state.history.expire(now_ms, topic.namespace.options().history_age.as_ms());
        self.history_changed(before, state.history.bytes());
        self.mark_changed(topic, state);
        self.schedule_expiry(topic, state);
        self.schedule_idle_check(topic, state);
    }

    /// Returns the bytes that one history may take beside all others; its current size is `before`.
    /// Durable histories leave a quarter to volatile ones, which cannot be read from the store.
    pub(super) fn history_room(&self, topic: &Topic, before: usize) -> usize {
        let max = self.0.options.history_bytes_max.0;
        let reserved = if topic.namespace.options().durable { max / 4 } else { 0 };
        let others = (self.0.history_bytes.load(Ordering::Relaxed) as usize).saturating_sub(before);
        (max - reserved).saturating_sub(others)
    }

    /// Accounts for a history that has changed its size.
    pub(super) fn history_changed(&self, before: usize, now: usize) {
        // Two's complement: adding a wrapped negative change subtracts it.
        let change = (now as u64).wrapping_sub(before as u64);
        self.0.history_bytes.fetch_add(change, Ordering::Relaxed);
        self.0.deps.metrics.history_bytes.add(now as i64 - before as i64);
    }

    /// Schedules the expiry of the oldest publication.
    pub(super) fn schedule_expiry(&self, topic: &Arc<Topic>, state: &mut TopicState) {
        let Some(oldest) = state.history.entries().next() else { return };
        if !std::mem::replace(&mut state.expiry_planned, true) {
            let due_ms = oldest.at_ms.saturating_add(topic.namespace.options().history_age.as_ms());
            let wait_ms = due_ms.saturating_sub(self.0.deps.clock.now_ms());
            self.plan(topic, TaskKind::Expiry, wait_ms);
        }
    }

    /// Schedules the eviction of an idle topic; using it in the meantime keeps it.
    pub(super) fn schedule_idle_check(&self, topic: &Arc<Topic>, state: &mut TopicState) {
        if topic.pattern.is_some()
            || state.is_in_use(&topic.namespace)
            || std::mem::replace(&mut state.idle_planned, true)
        {
            return;
        }
        self.plan(topic, TaskKind::Idle(state.used), self.0.options.linger.as_ms());
    }

    /// Counts a use of a topic, which keeps it for `linger` unless the table is full.
    pub(super) fn postpone_eviction(&self, topic: &Arc<Topic>, state: &mut TopicState) {
        state.used = state.used.wrapping_add(1);
        self.schedule_idle_check(topic, state);
    }

    /// Postpones the eviction, except on a mirror, which keeps a topic only for its own clients.
    pub(super) fn count_publication_as_use(&self, topic: &Arc<Topic>, state: &mut TopicState) {
        if !topic.namespace.is_mirror() {
            self.postpone_eviction(topic, state);
        }
    }

    /// Evicts the oldest idle topic before its `linger` is over. Returns whether one was found.
    pub(super) fn evict_idle_topic(&self) -> bool {
        let tasks = std::iter::from_fn(|| self.0.tasks.lock().idle.pop_front());
        tasks.take(EVICTION_TRIES).enumerate().any(|(tries, task)| {
            let Some(topic) = task.topic.upgrade() else { return false };
            let used = match task.kind {
                // One that was used since, as by a mirror, goes to the back (second chance).
                TaskKind::Idle(used) if tries < EVICTION_TRIES / 2 => used,
                _ => topic.state.lock().used,
            };
            self.forget(&topic, used)
        })
    }

    /// Evicts a topic that is idle and was not used since. Returns whether it did.
    pub(super) fn forget(&self, topic: &Arc<Topic>, used: u32) -> bool {
        topic.state.lock().idle_planned = false;
        let evicted = |state: &mut TopicState| {
            self.history_changed(state.history.bytes(), 0);
            state.history = HistoryBuffer::after(state.history.offset());
            self.mark_changed(topic, state);
        };
        let is_evicted = self.0.table.forget(topic, used, evicted);
        if is_evicted {
            self.0.deps.metrics.topics.set(self.0.table.count() as i64);
        } else {
            self.schedule_idle_check(topic, &mut topic.state.lock());
        }
        is_evicted
    }

    /// Schedules the end of the grace period of a disconnected session.
    pub(super) fn schedule_departure(
        &self,
        topic: &Arc<Topic>,
        session: StarlingId,
        absence: u32,
        wait_ms: u64,
    ) {
        self.plan(topic, TaskKind::Departure(session, absence), wait_ms);
    }

    /// Schedules a presence diff if the membership has changed.
    pub(super) fn schedule_presence_diff(
        &self,
        topic: &Arc<Topic>,
        state: &mut TopicState,
        changed: PresenceChanged,
    ) {
        let Some(here) = &mut state.presence else { return };
        if changed == PresenceChanged::No {
            return;
        }
        if !topic.namespace.options().join_leave {
            here.forget_changes();
        } else if !std::mem::replace(&mut here.planned, true) {
            self.plan(topic, TaskKind::Difference, PRESENCE_DIFF_INTERVAL.as_ms());
        }
    }

    fn send_presence_diff(&self, topic: &Arc<Topic>) {
        let mut state = topic.state.lock();
        let Some(here) = &mut state.presence else { return };
        here.planned = false;
        let difference = here.take_diff(&topic.name);
        if let Some(data) = difference.and_then(|diff| Payload::json(&diff).ok()) {
            self.notify_subscribers(topic, &state, PublicationKind::Presence, data);
        }
        if state.presence.as_ref().is_some_and(|here| here.is_empty()) {
            state.presence = None;
        }
        self.schedule_idle_check(topic, &mut state);
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::pin::pin;

    use tokio::time::timeout;

    use super::*;
    use crate::{HubDeps, TopicOptions};
    use base::Clock;
    use telemetry::Metrics;

    #[tokio::test]
    async fn a_hub_without_tasks_does_not_wake_until_it_is_closed() {
        let (clock, metrics, frame) = (Clock::manual(1), Metrics::new().group(), |_, _: &_, _: &mut _| {});
        let deps = HubDeps { clock, metrics, frame, burst_bytes: 1, histories: None, outlet: None };
        let hub = Hub::new(&TopicOptions::default(), deps);
        let (mut maintenance, mut polls) = (pin!(hub.clone().run_maintenance()), 0);
        let counted = poll_fn(|context| {
            polls += 1;
            maintenance.as_mut().poll(context)
        });
        timeout(4 * TICK, counted).await.unwrap_err();
        assert_eq!(polls, 2, "at the start, and for the timeout");
        hub.close();
        timeout(Duration::from_secs(10), maintenance).await.unwrap();
    }
}
