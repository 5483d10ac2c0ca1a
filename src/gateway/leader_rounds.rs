//! Request coalescing on a read replica: all requests that wait for the leader share one round
//! trip.

use std::io;
use std::iter::zip;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};

use protocol::ErrorCode;
use session::dispatch::MethodError;

/// How long a request waits: long enough for a fail-over.
const WAIT_MAX: Duration = Duration::from_secs(5);

/// The pause after a round that has failed.
const RETRY: Duration = Duration::from_millis(25);

/// The requests that can join the next round. Others wait for a later one.
const JOINING_MAX: usize = 4_096;

/// Takes questions to the leader, and brings its answers. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct LeaderRounds<Q, A>(mpsc::Sender<(Q, oneshot::Sender<A>)>);

impl<Q: 'static, A: 'static> LeaderRounds<Q, A> {
    /// Starts a task on this thread that runs rounds while requests wait. `round` returns an answer
    /// for each question, and is repeated if it fails.
    pub(crate) fn start(mut round: impl AsyncFnMut(&[Q]) -> io::Result<Vec<A>> + 'static) -> Self {
        let (sender, mut requests) = mpsc::channel::<(Q, oneshot::Sender<A>)>(JOINING_MAX);
        actix_rt::spawn(async move {
            let mut waiting = Vec::new();
            while !waiting.is_empty() || requests.recv_many(&mut waiting, 1).await > 0 {
                waiting.extend(std::iter::from_fn(|| requests.try_recv().ok()));
                let (questions, replies): (Vec<_>, Vec<_>) = waiting.drain(..).unzip();
                match round(&questions).await {
                    // A request may have given up.
                    Ok(answers) => zip(replies, answers).for_each(|(reply, answer)| drop(reply.send(answer))),
                    Err(error) => {
                        tracing::debug!(%error, "the read replica has no answer from the leader");
                        sleep(RETRY).await;
                        waiting.extend(zip(questions, replies).filter(|(_, reply)| !reply.is_closed()));
                    }
                }
            }
        });
        Self(sender)
    }

    /// Waits for a round that begins after this call, and succeeds.
    pub(super) async fn ask(&self, question: Q) -> Result<A, MethodError> {
        let (reply, answer) = oneshot::channel();
        let answered = async {
            self.0.send((question, reply)).await.ok()?;
            answer.await.ok()
        };
        // Boxed, or each request of the main port would have room for it.
        Box::pin(timeout(WAIT_MAX, answered)).await.ok().flatten().ok_or_else(|| {
            let text = "This node is behind the leader, or cannot reach one; try another node";
            MethodError::of(ErrorCode::StoreUnavailable, text)
        })
    }
}
