//! FIFO order for the pipelined messages of one client, although each waits in a task of its own
//! for something that may take any time, such as an access rule.

use std::marker::PhantomData;
use std::pin::pin;

use futures_util::future::poll_immediate;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::starling::Starling;

/// The end of a queue of turns: a token that is cancelled when the last one is over.
#[derive(Clone, Default)]
pub(crate) struct TurnQueue(Option<CancellationToken>);

/// A place in a queue. The next turn comes once this is dropped and the earlier ones are over.
pub(crate) struct Turn {
    earlier: TurnQueue,
    done: Option<DropGuard>,
}

impl Turn {
    /// Waits until the turns before are over.
    pub(crate) async fn wait(&self) {
        self.earlier.emptied().await;
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        if !self.earlier.is_empty()
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            let (earlier, done) = (self.earlier.clone(), self.done.take());
            runtime.spawn(async move {
                earlier.emptied().await;
                drop(done);
            });
        }
    }
}

impl TurnQueue {
    /// Takes the place behind the last one.
    pub(crate) fn join(&mut self) -> Turn {
        let done = CancellationToken::new();
        Turn { earlier: Self(self.0.replace(done.clone())), done: Some(done.drop_guard()) }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.as_ref().is_none_or(CancellationToken::is_cancelled)
    }

    /// Waits until the turns so far are over.
    pub(crate) async fn emptied(&self) {
        if let Some(last) = &self.0 {
            last.cancelled().await;
        }
    }
}

/// The queue of a session for one kind of work.
struct QueueOf<K>(TurnQueue, PhantomData<fn(K)>);

impl<K> Default for QueueOf<K> {
    fn default() -> Self {
        Self(TurnQueue::default(), PhantomData)
    }
}

impl Starling {
    /// Runs `work` concurrently with other calls of this client, but returns only after its earlier
    /// work of the same `kind` has returned or was dropped. So what the callers do next, up to
    /// their first wait, happens in the order of their calls. The type of `kind` names the queue.
    pub async fn in_order<K: 'static, T>(&self, _kind: K, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        let done = poll_immediate(&mut work).await;
        let turn = self.extensions().with(|QueueOf(queue, _): &mut QueueOf<K>| {
            (done.is_none() || !queue.is_empty()).then(|| queue.join())
        });
        let result = match done {
            Some(result) => result,
            None => work.await,
        };
        if let Some(turn) = &turn {
            turn.wait().await;
        }
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_turn_that_is_given_up_lets_nobody_pass_those_before_it() {
        let mut queue = TurnQueue::default();
        let (first, second, third) = (queue.join(), queue.join(), queue.join());
        drop(second);
        tokio::task::yield_now().await;
        assert!(poll_immediate(third.wait()).await.is_none());
        drop(first);
        third.wait().await;
    }
}
