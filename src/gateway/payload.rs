//! Reads the whole body of a request, within limits of length, time and memory.

use std::sync::Arc;
use std::time::Duration;

use actix_web::error::PayloadError;
use actix_web::http::header::CONTENT_LENGTH;
use actix_web::web::{Bytes, BytesMut, Payload};
use actix_web::{HttpMessage, HttpRequest};
use futures_util::StreamExt;

use super::http_connections::{HttpConnection, MemoryReservation};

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

async fn collect(
    mut body: Payload,
    (declared, bytes_max): (usize, usize),
    held: &mut Option<MemoryReservation>,
) -> Result<Bytes, PayloadReadError> {
    // Allocated at once, because a buffer that grows exists twice for a moment; untouched pages
    // take no memory.
    let mut bytes = BytesMut::with_capacity(declared);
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
