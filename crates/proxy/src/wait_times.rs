//! How long a request waits for its client and for its backend, so that a backend is not blamed
//! for a slow upload.

use std::time::{Duration, Instant};

/// The waits of one attempt.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WaitTimes {
    /// Whether the backend has all of the request that has arrived, and needs more.
    is_for_client: bool,
    /// When that last changed.
    since: Instant,
    /// The earlier waits for the client.
    for_client: Duration,
    /// Whether the client may be waiting for `100 Continue`, and how long that took.
    expects_continue: bool,
    for_continue: Duration,
}

/// A backend that closes a connection after waiting this long for a body may have a read timeout.
const READ_TIMEOUT_MIN: Duration = Duration::from_secs(1);

impl Default for WaitTimes {
    fn default() -> Self {
        Self::begin(Instant::now(), false)
    }
}

impl WaitTimes {
    pub(crate) fn begin(since: Instant, expects_continue: bool) -> Self {
        let (for_client, for_continue) = (Duration::ZERO, Duration::ZERO);
        Self { is_for_client: false, since, for_client, expects_continue, for_continue }
    }

    /// Notes whom the request waits for now.
    pub(crate) fn update(&mut self, is_for_client: bool) {
        if std::mem::replace(&mut self.is_for_client, is_for_client) != is_for_client {
            let waited = std::mem::replace(&mut self.since, Instant::now()).elapsed();
            if !is_for_client {
                (self.for_client, self.expects_continue) = (self.for_client + waited, false);
            }
        }
    }

    /// The backend has sent `100 Continue`: the client has waited for that.
    pub(crate) fn continued(&mut self) {
        if std::mem::take(&mut self.expects_continue) && self.is_for_client {
            self.for_continue = std::mem::replace(&mut self.since, Instant::now()).elapsed();
        }
    }

    /// How long the backend alone has kept the request waiting. `None` while it waits for the
    /// client: then nobody knows.
    pub(crate) fn for_backend(&self) -> Option<Duration> {
        (!self.is_for_client).then(|| self.for_continue + self.since.elapsed())
    }

    /// Whether the client is so slow that a healthy backend may give up on it.
    pub(crate) fn has_slow_client(&self) -> bool {
        self.is_for_client
            && !self.expects_continue
            && self.for_client + self.since.elapsed() >= READ_TIMEOUT_MIN
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Lets time pass.
    fn pass(waits: &mut WaitTimes, millis: u64) {
        waits.since -= Duration::from_millis(millis);
    }

    #[test]
    fn the_pauses_of_a_trickling_client_add_up() {
        let mut waits = WaitTimes::default();
        for _ in 0..4 {
            waits.update(false);
            waits.update(true);
            pass(&mut waits, 300);
        }
        assert!(waits.has_slow_client() && waits.for_backend().is_none());
    }

    #[test]
    fn the_wait_for_continue_is_that_of_the_backend() {
        let mut waits = WaitTimes::begin(Instant::now(), true);
        waits.update(true);
        pass(&mut waits, 2_000);
        assert!(!waits.has_slow_client());
        waits.continued();
        waits.update(false);
        assert!(waits.for_backend() >= Some(Duration::from_secs(2)));
    }
}
