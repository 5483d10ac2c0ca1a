//! Connects the routes of the REST API with methods.

use std::future::{Ready, ready};
use std::sync::Arc;

use actix_web::dev::Payload;
use actix_web::http::StatusCode;
use actix_web::web::Data;
use actix_web::{FromRequest, HttpMessage, HttpRequest};
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

use super::answer::{RestError, RestResult, bare};
use super::rest_shape::RestShape;
use crate::api::{self, MethodRequest};
use crate::gateway::caller::{CallOutcome, MethodCaller};
use crate::gateway::http_connections::{ActiveRequest, HttpConnection};
use crate::gateway::http_peer::ProgressSender;
use crate::gateway::observe::LongPoll;
use crate::gateway::state::GatewayState;
use protocol::ErrorCode;
use session::dispatch::{MethodError, Transport};

/// A request, with the state that its handler needs.
#[derive(Clone, Debug)]
pub(super) struct RestRequest {
    pub(super) request: HttpRequest,
    pub(super) gateway: Data<GatewayState>,
}

impl FromRequest for RestRequest {
    type Error = RestError;
    type Future = Ready<Result<Self, RestError>>;

    fn from_request(request: &HttpRequest, _: &mut Payload) -> Self::Future {
        let gateway = request.app_data::<Data<GatewayState>>().cloned();
        let rest = gateway.map(|gateway| Self { request: request.clone(), gateway });
        ready(rest.ok_or_else(|| RestError::of(&ErrorCode::InternalError.into(), false)))
    }
}

/// Counts the connection of a request as waiting, for as long as the result lives.
pub(in crate::gateway) fn begin_long_poll(
    request: &HttpRequest,
) -> Result<Option<ActiveRequest>, &'static str> {
    let Some(socket) = request.conn_data::<Arc<HttpConnection>>() else { return Ok(None) };
    if !socket.begin_long_poll() {
        return Err("too many requests are waiting: see gateway.http_waiting_max");
    }
    request.extensions_mut().insert(LongPoll);
    Ok(Some(socket.begin()))
}

/// Completes when the client of a request has closed its side.
pub(in crate::gateway) async fn disconnected(request: &HttpRequest) {
    match request.conn_data::<Arc<HttpConnection>>() {
        Some(socket) => socket.disconnected.cancelled().await,
        None => std::future::pending().await,
    }
}

impl RestRequest {
    /// Calls a method.
    pub(super) async fn call<A: DeserializeOwned>(&self, request: MethodRequest<A>) -> Result<A, RestError> {
        self.call_as(self.caller(request.method)?, request).await
    }

    /// Calls a method, and responds with its answer as a bare object.
    pub(super) async fn forward<A>(&self, request: MethodRequest<A>) -> RestResult {
        Ok(bare(StatusCode::OK, &self.call(request.untyped()).await?))
    }

    /// Calls a method once more for a request that goes on. Its rate limits were checked at its
    /// beginning, its credentials are checked again.
    pub(super) async fn call_again<A: DeserializeOwned>(
        &self,
        request: MethodRequest<A>,
    ) -> Result<A, RestError> {
        self.call_as(self.caller(request.method)?.without_limits(), request).await
    }

    /// Calls a public method without the credentials of the request.
    pub(super) async fn call_anonymously(&self, method: &str, payload: Json) -> Result<Json, RestError> {
        let caller = MethodCaller::anonymous(&self.gateway, &self.request, Transport::Rest);
        let caller = caller.map_err(|error| self.failure(&error, false))?;
        self.answered(caller.call(method, payload, None).await, false)
    }

    /// Calls any method by its name. `progress` gets the notifications that it sends while it runs.
    pub(super) async fn call_by_name<A: DeserializeOwned>(
        &self,
        method: &str,
        payload: Json,
        progress: Option<ProgressSender>,
    ) -> Result<A, RestError> {
        let caller = self.caller(method)?;
        let anonymous = caller.principal().name().is_none();
        self.answered(caller.call(method, payload, progress).await, anonymous)
    }

    /// Calls any method by its name. A call that waits for jobs is a long poll, and ends with its
    /// client, so that they go to other workers.
    pub(super) async fn call_waiting<A: DeserializeOwned>(
        &self,
        method: &str,
        payload: Json,
    ) -> Result<A, RestError> {
        let waits = method == api::JOBS_LEASE.name && payload["waitMs"].as_u64().is_some_and(|ms| ms > 0);
        let _long_poll = if waits { self.begin_long_poll()? } else { None };
        tokio::select! {
            answer = self.call_by_name(method, payload, None) => answer,
            () = self.disconnected(), if waits => Err(RestError::plain(408, "CANCELLED", "the client has disconnected")),
        }
    }

    /// Converts the answer of a method to its REST shape.
    pub(super) fn in_rest_shape(&self, method: &str, answer: Json) -> Json {
        let method = self.gateway.shared.registry.get(method);
        RestShape::of(method.as_ref().and_then(|it| it.options().answer.as_ref()).unwrap_or(&Json::Null))
            .write(answer)
    }

    /// Long polling: counts the connection separately, because its request waits for an event.
    ///
    /// # Errors
    /// If too many requests are waiting already.
    pub(super) fn begin_long_poll(&self) -> Result<Option<ActiveRequest>, RestError> {
        begin_long_poll(&self.request).map_err(|text| RestError::plain(503, "TOO_MANY_CONNECTIONS", text))
    }

    /// Completes when the client has closed its side, so that nobody waits for the result any more.
    pub(super) async fn disconnected(&self) {
        disconnected(&self.request).await;
    }

    async fn call_as<A: DeserializeOwned>(
        &self,
        caller: MethodCaller<'_>,
        request: MethodRequest<A>,
    ) -> Result<A, RestError> {
        let anonymous = caller.principal().name().is_none();
        self.answered(caller.call(request.method, request.payload, None).await, anonymous)
    }

    fn answered<A: DeserializeOwned>(&self, outcome: CallOutcome, anonymous: bool) -> Result<A, RestError> {
        if let Some(left) = outcome.left {
            self.request.extensions_mut().insert(left);
        }
        outcome.read().map_err(|error| self.failure(&error, anonymous))
    }

    /// Checks that the caller may call a method, before the body is read.
    pub(super) fn check(&self, method: &str) -> Result<(), RestError> {
        let caller = self.caller(method)?;
        let anonymous = caller.principal().name().is_none();
        caller.check(method).map_err(|error| self.failure(&error, anonymous))
    }

    /// Checks that the caller has a permission which no method requires.
    pub(super) fn need(&self, permission: &str) -> Result<(), RestError> {
        let caller = MethodCaller::of(&self.gateway, &self.request, Transport::Rest);
        let caller = caller.map_err(|error| self.failure(&error, false))?;
        if caller.principal().has_permission(permission) {
            return Ok(());
        }
        let anonymous = caller.principal().name().is_none();
        Err(self.failure(&MethodError::permission(permission), anonymous))
    }

    fn caller(&self, method: &str) -> Result<MethodCaller<'_>, RestError> {
        MethodCaller::of_method(&self.gateway, &self.request, method)
            .map_err(|error| self.failure(&error, false))
    }

    pub(super) fn failure(&self, error: &MethodError, anonymous: bool) -> RestError {
        RestError::of(error, anonymous)
    }
}
