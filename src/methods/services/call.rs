//! One call of a method that clients provide.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use serde_json::json;
use tokio::time::{Instant, sleep, timeout};

use super::service::{Provider, ProviderSlot, Service, Unavailable};
use super::waiting::WaitingCall;
use crate::api::ProvidedMethod;
use base::StarlingId;
use protocol::{ErrorCode, MethodName, Payload};
use session::dispatch::{CallError, Context, MethodError, PeerCall, Reply, SendError, Starling};

/// How long a provider may be disconnected before it counts as lost.
const GRACE: Duration = Duration::from_secs(2);

/// Providers that a call is tried on.
const ATTEMPTS_MAX: usize = 3;

/// How often a waiting call looks for a provider that is connected again.
const LOOK: Duration = Duration::from_millis(100);

pub(super) async fn run(
    service: Arc<Service>,
    method: Arc<ProvidedMethod>,
    ctx: Context,
    payload: Option<Payload>,
) -> Result<Reply, MethodError> {
    if let Some(payload) = &payload {
        // A provider that cannot read it could not answer either.
        let checked = payload.as_raw().check_readable();
        checked.map_err(|error| MethodError::invalid([format!("payload: {error}")]))?;
    }
    let (mut tried, mut may_have_run) = (Vec::new(), false);
    let bytes = payload.as_ref().map_or(0, Payload::len);
    while tried.len() < ATTEMPTS_MAX {
        let mut slot =
            match ctx.unless_draining(free_slot(&service, &method, &ctx, &tried, bytes)).await.flatten() {
                Ok(slot) => slot,
                Err(_) if may_have_run => break,
                Err(error) => return Err(error),
            };
        let provider = &Arc::clone(&slot.provider);
        let observer = TimeoutObserver { provider, ctx: &ctx };
        let mut calling = pin!(call(&method, provider, &ctx, payload.clone()));
        // The first poll puts the call into the outbox of the provider.
        let answer = poll_fn(|cx| (calling.as_mut().poll(cx), slot.end_reservation()).0).await;
        drop(observer);
        match answer {
            // It may be a long poll, and the caller loses nothing by asking again.
            Ok(answer) if method.idempotent => return ctx.recheck_permission().map(|()| Reply::raw(answer)),
            Ok(answer) => return Ok(Reply::raw(answer)),
            // It has stopped to provide the method at this moment.
            Err(CallError::Failed(error)) if is_unknown(&error, &method.name) => {}
            // With `SERVER_DRAINING`, the caller would send it again as one that has not run.
            Err(CallError::Failed(error)) if error.code() != ErrorCode::ServerDraining.as_str() => {
                return Err(error);
            }
            Err(CallError::Timeout(_)) => return Err(ErrorCode::RequestTimeout.into()),
            // It does not fit the codec of the provider.
            Err(CallError::Send(error @ (SendError::Payload(_) | SendError::Encode(_)))) => {
                return Err(MethodError::invalid([format!("payload: {error}")]));
            }
            // What was not sent has done nothing.
            Err(CallError::Send(_)) => {}
            Err(CallError::Lost | CallError::Failed(_)) => {
                may_have_run = true;
                if !method.idempotent {
                    break;
                }
            }
        }
        let provider = provider.starling.id();
        tracing::debug!(method = ctx.method(), %provider, "a provider has not taken a call");
        tried.push(provider);
    }
    match may_have_run {
        // A provider had the call and is gone: nobody knows what it has done.
        true => Err(ErrorCode::RequestInterrupted.into()),
        false => Err(nobody(&ctx)),
    }
}

/// Notes whether a provider has answered in time, also if the call ends at that very moment.
struct TimeoutObserver<'a> {
    provider: &'a Provider,
    ctx: &'a Context,
}

impl Drop for TimeoutObserver<'_> {
    fn drop(&mut self) {
        self.provider.hung.store(self.ctx.remaining().is_zero(), Ordering::Relaxed);
    }
}

/// Whether a client says that it does not have this method.
fn is_unknown(error: &MethodError, method: &str) -> bool {
    error.code() == ErrorCode::MethodNotFound.as_str()
        && error.message() == format!("Method {method} not found")
}

fn nobody(ctx: &Context) -> MethodError {
    MethodError::of(ErrorCode::MethodNotFound, format!("No provider is registered for {}", ctx.method()))
}

