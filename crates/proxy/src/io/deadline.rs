//! Time limits at almost no cost: one timer for each connection, which is only set again when it
//! goes off too early.

use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::time::{Instant, Sleep, sleep_until};

/// A moment that moves with each step of a connection. The timer below stays where it is, unless
/// the new moment is earlier.
#[derive(Debug)]
pub(crate) struct Deadline {
    timer: Pin<Box<Sleep>>,
    at: Instant,
}

/// No limit: a year.
const NEVER: Duration = Duration::from_secs(365 * 86_400);

impl Deadline {
    pub(crate) fn new() -> Self {
        let at = Instant::now() + NEVER;
        Self { timer: Box::pin(sleep_until(at)), at }
    }

    /// Starts a new limit; zero is none.
    pub(crate) fn set(&mut self, limit: Duration) {
        self.set_within(limit, None);
    }

    /// Starts a new limit, which passes at `latest` if that is earlier.
    pub(crate) fn set_within(&mut self, limit: Duration, latest: Option<Instant>) {
        self.set_from(Instant::now(), limit, latest);
    }

    /// The same, for a limit that has begun at `since`.
    pub(crate) fn set_from(&mut self, since: Instant, limit: Duration, latest: Option<Instant>) {
        let at = since + if limit.is_zero() { NEVER } else { limit };
        self.at = latest.map_or(at, |latest| latest.min(at));
        if self.at < self.timer.deadline() {
            self.timer.as_mut().reset(self.at);
        }
    }

    /// Completes when the limit has passed.
    pub(crate) fn poll_passed(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        loop {
            ready!(self.timer.as_mut().poll(cx));
            if Instant::now() >= self.at {
                return Poll::Ready(());
            }
            self.timer.as_mut().reset(self.at);
        }
    }

    /// Runs a future for at most this long; zero is no limit. `None` if it takes longer.
    pub(crate) async fn limit<T>(&mut self, limit: Duration, work: impl Future<Output = T>) -> Option<T> {
        self.set(limit);
        let mut work = pin!(work);
        poll_fn(|cx| match work.as_mut().poll(cx) {
            Poll::Ready(done) => Poll::Ready(Some(done)),
            Poll::Pending => self.poll_passed(cx).map(|()| None),
        })
        .await
    }
}
