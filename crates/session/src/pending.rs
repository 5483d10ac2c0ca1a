//! Requests from the server to a peer that wait for their response.

use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, Weak};

use foldhash::fast::RandomState;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::session::Session;
use crate::dispatch::{CallError, CallListener, MethodError, Peer, PeerCall};
use protocol::{ErrorCode, Notification, Outgoing, Payload, Raw, RequestId, Response, TraceFields};

type Answer = Result<Option<Payload>, MethodError>;
type Waiting = HashMap<RequestId, PendingCall, RandomState>;

struct PendingCall {
    answer: oneshot::Sender<Answer>,
    listener: Option<Arc<CallListener>>,
    /// The ordinal of the request in the replay buffer.
    ordinal: Option<u64>,
    at_most_once: bool,
}

impl fmt::Debug for PendingCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PendingCall")
    }
}

/// The waiting requests by id. Empty, it takes two words.
#[derive(Debug, Default)]
pub(super) struct PendingRequests(Mutex<Option<Box<Waiting>>>);

impl PendingRequests {
    fn insert(
        &self,
        id: RequestId,
        listener: Option<CallListener>,
        at_most_once: bool,
    ) -> oneshot::Receiver<Answer> {
        let (answer, receiver) = oneshot::channel();
        let call = PendingCall { answer, listener: listener.map(Arc::new), ordinal: None, at_most_once };
        self.0.lock().get_or_insert_default().insert(id, call);
        receiver
    }

    pub(super) fn set_ordinal(&self, id: &RequestId, ordinal: u64) {
        if let Some(call) = self.0.lock().as_mut().and_then(|waiting| waiting.get_mut(id)) {
            call.ordinal = Some(ordinal);
        }
    }

    /// Passes a notification to the request that it belongs to. `false` if there is none.
    pub(super) fn notify(&self, notification: &Notification<'_>) -> bool {
        let Some(id) = notification.request_id else { return false };
        let waiting = self.0.lock();
        let Some(call) = waiting.as_ref().and_then(|waiting| waiting.get(&id)) else { return false };
        let listener = call.listener.clone();
        drop(waiting);
        if let Some(listener) = listener {
            listener(&notification.topic, notification.data);
        }
        true
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.lock().is_none()
    }

    fn remove(&self, id: &RequestId) -> Option<PendingCall> {
        let mut waiting = self.0.lock();
        let sender = waiting.as_mut()?.remove(id);
        if waiting.as_ref().is_some_and(|waiting| waiting.is_empty()) {
            *waiting = None;
        }
        sender
    }

    /// Fails the requests after the message with this ordinal, which the peer will never get.
    pub(super) fn fail_after(&self, ordinal: u64) {
        self.retain(|call| call.ordinal.is_none_or(|own| own <= ordinal));
    }

    /// Fails the requests that must not run twice, and passes their ordinals to `withdraw`.
    pub(super) fn fail_at_most_once(&self, mut withdraw: impl FnMut(u64)) {
        self.retain(|call| {
            call.ordinal.filter(|_| call.at_most_once).into_iter().for_each(&mut withdraw);
            !call.at_most_once
        });
    }

    fn retain(&self, mut keep: impl FnMut(&PendingCall) -> bool) {
        self.0.lock().take_if(|waiting| {
            waiting.retain(|_, call| keep(call));
            waiting.is_empty()
        });
    }

    /// Fails all waiting requests: no response can arrive any more.
    pub(super) fn clear(&self) {
        self.0.lock().take();
    }
}

/// Removes the request from the table and from the replay when its caller stops waiting.
struct Entry {
    session: Weak<Session>,
    id: RequestId,
}

impl Drop for Entry {
    fn drop(&mut self) {
        if let Some(session) = self.session.upgrade()
            && let Some(ordinal) = session.pending.remove(&self.id).and_then(|call| call.ordinal)
        {
            session.withdraw_call(ordinal);
        }
    }
}

/// Passes a response to the request that waits for it. `false` if there is none.
pub(super) fn answer(session: &Session, response: &Response<'_>) -> bool {
    let Some(call) = session.pending.remove(&response.id) else { return false };
    // It stays buffered while the handler of an earlier message runs.
    if let Some(ordinal) = call.ordinal {
        session.withdraw_call(ordinal);
    }
    let answer = match &response.result {
        Ok(data) => Ok(data.map(Raw::to_owned)),
        Err(failure) => Err(failure.into()),
    };
    // The caller may have stopped waiting just now.
    let _ = call.answer.send(answer);
    true
}

/// Calls a method of the peer and waits for the response.
pub(super) async fn request(session: Arc<Session>, call: PeerCall) -> Result<Option<Payload>, CallError> {
    let PeerCall { method, payload, timeout: limit, caller, listener, at_most_once } = call;
    let id = RequestId::generate();
    let callbacks = &session.shared.connection_metrics.callbacks.clone();
    let answer = session.pending.insert(id, listener, at_most_once);
    let _entry = Entry { session: Arc::downgrade(&session), id };
    let (payload, peer) = (payload.as_ref().map(Payload::as_raw), caller.as_ref().map(Payload::as_raw));
    let trace = session.dialect().extensions.then(current_trace_fields).flatten();
    let request = Outgoing::Request { id: &id, method: method.as_str(), payload, peer, trace };
    session.send_call(&request, |ordinal| session.pending.set_ordinal(&id, ordinal))?;
    callbacks.with_label_values(&["sent"]).inc();
    drop(session);
    let (outcome, result) = match timeout(limit, answer).await {
        Ok(Ok(Ok(data))) => ("answered", Ok(data)),
        Ok(Ok(Err(error))) => ("answered", Err(CallError::Failed(error))),
        Ok(Err(_)) => ("cancelled", Err(CallError::Lost)),
        Err(_) => ("timeout", Err(CallError::Timeout(limit))),
    };
    callbacks.with_label_values(&[outcome]).inc();
    result
}

/// The span of the request that the current thread is working on, for what it causes at a peer.
fn current_trace_fields() -> Option<TraceFields<'static>> {
    let trace = telemetry::current_trace()?;
    let state = telemetry::trace_state_of(trace).map(|state| state.to_string().into());
    Some(TraceFields { traceparent: trace.to_string().into(), tracestate: state })
}

/// The error that replaces a response over the size limit.
pub(super) fn too_large(bytes: usize, limit: usize) -> MethodError {
    MethodError::from(ErrorCode::ResponseTooLarge)
        .with_details(&serde_json::json!({ "bytes": bytes, "limit": limit }))
}
