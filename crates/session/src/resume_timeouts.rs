//! Timeouts of disconnected sessions that wait to be resumed: one timer wheel for all of them.

use std::collections::VecDeque;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::recovery::SessionStorage;
use base::{DurationOption, StarlingId, TimerWheel};

/// The resolution of the wheel.
pub(super) const TICK: Duration = Duration::from_millis(100);

/// Slots of the wheel. An entry that lies further ahead is checked once per revolution.
const SLOTS: usize = 512;

/// A disconnected session.
#[derive(Clone, Copy, Debug)]
struct ResumeTimeout {
    session: StarlingId,
    /// Distinguishes this disconnect from others of the same session.
    number: u32,
    due: u64,
}

/// The loss of a connection.
#[derive(Clone, Copy, Debug)]
pub(super) struct Disconnect {
    pub(super) session: StarlingId,
    pub(super) number: u32,
    pub(super) uptime_ms: u64,
}

/// The timeouts of all disconnected sessions.
#[derive(Debug)]
pub(super) struct ResumeTimeouts {
    ttl_ms: u64,
    started: Instant,
    /// The uptime of earlier processes, by their last checkpoint.
    earlier_ms: u64,
    wheel: Mutex<TimerWheel<ResumeTimeout>>,
    /// Disconnects that no checkpoint has, the oldest first. `None` without a storage.
    unrecorded: Option<Mutex<VecDeque<Disconnect>>>,
}

impl ResumeTimeouts {
    /// Creates the wheel. A session can be resumed for `ttl` after a disconnect.
    pub(super) fn new(ttl: DurationOption, storage: Option<&dyn SessionStorage>) -> Self {
        Self {
            ttl_ms: ttl.as_ms(),
            started: Instant::now(),
            earlier_ms: storage.and_then(SessionStorage::uptime_ms).unwrap_or(0),
            wheel: Mutex::new(TimerWheel::new(SLOTS, 0)),
            unrecorded: storage.map(|_| Mutex::default()),
        }
    }

    fn tick(&self) -> u64 {
        (self.started.elapsed().as_millis() / TICK.as_millis()) as u64
    }

    /// For how long this process and earlier ones have run.
    pub(super) fn uptime_ms(&self) -> u64 {
        self.earlier_ms.saturating_add(self.started.elapsed().as_millis() as u64)
    }

    /// Starts the timeout of a session, or continues one that began at the uptime `since_ms`.
    pub(super) fn begin(&self, session: StarlingId, number: u32, since_ms: Option<u64>) {
        // A crash may have left a record without its checkpoint.
        let waited_ms = since_ms.and_then(|since_ms| self.earlier_ms.checked_sub(since_ms));
        if let (None, Some(unrecorded)) = (waited_ms, &self.unrecorded) {
            unrecorded.lock().push_back(Disconnect { session, number, uptime_ms: self.uptime_ms() });
        }
        // Some time is left, because the last process may have ended just after a resume. Not for
        // ever: each process may end sooner than that.
        let waited_ms = waited_ms.unwrap_or(0);
        let least_ms = if waited_ms / 2 < self.ttl_ms { self.ttl_ms / 10 } else { 0 };
        let left_ms = self.ttl_ms.saturating_sub(waited_ms).max(least_ms);
        // One tick more, because the current one has already begun.
        let due = self.tick() + left_ms.div_ceil(TICK.as_millis() as u64) + 1;
        self.wheel.lock().insert(due, ResumeTimeout { session, number, due });
    }

    /// Takes out the oldest disconnect that no checkpoint has, unless it was after this uptime.
    pub(super) fn take_unrecorded(&self, until_ms: u64) -> Option<Disconnect> {
        self.unrecorded.as_ref()?.lock().pop_front_if(|disconnect| disconnect.uptime_ms <= until_ms)
    }

    /// Takes out the sessions whose timeout is over, each with the number of its disconnect.
    pub(super) fn expired(&self) -> Vec<(StarlingId, u32)> {
        let now = self.tick();
        let (mut handed, mut over) = (Vec::new(), Vec::new());
        let mut wheel = self.wheel.lock();
        wheel.advance(now, &mut handed);
        for timeout in handed {
            if timeout.due <= now {
                over.push((timeout.session, timeout.number));
            } else {
                wheel.insert(timeout.due, timeout);
            }
        }
        over
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_goes_on_with_what_was_left_and_at_least_a_tenth() {
        for (since_ms, left_s) in
            [(None, 300), (Some(900_000), 200), (Some(500_000), 30), (Some(1_000_001), 300)]
        {
            let mut timeouts = ResumeTimeouts::new(DurationOption::secs(300), None);
            timeouts.earlier_ms = 1_000_000;
            timeouts.begin(StarlingId::generate(), 1, since_ms);
            timeouts.started -= Duration::from_secs(left_s - 5);
            assert!(timeouts.expired().is_empty(), "{since_ms:?}");
            timeouts.started -= Duration::from_secs(10);
            assert_eq!(timeouts.expired().len(), 1, "{since_ms:?}");
        }
    }

    #[test]
    fn no_time_is_left_after_twice_the_ttl() {
        let mut timeouts = ResumeTimeouts::new(DurationOption::secs(300), None);
        timeouts.earlier_ms = 600_000;
        timeouts.begin(StarlingId::generate(), 1, Some(0));
        timeouts.started -= 2 * TICK;
        assert_eq!(timeouts.expired().len(), 1);
    }
}
