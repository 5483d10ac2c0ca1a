//! Proxies messages from peer to peer. A hook chooses the receiver. A response is matched by
//! request id, accepted only from the peer that was asked, and awaited at most for
//! `connections.proxy_timeout`.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use futures_util::FutureExt;
use serde_json::{Value, json};
use tokio::sync::oneshot;
use tracing::debug;

use super::hooks::{ProxyHook, ProxyKind, ProxyRequest};
use super::manager::Starlings;
use super::proxy_table::{PendingForward, ProxySender};
use super::responses::{InFlightRequest, too_many_requests};
use super::session::Session;
use crate::dispatch::{MethodError, MethodResult, Peer, Reply};
use base::StarlingId;
use protocol::{
    Codec, ErrorCode, Failure, Notification, Outgoing, Payload, Raw, Request, RequestId, Response, Severity,
    TraceFields,
};
use telemetry::TraceContext;

/// The memory that the field `peer` takes while its message waits: there are several parsed copies.
pub(super) fn peer_bytes(peer: Raw<'_>) -> usize {
    3 * peer.translate(Codec::Json).map_or(0, |json| base::parsed_size(json.as_ref()))
}

/// Forwards a request to another peer and returns the response to the caller.
pub(super) fn request(
    in_flight: InFlightRequest,
    starlings: &Starlings,
    request: &Request<'_>,
    peer: Raw<'_>,
) {
    let caller = &in_flight.session;
    let (id, original) = (request.id, peer.to_owned());
    if caller.shared.registry.dynamic().get(&request.method).is_some() {
        // Its provider would answer, past the rules of the method.
        let text = format!("{} is provided for everybody: call it without a peer", request.method);
        return refuse(caller, &id, MethodError::of(ErrorCode::ProxyForbidden, text), &original);
    }
    let message = proxy_request(caller, ProxyKind::Request, peer, &request.method, request.payload);
    let (message, hook) = match (message, &caller.shared.hooks.proxy) {
        (Ok(message), Some(hook)) => (message, Arc::clone(hook)),
        (Ok(_), None) => {
            let text = "Proxy is disabled for requests by the server";
            return refuse(caller, &id, MethodError::of(ErrorCode::ProxyForbidden, text), &original);
        }
        (Err(error), _) => return refuse(caller, &id, error, &original),
    };
    let (starlings, trace) = (starlings.clone(), passed_on(request.trace.as_ref()));
    let sender = ProxySender::of(caller);
    actix_rt::spawn(async move {
        let caller = &in_flight.session;
        let forwarded_call = ForwardedCall {
            caller: &sender,
            id,
            method: &message.name,
            payload: message.payload.clone(),
            peer: &message.peer,
            trace,
        };
        match choose_target(&hook, message.clone(), &sender, &starlings).await {
            Ok(target) => {
                let answer = forwarded_call.send_and_wait(&target).await;
                if let Err(error) = &answer {
                    caller.shared.metrics.observe_failure("peer", error.label());
                }
                let back = nested_peer(target.id(), &nested_peer(caller.id(), &message.peer));
                caller.respond_from(&id, answer, Payload::json(&back).ok().as_ref());
            }
            Err(error) => refuse(caller, &id, error, &original),
        }
    });
}

/// The trace of a request, if other systems can read it: peers may put it into their own headers.
fn passed_on(trace: Option<&TraceFields<'_>>) -> Option<TraceFields<'static>> {
    let mut trace = trace?.clone().into_owned();
    // Later versions may have more text behind: only what was understood goes on.
    trace.traceparent = trace.traceparent.parse::<TraceContext>().ok()?.to_string().into();
    trace.tracestate = trace.tracestate.filter(|state| telemetry::is_trace_state(state));
    Some(trace)
}

/// Refuses a request that is not forwarded. The response returns the caller's `peer` field.
fn refuse(caller: &Session, id: &RequestId, error: MethodError, peer: &Payload) {
    caller.shared.connection_metrics.proxied.with_label_values(&["refused"]).inc();
    caller.shared.metrics.observe_failure("peer", error.label());
    caller.respond_from(id, Err(error), Some(peer));
}

/// A request that is being forwarded.
struct ForwardedCall<'a> {
    caller: &'a ProxySender,
    id: RequestId,
    method: &'a str,
    payload: Option<Payload>,
    peer: &'a Value,
    /// As the caller has sent it.
    trace: Option<TraceFields<'static>>,
}

