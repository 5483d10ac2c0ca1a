//! Calls methods for HTTP requests, through the same dispatch as WebSocket calls.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use actix_web::{HttpMessage, HttpRequest};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use super::http_peer::{HttpPeer, ProgressSender};
use super::read_barrier::ONLY_READS;
use super::state::GatewayState;
use super::{authentication, observe};
use crate::api::MethodRequest;
use base::StarlingId;
use cluster::ForwardingNode;
use identity::Principal;
use protocol::{Codec, ErrorCode, Payload, Raw, RequestId};
use session::DrainPhase;
use session::dispatch::{
    Call, CallRejected, Extensions, MethodError, MethodResult, Peer, RateLimitStatus, SessionData, Starling,
    Transport,
};

/// How often the permissions of a waiting caller are checked again.
const PERMISSION_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The authenticated sender of an HTTP request, which calls a method.
#[derive(Debug)]
pub(super) struct MethodCaller<'a> {
    gateway: &'a GatewayState,
    transport: Transport,
    id: RequestId,
    address: Option<IpAddr>,
    /// The id of the follower that forwards the request.
    via: Option<u64>,
    principal: Arc<Principal>,
    /// Whether rate limits apply.
    limited: bool,
}

/// The result of a method, and the state of the rate limit.
#[derive(Debug)]
pub(super) struct CallOutcome {
    result: Result<Option<Payload>, MethodError>,
    pub(super) left: Option<RateLimitStatus>,
}

impl CallOutcome {
    /// Decodes the answer. One without data is null.
    pub(super) fn read<A: DeserializeOwned>(self) -> Result<A, MethodError> {
        let answer = self.result?;
        let answer = answer.as_ref().map_or(Raw::json("null"), Payload::as_raw);
        // The answer of a service is in the codec of its provider, and `A` may be JSON text.
        let json = answer.translate(Codec::Json);
        json.and_then(|json| protocol::decode_json(json.as_ref())).map_err(|error| {
            tracing::error!(%error, "the answer of a method cannot be read");
            ErrorCode::InternalError.into()
        })
    }
}

impl<'a> MethodCaller<'a> {
    /// Authenticates the sender of a request.
    ///
    /// # Errors
    /// If the server is shutting down, or the credentials are invalid.
    pub(super) fn of(
        gateway: &'a GatewayState,
        request: &HttpRequest,
        transport: Transport,
    ) -> Result<Self, MethodError> {
        if gateway.shared.drain_phase() == DrainPhase::Refusing {
            return Err(ErrorCode::ServerDraining.into());
        }
        Self::authenticate(gateway, request, transport)
    }

    /// As [`MethodCaller::of`], for a REST request that calls only this method. A drain may still
    /// admit it.
    pub(super) fn of_method(
        gateway: &'a GatewayState,
        request: &HttpRequest,
        method: &str,
    ) -> Result<Self, MethodError> {
        match gateway.shared.admits_report(method) {
            true => Self::authenticate(gateway, request, Transport::Rest),
            false => Self::of(gateway, request, Transport::Rest),
        }
    }

    fn authenticate(
        gateway: &'a GatewayState,
        request: &HttpRequest,
        transport: Transport,
    ) -> Result<Self, MethodError> {
        let (query, headers) = (request.query_string(), request.headers());
        let header =
            |name: &str| headers.get(name).map(|value| value.to_str().unwrap_or_default().to_owned());
        let principal = authentication::principal(&gateway.shared, query, &header, true)?;
        if gateway.shared.hooks.connect.is_some() && principal.name().is_none() {
            // The application decides who may connect, and is only asked about WebSockets.
            let text =
                "Anonymous requests over HTTP are not allowed here: send an API key or an access token";
            return Err(MethodError::of(ErrorCode::Unauthenticated, text));
        }
        let address = observe::address_of(request);
        let id = observe::request_id_of(request);
        if let Some(name) = principal.name() {
            let caller = observe::RequestCaller { name: name.to_owned(), user: principal.user() };
            request.extensions_mut().insert(caller);
        }
        Ok(Self {
            gateway,
            transport,
            id,
            address,
            via: follower_of(request),
            principal: Arc::new(principal),
            limited: true,
        })
    }

    /// An anonymous caller, whatever credentials the request has: for methods that issue
    /// credentials.
    ///
    /// # Errors
    /// If the server is shutting down.
    pub(super) fn anonymous(
        gateway: &'a GatewayState,
        request: &HttpRequest,
        transport: Transport,
    ) -> Result<Self, MethodError> {
        if gateway.shared.drain_phase() == DrainPhase::Refusing {
            return Err(ErrorCode::ServerDraining.into());
        }
        let everybody = gateway.shared.accounts.as_ref().map(|accounts| accounts.anonymous());
        let address = observe::address_of(request);
        let (id, principal) = (observe::request_id_of(request), Arc::new(everybody.unwrap_or_default()));
        Ok(Self { gateway, transport, id, address, via: follower_of(request), principal, limited: true })
    }

    /// For further calls of a request that has passed the rate limits.
    pub(super) fn without_limits(self) -> Self {
        Self { limited: false, ..self }
    }

    /// For further calls of a request, whose sender may have lost rights since it arrived.
    ///
    /// # Errors
    /// If its credentials were revoked.
    pub(super) fn revalidated(&self) -> Result<Self, MethodError> {
        let principal = match &self.gateway.shared.accounts {
            Some(accounts) => Arc::new(accounts.revalidate(&self.principal)?),
            None => Arc::clone(&self.principal),
        };
        Ok(Self { principal, ..*self })
    }

