//! Calls methods and follows topics for clients of other protocols.

use futures_util::{Stream, stream};
use serde_json::Value;
use serde_json::value::RawValue;
use tokio::sync::{mpsc, oneshot};

use super::feed_data::FeedData;
use super::memory::MemoryCharge;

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
        /// Receives the answer, and the charge for it until it is read.
        answer: oneshot::Sender<(CallerAnswer, MemoryCharge)>,
    },
    /// Follows a feed until nobody receives its events.
    Follow {
        /// The feed.
        feed: Feed,
        /// Receives the events. The sender bounds the bytes that wait in all feeds.
        events: mpsc::UnboundedSender<FeedEvent>,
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
        /// The last position that the client has.
        since: Option<String>,
    },
}

/// The answer of a method as JSON text, which its reader can measure before it is parsed.
pub type CallerAnswer = Result<Box<RawValue>, MethodFailure>;

/// An event of a feed, or why it has ended.
pub type FeedEvent = Result<FeedItem, MethodFailure>;

/// An event of a feed.
#[derive(Clone, Debug)]
pub enum FeedItem {
    /// The feed has begun: what the subscription was answered with.
    Subscribed(Value),
    /// A publication, or changes of keys.
    Event(FeedData),
    /// Members have come or gone.
    Presence(FeedData),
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
        Ok(protocol::parse_json(self.call_raw(method, payload).await?.get()).unwrap_or_default())
    }

    /// Calls a method, and leaves its answer unparsed.
    ///
    /// # Errors
    /// As [`Caller::call`].
    pub async fn call_raw(&self, method: &str, payload: Option<Value>) -> CallerAnswer {
        let (answer, answered) = oneshot::channel();
        let _ = self.0.send(CallerCommand::Call { method: method.to_owned(), payload, answer });
        answered.await.map_or_else(|_| Err(MethodFailure::closed()), |(answer, _)| answer)
    }

    /// Follows a feed until the stream is dropped. If it ends by itself, its last event is an
    /// error.
    pub fn follow(&self, feed: Feed) -> impl Stream<Item = FeedEvent> + Send + use<> {
        let (events, receiver) = mpsc::unbounded_channel();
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
    events: mpsc::UnboundedReceiver<FeedEvent>,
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
        let feed = caller.follow(Feed::Keys { prefix: String::new(), since: None });
        drop(commands);
        assert_eq!(feed.map(Result::unwrap_err).collect::<Vec<_>>().await, [MethodFailure::closed()]);
    }
}
