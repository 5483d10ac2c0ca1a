//! In-flight requests, and the responses to them.

use std::sync::Arc;

use tracing::warn;

use super::pending;
use super::requests_in_flight::RequestStart;
use super::session::{MessageScope, Session, too_large};
use crate::dispatch::{MethodError, MethodResult, Peer, Reply, SendError};
use protocol::{ErrorCode, Outgoing, Payload, RequestId, Severity};

/// An in-flight request. It counts for its session and for the server until this is dropped.
#[derive(Debug)]
pub(super) struct InFlightRequest {
    pub(super) session: Arc<Session>,
    bytes: usize,
    start: RequestStart,
}

impl InFlightRequest {
    /// Counts a request of `bytes` bytes. `None` if the session has reached its limit.
    pub(super) fn new(session: &Arc<Session>, bytes: usize) -> Option<Self> {
        let options = session.shared.options.get();
        if !session.requests.add(bytes, options.requests_max, options.requests_bytes_max.0) {
            return None;
        }
        let start = session.shared.in_flight.begin();
        Some(Self { session: Arc::clone(session), bytes, start })
    }
}

impl Drop for InFlightRequest {
    fn drop(&mut self) {
        self.session.requests.remove(self.bytes);
        self.session.shared.in_flight.end(self.start);
    }
}

/// The error for a session that has too many in-flight requests.
pub(super) fn too_many_requests(session: &Session) -> MethodError {
    let limit = serde_json::json!({ "limit": session.shared.options.get().requests_max });
    MethodError::from(ErrorCode::RequestLimitExceeded).with_details(&limit)
}

impl Session {
    /// Responds to a request. If the response cannot be sent, the caller gets an error instead.
    pub(super) fn respond(&self, id: &RequestId, answer: MethodResult) {
        self.respond_from(id, answer, None);
    }

    /// Responds to a request in the name of another peer.
    pub(super) fn respond_from(&self, id: &RequestId, answer: MethodResult, peer: Option<&Payload>) {
        let answer = answer.map(Reply::into_payload);
        let sent = self.send(&response(id, &answer, peer));
        if let Some(instead) = sent.err().and_then(|problem| replacement_error(id, &problem)) {
            let _ = self.send(&response(id, &Err(instead), peer));
        }
    }

    /// Encodes the response to a request without sending it.
    pub(super) fn encode_response(&self, id: &RequestId, answer: MethodResult) -> Vec<u8> {
        let answer = answer.map(Reply::into_payload);
        let written = self.written(&response(id, &answer, None)).map_err(SendError::from);
        written.unwrap_or_else(|problem| {
            let instead = replacement_error(id, &problem).unwrap_or_else(|| ErrorCode::InternalError.into());
            // The code, text and details of a public error always fit.
            self.written(&response(id, &Err(instead), None)).unwrap_or_default()
        })
    }

    /// Sends an encoded response.
    pub(super) fn send_response(&self, message: &[u8]) {
        // If the session has ended, there is no caller left.
        let _ = self.send_written(message, MessageScope::ANSWER);
    }

    /// Sends an encoded response that is not written to the disk.
    pub(super) fn send_withheld_response(&self, message: &[u8]) {
        let _ = self.send_written(message, MessageScope::WITHHELD);
    }

    /// Responds with an error to a request that did not become a call.
    pub(super) fn reject_request(&self, id: &RequestId, error: MethodError) {
        self.shared.metrics.observe_failure("refused", error.label());
        self.send_refusal(id, error);
    }

    /// Responds to a request that has not run. After a restart, a peer with extensions repeats it,
    /// and it may run then: a replay of this response would say that it has not.
    pub(super) fn send_refusal(&self, id: &RequestId, error: MethodError) {
        match self.is_confirming() {
            true => self.send_withheld_response(&self.encode_response(id, Err(error))),
            false => self.respond(id, Err(error)),
        }
    }

    /// Refuses a message to another peer, because no proxy hook is set.
    pub(super) fn forbid_proxy(&self, what: &str) {
        self.shared.connection_metrics.proxied.with_label_values(&["refused"]).inc();
        let text = format!("Proxy is disabled for {what} by the server");
        self.send_error(&MethodError::of(ErrorCode::ProxyForbidden, text));
    }

    /// Sends an error about a message that has no response, such as a notification.
    pub(super) fn send_error(&self, error: &MethodError) {
        self.shared.metrics.errors.with_label_values(&[error.label()]).inc();
        let failure = error.as_failure();
        let _ = self.send(&Outgoing::Error { severity: Severity::Application, failure, peer: None });
    }
}

fn response<'a>(
    id: &'a RequestId,
    answer: &'a Result<Option<Payload>, MethodError>,
    peer: Option<&'a Payload>,
) -> Outgoing<'a> {
    let result = match answer {
        Ok(data) => Ok(data.as_ref().map(Payload::as_raw)),
        Err(error) => Err(error.as_failure()),
    };
    Outgoing::Response { id, result, peer: peer.map(Payload::as_raw) }
}

/// The error that replaces a response that cannot be sent; `None` if the caller is gone.
fn replacement_error(id: &RequestId, problem: &SendError) -> Option<MethodError> {
    if let Some((bytes, limit)) = too_large(problem) {
        warn!(request_id = %id, bytes, limit, "a response is too large to send");
        return Some(pending::too_large(bytes, limit));
    }
    if matches!(problem, SendError::Delivery(_)) {
        return None;
    }
    warn!(request_id = %id, error = %problem, "a response cannot be sent");
    Some(ErrorCode::InternalError.into())
}
