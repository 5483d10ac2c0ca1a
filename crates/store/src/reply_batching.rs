//! Reply batching: sends the replies of the writer to waiting callers, one by one or in batches for
//! all tasks of a thread.
//!
//! Waking a task on another thread for each reply costs more than the work itself: that thread
//! wakes up, runs one task, writes one message, and sleeps again. So threads with many tasks
//! receive the replies of a whole batch at once and pass them on themselves; the messages that
//! follow are then also written together.

use std::cell::RefCell;
use std::time::Instant;

use tokio::sync::{mpsc, oneshot};

use super::error::StoreError;
use super::outcome::WorkResult;
use telemetry::{EndedSpan, Span, SpanKind, TraceContext};

/// The results of a request.
pub(super) type WorkReply = Result<Vec<WorkResult>, StoreError>;

/// A reply and the channel of its caller.
type Delivery = (oneshot::Sender<WorkReply>, WorkReply);

/// Sends the reply to a waiting caller.
#[derive(Debug)]
pub(super) struct ReplyTo {
    caller: oneshot::Sender<WorkReply>,
    batch_sender: Option<mpsc::UnboundedSender<Vec<Delivery>>>,
    /// The span of the request, if its trace is recorded.
    traced: Option<Box<TracedRequest>>,
}

/// When a request was made, and the span that it belongs to.
#[derive(Debug)]
struct TracedRequest {
    caller: TraceContext,
    span: Span,
    began: Instant,
}

/// The most links of a span to others of the same group commit.
const LINKS_MAX: usize = 32;

impl TracedRequest {
    fn current() -> Option<Box<Self>> {
        let caller = telemetry::current_trace().filter(|trace| trace.is_sampled())?;
        Some(Box::new(Self { caller, span: Span::begin(Some(caller)), began: Instant::now() }))
    }

    /// Records the time until the answer, and what has failed. The requests of `callers` were
    /// written by the same group commit.
    fn end(&self, failure: Option<&str>, callers: &[TraceContext]) {
        let links = callers.iter().copied().filter(|caller| *caller != self.caller);
        self.span.end(failure, || {
            EndedSpan::new(SpanKind::Internal, "atlas.apply", self.began.elapsed())
                .with("db.system.name", "atlas")
                .linked_to(links)
        });
    }
}

thread_local! {
    static BATCH_SENDER: RefCell<Option<mpsc::UnboundedSender<Vec<Delivery>>>> = const { RefCell::new(None) };
}

/// Passes replies of stores on to the tasks of this thread, for as long as it is polled. Spawn it
/// on a thread whose tasks stay on it, such as those of [`tokio::task::LocalSet`]. Without it,
/// everything works the same, one reply at a time.
pub fn deliver_replies() -> impl Future<Output = ()> {
    let (batch_sender, mut receiver) = mpsc::unbounded_channel();
    BATCH_SENDER.set(Some(batch_sender));
    async move {
        while let Some(batch) = receiver.recv().await {
            batch.into_iter().for_each(deliver);
        }
    }
}

/// Why the store could not do its part, such as a full disk. A refused command is an answer.
fn failure_of(reply: &WorkReply) -> Option<String> {
    let of_one = |done: &WorkResult| match done {
        WorkResult::Failed(error) => Some(error.to_string()),
        _ => None,
    };
    match reply {
        Ok(done) => done.iter().find_map(of_one),
        Err(error) => Some(error.to_string()),
    }
}

fn deliver((caller, reply): Delivery) {
    // The caller may be gone; its request was executed anyway.
    let _ = caller.send(reply);
}

impl ReplyTo {
    /// For a task on the current thread.
    pub(super) fn batched(caller: oneshot::Sender<WorkReply>) -> Self {
        let batch_sender = BATCH_SENDER.with_borrow(|batch_sender| {
            batch_sender.as_ref().filter(|batch_sender| !batch_sender.is_closed()).cloned()
        });
        Self { caller, batch_sender, traced: TracedRequest::current() }
    }

    /// For a caller that blocks its thread.
    pub(super) fn direct(caller: oneshot::Sender<WorkReply>) -> Self {
        Self { caller, batch_sender: None, traced: TracedRequest::current() }
    }

    pub(super) fn answer(self, reply: WorkReply) {
        if let Some(request) = self.traced {
            request.end(failure_of(&reply).as_deref(), &[]);
        }
        deliver((self.caller, reply));
    }
}

/// Sends all replies.
pub(super) fn send_replies(answers: impl Iterator<Item = (ReplyTo, WorkReply)>) {
    // One batch for each thread: a few.
    let mut batches: Vec<(mpsc::UnboundedSender<Vec<Delivery>>, Vec<Delivery>)> = Vec::new();
    let mut traced = Vec::new();
    for (ReplyTo { caller, batch_sender, traced: request }, reply) in answers {
        traced.extend(request.map(|request| (request, failure_of(&reply))));
        let delivery = (caller, reply);
        let Some(batch_sender) = batch_sender else {
            deliver(delivery);
            continue;
        };
        match batches.iter_mut().find(|(to, _)| to.same_channel(&batch_sender)) {
            Some((_, batch)) => batch.push(delivery),
            None => batches.push((batch_sender, vec![delivery])),
        }
    }
    // One request may have made all of them.
    let mut callers: Vec<TraceContext> = traced.iter().map(|(request, _)| request.caller).collect();
    callers.dedup();
    callers.truncate(LINKS_MAX);
    traced.iter().for_each(|(request, failure)| request.end(failure.as_deref(), &callers));
    for (batch_sender, batch) in batches {
        if let Err(mpsc::error::SendError(batch)) = batch_sender.send(batch) {
            // The task that passes replies on has ended.
            batch.into_iter().for_each(deliver);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ask() -> (ReplyTo, oneshot::Receiver<WorkReply>) {
        let (caller, answered) = oneshot::channel();
        (ReplyTo::batched(caller), answered)
    }

    #[tokio::test]
    async fn replies_arrive_singly_in_batches_and_after_the_batch_task_ended() {
        let reply = || Ok(vec![WorkResult::Failed(StoreError::Closed)]);
        let reply_len = async |answered: oneshot::Receiver<WorkReply>| answered.await.unwrap().unwrap().len();
        let (alone, answered) = ask();
        send_replies([(alone, reply())].into_iter());
        assert_eq!(reply_len(answered).await, 1);

        let batch_task = tokio::spawn(deliver_replies());
        let (asking, mut answered): (Vec<_>, Vec<_>) = (0..3).map(|_| ask()).unzip();
        let (late, last) = ask();
        send_replies(asking.into_iter().map(|waiting| (waiting, reply())));
        assert!(answered[0].try_recv().is_err(), "replies wait for the task of the thread");
        for answered in answered {
            assert_eq!(reply_len(answered).await, 1);
        }
        batch_task.abort();
        assert!(batch_task.await.unwrap_err().is_cancelled());
        send_replies([(late, reply())].into_iter());
        assert_eq!(reply_len(last).await, 1);
        let (later, last) = ask();
        assert!(later.batch_sender.is_none());
        later.answer(reply());
        assert_eq!(reply_len(last).await, 1);
    }
}
