//! The read barrier of a read replica: a request waits until this node has every write that was
//! answered before it, and until the leader has taken its tokens from the rate limits.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::leader_rounds::LeaderRounds;
use session::dispatch::{MethodError, RateLimitCharge, RateLimitResult};

/// What the read port says to any other request.
pub(super) const ONLY_READS: &str =
    "this port (cluster.read_listen) only reads universes over HTTP; use gateway.listen for the rest";

/// For how long a round answers readiness checks, which have no rate limit.
const READY: Duration = Duration::from_millis(100);

/// What requests wait for. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct ReadBarrier {
    catch_up: LeaderRounds<(), ()>,
    limits: LeaderRounds<RateLimitCharge, RateLimitResult>,
    /// When the last readiness check has passed.
    ready_at: Arc<Mutex<Option<Instant>>>,
}

impl ReadBarrier {
    /// After a round of `catch_up`, the node is current.
    pub(crate) fn new(
        catch_up: LeaderRounds<(), ()>,
        limits: LeaderRounds<RateLimitCharge, RateLimitResult>,
    ) -> Self {
        Self { catch_up, limits, ready_at: Arc::default() }
    }

    /// Waits until the node is current, and meanwhile takes tokens. Call it before authentication,
    /// so that a new token is known and a revoked one is refused.
    ///
    /// # Errors
    /// If no leader answers.
    pub(super) async fn pass(&self, charge: RateLimitCharge) -> Result<RateLimitResult, MethodError> {
        Ok(tokio::try_join!(self.take_tokens(charge), self.catch_up.ask(()))?.0)
    }

    /// Whether requests can pass. With rate limits, that takes the server of the leader too.
    pub(super) async fn is_open(&self, has_limits: bool) -> bool {
        if self.ready_at.lock().is_some_and(|at| at.elapsed() < READY) {
            return true;
        }
        let limits = async { !has_limits || self.limits.ask(RateLimitCharge::default()).await.is_ok() };
        let is_open = matches!(tokio::join!(limits, self.catch_up.ask(())), (true, Ok(())));
        *self.ready_at.lock() = is_open.then(Instant::now);
        is_open
    }

    /// Takes tokens from the buckets of the leader.
    ///
    /// # Errors
    /// If no leader answers.
    pub(super) async fn take_tokens(&self, charge: RateLimitCharge) -> Result<RateLimitResult, MethodError> {
        if charge.is_free() { Ok(Ok(None)) } else { self.limits.ask(charge).await }
    }
}

#[cfg(test)]
mod tests {
    use tokio::task::LocalSet;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn it_is_closed_while_rate_limits_apply_and_nobody_answers_for_them() {
        let open = LocalSet::new()
            .run_until(async {
                let catch_up = LeaderRounds::start(async |reads: &[()]| Ok(reads.to_vec()));
                let limits = LeaderRounds::start(async |_| Err(std::io::ErrorKind::TimedOut.into()));
                let barrier = ReadBarrier::new(catch_up, limits);
                [barrier.is_open(true).await, barrier.is_open(false).await]
            })
            .await;
        assert_eq!(open, [false, true]);
    }
}