impl ForwardedCall<'_> {
    /// Forwards the request and waits for the response, the timeout, or the end of either session.
    async fn send_and_wait(&self, target: &Arc<Session>) -> MethodResult {
        let shared = &self.caller.session.shared;
        let outcome = |name: &str| shared.connection_metrics.proxied.with_label_values(&[name]).inc();
        let key = (target.id(), self.id);
        let (sender, answer) = oneshot::channel();
        let forward = PendingForward { caller: self.caller.clone(), answer: sender };
        let Some(_guard) = shared.proxied.insert(key, forward) else {
            let text = "The other peer is still working on a request with this id";
            return Err(MethodError::of(ErrorCode::ProxyError, text));
        };
        let peer = Payload::json(&nested_peer(self.caller.session.id(), self.peer)).ok();
        let request = Outgoing::Request {
            id: &self.id,
            method: self.method,
            payload: self.payload.as_ref().map(Payload::as_raw),
            peer: peer.as_ref().map(Payload::as_raw),
            trace: self.trace.clone().filter(|_| target.dialect().extensions),
        };
        let mut ordinal = None;
        if let Err(error) = target.send_call(&request, |sent_as| ordinal = Some(sent_as)) {
            debug!(%error, "a request cannot be forwarded");
            outcome("undeliverable");
            return Err(ErrorCode::ProxyError.into());
        }
        outcome("forwarded");
        let (theirs, ours) = (target.ended(), self.caller.session.ended());
        let answer = tokio::select! {
            biased;
            Ok(answer) = answer => answer,
            () = tokio::time::sleep(shared.options.get().proxy_timeout.get()) => {
                outcome("timeout");
                Err(ErrorCode::ProxyTimeout.into())
            }
            () = theirs.cancelled() => Err(ErrorCode::ProxyError.into()),
            () = ours.cancelled() => Err(ErrorCode::ConnectionLost.into()),
        };
        if let Some(ordinal) = ordinal {
            target.withdraw_call(ordinal);
        }
        answer
    }
}

/// Passes on a response to a forwarded request. `false` if this peer was not asked.
pub(super) fn response(from: &Session, response: &Response<'_>) -> bool {
    let forwarded = from.shared.proxied.remove((from.id(), response.id));
    let Some(forwarded) = forwarded else { return false };
    let answer = match &response.result {
        Ok(data) => Ok(Reply::raw(data.map(Raw::to_owned))),
        Err(failure) => Err(failure.into()),
    };
    // The caller may have stopped waiting just now.
    let _ = forwarded.answer.send(answer);
    true
}

/// Returns the progress of a forwarded request to its caller. `false` if it belongs to none.
pub(super) fn forward_progress(from: &Session, notification: &Notification<'_>) -> bool {
    let Some(id) = notification.request_id else { return false };
    let Some(caller) = from.shared.proxied.caller_of((from.id(), id)) else { return false };
    if !caller.has_its_rights() || from.shared.is_reserved_topic(&notification.topic) {
        debug!(topic = &*notification.topic, "progress is not forwarded");
        return true;
    }
    let sent = caller.session.send(&Outgoing::Notification {
        request_id: Some(&id),
        topic: &notification.topic,
        progress: notification.topic == "progress",
        data: notification.data,
        peer: None,
    });
    if let Err(error) = sent {
        debug!(%error, "progress cannot be forwarded");
    }
    true
}

/// Forwards a notification to another peer.
pub(super) fn notification(
    caller: &Arc<Session>,
    starlings: &Starlings,
    notification: &Notification<'_>,
    peer: Raw<'_>,
) {
    let topic = notification.topic.to_string();
    if caller.shared.is_reserved_topic(&topic) {
        let text = format!("{topic} is reserved for notifications between a peer and its server");
        return caller.send_error(&MethodError::of(ErrorCode::ProxyForbidden, text));
    }
    let message = proxy_request(caller, ProxyKind::Notification, peer, &topic, notification.data);
    forward(caller, starlings, (message, peer), "notifications", move |target, message, peer| {
        let data = message.payload.as_ref().map(Payload::as_raw);
        target.send(&Outgoing::Notification { request_id: None, topic: &topic, progress: false, data, peer })
    });
}

