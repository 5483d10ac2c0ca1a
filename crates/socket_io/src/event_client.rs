//! A client without Socket.IO: its events are `{event, data}` over a WebSocket.

use std::collections::HashMap;
use std::sync::Arc;

use serde::Deserialize;
use serde_json::{Value, json};

use super::asked_calls::AskedCalls;
use super::events::{self, EventMeaning};
use super::server::SocketIo;
use base::TimeSlice;
use protocol::{CloseCode, Decoded, Dialect, Incoming, RequestId, Response, TOPIC_HELLO};
use session::websocket::Opcode;
use session::{Link, SocketMessages, VirtualConnection, VirtualEvent};

/// The subprotocol by which clients ask for it.
pub const SUBPROTOCOL_EVENTS: &str = "helios-events.v1";

/// A client, and the calls that wait for an answer.
pub(super) struct EventClient {
    io: SocketIo,
    link: Arc<Link>,
    /// Calls of the client, with its number and the name of the event.
    calls: HashMap<RequestId, (Option<u64>, String)>,
    /// Calls of the server, by the number that the client answers.
    asked: AskedCalls,
}

/// A message of the client: an event, or the answer to one.
#[derive(Deserialize)]
struct EventMessage {
    event: Option<String>,
    #[serde(default)]
    data: Option<Value>,
    /// The number of the event that wants an answer, or is answered.
    ack: Option<u64>,
}

impl EventClient {
    /// Serves a client until its socket or its session ends.
    pub(super) fn start(
        io: SocketIo,
        link: Arc<Link>,
        messages: SocketMessages,
        connection: VirtualConnection,
    ) {
        let client = Self { io, link, calls: HashMap::new(), asked: AskedCalls::default() };
        actix_rt::spawn(client.run(messages, Box::new(connection)));
    }

    async fn run(mut self, messages: SocketMessages, mut connection: Box<VirtualConnection>) {
        for topic in self.io.topics().cloned().collect::<Vec<_>>() {
            let id = RequestId::generate();
            self.calls.insert(id, (None, self.io.event_of(&topic).into()));
            connection.call_or_refuse(&id, "topic:subscribe", Some(&json!({ "topic": topic })));
        }
        let mut slice = TimeSlice::begin();
        loop {
            slice.yield_if_used().await;
            let is_full = connection.is_full();
            tokio::select! {
                // Answers are sent before more is asked: many long ones would not fit into the
                // outbox.
                biased;
                event = connection.next() => match event {
                    VirtualEvent::Message(text) => self.receive_message(&text, &connection).await,
                    VirtualEvent::Room => {}
                    // The heartbeat of the socket knows whether the client is alive.
                    VirtualEvent::Ping => connection.answer_ping(),
                    VirtualEvent::Closed(code, reason) => return self.link.close_with(code, reason.into()),
                },
                text = messages.next(), if !is_full => match text.as_deref().map(protocol::parse_json) {
                    Some(Ok(message)) => self.receive_event(message, &mut connection),
                    Some(Err(error)) => {
                        return self.link.close(CloseCode::ProtocolError, format!("not an event: {error}"));
                    }
                    None => return connection.close(),
                },
            }
        }
    }

    fn receive_event(&mut self, message: EventMessage, connection: &mut VirtualConnection) {
        let EventMessage { event, data, ack } = message;
        let Some(event) = event else {
            if let Some(id) = ack.and_then(|ack| self.asked.take(ack)) {
                events::log_lost(connection.respond(&id, data.as_ref()));
            }
            return;
        };
        match self.io.meaning_of(event.clone(), data) {
            EventMeaning::Call(method, payload) => {
                let id = RequestId::generate();
                self.calls.insert(id, (ack, event));
                connection.call_or_refuse(&id, &method, payload.as_ref());
            }
            EventMeaning::Notify(topic, data) => events::log_lost(connection.notify(&topic, data.as_ref())),
        }
    }

    async fn receive_message(&mut self, text: &str, connection: &VirtualConnection) {
        let Decoded::Message(message) = Dialect::LEGACY.decode_text(text) else { return };
        match message {
            Incoming::Response(response) => self.receive_result(response, connection).await,
            Incoming::Notification(notification) if notification.topic != TOPIC_HELLO => {
                let data = notification.data.and_then(|data| data.read::<Value>().ok());
                self.send(
                    &json!({ "event": self.io.event_of(&notification.topic), "data": data }),
                    connection,
                )
                .await;
            }
            Incoming::Request(request) => {
                let ack = self.asked.add(request.id);
                let data = request.payload.and_then(|data| data.read::<Value>().ok());
                self.send(&json!({ "event": request.method, "data": data, "ack": ack }), connection).await;
            }
            Incoming::Error(error) => {
                self.send(
                    &json!({ "event": "exception", "data": events::error(&error.failure) }),
                    connection,
                )
                .await;
            }
            Incoming::Notification(_) | Incoming::Ack => {}
        }
    }

    async fn receive_result(&mut self, response: Response<'_>, connection: &VirtualConnection) {
        match (self.calls.remove(&response.id), response.result) {
            (Some((Some(ack), _)), Ok(data)) => {
                let data = data.and_then(|data| data.read::<Value>().ok());
                self.send(&json!({ "ack": ack, "data": data }), connection).await;
            }
            (Some((Some(ack), _)), Err(failure)) => {
                self.send(&json!({ "ack": ack, "error": events::error(&failure) }), connection).await;
            }
            (Some((None, event)), Err(failure)) => {
                let mut error = events::error(&failure);
                error["event"] = event.into();
                self.send(&json!({ "event": "exception", "data": error }), connection).await;
            }
            _ => {}
        }
    }

    async fn send(&self, message: &Value, connection: &VirtualConnection) {
        // If the client does not read, the link closes itself.
        let (text, wanted) = (message.to_string(), || connection.is_open());
        let _ = self.link.send_in_turn(Opcode::Text, text.as_bytes(), wanted).await;
    }
}
