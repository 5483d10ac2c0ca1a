//! Executes requests, and writes what comes of them.

use actix_web::http::StatusCode;
use actix_web::http::header::{ACCEPT, ALLOW, CACHE_CONTROL, CONTENT_TYPE, HeaderMap};
use actix_web::{HttpRequest, HttpResponse};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use serde::Serialize;
use serde_json::{Value as Json, json};
use tokio::sync::oneshot;

use crate::gateway::caller::MethodCaller;
use crate::gateway::state::GatewayState;
use crate::gateway::validators;
use ::graphql::{Request, Response, Schema};
use session::dispatch::{MethodError, Transport};
use session::{Caller, CallerAnswer, CallerCommand, MemoryCharge, MethodFailure};

const JSON: &str = "application/json";
const GRAPHQL: &str = "application/graphql-response+json";

/// The content type of a response, by what the client accepts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum AnswerFormat {
    /// Errors have the status 200, as clients of older servers expect.
    Json,
    /// The status says whether the request could be executed.
    GraphQl,
}

impl AnswerFormat {
    pub(super) fn of(headers: &HeaderMap) -> Self {
        let weight = |kind| validators::weight(headers, ACCEPT, kind).unwrap_or(0.0);
        let names_it = headers.get_all(ACCEPT).any(|it| it.to_str().is_ok_and(|it| it.contains(GRAPHQL)));
        if names_it && weight(GRAPHQL) >= weight(JSON) { Self::GraphQl } else { Self::Json }
    }

    /// Writes the response to one request.
    pub(super) fn response(self, response: &Response) -> HttpResponse {
        match ::graphql::is_executed(response) {
            true => self.write(StatusCode::OK, response),
            false => {
                let status = if self == Self::GraphQl { StatusCode::BAD_REQUEST } else { StatusCode::OK };
                self.write(status, &json!({ "errors": response.errors }))
            }
        }
    }

    pub(super) fn write(self, status: StatusCode, body: &impl Serialize) -> HttpResponse {
        let kind = if self == Self::GraphQl { GRAPHQL } else { JSON };
        let body = serde_json::to_string(body).unwrap_or_default();
        HttpResponse::build(status)
            .insert_header((CONTENT_TYPE, format!("{kind}; charset=utf-8")))
            .insert_header((CACHE_CONTROL, "no-store"))
            .body(body)
    }

    /// Refuses a request that is none.
    pub(super) fn refuse(self, status: StatusCode, text: &str) -> HttpResponse {
        let mut response = self.write(status, &json!({ "errors": [{ "message": text }] }));
        if status == StatusCode::METHOD_NOT_ALLOWED {
            response.headers_mut().insert(ALLOW, actix_web::http::header::HeaderValue::from_static("POST"));
        }
        response
    }
}

/// Executes a request. Its fields call methods as the sender of the HTTP request.
pub(super) async fn execute(
    gateway: &GatewayState,
    http: &HttpRequest,
    schema: &Schema,
    request: Request,
) -> Result<Response, MethodError> {
    let sender = MethodCaller::of(gateway, http, Transport::Rest)?;
    let (caller, mut commands) = Caller::new();
    let executing = schema.execute(request.data(caller));
    tokio::pin!(executing);
    let mut calls = FuturesUnordered::new();
    loop {
        tokio::select! {
            response = &mut executing => return Ok(response),
            Some(command) = commands.recv() => {
                if let CallerCommand::Call { method, payload, answer } = command {
                    calls.push(call(&sender, method, payload, answer));
                }
            }
            Some(()) = calls.next() => {}
        }
    }
}

async fn call(
    sender: &MethodCaller<'_>,
    method: String,
    payload: Option<Json>,
    answer: oneshot::Sender<(CallerAnswer, MemoryCharge)>,
) {
    let result = match sender.revalidated() {
        Ok(sender) => sender.call(&method, payload.unwrap_or_default(), None).await.read(),
        Err(revoked) => Err(revoked),
    };
    // The request may have failed meanwhile.
    let _ = answer.send((result.map_err(|error| call_error(&error)), MemoryCharge::default()));
}

/// The error of a method, for the fields that have called it.
fn call_error(error: &MethodError) -> MethodFailure {
    let details = error.as_failure().details.and_then(|details| details.read().ok());
    MethodFailure { code: error.code().to_owned(), message: error.message().to_owned(), details }
}
