//! Idempotency: the request id is the idempotency key, so a duplicate request does not run again.
//!
//! Repeats are recognized by the request id and a checksum. Where sessions are persisted, the
//! request is on the disk before it runs, and its answer before it is sent.

use std::sync::Arc;

use super::inbound::InboundMessages;
use super::recovery::SessionStorageError;
use super::responses::InFlightRequest;
use super::session::RequestStatus;
use crate::dispatch::{Call, Context, MethodError, MethodOptions, MethodResult, Peer};
use protocol::{ErrorCode, Raw, Request, RequestId};

/// A request whose repeats must not run again.
#[derive(Clone, Copy, Debug)]
pub(super) struct IdempotentCall {
    pub(super) id: RequestId,
    /// A checksum of method and payload.
    sum: u32,
    /// Its answer must not be written to the disk.
    secret: bool,
    /// Its answer is sent only once it is on the disk.
    durable: bool,
}

impl InboundMessages {
    /// Whether a repeat of the request must not run again: its peer can resume the session and
    /// repeat it, and the method is not idempotent. One that is unknown may have existed when the
    /// request ran.
    pub(super) fn needs_deduplication(&self, request: &Request<'_>) -> bool {
        self.session.is_resumable()
            && request.peer.is_none()
            && !self.has_option(request, |options| options.idempotent)
    }

    /// Whether the request is also persisted before it runs.
    pub(super) fn needs_write_ahead(&self, request: &Request<'_>) -> bool {
        self.session.is_persisted() && self.needs_deduplication(request) && self.has_option(request, |_| true)
    }

    /// Whether the method of a request exists, and has an option.
    pub(super) fn has_option(&self, request: &Request<'_>, option: impl Fn(&MethodOptions) -> bool) -> bool {
        let registry = &self.session.shared.registry;
        registry.id_of(&request.method).is_some_and(|id| option(registry.method(&id).options()))
    }

    /// Looks the request up in the request log. `None` if it is a repeat: then it is answered here,
    /// or by the call that is still running.
    pub(super) fn begin_idempotent(&self, request: &Request<'_>) -> Option<IdempotentCall> {
        let (session, id) = (&self.session, request.id);
        let payload = request.payload.map_or(&b""[..], |payload| payload.bytes);
        let sum = crc32c::crc32c_append(crc32c::crc32c(request.method.as_bytes()), payload);
        match session.begin_call(id, sum) {
            RequestStatus::New => {
                let secret = self.has_option(request, |options| options.secret_answer);
                return Some(IdempotentCall { id, sum, secret, durable: session.is_persisted() });
            }
            // The running call answers it.
            RequestStatus::Running => {}
            RequestStatus::Answered(answer) => self.respond_in_turn(move |it| it.send_response(&answer)),
            RequestStatus::Forgotten => self.reject(id, ErrorCode::RequestInterrupted.into()),
            RequestStatus::IdConflict => {
                let text = "Another call of this session has the same request id";
                self.reject(id, MethodError::of(ErrorCode::Conflict, text));
            }
        }
        None
    }

    /// Runs a call that is no repeat.
    pub(super) fn run_once(
        &self,
        call: Call,
        payload: Option<Raw<'_>>,
        in_flight: InFlightRequest,
        idempotent: IdempotentCall,
    ) {
        let IdempotentCall { id, sum, secret, durable } = idempotent;
        if !durable {
            return call.run(payload, move |answer, context| {
                let session = &in_flight.session;
                let message = session.encode_response(&id, answer);
                session.end_call(&id, &message);
                match secret {
                    true => session.send_withheld_response(&message),
                    false => session.send_response(&message),
                }
                context.mark_sent();
            });
        }
        let (payload, slot, sequencer) =
            (payload.map(Raw::to_owned), self.sequencer.reserve(), self.sequencer.clone());
        let link = Arc::clone(&self.link);
        actix_rt::spawn(async move {
            let persisted = in_flight.session.persist_call((id, sum), None).await;
            let start = Box::new(move || match persisted {
                Ok(()) if !in_flight.session.admits_queued() => {}
                Ok(()) => call.run_delayed(payload.as_ref().map(|it| it.as_raw()), move |answer, context| {
                    actix_rt::spawn(persist_and_respond(in_flight, idempotent, answer, context.clone()));
                }),
                Err(error) => {
                    in_flight.session.undo_call(&id);
                    if in_flight.session.has_unsaved_effects() {
                        in_flight.session.close_if_tenure_over();
                    }
                    in_flight.session.reject_request(&id, not_persisted(error));
                }
            });
            sequencer.mark_ready(slot, start, &link).await;
        });
    }
}

/// The error of a request that has not run because it could not be persisted.
fn not_persisted(error: SessionStorageError) -> MethodError {
    match error {
        SessionStorageError::Unavailable => ErrorCode::StoreUnavailable.into(),
        SessionStorageError::Refused => MethodError::of(
            ErrorCode::StoreUnavailable,
            "The request cannot be stored: the store or its disk is full, or sessions have reached their quota",
        ),
    }
}

/// Persists the answer, with all that the call has sent to others, and then sends it.
async fn persist_and_respond(
    in_flight: InFlightRequest,
    idempotent: IdempotentCall,
    answer: MethodResult,
    context: Context,
) {
    let (session, IdempotentCall { id, sum, secret, .. }) = (&in_flight.session, idempotent);
    let message = session.encode_response(&id, answer);
    // The request may have been queued before an earlier notification was handled.
    if session.has_unsaved_effects() {
        session.wait_for_forwards().await;
    }
    // Of a secret answer only its existence is stored: a repeat after a restart gets an error.
    let persisted = session.persist_call((id, sum), (!secret).then(|| message.as_slice().into())).await;
    session.end_call(&id, &message);
    if persisted.is_err() && !session.close_if_tenure_over() {
        // The call has run: the caller gets its answer all the same, and the log the failure.
        tracing::warn!(starling = %session.id(), request_id = %id, "an answer could not be persisted");
    }
    match secret {
        true => session.send_withheld_response(&message),
        false => session.send_response(&message),
    }
    context.mark_sent();
}
