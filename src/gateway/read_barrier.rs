//! The read barrier of a read replica: a request waits until this node has every write that was
//! answered before it, and until the leader has taken its tokens from the rate limits.

use std::sync::Arc;
use std::time::{Duration, Instant};

use actix_web::Error;
use actix_web::body::BoxBody;
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::middleware::Next;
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

    /// The middleware. It comes before authentication, so that a new token is known and a revoked
    /// one is refused. `refusal` gives an error the format of its API.
    pub(super) async fn guard(
        self,
        request: ServiceRequest,
        next: Next<BoxBody>,
        refusal: fn(MethodError) -> Error,
    ) -> Result<ServiceResponse<BoxBody>, Error> {
        match self.catch_up.ask(()).await {
            Ok(()) => next.call(request).await,
            Err(error) => Ok(request.error_response(refusal(error))),
        }
    }

    /// Whether requests can pass.
    pub(super) async fn is_open(&self) -> bool {
        let was_ready = self.ready_at.lock().is_some_and(|at| at.elapsed() < READY);
        was_ready
            || self.catch_up.ask(()).await.map(|()| *self.ready_at.lock() = Some(Instant::now())).is_ok()
    }

    /// Takes tokens from the buckets of the leader.
    ///
    /// # Errors
    /// If no leader answers.
    pub(super) async fn take_tokens(&self, charge: RateLimitCharge) -> Result<RateLimitResult, MethodError> {
        if charge.is_free() { Ok(Ok(None)) } else { self.limits.ask(charge).await }
    }
}
