//! The circuit breaker: a backend that fails several times in a row is left alone for a while.

use serde::{Deserialize, Serialize};

use super::FailureOptions;

/// Closed is the normal state: requests pass.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Circuit {
    Closed {
        /// Failed requests in a row. Checks that pass meanwhile say nothing about them.
        requests: u32,
        /// Failed checks in a row.
        checks: u32,
    },
    Open {
        until_ms: u64,
        /// Whether active checks fail too. Then it is they that tell when the backend is back, and
        /// nobody has to wait for the cool-down.
        seen_by_checks: bool,
    },
    HalfOpen {
        successes: u32,
        /// Whether a request is being tried.
        trial: bool,
        /// As before it was half-open: otherwise only requests can show that it works again.
        seen_by_checks: bool,
    },
}

/// The state of a circuit breaker.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum CircuitState {
    /// Requests pass.
    Closed,
    /// No requests pass.
    Open,
    /// One request at a time is tried.
    HalfOpen,
}

impl Circuit {
    pub(super) const NEW: Self = Self::Closed { requests: 0, checks: 0 };

    pub(super) fn state(self) -> CircuitState {
        match self {
            Self::Closed { .. } => CircuitState::Closed,
            Self::Open { .. } => CircuitState::Open,
            Self::HalfOpen { .. } => CircuitState::HalfOpen,
        }
    }

    /// Failures in a row, up to those that have opened it.
    pub(super) fn failures(self, options: &FailureOptions) -> u32 {
        match self {
            Self::Closed { requests, checks } => requests + checks,
            Self::Open { .. } | Self::HalfOpen { .. } => options.failures,
        }
    }

    /// A request or a check has failed.
    pub(super) fn failed(&mut self, check: bool, now_ms: u64, options: &FailureOptions) {
        let until_ms = now_ms + options.cooldown.as_ms();
        *self = match *self {
            Self::Closed { requests, checks } if requests + checks + 1 < options.failures => {
                Self::Closed { requests: requests + u32::from(!check), checks: checks + u32::from(check) }
            }
            Self::Open { until_ms, seen_by_checks } => {
                Self::Open { until_ms, seen_by_checks: seen_by_checks || check }
            }
            Self::Closed { checks, .. } => Self::Open { until_ms, seen_by_checks: check || checks > 0 },
            Self::HalfOpen { seen_by_checks, .. } => {
                Self::Open { until_ms, seen_by_checks: seen_by_checks || check }
            }
        };
    }

    /// A request or a check was successful.
    pub(super) fn succeeded(&mut self, check: bool, options: &FailureOptions) {
        *self = match *self {
            Self::Closed { requests, .. } if check => Self::Closed { requests, checks: 0 },
            Self::Closed { .. } => Self::NEW,
            Self::Open { seen_by_checks: true, .. } if check => Self::half_open(1, false, true, options),
            // A request that was sent before it opened says nothing about now.
            open @ Self::Open { .. } => open,
            half @ Self::HalfOpen { seen_by_checks: false, .. } if check => half,
            Self::HalfOpen { successes, trial, seen_by_checks } => {
                Self::half_open(successes + 1, trial && check, seen_by_checks, options)
            }
        };
    }

    /// A request that was sent although it is open was successful.
    pub(super) fn revived(&mut self, options: &FailureOptions) {
        match *self {
            Self::Open { seen_by_checks, .. } => *self = Self::half_open(1, false, seen_by_checks, options),
            _ => self.succeeded(false, options),
        }
    }

    fn half_open(successes: u32, trial: bool, seen_by_checks: bool, options: &FailureOptions) -> Self {
        match successes >= options.successes {
            true => Self::NEW,
            false => Self::HalfOpen { successes, trial, seen_by_checks },
        }
    }

    /// Lets time pass.
    pub(super) fn tick(&mut self, now_ms: u64) {
        if let Self::Open { until_ms, seen_by_checks } = *self
            && now_ms >= until_ms
        {
            *self = Self::HalfOpen { successes: 0, trial: false, seen_by_checks };
        }
    }

    /// Asks whether a request may pass. If it is a trial, no other may until its result is known.
    pub(super) fn admit(&mut self) -> bool {
        match self {
            Self::Closed { .. } => true,
            Self::Open { .. } => false,
            Self::HalfOpen { trial, .. } => !std::mem::replace(trial, true),
        }
    }

    /// A trial has ended without a result, for example because its client left.
    pub(super) fn abandoned(&mut self) {
        if let Self::HalfOpen { trial, .. } = self {
            *trial = false;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn five_failures_open_it_and_two_successful_trials_close_it() {
        let options = FailureOptions::default();
        let mut circuit = Circuit::NEW;
        for _ in 0..4 {
            circuit.failed(false, 0, &options);
        }
        circuit.succeeded(false, &options);
        for _ in 0..4 {
            circuit.failed(false, 0, &options);
        }
        assert!(circuit.admit(), "only failures in a row count");
        circuit.failed(false, 1_000, &options);
        assert_eq!((circuit.state(), circuit.admit()), (CircuitState::Open, false));
        circuit.tick(60_999);
        assert!(!circuit.admit());
        circuit.tick(61_000);
        assert_eq!((circuit.admit(), circuit.admit()), (true, false), "one trial at a time");
        circuit.succeeded(false, &options);
        assert_eq!((circuit.state(), circuit.admit()), (CircuitState::HalfOpen, true));
        circuit.succeeded(false, &options);
        assert_eq!(circuit, Circuit::NEW);
    }

    #[test]
    fn a_failed_trial_opens_it_again() {
        let options = FailureOptions::default();
        let mut circuit = Circuit::HalfOpen { successes: 1, trial: true, seen_by_checks: false };
        circuit.failed(false, 5_000, &options);
        assert_eq!(circuit, Circuit::Open { until_ms: 65_000, seen_by_checks: false });
        let mut circuit = Circuit::HalfOpen { successes: 0, trial: true, seen_by_checks: false };
        circuit.abandoned();
        assert!(circuit.admit(), "a client that left proves nothing");
    }

    #[test]
    fn checks_close_only_what_they_have_seen_fail() {
        let options = FailureOptions::default();
        let mut healthy = Circuit::Open { until_ms: 60_000, seen_by_checks: false };
        healthy.succeeded(true, &options);
        assert_eq!(healthy.state(), CircuitState::Open, "requests fail although the check passes");
        healthy.tick(60_000);
        (0..9).for_each(|_| healthy.succeeded(true, &options));
        assert_eq!(healthy.state(), CircuitState::HalfOpen, "only a request can tell");
        let mut restarted = Circuit::Open { until_ms: 60_000, seen_by_checks: false };
        restarted.failed(true, 100, &options);
        restarted.succeeded(true, &options);
        restarted.succeeded(true, &options);
        assert_eq!(restarted, Circuit::NEW);
    }
}
