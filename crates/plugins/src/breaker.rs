//! A circuit breaker: what has failed several times in a row is left alone for a while.

use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// Failures in a row after which the breaker opens, and for how long.
const FAILURES: u32 = 5;
const REST: Duration = Duration::from_secs(30);

#[derive(Debug, Default)]
pub(crate) struct Breaker(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    failures: u32,
    open_until: Option<Instant>,
}

impl Breaker {
    /// Whether the next call may be made. After the pause, one trial call is let through
    /// (half-open). If that is cancelled, the next trial may begin after `patience`.
    pub(crate) fn allows(&self, patience: Duration) -> bool {
        let mut state = self.0.lock();
        match state.open_until {
            None => true,
            Some(until) if Instant::now() < until => false,
            Some(_) => {
                // Others wait until this one has ended.
                state.open_until = Some(Instant::now() + patience);
                true
            }
        }
    }

    /// Whether calls are refused now.
    pub(crate) fn is_open(&self) -> bool {
        self.0.lock().open_until.is_some_and(|until| Instant::now() < until)
    }

    /// Records how a call has ended.
    pub(crate) fn record(&self, ok: bool) {
        let mut state = self.0.lock();
        if ok {
            *state = State::default();
            return;
        }
        state.failures += 1;
        if state.failures >= FAILURES {
            state.open_until = Some(Instant::now() + REST);
        }
    }

    /// Forgets all failures.
    pub(crate) fn reset(&self) {
        *self.0.lock() = State::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trial_call_that_is_given_up_does_not_begin_another_pause() {
        let breaker = Breaker(Mutex::new(State { failures: FAILURES, open_until: Some(Instant::now()) }));
        assert!(breaker.allows(Duration::ZERO) && breaker.allows(REST));
        assert!(!breaker.allows(REST));
    }

    #[test]
    fn five_failures_in_a_row_open_it() {
        let breaker = Breaker::default();
        (0..4).for_each(|_| breaker.record(false));
        breaker.record(true);
        (0..4).for_each(|_| breaker.record(false));
        assert!(breaker.allows(REST) && !breaker.is_open());
        breaker.record(false);
        assert!(!breaker.allows(REST) && breaker.is_open());
        breaker.reset();
        assert!(breaker.allows(REST));
    }
}