/// Forwards an error message to another peer.
pub(super) fn error(caller: &Arc<Session>, starlings: &Starlings, failure: &Failure<'_>, peer: Raw<'_>) {
    let error = MethodError::from(failure);
    let message = proxy_request(caller, ProxyKind::Error, peer, "", None);
    forward(caller, starlings, (message, peer), "notifications", move |target, _, peer| {
        let failure = error.as_failure();
        target.send(&Outgoing::Error { severity: Severity::Application, failure, peer })
    });
}

/// Sends a message to the receiver that the hook chooses, after the earlier ones of its sender. The
/// sender gets failures as error messages.
fn forward<F>(
    caller: &Arc<Session>,
    starlings: &Starlings,
    (message, peer): (Result<ProxyRequest, MethodError>, Raw<'_>),
    what: &'static str,
    send: F,
) where
    F: FnOnce(&Session, &ProxyRequest, Option<Raw<'_>>) -> Result<(), crate::dispatch::SendError> + 'static,
{
    let Some(hook) = caller.shared.hooks.proxy.clone() else { return caller.forbid_proxy(what) };
    let bytes = message.as_ref().ok().and_then(|message| message.payload.as_ref()).map_or(0, Payload::len);
    // A message that waits for the hook counts like a request, so that their number is bounded.
    let Some(in_flight) = InFlightRequest::new(caller, bytes + peer_bytes(peer)) else {
        return caller.send_error(&too_many_requests(caller));
    };
    let (starlings, turn, sender) = (starlings.clone(), caller.next_forward(), ProxySender::of(caller));
    caller.note_effects();
    actix_rt::spawn(async move {
        let caller = &in_flight.session;
        let chosen = match message {
            Ok(message) => {
                choose_target(&hook, message.clone(), &sender, &starlings).await.map(|to| (to, message))
            }
            Err(error) => Err(error),
        };
        turn.wait().await;
        let forwarded = chosen.and_then(|(target, message)| {
            check_rights(&sender)?;
            let peer = Payload::json(&nested_peer(caller.id(), &message.peer)).ok();
            caller
                .track_effects(|| send(&target, &message, peer.as_ref().map(Payload::as_raw)))
                .map_err(|_| MethodError::from(ErrorCode::ProxyError))
        });
        match forwarded {
            Ok(()) => caller.shared.connection_metrics.proxied.with_label_values(&["forwarded"]).inc(),
            Err(error) => {
                caller.shared.connection_metrics.proxied.with_label_values(&["refused"]).inc();
                caller.send_error(&error);
            }
        }
    });
}

fn proxy_request(
    caller: &Arc<Session>,
    kind: ProxyKind,
    peer: Raw<'_>,
    name: &str,
    payload: Option<Raw<'_>>,
) -> Result<ProxyRequest, MethodError> {
    let peer = peer.read().map_err(|error| MethodError::invalid([format!("peer: {error}")]))?;
    let (name, payload) = (name.to_owned(), payload.map(Raw::to_owned));
    Ok(ProxyRequest { kind, caller: caller.starling(), peer, name, payload })
}

/// Asks the hook for the receiver, with a timeout, and catches its panic.
async fn choose_target(
    hook: &ProxyHook,
    message: ProxyRequest,
    sender: &ProxySender,
    starlings: &Starlings,
) -> Result<Arc<Session>, MethodError> {
    let caller = &sender.session;
    let route = AssertUnwindSafe(async { hook(message).await }).catch_unwind();
    let ended = caller.ended();
    let id = tokio::select! {
        biased;
        chosen = route => chosen.unwrap_or_else(|_| {
            tracing::error!(hook = "proxy", "a hook panicked");
            Err(ErrorCode::ProxyError.into())
        })?,
        () = tokio::time::sleep(caller.shared.options.get().proxy_timeout.get()) => {
            return Err(ErrorCode::ProxyTimeout.into());
        }
        () = ended.cancelled() => return Err(ErrorCode::ConnectionLost.into()),
    };
    check_rights(sender)?;
    let target = id.and_then(|id| starlings.get(id));
    target.ok_or_else(|| MethodError::of(ErrorCode::ProxyForbidden, "Invalid proxy target returned"))
}

fn check_rights(sender: &ProxySender) -> Result<(), MethodError> {
    let text = "The sender has lost rights while the message waited";
    sender.has_its_rights().then_some(()).ok_or_else(|| MethodError::of(ErrorCode::ProxyForbidden, text))
}

/// The `peer` field of a forwarded message: the sender, and the field as the sender wrote it.
fn nested_peer(source: StarlingId, peer: &Value) -> Value {
    json!({ "source": source.to_string(), "_peer": peer })
}
