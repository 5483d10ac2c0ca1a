//! The condition of one backend: a state machine that receives events and decides whether the
//! backend gets requests.

use super::FailureOptions;
use super::circuit::{Circuit, CircuitState};
use crate::config::HealthCheck;

/// What happens to a backend.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum HealthEvent {
    CheckPassed,
    CheckFailed,
    RequestSucceeded,
    /// One that was sent although the backend seemed to fail.
    Revived,
    /// No response, or an unusable one.
    RequestFailed,
    /// A trial ended without a result.
    TrialAbandoned,
    /// It is an outlier in its pool.
    Ejected,
    /// Time has passed.
    Tick,
}

/// Whether a backend gets requests.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Availability {
    Ready,
    /// Each request must be admitted.
    Trial,
    /// Only if too few others are there.
    Ejected,
    /// Its active checks fail.
    Down,
    /// Its circuit is open.
    Open,
}

#[derive(Clone, Debug)]
pub(crate) struct HealthCondition {
    options: FailureOptions,
    /// Successful and failed checks in a row until the state changes.
    thresholds: (u32, u32),
    /// Until a check fails, a backend counts as healthy.
    up: bool,
    /// Checks in a row that contradict `up`.
    contrary: u32,
    circuit: Circuit,
    ejected_until_ms: u64,
    ejections: u32,
    /// Slow start: since when it has been back.
    back_since_ms: Option<u64>,
}

/// The longest ejection, in multiples of the first.
const EJECTIONS_MAX: u32 = 10;

impl HealthCondition {
    /// A new backend. `warm` is whether it has its full share at once.
    pub(crate) fn new(options: &FailureOptions, checks: &HealthCheck, warm: bool, now_ms: u64) -> Self {
        Self {
            options: options.clone(),
            thresholds: (checks.up, checks.down),
            up: true,
            contrary: 0,
            circuit: Circuit::NEW,
            ejected_until_ms: 0,
            ejections: 0,
            back_since_ms: (!warm).then_some(now_ms),
        }
    }

    /// It changes only by [`HealthCondition::apply`], so that no change goes unnoticed.
    pub(crate) fn availability(&self) -> Availability {
        match self.circuit.state() {
            _ if !self.up => Availability::Down,
            CircuitState::Open => Availability::Open,
            CircuitState::HalfOpen => Availability::Trial,
            CircuitState::Closed if self.ejected_until_ms != 0 => Availability::Ejected,
            CircuitState::Closed => Availability::Ready,
        }
    }

    /// Whether active checks pass.
    pub(crate) fn is_up(&self) -> bool {
        self.up
    }

    /// Whether it is down although its last check has passed.
    pub(crate) fn is_recovering(&self) -> bool {
        !self.up && self.contrary > 0
    }

    pub(crate) fn circuit(&self) -> CircuitState {
        self.circuit.state()
    }

    /// Failures in a row.
    pub(crate) fn failures(&self) -> u32 {
        self.circuit.failures(&self.options)
    }

    /// Whether the state is about to change, so that checks should come soon.
    pub(crate) fn is_in_doubt(&self) -> bool {
        !self.up || self.contrary > 0 || self.circuit != Circuit::NEW
    }

    /// Slow start: the share of its requests that it gets, in thousandths.
    pub(crate) fn share(&self, now_ms: u64) -> u32 {
        let whole_ms = self.options.slow_start.as_ms();
        match self.back_since_ms.map(|since| now_ms.saturating_sub(since)) {
            Some(past_ms) if past_ms < whole_ms => (past_ms * 1_000 / whole_ms).clamp(100, 1_000) as u32,
            _ => 1_000,
        }
    }

    /// Asks whether a request may pass.
    pub(crate) fn admit(&mut self) -> bool {
        self.circuit.admit()
    }

