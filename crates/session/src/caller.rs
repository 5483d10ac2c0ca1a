//! Calls methods and follows topics for clients of other protocols.

use futures_util::{Stream, stream};
use serde_json::Value;
use tokio::sync::{mpsc, oneshot};

/// Calls methods and follows feeds for one client. Clones serve the same one.
#[derive(Clone, Debug)]
pub struct Caller(mpsc::UnboundedSender<CallerCommand>);

/// What a client wants.
#[derive(Debug)]
pub enum CallerCommand {
    /// Calls a method.
    Call {
        /// Its name.
        method: String,
        /// Its parameters.
        payload: Option<Value>,
        /// Receives the answer.
        answer: oneshot::Sender<Result<Value, MethodFailure>>,
    },
    /// Follows a feed until nobody receives its events.
    Follow {
        /// The feed.
        feed: Feed,
        /// Receives the events.
        events: mpsc::Sender<FeedEvent>,
    },
    /// A feed has lost its receiver.
    Release,
}

/// Where events come from.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Feed {
    /// The publications of a topic or a pattern, after a position if there is one.
    Topic {
        /// Its name.
        topic: String,
        /// The last position that the client has.
        since: Option<String>,
        /// The tags that publications must have.
        filter: Option<Value>,
        /// Whether members that come and go are events too.
        presence: bool,
    },
    /// Changes of keys.
    Keys {
        /// The beginning of their names.
        prefix: String,
    },
}

/// An event of a feed, or why it has ended.
pub type FeedEvent = Result<FeedItem, MethodFailure>;

/// An event of a feed.
#[derive(Clone, PartialEq, Debug)]
pub enum FeedItem {
    /// The feed has begun: what the subscription was answered with.
    Subscribed(Value),
    /// A publication, or changes of keys.
    Event(Value),
    /// Members have come or gone.
    Presence(Value),
}

/// Why a method has failed.
#[derive(Clone, PartialEq, Debug)]
pub struct MethodFailure {
    /// The code of the error.
    pub code: String,
    /// What went wrong.
    pub message: String,
    /// More about it.
    pub details: Option<Value>,
}

/// Events that wait for a client that reads slowly. Then its session waits, and ends if it is too
/// slow.
const EVENTS_MAX: usize = 64;

impl MethodFailure {
    /// Events were missed, so the feed ends: a reader that continued would have a gap without
    /// knowing.
    pub fn missed(details: Value) -> Self {
        let message = "events were missed: subscribe again".to_owned();
        Self { code: "EVENTS_MISSED".to_owned(), message, details: Some(details) }
    }

    /// The code of the error if the session has ended.
    pub const CLOSED: &str = "CONNECTION_CLOSED";

    /// The client is gone, or the server.
    pub(super) fn closed() -> Self {
        Self { code: Self::CLOSED.to_owned(), message: "the connection is closed".to_owned(), details: None }
    }
}

impl Caller {
    /// Creates a caller, and what receives its commands.
    pub fn new() -> (Self, mpsc::UnboundedReceiver<CallerCommand>) {
        let (commands, receiver) = mpsc::unbounded_channel();
        (Self(commands), receiver)
    }

    /// Calls a method.
    ///
    /// # Errors
    /// If it fails, or nobody executes it any more.
    pub async fn call(&self, method: &str, payload: Option<Value>) -> Result<Value, MethodFailure> {
        let (answer, answered) = oneshot::channel();
        let _ = self.0.send(CallerCommand::Call { method: method.to_owned(), payload, answer });
        answered.await.unwrap_or_else(|_| Err(MethodFailure::closed()))
    }

    /// Follows a feed until the stream is dropped. If it ends by itself, its last event is an
    /// error.
    pub fn follow(&self, feed: Feed) -> impl Stream<Item = FeedEvent> + Send + use<> {
        let (events, receiver) = mpsc::channel(EVENTS_MAX);
        let _ = self.0.send(CallerCommand::Follow { feed, events });
        let following = Following { events: receiver, commands: self.0.clone() };
        stream::unfold(Some(following), async |following| {
            let mut following = following?;
            match following.events.recv().await {
                Some(Ok(item)) => Some((Ok(item), Some(following))),
                ended => Some((ended.unwrap_or_else(|| Err(MethodFailure::closed())), None)),
            }
        })
    }
}

/// The events of a feed, which ends when this is dropped.
struct Following {
    events: mpsc::Receiver<FeedEvent>,
    commands: mpsc::UnboundedSender<CallerCommand>,
}

impl Drop for Following {
    fn drop(&mut self) {
        self.events.close();
        let _ = self.commands.send(CallerCommand::Release);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::StreamExt;

    use super::*;

    #[tokio::test]
    async fn a_feed_says_that_its_session_has_ended() {
        let (caller, commands) = Caller::new();
        let feed = caller.follow(Feed::Keys { prefix: String::new() });
        drop(commands);
        assert_eq!(feed.collect::<Vec<_>>().await, [Err(MethodFailure::closed())]);
    }
}
