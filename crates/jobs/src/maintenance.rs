//! Background maintenance: timers for leases, delays and schedules, the dispatcher, consistency
//! checks and metrics.

use std::time::Duration;

use super::dispatcher::PAUSE;
use super::{JobQueue, QueueError, tick};

/// How often due jobs are checked for even if none are expected, because the system clock may be
/// changed.
const LOOK_EVERY: Duration = Duration::from_millis(250);

/// How often the index of job types is refreshed from the store.
const LOOK_AGAIN_EVERY: Duration = Duration::from_secs(60);

/// How often the gauges are updated.
const MEASURE_EVERY: Duration = Duration::from_secs(1);

impl JobQueue {
    /// Runs the dispatcher and all maintenance tasks until the store is closed.
    pub async fn run_maintenance(self) {
        tokio::join!(
            self.dispatch(),
            self.run_timers(),
            self.measure(),
            self.rescan_heads(),
            self.recount_shares(),
            self.check_slots()
        );
    }

    async fn run_timers(&self) {
        let (mut refused, mut batch) = (false, tick::BATCH);
        // Also at the start, because the store may have run times that were planned by a clock that
        // was ahead.
        let mut before_ms = u64::MAX;
        loop {
            let view = self.store().view();
            let now_ms = self.store().now_ms();
            let is_replanning = now_ms < before_ms && self.replan(now_ms).await;
            before_ms = if is_replanning { u64::MAX } else { now_ms };
            let due = tick::next_due(&view, &self.0.heads, self.options().retention_max);
            let mut wait = due.map_or(LOOK_EVERY, |at| Duration::from_millis(at.saturating_sub(now_ms)));
            wait = wait.clamp(Duration::from_millis(1), LOOK_EVERY);
            if due.is_some_and(|at| at <= now_ms) {
                let (room_bytes, is_draining) = (self.store().room_bytes(), self.0.draining.is_cancelled());
                match self.transact(move |step| Ok(step.tick(batch, room_bytes, is_draining))).await {
                    // Delayed jobs may be ready now.
                    Ok(_) => {
                        (refused, batch) = (false, (2 * batch).min(tick::BATCH));
                        self.0.workers.wake();
                        continue;
                    }
                    Err(QueueError::Closed) => return,
                    Err(error) => {
                        // Logged once: the store logs when it accepts writes again.
                        if !std::mem::replace(&mut refused, true) {
                            tracing::error!(%error, "due jobs wait until the store can write");
                        }
                        // One commit for all may exceed a limit. A smaller one leaves out what
                        // cannot be written.
                        batch = (batch / 2).max(1);
                        wait = PAUSE;
                        self.enforce_retention().await;
                    }
                }
            }
            // A commit whose caller was cancelled before the answer has notified nobody.
            self.0.workers.wake();
            tokio::select! {
                () = tokio::time::sleep(wait) => {}
                () = self.0.due_changed.notified(), if !refused => {}
                () = self.store().ended() => return,
            }
        }
    }

    /// Deletes the oldest completed jobs in a commit of their own, which a full store accepts.
    async fn enforce_retention(&self) {
        let deleted = self.transact(|step| {
            step.forget_beyond(&mut { tick::BATCH });
            Ok(())
        });
        // If the store takes no writes at all, that is logged already.
        let _ = deleted.await;
    }

    /// Plans schedules again if their next run was planned by a clock that was ahead. Returns
    /// whether there were any: some may be left.
    async fn replan(&self, now_ms: u64) -> bool {
        if !self.schedules().iter().any(|schedule| schedule.earlier(now_ms).is_some()) {
            return false;
        }
        let planned = self.transact(|step| {
            step.replan();
            Ok(())
        });
        if let Err(error) = planned.await {
            tracing::debug!(%error, "schedules cannot be planned again until the store can write");
        }
        true
    }

    /// Refreshes the index of job types, for keys that other programs have written to the store.
    async fn rescan_heads(&self) {
        loop {
            tokio::select! {
                () = tokio::time::sleep(LOOK_AGAIN_EVERY) => {
                    let queue = self.clone();
                    // There may be many types, and this thread runs the dispatcher.
                    let look = move || {
                        queue.0.heads.rescan(&queue.store().view(), queue.options().retention_max);
                    };
                    // An error is a panic, which is already logged.
                    let _ = tokio::task::spawn_blocking(look).await;
                }
                () = self.store().ended() => return,
            }
        }
    }

    async fn measure(&self) {
        loop {
            self.0.events.measure(&self.totals(), self.ready());
            tokio::select! {
                () = tokio::time::sleep(MEASURE_EVERY) => {}
                () = self.store().ended() => return,
            }
        }
    }
}
