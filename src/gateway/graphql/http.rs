//! GraphQL over HTTP: requests by GET and POST, several at once, and subscriptions as server-sent
//! events.

use std::cell::Cell;
use std::convert::Infallible;
use std::rc::Rc;

use actix_web::http::header::{ACCEPT, CACHE_CONTROL, CONTENT_TYPE};
use actix_web::http::{Method, StatusCode};
use actix_web::web::{Bytes, Data, Payload, Query};
use actix_web::{HttpRequest, HttpResponse};
use futures_util::{FutureExt, StreamExt, stream};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use super::answer::{AnswerFormat, execute};
use super::page;
use crate::gateway::event_source::EVENTS;
use crate::gateway::observe::address_of;
use crate::gateway::payload::{self, PayloadReadError};
use crate::gateway::rest::{QUIET, begin_long_poll, disconnected};
use crate::gateway::state::GatewayState;
use crate::gateway::{other_protocol, validators};
use ::graphql::{
    BatchRequest, Request, RequestMemoryError, Response, Schema, may_mutate, prepare, prepare_batch,
};
use base::TimeSlice;
use protocol::CloseCode;
use session::dispatch::MethodError;
use session::{Caller, SessionCaller};

/// The longest body.
const BODY_BYTES_MAX: usize = 1 << 20;

/// A request in the query of a URL: objects are texts there.
#[derive(Deserialize)]
struct RequestQuery {
    query: Option<String>,
    #[serde(rename = "operationName")]
    operation_name: Option<String>,
    variables: Option<String>,
    extensions: Option<String>,
}

/// The response to one request of a batch.
#[derive(Serialize)]
#[serde(untagged)]
enum BatchEntry {
    Executed(Response),
    Refused(serde_json::Value),
}

/// `/graphql`.
pub(super) async fn answer(request: HttpRequest, body: Payload, gateway: Data<GatewayState>) -> HttpResponse {
    let format = AnswerFormat::of(request.headers());
    let weight = |kind| validators::weight(request.headers(), ACCEPT, kind).unwrap_or(0.0);
    let is_page =
        weight("text/html") > weight("application/json") && !request.query_string().contains("query=");
    let read = match *request.method() {
        Method::GET | Method::HEAD if is_page => return page::page(),
        Method::GET => from_query(request.query_string()),
        Method::POST => from_body(&request, body).await,
        _ => Err((StatusCode::METHOD_NOT_ALLOWED, "use GET or POST".to_owned())),
    };
    let Some(schema) = gateway.graphql.schema(&gateway.shared.registry) else {
        return format.refuse(StatusCode::SERVICE_UNAVAILABLE, "there is no schema: the log says why");
    };
    let limit = gateway.graphql.options.batch_max;
    match read.and_then(|requests| admit(&gateway, &request, requests)) {
        Err((status, text)) => format.refuse(status, &text),
        Ok(BatchRequest::Single(asked))
            if weight(EVENTS) > 0.0 && weight(EVENTS) >= weight("application/json") =>
        {
            events(&gateway, &request, schema, asked).await
        }
        Ok(BatchRequest::Single(asked)) => match execute(&gateway, &request, schema, asked).await {
            Ok(response) => format.response(&response),
            Err(error) => refused(format, &error),
        },
        Ok(BatchRequest::Batch(all)) if all.len() > limit => {
            let text = format!("a batch has at most {limit} requests, not {}", all.len());
            format.refuse(StatusCode::BAD_REQUEST, &text)
        }
        Ok(BatchRequest::Batch(all)) => {
            let (mut responses, mut slice) = (Vec::with_capacity(all.len()), TimeSlice::begin());
            for asked in all {
                slice.yield_if_used().await;
                match execute(&gateway, &request, schema, asked).await {
                    Ok(response) => responses.push(BatchEntry::Executed(response)),
                    Err(error) if responses.is_empty() => return refused(format, &error),
                    // A refusal of the whole batch would say that none of it has run.
                    Err(error) => responses.push(BatchEntry::Refused(refusal_body(&error))),
                }
            }
            format.write(StatusCode::OK, &responses)
        }
    }
}

