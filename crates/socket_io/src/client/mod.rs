//! One client in one namespace: a session, and the packets between them.

mod admission;
mod recovery;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::{Instant, sleep_until};
use tokio_util::task::AbortOnDropHandle;

use self::admission::{AdmissionRetries, AdmissionStep};
use super::asked_calls::AskedCalls;
use super::connect::{ClientEvent, ClientEvents, ResumedClient};
use super::engine::Engine;
use super::engine_packet::EnginePacket;
use super::events::{self, EventMeaning};
use super::outgoing::OutgoingPackets;
use super::packet::{Packet, PacketKind};
use super::server::SocketIo;
use base::TimeSlice;
use protocol::{
    CloseCode, Decoded, Dialect, ErrorCode, Incoming, Notification, RequestId, Response, TOPIC_HELLO,
};
use session::{ConnectionSlot, DrainPhase, Mailbox, VirtualConnection, VirtualEvent};

/// One client in one namespace.
pub(super) struct NamespaceClient {
    io: SocketIo,
    namespace: String,
    session: String,
    to: OutgoingPackets,
    events: ClientEvents,
    /// The client has reconnected.
    returns: Arc<Mailbox<ResumedClient>>,
    /// It has connected with credentials, so it needs them to come back.
    had_credentials: bool,
    /// The place among the connections, while the client has none.
    slot: Option<ConnectionSlot>,
    /// Whether it may be here. Until then, its events are ignored.
    admitted: bool,
    /// How many subscriptions it waits for.
    subscribing: usize,
    retries: Option<Box<AdmissionRetries>>,
    /// When it gets the first event.
    begins_at: Option<Instant>,
    calls: HashMap<RequestId, Call>,
    /// Calls of the server, by the number of the acknowledgement that answers them.
    asked: AskedCalls,
    /// The drain of its connection, until it has another one.
    drain: Option<AbortOnDropHandle<()>>,
}

/// Events follow the answer to a new client after this time: some clients listen to events only
/// once they know that they are connected, and would miss one that comes together with that answer.
const SETTLE: Duration = Duration::from_millis(5);

/// A call of a method, and what becomes of its result.
enum Call {
    /// An event, with the number of its acknowledgement if the client wants one.
    Event(String, Option<u64>),
    Admission(AdmissionStep),
}

impl NamespaceClient {
    /// Serves a client until it leaves, or does not come back in time.
    pub(super) fn start(
        engine: &Arc<Engine>,
        namespace: &str,
        mut connection: VirtualConnection,
        auth: &Value,
        events: ClientEvents,
    ) {
        let session = connection.session_id().and_then(|id| engine.io.shared().session(id));
        let owner = session.map(|session| session.starling().principal());
        engine.set_owner(connection.owner());
        let mut client = Self {
            io: engine.io.clone(),
            namespace: namespace.to_owned(),
            session: connection.session_id().map(|id| id.to_string()).unwrap_or_default(),
            to: OutgoingPackets::new(engine, namespace, connection.owner()),
            events,
            returns: Arc::default(),
            had_credentials: owner.is_some_and(|owner| owner.name().is_some()),
            slot: None,
            admitted: false,
            subscribing: 0,
            retries: None,
            begins_at: None,
            calls: HashMap::new(),
            asked: AskedCalls::default(),
            drain: None,
        };
        if !client.io.options().recovery.is_zero() {
            client.to.private_id = Some(client.io.register_resumable(Arc::clone(&client.returns)));
        }
        client.admit(auth, &mut connection);
        actix_rt::spawn(Box::new(client).run(Box::new(connection)));
    }

    async fn run(mut self: Box<Self>, mut connection: Box<VirtualConnection>) {
        // The client has lost its connection, and may come back until then.
        let mut patience: Option<Instant> = None;
        let mut slice = TimeSlice::begin();
        loop {
            slice.yield_if_used().await;
            let is_full = connection.is_full();
            tokio::select! {
                // Answers are sent before more is asked: many long ones would not fit into the
                // outbox.
                biased;
                event = connection.next() => match event {
                    VirtualEvent::Message(text) => {
                        if let Some(engine) = &self.to.engine {
                            // A client that has reconnected reads no more from this connection.
                            let is_wanted = || connection.is_open() && self.returns.is_empty();
                            engine.wait_for_room(text.len(), is_wanted).await;
                        }
                        if !self.receive_message(&text, &mut connection) {
                            break;
                        }
                    }
                    VirtualEvent::Room => {}
                    // The heartbeat of the connection knows whether the client is alive.
                    VirtualEvent::Ping => connection.answer_ping(),
                    VirtualEvent::Closed(code, _) => break self.disconnect(code),
                },
                event = self.events.receive(), if patience.is_none() && !is_full => match event.map(|event| event.item) {
                    Some(ClientEvent::Packet(packet)) if self.admitted => self.receive_packet(packet.into(), &mut connection),
                    Some(ClientEvent::Packet(_)) => {}
                    Some(ClientEvent::Seen(time)) => self.to.missed.events.lock().forget_until(time),
                    Some(ClientEvent::Disconnect) => break connection.close(),
                    Some(ClientEvent::Drain(part)) => self.drain = connection.drain().map(|it| part.start(it)),
                    None => match self.lose_connection(&connection) {
                        true => patience = Some(Instant::now() + self.io.options().recovery.get()),
                        false => break,
                    },
                },
                Some(back) = self.returns.receive() => match self.accept(back, &connection) {
                    true => patience = None,
                    false => break,
                },
                () = due(self.retries.as_ref().and_then(|retries| retries.at)) => self.retry(&mut connection),
                () = due(self.begins_at.or(patience)) => match self.begins_at {
                    Some(_) => self.begin(),
                    None => break,
                },
            }
        }
    }