    /// The principal as whom the caller has authenticated.
    pub(super) fn principal(&self) -> &Principal {
        &self.principal
    }

    /// Checks that the caller may call a method, before the body is read.
    ///
    /// # Errors
    /// If there is no such method, or the caller may not call it.
    pub(super) fn check(&self, method: &str) -> Result<(), MethodError> {
        let shared = &self.gateway.shared;
        let admitted = match shared.registry.get(method).filter(|method| !method.options().private) {
            Some(known) => known.admits(&self.principal),
            None if self.gateway.read_barrier.is_some() => Err(MethodError::of(
                ErrorCode::MethodNotFound,
                format!("Method {method} not found: {ONLY_READS}"),
            )),
            None => Err(MethodError::of(ErrorCode::MethodNotFound, format!("Method {method} not found"))),
        };
        admitted.inspect_err(|error| shared.metrics.observe_error(error.label()))
    }

    /// Calls a method, and forwards the notifications that it sends while it runs.
    pub(super) async fn call(
        &self,
        method: &str,
        payload: Json,
        progress: Option<ProgressSender>,
    ) -> CallOutcome {
        let shared = &self.gateway.shared;
        let ended = CancellationToken::new();
        // Cancels the call when the client disconnects.
        let _gone = ended.clone().drop_guard();
        let peer = Arc::new(HttpPeer {
            id: StarlingId::generate(),
            transport: self.transport,
            address: self.address,
            via: self.via.map(|follower| (follower, self.gateway.http.clone())),
            principal: Arc::clone(&self.principal),
            left: Mutex::default(),
            shared: Arc::clone(shared),
            extensions: Extensions::default(),
            data: SessionData::new(shared.session_options.data_bytes_max.0),
            progress,
            ended,
        });
        let result = self.dispatch(&peer, method, payload).await;
        let left = *peer.left.lock();
        CallOutcome { result, left }
    }

    /// Completes when the caller may no longer receive the response: its login has ended, or its
    /// permissions were revoked.
    async fn access_revoked(&self, method: &str) -> MethodError {
        if self.gateway.shared.accounts.is_none() {
            return std::future::pending().await;
        }
        loop {
            tokio::time::sleep(PERMISSION_CHECK_INTERVAL).await;
            let still_may = self.revalidated().and_then(|Self { principal, .. }| {
                let needed = self.gateway.shared.registry.get(method);
                needed.map_or(Ok(()), |method| method.admits(&principal))
            });
            if let Err(error) = still_may {
                return error;
            }
        }
    }

    /// Admits a call. The rate limits of a read replica are those of the leader.
    async fn admit(&self, peer: &Arc<HttpPeer>, method: &str) -> Result<Call, MethodError> {
        let (shared, starling) = (&self.gateway.shared, Starling::new(Arc::clone(peer) as Arc<dyn Peer>));
        let admitted = match &self.gateway.read_barrier {
            _ if !self.limited => Call::admit_private(&starling, self.id, method),
            None => Call::admit(&starling, self.id, method),
            Some(barrier) => {
                let charge = shared.registry.limits().charge_of_call(method, &starling);
                let left = barrier.take_tokens(charge).await.and_then(|taken| Ok(taken?));
                *peer.left.lock() = left.inspect_err(|error| shared.metrics.observe_error(error.label()))?;
                // A replica has no private methods.
                Call::admit_private(&starling, self.id, method)
            }
        };
        admitted.map_err(|CallRejected(error)| error)
    }

    async fn dispatch(
        &self,
        peer: &Arc<HttpPeer>,
        method: &str,
        payload: Json,
    ) -> Result<Option<Payload>, MethodError> {
        let shared = &self.gateway.shared;
        // null stands for no payload, as over a WebSocket. Only the text is kept during the call.
        let payload = Some(payload).filter(|payload| !payload.is_null()).map(|parsed| Payload::json(&parsed));
        let payload = payload.transpose().map_err(|error| MethodError::invalid([error]))?;
        let call = self.admit(peer, method).await?;
        // Graceful shutdown waits for requests in flight.
        let _counted = shared.in_flight.track();
        let (answer, answered) = oneshot::channel::<MethodResult>();
        // If the client has disconnected, the result is dropped.
        call.run(payload.as_ref().map(Payload::as_raw), |result, context| {
            drop(answer.send(result));
            context.mark_sent();
        });
        let reply = tokio::select! {
            biased;
            answer = answered => answer.unwrap_or_else(|_| Err(ErrorCode::InternalError.into()))?,
            // Such as a change of the password, which ends the login of its caller and returns a
            // new one.
            error = self.access_revoked(method), if !method.starts_with("auth:") => return Err(error),
        };
        Ok(reply.into_payload())
    }
}

/// Checks that a request below `/api` may call its method, before its body is read.
///
/// # Errors
/// If the server is shutting down, or the caller may not call the method.
pub(super) fn check(gateway: &GatewayState, request: &HttpRequest, method: &str) -> Result<(), MethodError> {
    MethodCaller::of(gateway, request, Transport::Demo)?.check(method)
}

/// Calls a method for a request below `/api`.
///
/// # Errors
/// If the caller is refused, or the method fails.
pub(super) async fn call<A: DeserializeOwned>(
    gateway: &GatewayState,
    http: &HttpRequest,
    request: MethodRequest<A>,
) -> Result<A, MethodError> {
    MethodCaller::of(gateway, http, Transport::Demo)?.call(request.method, request.payload, None).await.read()
}

/// The id of the follower that forwards a request.
pub(super) fn follower_of(request: &HttpRequest) -> Option<u64> {
    request.conn_data::<ForwardingNode>().map(|node| node.id)
}
