//! One of our own clients that cannot use a WebSocket: it polls, and its messages are those of a
//! session.

use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::json;

use super::engine::Engine;
use super::engine_packet::EnginePacket;
use base::TimeSlice;
use session::{Mailbox, Unread, VirtualConnection, VirtualEvent};

/// The messages of such a client, which numbers its requests: browsers and proxies may repeat one
/// whose answer was lost. Number 0 is a request without one, which is never taken for a repetition.
#[derive(Debug, Default)]
pub(super) struct PollingClient {
    /// `None` is the answer to a ping.
    messages: Mailbox<Unread<Option<String>>>,
    /// The last request with messages.
    posted: Mutex<u64>,
    /// The last request for messages, and its answer.
    polled: Mutex<(u64, String)>,
}

impl PollingClient {
    /// Takes a message.
    pub(super) fn receive(&self, message: Unread<Option<String>>) {
        // A connection that is closing is not read any more.
        let _ = self.messages.send(message);
    }

    /// No more messages come.
    pub(super) fn close(&self) {
        self.messages.close();
    }

    /// Whether a request with messages is here for the first time.
    pub(super) fn is_new(&self, request: u64) -> bool {
        let mut posted = self.posted.lock();
        let is_new = request == 0 || request > *posted;
        *posted = request.max(*posted);
        is_new
    }

    /// The answer to a request for messages that is here again.
    pub(super) fn answer_to(&self, request: u64) -> Option<String> {
        let polled = self.polled.lock();
        (request != 0 && polled.0 == request).then(|| polled.1.clone())
    }

    /// Keeps an answer until the next request.
    pub(super) fn keep(&self, request: u64, answer: &str) {
        *self.polled.lock() = (request, answer.to_owned());
    }

    /// The size of the answer that is kept for a repeated request, in bytes.
    pub(super) fn kept_bytes(&self) -> usize {
        self.polled.lock().1.len()
    }

    /// Carries messages between the client and its session.
    pub(super) async fn carry(self: Arc<Self>, engine: Arc<Engine>, mut connection: Box<VirtualConnection>) {
        let mut slice = TimeSlice::begin();
        loop {
            slice.yield_if_used().await;
            let is_full = connection.is_full();
            tokio::select! {
                // Answers are sent before more is asked: many long ones would not fit into the
                // queue.
                biased;
                event = connection.next() => match event {
                    VirtualEvent::Message(text) => {
                        engine.wait_for_room(text.len(), || connection.is_open()).await;
                        engine.send(EnginePacket::Text(text));
                    }
                    VirtualEvent::Room => {}
                    // Only the client itself can say that it is alive.
                    VirtualEvent::Ping => engine.send(EnginePacket::Ping(String::new())),
                    VirtualEvent::Closed(code, reason) => {
                        engine.end(Some(EnginePacket::Close(json!([code, reason]).to_string())));
                        break;
                    }
                },
                message = self.messages.receive(), if !is_full => match message {
                    Some(Unread { item: Some(text), .. }) => connection.receive(&text),
                    Some(_) => connection.answer_ping(),
                    None => {
                        if engine.has_left() {
                            connection.close();
                        }
                        break;
                    }
                },
            }
        }
        self.messages.abandon();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repeated_request_is_known_by_its_number() {
        let client = PollingClient::default();
        assert_eq!(
            [0, 0, 1, 1, 2, 1].map(|request| client.is_new(request)),
            [true, true, true, false, true, false]
        );
        client.keep(0, "first");
        assert_eq!(client.answer_to(0), None);
        client.keep(3, "last");
        assert_eq!([2, 3].map(|request| client.answer_to(request)), [None, Some("last".to_owned())]);
    }
}
