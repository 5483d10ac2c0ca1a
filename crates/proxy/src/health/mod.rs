//! Whether a backend gets requests: decided by active checks, by what live requests experience
//! (passive checks, circuit breaker) and by comparison with the others in its pool (outliers).
//!
//! `circuit`, `condition` and `outlier` are pure and get the time as a number. `prober` sends the
//! checks and `maintenance` lets time pass.

mod circuit;
mod condition;
mod latency;
mod maintenance;
mod outlier;
mod prober;

pub use circuit::CircuitState;
pub(crate) use condition::{Availability, HealthCondition, HealthEvent};
pub(crate) use latency::Latency;
pub(crate) use maintenance::maintain_health;
pub(crate) use prober::probe;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use base::DurationOption;

/// When a backend is taken out because of live requests, and how it returns.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct FailureOptions {
    /// Circuit breaker: failed requests or checks in a row after which a backend gets no requests.
    pub failures: u32,
    /// Circuit breaker: how long it gets none. Then one request at a time is tried.
    pub cooldown: DurationOption,
    /// Circuit breaker: successful trials after which the backend is used as before.
    pub successes: u32,
    /// Outliers: how long a backend is ejected that answers mostly with errors, or much slower than
    /// the others; longer each time. At most half of a pool is ejected. 0s disables it.
    pub ejection: DurationOption,
    /// Slow start: how long it takes until a backend that returns, or is new, has its full share.
    pub slow_start: DurationOption,
}

impl Default for FailureOptions {
    fn default() -> Self {
        Self {
            failures: 5,
            cooldown: DurationOption::secs(60),
            successes: 2,
            ejection: DurationOption::secs(30),
            slow_start: DurationOption::secs(10),
        }
    }
}