    /// The server has closed the session. Clients that get a packet for that do not come back by
    /// themselves.
    fn disconnect(&self, code: u16) {
        let comes_back = CloseCode::ALL.into_iter().any(|known| known.code() == code && known.reconnect());
        match &self.to.engine {
            Some(engine) if comes_back => engine.end(Some(EnginePacket::Close(String::new()))),
            Some(engine) => {
                engine.dismissed.store(true, Ordering::Relaxed);
                self.to.send(Packet::new(PacketKind::Disconnect, &self.namespace, None, None));
            }
            None => {}
        }
    }

    /// Tells the client that it is connected.
    fn greet(&mut self) {
        self.to.send_connected(&self.session);
        self.begins_at = Some(Instant::now() + SETTLE);
    }

    /// Sends what has happened since the client connected.
    fn begin(&mut self) {
        self.begins_at = None;
        self.to.begin();
        if self.io.greets() {
            let features =
                ["real-time-metrics", "universe-creation", "performance-analytics", "live-operations"];
            let welcome = json!({
                "message": "Connected to Helios", "serverVersion": env!("CARGO_PKG_VERSION"), "capabilities": features,
            });
            self.to.emit("welcome", vec![welcome], None);
        }
    }

    fn call(&mut self, connection: &mut VirtualConnection, method: &str, payload: Option<Value>, call: Call) {
        let id = RequestId::generate();
        self.calls.insert(id, call);
        connection.call_or_refuse(&id, method, payload.as_ref());
    }

    /// Handles an event or an acknowledgement of the client.
    fn receive_packet(&mut self, packet: Packet, connection: &mut VirtualConnection) {
        let Some(Value::Array(mut arguments)) = packet.data else { return };
        if packet.kind == PacketKind::Ack {
            if let Some(id) = packet.ack.and_then(|ack| self.asked.take(ack)) {
                events::log_lost(connection.respond(&id, events::data_of(arguments).as_ref()));
            }
            return;
        }
        let name = match arguments.remove(0) {
            Value::String(name) => name,
            other => other.to_string(),
        };
        let (data, call) = (events::data_of(arguments), Call::Event(name.clone(), packet.ack));
        match self.io.meaning_of(name, data) {
            EventMeaning::Call(method, payload) => {
                if let ("topic:unsubscribe", Some(params)) = (&*method, &payload) {
                    self.cancel_retries(params);
                }
                self.call(connection, &method, payload, call);
            }
            EventMeaning::Notify(topic, data) => events::log_lost(connection.notify(&topic, data.as_ref())),
        }
    }

    /// Handles a message of the session. Returns whether the client stays connected.
    fn receive_message(&mut self, text: &str, connection: &mut VirtualConnection) -> bool {
        let Decoded::Message(message) = Dialect::LEGACY.decode_text(text) else { return true };
        match message {
            Incoming::Response(response) => return self.receive_result(response, connection),
            Incoming::Notification(Notification { topic, data, .. }) if topic != TOPIC_HELLO => {
                let event = self.io.event_of(&topic).to_owned();
                self.to.emit(&event, events::arguments_of(data), None);
            }
            Incoming::Request(request) => {
                let ack = self.asked.add(request.id);
                self.to.emit(&request.method, events::arguments_of(request.payload), Some(ack));
            }
            Incoming::Error(error) => self.to.emit("exception", vec![events::error(&error.failure)], None),
            Incoming::Notification(_) | Incoming::Ack => {}
        }
        true
    }

    /// Whether the client may send a failed call again on its next connection. With the option
    /// `retries` it has one call at a time, and takes any acknowledgement for a delivery.
    fn may_retry(&self, code: &str) -> bool {
        let is_closing = self.drain.is_some() || self.io.shared().drain_phase() != DrainPhase::Running;
        is_closing && self.calls.is_empty() && code == ErrorCode::ServerDraining.as_str()
    }

    fn receive_result(&mut self, response: Response<'_>, connection: &mut VirtualConnection) -> bool {
        match (self.calls.remove(&response.id), response.result) {
            (Some(Call::Admission(step)), result) => return self.step_ended(step, result.err(), connection),
            (Some(Call::Event(_, Some(ack))), result)
                if !result.as_ref().is_err_and(|it| self.may_retry(&it.code)) =>
            {
                let arguments = match result {
                    Ok(data) => events::arguments_of(data),
                    Err(failure) => vec![json!({ "error": events::error(&failure) })],
                };
                self.to.acknowledge(ack, arguments);
            }
            (Some(Call::Event(event, _)), Err(failure)) => {
                let mut error = events::error(&failure);
                error["event"] = event.into();
                self.to.emit("exception", vec![error], None);
            }
            _ => {}
        }
        true
    }
}

impl Drop for NamespaceClient {
    fn drop(&mut self) {
        self.events.abandon();
        self.returns.abandon();
        if let Some(id) = &self.to.private_id {
            self.io.forget_resumable(id);
        }
        if let Some(engine) = &self.to.engine {
            engine.leave(&self.namespace, &self.events);
        }
    }
}

/// Waits until this time, if there is one. An idle client has no timer.
async fn due(at: Option<Instant>) {
    match at {
        Some(at) => Box::pin(sleep_until(at)).await,
        None => std::future::pending().await,
    }
}
