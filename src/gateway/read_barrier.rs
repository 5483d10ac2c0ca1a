//! The read barrier of a read replica: a request waits until this node has every write that was
//! answered before it. All requests that wait share one question to the leader.

use std::time::{Duration, Instant};

use actix_web::Error;
use actix_web::body::BoxBody;
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::middleware::Next;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{sleep, timeout};

use protocol::ErrorCode;
use session::dispatch::MethodError;

/// What the read port says to any other request.
pub(super) const ONLY_READS: &str =
    "this port (cluster.read_listen) only reads universes over HTTP; use gateway.listen for the rest";

/// How long a request waits: long enough for a fail-over.
const WAIT_MAX: Duration = Duration::from_secs(5);

/// The pause after a round that has failed.
const RETRY: Duration = Duration::from_millis(25);

/// For how long a round answers readiness checks, which have no rate limit.
const READY: Duration = Duration::from_millis(100);

/// The requests that can join the next round. Others wait for a later one.
const JOINING_MAX: usize = 4_096;

/// The side of requests. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct ReadBarrier {
    requests: mpsc::Sender<oneshot::Sender<()>>,
    last_success: watch::Receiver<Option<Instant>>,
}

/// The side that lets them pass.
#[derive(Debug)]
pub(crate) struct ReadRounds {
    requests: mpsc::Receiver<oneshot::Sender<()>>,
    last_success: watch::Sender<Option<Instant>>,
}

impl ReadBarrier {
    pub(crate) fn new() -> (Self, ReadRounds) {
        let ((requests, arriving), (succeeded, last_success)) =
            (mpsc::channel(JOINING_MAX), watch::channel(None));
        (Self { requests, last_success }, ReadRounds { requests: arriving, last_success: succeeded })
    }

    /// The middleware. It comes before authentication, so that a new token is known and a revoked
    /// one is refused. `refusal` gives an error the format of its API.
    pub(super) async fn guard(
        self,
        request: ServiceRequest,
        next: Next<BoxBody>,
        refusal: fn(MethodError) -> Error,
    ) -> Result<ServiceResponse<BoxBody>, Error> {
        match self.pass().await {
            Ok(()) => next.call(request).await,
            Err(error) => Ok(request.error_response(refusal(error))),
        }
    }

    /// Whether requests can pass.
    pub(super) async fn is_open(&self) -> bool {
        let last_success = *self.last_success.borrow();
        last_success.is_some_and(|at| at.elapsed() < READY) || self.pass().await.is_ok()
    }

    /// Waits for a round that begins after this call, and succeeds.
    async fn pass(&self) -> Result<(), MethodError> {
        let (release, released) = oneshot::channel();
        let passed = async {
            self.requests.send(release).await.ok()?;
            released.await.ok()
        };
        timeout(WAIT_MAX, passed).await.ok().flatten().ok_or_else(|| {
            let text = "This node is behind the leader, or cannot reach one; try another node";
            MethodError::of(ErrorCode::StoreUnavailable, text)
        })
    }
}

impl ReadRounds {
    /// Runs rounds while requests wait. `catch_up` returns whether the node is current.
    pub(crate) async fn run(mut self, mut catch_up: impl AsyncFnMut() -> bool) {
        let mut waiting = Vec::new();
        while !waiting.is_empty() || self.requests.recv_many(&mut waiting, 1).await > 0 {
            waiting.extend(std::iter::from_fn(|| self.requests.try_recv().ok()));
            if catch_up().await {
                self.last_success.send_replace(Some(Instant::now()));
                // A request may have given up.
                waiting.drain(..).for_each(|release| _ = release.send(()));
            } else {
                sleep(RETRY).await;
                waiting.retain(|release| !release.is_closed());
            }
        }
    }
}