/// The sender may not ask anything.
fn refused(format: AnswerFormat, error: &MethodError) -> HttpResponse {
    let known = protocol::ErrorCode::named(error.code());
    let status = known.and_then(|code| StatusCode::from_u16(code.http_status()).ok());
    format.write(status.unwrap_or(StatusCode::BAD_REQUEST), &refusal_body(error))
}

fn refusal_body(error: &MethodError) -> serde_json::Value {
    serde_json::json!({ "errors": [{ "message": error.message(), "extensions": { "code": error.code() } }] })
}

type Read = Result<BatchRequest, (StatusCode, String)>;

fn invalid(text: impl ToString) -> (StatusCode, String) {
    (StatusCode::BAD_REQUEST, text.to_string())
}

fn from_query(query: &str) -> Read {
    let read = Query::<RequestQuery>::from_query(query).map_err(invalid)?.into_inner();
    let object = |name: &str, text: Option<String>| {
        let object = text.filter(|text| !text.is_empty()).map(|text| protocol::parse_json(&text)).transpose();
        object.map_err(|error| invalid(format!("{name}: {error}")))
    };
    let mut request = Request::new(read.query.unwrap_or_default());
    request.operation_name = read.operation_name.filter(|name| !name.is_empty());
    if let Some(variables) = object("variables", read.variables)? {
        request.variables = serde_json::from_value(variables).map_err(invalid)?;
    }
    if let Some(extensions) = object("extensions", read.extensions)? {
        request.extensions = serde_json::from_value(extensions).map_err(invalid)?;
    }
    // Checked first: not every query is safe to parse.
    let checked = check(BatchRequest::Single(request))?;
    // What changes something must not come from a link.
    if checked.iter().any(|it| may_mutate(&it.query, None)) {
        return Err((StatusCode::METHOD_NOT_ALLOWED, "mutations need POST".to_owned()));
    }
    Ok(checked)
}

async fn from_body(request: &HttpRequest, body: Payload) -> Read {
    let kind = request.headers().get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
    // A page of another site may send other types without being asked.
    if !kind.split(';').next().unwrap_or_default().trim().eq_ignore_ascii_case("application/json") {
        return Err((
            StatusCode::UNSUPPORTED_MEDIA_TYPE,
            "the content type must be application/json".to_owned(),
        ));
    }
    let body = payload::read(request, body, BODY_BYTES_MAX).await.map_err(body_error)?;
    let json: serde_json::Value = protocol::parse_json(&body).map_err(invalid)?;
    check(serde_json::from_value(json).map_err(|_| {
        invalid("the body must be {query, operationName?, variables?, extensions?}, or a list of them")
    })?)
}

fn body_error(error: PayloadReadError) -> (StatusCode, String) {
    match error {
        PayloadReadError::TooLong => {
            (StatusCode::PAYLOAD_TOO_LARGE, format!("a request has at most {BODY_BYTES_MAX} bytes"))
        }
        PayloadReadError::TimedOut => {
            (StatusCode::REQUEST_TIMEOUT, "the body did not arrive in time".to_owned())
        }
        PayloadReadError::MemoryFull => {
            (StatusCode::SERVICE_UNAVAILABLE, "too many requests are in flight".to_owned())
        }
        PayloadReadError::Broken(error) => invalid(error),
    }
}

/// Each request needs a query, or the hash of one.
fn check(requests: BatchRequest) -> Read {
    let is_complete =
        |it: &Request| !it.query.trim().is_empty() || it.extensions.contains_key("persistedQuery");
    if !requests.iter().all(is_complete) {
        return Err(invalid("query is missing"));
    }
    Ok(match requests {
        BatchRequest::Single(request) => BatchRequest::Single(prepare(request).map_err(invalid)?),
        BatchRequest::Batch(all) => BatchRequest::Batch(prepare_batch(all).map_err(invalid)?),
    })
}

