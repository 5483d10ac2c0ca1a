//! Reads and validates bodies and queries, within limits of length and time. Errors name the
//! invalid field.

use std::fmt;

use actix_web::HttpRequest;
use actix_web::web::{Bytes, Payload};
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

use super::answer::RestError;
use crate::gateway::authentication::is_credential_member;
use crate::gateway::expect;
use crate::gateway::payload;
use protocol::ErrorCode;
use session::dispatch::MethodError;

/// The longest body.
const BYTES_MAX: usize = expect::BODY_BYTES_MAX;

/// The longest body on routes without authentication.
const SHORT_BYTES_MAX: usize = 64 * 1024;

fn invalid(text: String) -> RestError {
    RestError::of(&MethodError::of(ErrorCode::ValidationError, text), false)
}

/// Reads a JSON body; null if it is empty.
pub(super) async fn json(request: &HttpRequest, body: Payload) -> Result<Json, RestError> {
    json_up_to(request, body, BYTES_MAX).await
}

/// Reads a short JSON body, for routes without authentication.
pub(super) async fn short_json(request: &HttpRequest, body: Payload) -> Result<Json, RestError> {
    json_up_to(request, body, SHORT_BYTES_MAX).await
}

/// Reads a JSON body with its own length limit.
pub(super) async fn json_up_to(
    request: &HttpRequest,
    body: Payload,
    bytes_max: usize,
) -> Result<Json, RestError> {
    let bytes = bytes(request, body, bytes_max).await?;
    if bytes.is_empty() {
        return Ok(Json::Null);
    }
    protocol::parse_json(&bytes).map_err(|error| invalid(format!("the body is not JSON: {error}")))
}

/// Reads a body of a known type.
pub(super) async fn read<T: DeserializeOwned>(request: &HttpRequest, body: Payload) -> Result<T, RestError> {
    typed(&bytes(request, body, BYTES_MAX).await?)
}

fn typed<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, RestError> {
    if bytes.is_empty() {
        return Err(invalid("the body is missing: a JSON object is expected".to_owned()));
    }
    // serde would also accept an array of the fields in order, which is documented nowhere.
    if bytes.trim_ascii_start().starts_with(b"[") {
        return Err(invalid("the body is invalid: a JSON object is expected, not an array".to_owned()));
    }
    let mut reader = serde_json::Deserializer::from_slice(bytes);
    let read = serde_path_to_error::deserialize(&mut reader);
    let read = read.map_err(|error| invalid(format!("the body is invalid: {}", placed(&error))))?;
    reader.end().map_err(|error| invalid(format!("the body is not JSON: {error}")))?;
    Ok(read)
}

/// Parses a query of a known type.
pub(super) fn query<T: DeserializeOwned>(request: &HttpRequest) -> Result<T, RestError> {
    let is_credential =
        |part: &&str| part.split_once('=').is_some_and(|(name, text)| is_credential_member(name, text));
    let parts: Vec<&str> = request.query_string().split('&').filter(|part| !is_credential(part)).collect();
    let parts = parts.join("&");
    let pairs = form_urlencoded::parse(parts.as_bytes());
    let read = serde_path_to_error::deserialize(serde_urlencoded::Deserializer::new(pairs));
    read.map_err(|error| invalid(format!("the query is invalid: {}", placed(&error))))
}

/// Parses a text of a request as the type that its method takes, such as an id. `field` names it in
/// the error.
pub(super) fn parse<T: DeserializeOwned>(field: &str, text: String) -> Result<T, RestError> {
    let invalid = |error| RestError::of(&MethodError::invalid([format!("/{field}: {error}")]), false);
    serde_json::from_value(text.into()).map_err(invalid)
}

/// An error with the path of the invalid field.
fn placed<E: fmt::Display>(error: &serde_path_to_error::Error<E>) -> String {
    let text = masked(&error.inner().to_string());
    match error.path().to_string() {
        path if path == "." => text,
        path => format!("{path}: {text}"),
    }
}

/// An error without the invalid value, which may be a password in the wrong field.
fn masked(text: &str) -> String {
    match text.rsplit_once(", expected ") {
        Some((found, expected)) if found.starts_with("invalid type: ") => {
            // The type of the value stands before it.
            let kind = found.split(['`', '"']).next().unwrap_or_default().trim_end();
            format!("{kind}, expected {expected}")
        }
        _ => text.to_owned(),
    }
}

async fn bytes(request: &HttpRequest, body: Payload, bytes_max: usize) -> Result<Bytes, RestError> {
    let read = payload::read_json(request, body, bytes_max).await;
    read.map_err(|(status, error)| RestError::of(&error, false).with_status(status))
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::*;

    #[derive(Deserialize, Debug)]
    #[serde(deny_unknown_fields)]
    struct LoginBody {
        #[allow(dead_code, reason = "only read")]
        password: String,
    }

    #[test]
    fn what_does_not_fit_is_named_and_not_repeated() {
        for (body, expected) in [
            (
                r#"{"password":12345678}"#,
                "password: invalid type: integer, expected a string at line 1 column 20",
            ),
            (
                r#""my `secret`, expected""#,
                "invalid type: string, expected struct LoginBody at line 1 column 23",
            ),
            (
                r#"{"password":["my secret"]}"#,
                "password: invalid type: sequence, expected a string at line 1 column 12",
            ),
            (r#"{"pass":"my secret"}"#, "unknown field `pass`, expected `password`"),
            ("{}", "missing field `password` at line 1 column 2"),
        ] {
            let text = typed::<LoginBody>(body.as_bytes()).unwrap_err().to_string();
            assert!(text.contains(expected), "{text}");
            assert!(!text.contains("secret") && !text.contains("12345678"), "{text}");
        }
    }
}
