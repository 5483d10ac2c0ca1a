//! Routes each message of a peer by its type: runs it, answers it, forwards it to another peer, or
//! ignores it as the protocol says.

use std::collections::HashSet;

use tracing::debug;

use super::hooks::catch_panic;
use super::idempotency::IdempotentCall;
use super::inbound::{InboundMessages, is_connection_notification};
use super::pending;
use super::proxy;
use super::responses::{InFlightRequest, too_many_requests};
use super::shared::DrainPhase;
use crate::dispatch::{Call, MethodError, MethodOptions, Peer, TopicEvent};
use protocol::{
    CloseCode, Decoded, ErrorCode, Foreign, Incoming, InvalidMessage, Notification, Outgoing, Request,
    RequestId, Response, Severity, TOPIC_ACK,
};

impl InboundMessages {
    pub(super) fn route(&self, decoded: Decoded<'_>) {
        let message_counters = &self.session.shared.message_counters;
        match decoded {
            Decoded::Message(Incoming::Request(request)) => {
                message_counters.request.inc();
                self.link.count_forwarded_request();
                self.request(&request);
            }
            Decoded::Message(Incoming::Response(response)) => {
                message_counters.response.inc();
                self.response(&response);
                self.acknowledge_periodically();
            }
            Decoded::Message(Incoming::Notification(notification)) => {
                message_counters.notification.inc();
                self.notification(&notification);
                self.acknowledge_periodically();
            }
            Decoded::Message(Incoming::Error(error)) => {
                message_counters.error.inc();
                debug!(starling = %self.session.id(), code = %error.failure.code, "a peer reports an error");
                if let Some(peer) = error.peer {
                    proxy::error(&self.session, &self.starlings, &error.failure, peer);
                }
            }
            Decoded::Message(Incoming::Ack) => message_counters.ack.inc(),
            Decoded::Foreign(Foreign::Binary) => message_counters.binary.inc(),
            Decoded::Foreign(Foreign::Json) => message_counters.json.inc(),
            Decoded::Foreign(Foreign::Text) => message_counters.text.inc(),
            Decoded::Invalid(refusal) => self.refuse(&refusal),
        }
    }

    fn request(&self, request: &Request<'_>) {
        let Request { id, payload, .. } = *request;
        let idempotent = match self.needs_deduplication(request) {
            true => match self.begin_idempotent(request) {
                Some(idempotent) => Some(idempotent),
                None => return,
            },
            false => None,
        };
        let bytes =
            payload.map_or(0, |payload| payload.bytes.len()) + request.peer.map_or(0, proxy::peer_bytes);
        let Some(in_flight) = InFlightRequest::new(&self.session, bytes) else {
            self.forget_call(idempotent);
            return self.reject(id, too_many_requests(&self.session));
        };
        // Checked only after the request was counted: the drain waits until no request is counted.
        if self.refuses_requests() && !self.runs_during_drain(request) {
            self.forget_call(idempotent);
            return self.reject(id, ErrorCode::ServerDraining.into());
        }
        if let Some(peer) = request.peer {
            return proxy::request(in_flight, &self.starlings, request, peer);
        }
        let mut admitted = Call::admit_on(Some(self.epoch), &self.starling, id, &request.method);
        if let (Ok(call), Some(trace)) = (&mut admitted, &request.trace) {
            call.continue_trace(trace);
        }
        match (admitted, idempotent) {
            (Ok(call), Some(idempotent)) => self.run_once(call, payload, in_flight, idempotent),
            (Ok(call), None) => call.run(payload, move |answer, context| {
                in_flight.session.respond(&id, answer);
                context.mark_sent();
            }),
            (Err(refused), idempotent) => {
                self.forget_call(idempotent);
                self.respond_in_turn(move |_| in_flight.session.send_refusal(&id, refused.0));
            }
        }
    }

    /// Whether the drain of the server, or of this connection, admits no new requests.
    pub(super) fn refuses_requests(&self) -> bool {
        self.session.shared.drain_phase() == DrainPhase::Refusing || self.link.is_refusing()
    }

    /// Whether a request runs although the server refuses new ones. One that has only waited in the
    /// queue does: writes behind it were admitted when they arrived, and must not overtake it.
    #[cold]
    fn runs_during_drain(&self, request: &Request<'_>) -> bool {
        let shared = &self.session.shared;
        let has =
            |option: fn(&MethodOptions) -> bool| request.peer.is_none() && self.has_option(request, option);
        (self.arrived_in_time && !shared.is_deposed())
            || (has(|it| it.keepalive) && shared.drain_phase() != DrainPhase::Refusing)
            || self.session.admit_nested_request(&self.link, has(|it| it.reports_work))
    }