fn admit(gateway: &GatewayState, http: &HttpRequest, mut requests: BatchRequest) -> Read {
    match gateway.graphql.requests.admit(&mut requests, address_of(http)) {
        Ok(()) => Ok(requests),
        Err(error @ RequestMemoryError::Busy) => Err((StatusCode::SERVICE_UNAVAILABLE, error.to_string())),
        Err(error @ RequestMemoryError::TooLarge) => Err((StatusCode::PAYLOAD_TOO_LARGE, error.to_string())),
    }
}

/// Streams the results of a subscription: `next` for each, `complete` at the end.
async fn events(
    gateway: &GatewayState,
    http: &HttpRequest,
    schema: &Schema,
    request: Request,
) -> HttpResponse {
    let long_poll = match begin_long_poll(http) {
        Ok(long_poll) => long_poll,
        Err(text) => return AnswerFormat::Json.refuse(StatusCode::SERVICE_UNAVAILABLE, text),
    };
    let connection = match other_protocol::open_stream_session(gateway, http).await {
        Ok(connection) => connection,
        Err(refused) => {
            let refused = refused.count(gateway);
            return AnswerFormat::Json.refuse(refused.status, &refused.text);
        }
    };
    let (caller, commands) = Caller::new();
    // A client repeats an operation that gets no `complete`, which is unsafe for a mutation.
    let may_repeat = !may_mutate(&request.query, request.operation_name.as_deref());
    let results = schema.execute_stream(request.data(caller).data(connection.charge(0)));
    let serving = match may_repeat {
        true => other_protocol::serve_stream(http, connection, commands).left_future(),
        false => SessionCaller::run(connection, commands).right_future(),
    };
    let restarts = Rc::new(Cell::new(false));
    let restart = Rc::clone(&restarts);
    actix_rt::spawn(async move {
        let codes = [CloseCode::Restart.code(), CloseCode::TryAgainLater.code()];
        restart.set(serving.await.is_some_and(|end| codes.contains(&end.code)));
    });
    let results = results.map(move |result| {
        let is_interrupted = may_repeat && restarts.get() && ::graphql::has_lost_session(&result);
        let result = serde_json::to_string(&result).unwrap_or_default();
        (!is_interrupted).then(|| format!("event: next\ndata: {result}\n\n"))
    });
    let body = stream::unfold((Some(results), long_poll), async |(results, long_poll)| {
        let mut results = results?;
        let (text, results) = match timeout(QUIET, results.next()).await {
            Ok(Some(result)) => (result?, Some(results)),
            Ok(None) => ("event: complete\ndata:\n\n".to_owned(), None),
            // Tells proxies that the connection lives.
            Err(_) => (":\n\n".to_owned(), Some(results)),
        };
        Some((Ok::<_, Infallible>(Bytes::from(text)), (results, long_poll)))
    });
    let client = http.clone();
    let body = body.take_until(async move { disconnected(&client).await });
    HttpResponse::Ok()
        .insert_header((CONTENT_TYPE, EVENTS))
        .insert_header((CACHE_CONTROL, "no-store"))
        .insert_header(("x-accel-buffering", "no"))
        .streaming(body)
}

/// `/graphql/schema.graphql`: the schema as text, for tools that generate code.
pub(super) async fn definitions(gateway: Data<GatewayState>) -> HttpResponse {
    let schema =
        gateway.graphql.schema(&gateway.shared.registry).filter(|_| gateway.graphql.options.introspection);
    match schema {
        Some(schema) => HttpResponse::Ok().content_type("text/plain; charset=utf-8").body(schema.sdl()),
        None => HttpResponse::NotFound().finish(),
    }
}