    pub(crate) fn apply(&mut self, event: HealthEvent, now_ms: u64) {
        let before = self.availability();
        match event {
            HealthEvent::CheckPassed => {
                self.checked(true);
                self.circuit.succeeded(true, &self.options);
            }
            HealthEvent::CheckFailed => {
                self.checked(false);
                self.circuit.failed(true, now_ms, &self.options);
            }
            HealthEvent::RequestSucceeded => self.circuit.succeeded(false, &self.options),
            HealthEvent::Revived => self.circuit.revived(&self.options),
            HealthEvent::RequestFailed => self.circuit.failed(false, now_ms, &self.options),
            HealthEvent::TrialAbandoned => self.circuit.abandoned(),
            HealthEvent::Ejected => {
                self.forget_ejections(now_ms);
                self.ejections = (self.ejections + 1).min(EJECTIONS_MAX);
                self.ejected_until_ms = now_ms + self.options.ejection.as_ms() * u64::from(self.ejections);
            }
            HealthEvent::Tick => self.tick(now_ms),
        }
        let out = |it| matches!(it, Availability::Down | Availability::Open | Availability::Ejected);
        if out(before) && !out(self.availability()) {
            self.back_since_ms = Some(now_ms);
        }
    }

    fn checked(&mut self, passed: bool) {
        if passed == self.up {
            self.contrary = 0;
            return;
        }
        self.contrary += 1;
        let (up, down) = self.thresholds;
        if self.contrary >= if passed { up } else { down } {
            (self.up, self.contrary) = (passed, 0);
        }
    }

    fn tick(&mut self, now_ms: u64) {
        self.circuit.tick(now_ms);
        if self.ejected_until_ms != 0 && now_ms >= self.ejected_until_ms {
            self.ejected_until_ms = 0;
            self.back_since_ms = Some(now_ms);
        }
        self.forget_ejections(now_ms);
    }

    /// Who behaves for long enough is ejected as briefly as the first time.
    fn forget_ejections(&mut self, now_ms: u64) {
        let calm_ms = self.options.ejection.as_ms() * u64::from(EJECTIONS_MAX);
        if self.ejected_until_ms == 0 && self.back_since_ms.is_some_and(|since| now_ms > since + calm_ms) {
            self.ejections = 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn new() -> HealthCondition {
        HealthCondition::new(&FailureOptions::default(), &HealthCheck::default(), true, 0)
    }

    #[test]
    fn checks_take_a_backend_out_and_bring_it_back_slowly() {
        let mut condition = new();
        assert_eq!(condition.availability(), Availability::Ready, "healthy before its first check");
        condition.apply(HealthEvent::CheckFailed, 1_000);
        assert_eq!(condition.availability(), Availability::Ready);
        assert!(condition.is_in_doubt());
        condition.apply(HealthEvent::CheckFailed, 2_000);
        assert_eq!(condition.availability(), Availability::Down);
        condition.apply(HealthEvent::CheckPassed, 3_000);
        condition.apply(HealthEvent::CheckPassed, 4_000);
        assert_eq!(condition.availability(), Availability::Ready);
        assert_eq!(
            (condition.share(4_000), condition.share(9_000), condition.share(14_000)),
            (100, 500, 1_000)
        );
    }

    #[test]
    fn a_backend_that_is_ejected_again_stays_away_longer() {
        let mut condition = new();
        condition.apply(HealthEvent::Ejected, 0);
        condition.apply(HealthEvent::Tick, 29_999);
        assert_eq!(condition.availability(), Availability::Ejected);
        condition.apply(HealthEvent::Tick, 30_000);
        assert_eq!((condition.availability(), condition.share(30_000)), (Availability::Ready, 100));
        condition.apply(HealthEvent::Ejected, 40_000);
        condition.apply(HealthEvent::Tick, 99_999);
        assert_eq!(condition.availability(), Availability::Ejected);
        condition.apply(HealthEvent::Tick, 100_000);
        assert_eq!(condition.availability(), Availability::Ready);
    }
}
