//! Whom a request is waiting for, so that a backend is not blamed for the delays of others.

use std::time::{Duration, Instant};

/// The side that has to act next, and since when.
#[derive(Clone, Copy, Debug)]
pub(crate) enum WaitingFor {
    Backend(Instant),
    /// The backend has all of the request that has arrived.
    Client(Instant),
}

/// A backend that closes a connection after waiting this long for a body may have a read timeout.
const READ_TIMEOUT_MIN: Duration = Duration::from_secs(1);

impl Default for WaitingFor {
    fn default() -> Self {
        Self::Backend(Instant::now())
    }
}

impl WaitingFor {
    /// Notes whom it waits for now.
    pub(crate) fn update(&mut self, is_client: bool) {
        *self = match (*self, is_client) {
            (Self::Backend(_), true) => Self::Client(Instant::now()),
            (Self::Client(_), false) => Self::Backend(Instant::now()),
            (same, _) => same,
        };
    }

    /// How long the backend alone has kept the request waiting.
    pub(crate) fn backend_time(self) -> Duration {
        match self {
            Self::Backend(since) => since.elapsed(),
            Self::Client(_) => Duration::ZERO,
        }
    }

    /// Whether the client is so slow that a healthy backend may give up on it.
    pub(crate) fn has_slow_client(self) -> bool {
        matches!(self, Self::Client(since) if since.elapsed() >= READ_TIMEOUT_MIN)
    }
}
