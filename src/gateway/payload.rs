//! Reads the whole body of a request, within limits of length, time and memory.

use std::sync::Arc;
use std::time::Duration;

use actix_web::error::PayloadError;
use actix_web::http::header::CONTENT_LENGTH;
use actix_web::web::{Bytes, BytesMut, Payload};
use actix_web::{HttpMessage, HttpRequest};
use futures_util::StreamExt;

use super::expect::too_long;
use super::http_connections::{HttpConnection, MemoryReservation};
use super::validators::is_json;
use protocol::{Codec, ErrorCode, Raw};
use session::dispatch::MethodError;

/// The longest time to receive a body.
const TIME_MAX: Duration = Duration::from_secs(60);

/// Why a body could not be read.
#[derive(Debug)]
pub(super) enum PayloadReadError {
    TooLong,
    /// The body did not arrive in time.
    TimedOut,
    /// The memory limit for requests is reached.
    MemoryFull,
    Broken(PayloadError),
}

/// Reads a body that is declared as JSON. The error comes with its HTTP status.
pub(super) async fn read_json(
    request: &HttpRequest,
    body: Payload,
    bytes_max: usize,
) -> Result<Bytes, (u16, MethodError)> {
    let of = |code: ErrorCode, text: String| (code.http_status(), MethodError::of(code, text));
    let invalid = |text| of(ErrorCode::ValidationError, text);
    // Browsers send any other content type across sites without a CORS preflight.
    if !is_json(request) {
        return Err(invalid("the content type must be application/json".to_owned()));
    }
    let bytes = read(request, body, bytes_max).await.map_err(|unread| match unread {
        PayloadReadError::TooLong => {
            let (status, error) = of(ErrorCode::ValueTooLarge, too_long(bytes_max));
            (status, error.with_details(&serde_json::json!({ "limit": bytes_max })))
        }
        // It is the client that was late, not a method.
        PayloadReadError::TimedOut => {
            (408, MethodError::of(ErrorCode::RequestTimeout, "the body did not arrive in time"))
        }
        PayloadReadError::MemoryFull => {
            of(ErrorCode::MethodBusy, "too many requests are sending a body; try again soon".to_owned())
        }
        PayloadReadError::Broken(error) => invalid(format!("the body cannot be read: {error}")),
    })?;
    if base::exceeds_when_parsed(&bytes, base::PARSED_BYTES_MAX) {
        let text = "the body has too many objects and items (over 256 MiB in memory): send it in parts";
        return Err(of(ErrorCode::ValueTooLarge, text.to_owned()));
    }
    let checked = Raw { codec: Codec::Json, bytes: &bytes }.check_keys();
    checked.map_err(|error| invalid(format!("the body is invalid: {error}")))?;
    Ok(bytes)
}

/// Reads a body. Its bytes count as memory of the connection until the request is done.
pub(super) async fn read(
    request: &HttpRequest,
    body: Payload,
    bytes_max: usize,
) -> Result<Bytes, PayloadReadError> {
    let declared =
        request.headers().get(CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse().ok());
    let declared: usize = declared.unwrap_or_default();
    if declared > bytes_max {
        return Err(PayloadReadError::TooLong);
    }
    let mut held = request.conn_data::<Arc<HttpConnection>>().map(MemoryReservation::new);
    let reading = collect(body, (declared, bytes_max), &mut held);
    let bytes = tokio::time::timeout(TIME_MAX, reading).await.map_err(|_| PayloadReadError::TimedOut)??;
    if let Some(held) = held {
        request.extensions_mut().insert(held);
    }
    Ok(bytes)
}

/// The most memory that is allocated for a body before it arrives.
const PREALLOCATED_BYTES_MAX: usize = 16 << 20;

async fn collect(
    mut body: Payload,
    (declared, bytes_max): (usize, usize),
    held: &mut Option<MemoryReservation>,
) -> Result<Bytes, PayloadReadError> {
    // Allocated at once, because a buffer that grows exists twice for a moment; untouched pages
    // take no memory. But the client declares the length, and a failed allocation aborts.
    let mut bytes = BytesMut::with_capacity(declared.min(PREALLOCATED_BYTES_MAX));
    while let Some(chunk) = body.next().await {
        let chunk = chunk.map_err(PayloadReadError::Broken)?;
        if bytes.len() + chunk.len() > bytes_max {
            return Err(PayloadReadError::TooLong);
        }
        if held.as_mut().is_some_and(|held| !held.grow(chunk.len())) {
            return Err(PayloadReadError::MemoryFull);
        }
        bytes.extend_from_slice(&chunk);
    }
    Ok(bytes.freeze())
}
