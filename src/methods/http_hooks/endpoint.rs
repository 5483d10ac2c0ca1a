//! Requests to the application's endpoint, and what its responses mean.

use std::sync::Arc;
use std::time::Instant;

use ::proxy::{HttpCall, HttpCallError, HttpCaller};
use data_encoding::HEXLOWER;
use http::header::{HeaderName, HeaderValue};
use ring::hmac;
use serde::Deserialize;
use serde_json::{Value as Json, json};
use tokio_util::sync::CancellationToken;

use super::HookOptions;
use base::Clock;
use protocol::ErrorCode;
use session::Leadership;
use session::dispatch::MethodError;
use telemetry::{EndedSpan, Span, SpanKind};

const SIGNATURE: HeaderName = HeaderName::from_static("x-helios-signature");

/// The endpoint of the application.
#[derive(Debug)]
pub(super) struct HookEndpoint {
    /// Calls of methods have a circuit breaker of their own: a slow one must not keep clients from
    /// connecting.
    methods: HttpCaller,
    decisions: HttpCaller,
    /// The host that is called, for spans.
    server: String,
    options: HookOptions,
    clock: Clock,
}

/// The body of a response: data, or an error for the client.
#[derive(Deserialize)]
struct Answer {
    #[serde(default)]
    data: Json,
    error: Option<AnswerError>,
}

#[derive(Deserialize)]
struct AnswerError {
    code: String,
    #[serde(default)]
    message: String,
    #[serde(default)]
    details: Json,
}

impl HookEndpoint {
    pub(super) fn new(options: &HookOptions, clock: Clock) -> Result<Self, HttpCallError> {
        let (methods, decisions) = (HttpCaller::new(&options.url)?, HttpCaller::new(&options.url)?);
        let url: Option<http::Uri> = options.url.parse().ok();
        let server = url.and_then(|url| url.host().map(str::to_owned)).unwrap_or_default();
        Ok(Self { methods, decisions, server, options: options.clone(), clock })
    }

    /// Posts an event and returns the data of the response. All events but calls of methods, which
    /// may have done their work, are retried once. A `cancelled` event leaves the queue unsent,
    /// and so does one whose `leadership` is lost: the next leader has answered its caller.
    pub(super) async fn ask(
        &self,
        event: &str,
        caller: &Json,
        mut about: Json,
        cancelled: CancellationToken,
        leadership: Option<Arc<dyn Leadership>>,
    ) -> Result<Json, MethodError> {
        (about["event"], about["caller"]) = (event.into(), caller.clone());
        let body = about.to_string();
        // Parsed, it may take a hundred times the memory of its text.
        drop(about);
        let timeout = self.options.timeout.get();
        let (http, safe) = if event == "method" { (&self.methods, false) } else { (&self.decisions, true) };
        let (span, started) = (Span::begin(telemetry::current_trace()), Instant::now());
        let post = || {
            let leadership = leadership.clone();
            let is_fenced = Box::new(move || leadership.is_some_and(|it| it.is_lost()));
            let (headers, cancelled) = (self.headers(&body, span), cancelled.clone());
            let (client, session) = (client_of(caller), caller["session"].to_string());
            http.post(HttpCall {
                body: body.clone().into(),
                headers,
                timeout,
                client,
                session,
                cancelled,
                is_fenced,
            })
        };
        let mut response = post().await;
        if safe && !matches!(response, Ok((..500, _)) | Err(HttpCallError::Unavailable)) {
            response = post().await;
        }
        let fault = match &response {
            Ok((..500, _)) => None,
            Ok((status, _)) => Some(status.to_string()),
            Err(error) => Some(error.to_string()),
        };
        span.end(fault.as_deref(), || {
            EndedSpan::new(SpanKind::Client, "hook", started.elapsed())
                .with("http.request.method", "POST")
                .with("server.address", self.server.clone())
                .with("helios.hook.event", event.to_owned())
        });
        interpret(event, response)
    }

    /// The signature, and the position in the trace.
    fn headers(&self, body: &str, span: Span) -> Vec<(HeaderName, HeaderValue)> {
        let mut headers = self.signature(body);
        if let Some(trace) = span.context() {
            let state = telemetry::trace_state_of(trace).map(|state| ("tracestate", state.to_string()));
            for (name, text) in [Some(("traceparent", trace.to_string())), state].into_iter().flatten() {
                headers.extend(HeaderValue::try_from(text).map(|text| (HeaderName::from_static(name), text)));
            }
        }
        headers
    }

    /// `t=SECONDS,v1=HEX`: an HMAC-SHA256 of the time, a full stop and the body.
    fn signature(&self, body: &str) -> Vec<(HeaderName, HeaderValue)> {
        if self.options.secret.is_empty() {
            return Vec::new();
        }
        let time = self.clock.now_ms() / 1_000;
        let key = hmac::Key::new(hmac::HMAC_SHA256, self.options.secret.reveal().as_bytes());
        let tag = hmac::sign(&key, format!("{time}.{body}").as_bytes());
        let hex = HEXLOWER.encode(tag.as_ref());
        HeaderValue::try_from(format!("t={time},v1={hex}"))
            .map(|value| (SIGNATURE, value))
            .into_iter()
            .collect()
    }
}

/// The user of a caller, or else its network.
fn client_of(caller: &Json) -> String {
    let address = caller["address"].as_str().and_then(|address| address.parse().ok());
    let network = || address.map(|address| base::network(address).to_string());
    caller["user"].as_str().map(str::to_owned).or_else(network).unwrap_or_default()
}

/// The data of a response, or the error for the client.
fn interpret(event: &str, response: Result<(u16, Vec<u8>), HttpCallError>) -> Result<Json, MethodError> {
    // A question about a topic has had no effect, and a missing answer is no refusal.
    let is_retryable = matches!(event, "subscribe" | "publish");
    let unanswered = if is_retryable { ErrorCode::MethodBusy } else { ErrorCode::MethodError };
    match response {
        Ok((200..=299, text)) => read(event, &text),
        Ok((401 | 403, _)) => Err(ErrorCode::PermissionDenied.into()),
        Ok((status, _)) => {
            let code = if matches!(status, 408 | 429 | 500..) { unanswered } else { ErrorCode::MethodError };
            Err(failed(code, event, &format!("it has answered with status {status}")))
        }
        Err(HttpCallError::Cancelled) => Err(ErrorCode::ConnectionLost.into()),
        Err(error) => Err(failed(unanswered, event, &error.to_string())),
    }
}

fn read(event: &str, text: &[u8]) -> Result<Json, MethodError> {
    if text.is_empty() {
        return Ok(json!({}));
    }
    let answer: Answer = protocol::parse_json(text)
        .map_err(|error| failed(ErrorCode::MethodError, event, &error.to_string()))?;
    match answer.error {
        None => Ok(answer.data),
        Some(AnswerError { code, message, details }) => {
            let error = MethodError::new(code, message);
            Err(if details.is_null() { error } else { error.with_details(&details) })
        }
    }
}

/// Clients learn only that it has failed; the log says why.
fn failed(code: ErrorCode, event: &str, problem: &str) -> MethodError {
    tracing::error!(event, problem, "an HTTP hook has failed");
    MethodError::of(code, "The application did not answer")
}