/// Waits for a free slot, as long as the caller does.
async fn free_slot(
    service: &Arc<Service>,
    admitted_as: &Arc<ProvidedMethod>,
    ctx: &Context,
    tried: &[StarlingId],
    bytes: usize,
) -> Result<ProviderSlot, MethodError> {
    let busy = || MethodError::from(ErrorCode::MethodBusy);
    let (mut waiting, mut disconnected_since) = (None, None);
    // Kept across iterations, so that the call keeps its place among the callers.
    let mut changed = pin!(service.changed.notified());
    loop {
        if waiting.as_ref().is_some_and(WaitingCall::has_turn) {
            // From here on, no change is missed.
            changed.as_mut().enable();
        }
        if waiting.is_some() || !tried.is_empty() {
            ctx.recheck_permission()?;
        }
        match service.take(ctx.starling().id(), tried, bytes) {
            Ok(_) if !service.has_rules_of(admitted_as) => {
                return Err(busy().with_message(format!("{} has changed; call it again", ctx.method())));
            }
            Ok(slot) => return Ok(slot),
            Err(Unavailable::Nobody) => return Err(nobody(ctx)),
            Err(Unavailable::Disconnected)
                if disconnected_since.get_or_insert_with(Instant::now).elapsed() > GRACE =>
            {
                return Err(
                    busy().with_message(format!("The providers of {} are disconnected", ctx.method()))
                );
            }
            Err(_) if ctx.remaining().is_zero() => return Err(busy()),
            Err(Unavailable::Busy | Unavailable::Expected) => disconnected_since = None,
            Err(Unavailable::Disconnected) => {}
        }
        let call = match &mut waiting {
            Some(call) => call,
            None => waiting.insert(service.waiting.add(ctx.client_key()).ok_or_else(busy)?),
        };
        let next_change = async {
            changed.as_mut().await;
            changed.set(service.changed.notified());
        };
        // A provider that is connected again tells nobody.
        tokio::select! {
            biased;
            _ = ctx.cancelled() => return Err(busy()),
            _ = timeout(ctx.remaining().min(LOOK), call.wait(next_change)) => {}
        }
    }
}

/// Passes a call to a provider, with who calls, and its notifications back.
async fn call(
    method: &ProvidedMethod,
    provider: &Provider,
    ctx: &Context,
    payload: Option<Payload>,
) -> Result<Option<Payload>, CallError> {
    let principal = ctx.principal();
    let roles = principal.account().map(|account| account.roles.to_vec()).unwrap_or_default();
    let caller = json!({
        "session": ctx.starling().id(),
        "name": principal.name(),
        "user": principal.subject(),
        "roles": roles,
        "timeoutMs": ctx.remaining().as_millis() as u64,
    });
    let back = ctx.clone();
    let request = PeerCall {
        method: MethodName::new(&method.name).map_err(SendError::from)?,
        payload,
        timeout: ctx.remaining(),
        caller: Payload::json(&caller).ok(),
        listener: Some(Box::new(move |topic, data| {
            if !may_notify(&back, topic) {
                return tracing::debug!(
                    method = back.method(),
                    topic,
                    "a provider has used a reserved topic"
                );
            }
            // The caller may have gone.
            let _ = back.forward(topic, data);
        })),
        at_most_once: !method.idempotent,
    };
    let starling = &provider.starling;
    tokio::select! {
        answer = starling.call(request) => answer,
        () = lost(starling) => Err(CallError::Lost),
    }
}

/// A provider speaks for the namespace of its method, also if that has topics with access rules.
fn may_notify(ctx: &Context, topic: &str) -> bool {
    let server = ctx.starling().server();
    let is_its_own = topic.split(':').next() == ctx.method().split(':').next();
    (is_its_own && server.hub.namespace(topic).is_some()) || !server.is_reserved_topic(topic)
}

/// Completes when a provider has been disconnected for some time.
async fn lost(starling: &Starling) {
    let mut connected = starling.presence();
    loop {
        while *connected.borrow_and_update() {
            if connected.changed().await.is_err() {
                return;
            }
        }
        tokio::select! {
            () = sleep(GRACE) => return,
            changed = connected.changed() => if changed.is_err() { return },
        }
    }
}