    /// Responds with an error to a request that does not become a call.
    pub(super) fn reject(&self, id: RequestId, error: MethodError) {
        self.respond_in_turn(move |session| session.reject_request(&id, error));
    }

    fn forget_call(&self, idempotent: Option<IdempotentCall>) {
        if let Some(IdempotentCall { id, .. }) = idempotent {
            self.session.undo_call(&id);
        }
    }

    pub(super) fn response(&self, response: &Response<'_>) {
        if pending::answer(&self.session, response) || proxy::response(&self.session, response) {
            return;
        }
        debug!(starling = %self.session.id(), id = %response.id, "a response matches no request");
        if response.peer.is_some() && self.session.shared.hooks.proxy.is_none() {
            self.session.forbid_proxy("responses");
        }
    }

    fn notification(&self, notification: &Notification<'_>) {
        if notification.topic == TOPIC_ACK
            && is_connection_notification(notification)
            && self.session.dialect().extensions
        {
            // An acknowledgement whose data is no number acknowledges nothing.
            if let Some(number) = notification.data.and_then(|data| data.read().ok()) {
                self.session.acknowledge(number);
            }
            return;
        }
        // Any later response would confirm it to the client.
        if self.session.shared.is_deposed() {
            return self.link.close(CloseCode::Restart, "the server restarts");
        }
        if self.pass_to_call(notification) {
            return;
        }
        if let Some(peer) = notification.peer {
            return proxy::notification(&self.session, &self.starlings, notification, peer);
        }
        let event =
            TopicEvent { starling: &self.starling, topic: &notification.topic, data: notification.data };
        let handlers = self.session.shared.registry.topics();
        let handled = self.session.track_effects(|| catch_panic("topic", || handlers.handle(&event)));
        // Progress that comes too late for its call is no topic.
        if handled == Some(0) && notification.request_id.is_none() && self.session.dialect().extensions {
            self.report_unhandled(&notification.topic);
        }
    }

    /// Passes a notification to the call that it belongs to. `false` if there is none.
    pub(super) fn pass_to_call(&self, notification: &Notification<'_>) -> bool {
        self.session.pending.notify(notification) || proxy::forward_progress(&self.session, notification)
    }

    /// Tells the sender once that nobody handles its notifications: the name may be mistyped.
    fn report_unhandled(&self, topic: &str) {
        let topic = &topic[..topic.floor_char_boundary(UNHANDLED_BYTES_MAX)];
        let is_new = self.starling.extensions().with(|reported: &mut UnhandledTopics| {
            reported.0.len() < UNHANDLED_MAX && reported.0.insert(topic.into())
        });
        if is_new {
            let text = format!(
                "No handler on the server for notifications on \"{topic}\"; to reach subscribers, publish"
            );
            self.session.send_error(&MethodError::of(ErrorCode::TopicNotHandled, text));
        }
    }

    /// Sends an acknowledgement every 64 messages, for peers that get no responses to acknowledge
    /// them.
    fn acknowledge_periodically(&self) {
        let dialect = self.session.dialect();
        if dialect.extensions && self.session.is_resumable() {
            let counted = self.number.unwrap_or_else(|| self.session.received());
            if counted.is_multiple_of(ACKNOWLEDGE_INTERVAL) {
                self.acknowledge_when_saved(counted);
            }
        }
    }

    /// Reports an invalid message: to the connection, and to the request if the message has an id.
    pub(super) fn refuse(&self, refusal: &InvalidMessage) {
        self.session.shared.message_counters.refused.inc();
        self.session.shared.connection_metrics.violations.inc();
        self.session.shared.metrics.observe_error(ErrorCode::ProtocolViolation.as_str());
        let list: Vec<&str> = refusal.violations.iter().collect();
        debug!(starling = %self.session.id(), violations = ?list, "a message violates the protocol");
        let error = MethodError::from(ErrorCode::ProtocolViolation)
            .with_details(&serde_json::json!({ "violations": list }));
        let failure = error.as_failure();
        let _ = self.session.send(&Outgoing::Error { severity: Severity::Protocol, failure, peer: None });
        if let Some(id) = refusal.request_id {
            self.respond_in_turn(move |session| session.respond(&id, Err(error)));
        }
    }
}

/// Topics of a peer without a handler, as far as they were reported to it.
#[derive(Default)]
struct UnhandledTopics(HashSet<Box<str>>);

/// The bytes that are kept of an unhandled topic, which may be as long as a message.
const UNHANDLED_BYTES_MAX: usize = 256;

/// The number of unhandled topics that are reported to one session.
const UNHANDLED_MAX: usize = 8;

/// Messages of a peer between two acknowledgements.
const ACKNOWLEDGE_INTERVAL: u64 = 64;
