//! What the error of a connection or a call means: whether to try again, and what to tell the user.

use std::fmt;
use std::io::ErrorKind;

use serde_json::Value;
use tokio_tungstenite::tungstenite::Error as SocketError;

use super::urls;
use client::{CallFailure, ClientError, ConnectError};
use protocol::ErrorCode;

/// An error of the server. Validation errors are printed one per line.
#[derive(Debug)]
pub(super) struct RefusedCall(pub(super) CallFailure);

impl std::error::Error for RefusedCall {}

impl fmt::Display for RefusedCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let CallFailure { code, message, details } = &self.0;
        let Some(errors) = details["errors"].as_array() else { return write!(f, "{}", self.0) };
        write!(f, "{code}: {message}")?;
        errors.iter().filter_map(Value::as_str).try_for_each(|error| write!(f, "\n  {error}"))
    }
}

/// Whether the server rejects the credentials, so that a retry would fail too.
pub(super) fn is_unauthorized(error: &anyhow::Error) -> bool {
    error.downcast_ref().is_some_and(urls::is_unauthorized)
}

/// Whether the server may accept the same request later.
pub(super) fn is_temporary(code: &str) -> bool {
    ErrorCode::ALL.iter().any(|known| known.as_str() == code && known.retryable())
}

/// Whether a call whose repeat the server recognizes, or that changes nothing, is sent again after
/// this error. Its outcome may be unknown then.
pub(super) fn may_repeat(code: &str) -> bool {
    is_temporary(code) || code == ErrorCode::RequestInterrupted.as_str()
}

/// Whether the server has rejected the credentials or a call that is safe to repeat, such as the
/// refresh of a login, and would do so again.
pub(super) fn is_permanent(error: &anyhow::Error) -> bool {
    is_unauthorized(error) || failure(error).is_some_and(|failure| !may_repeat(&failure.code))
}

/// What the server has answered, if it has refused a call.
pub(super) fn failure(error: &anyhow::Error) -> Option<&CallFailure> {
    match error.downcast_ref() {
        Some(ClientError::Failed(failure)) => Some(failure),
        _ => error.downcast_ref().map(|RefusedCall(failure)| failure),
    }
}

/// Whether the server has refused a call with this code.
pub(super) fn has_code(error: &anyhow::Error, code: ErrorCode) -> bool {
    failure(error).is_some_and(|failure| failure.code == code.as_str())
}

/// A hint on how to fix an error that new users often see.
pub(super) fn hint(error: &anyhow::Error) -> Option<String> {
    const LOGIN: &str = "log in with `helios auth login NAME`, or set HELIOS_KEY to an API key";
    const START: &str =
        "is the server running? `helios` starts one; set --url or HELIOS_URL to connect to another";
    if let Some(failure) = failure(error) {
        let refused = matches!(&*failure.code, "PERMISSION_DENIED" | "UNAUTHENTICATED");
        return refused.then(|| LOGIN.to_owned());
    }
    if is_unauthorized(error) {
        return Some(format!("{LOGIN}; `helios auth logout` forgets a saved login"));
    }
    match error.downcast_ref::<ConnectError>()? {
        ConnectError::Unreachable { url, source } => match &**source {
            SocketError::Io(error) if error.kind() == ErrorKind::ConnectionRefused => Some(START.to_owned()),
            SocketError::Io(error) if error.to_string().contains("certificate") => {
                Some("to trust its certificate authority, use --ca FILE".to_owned())
            }
            SocketError::Url(_) => {
                // http://host and https://host are the most frequent mistakes.
                let server = url.strip_prefix("http").filter(|rest| rest.contains("://"));
                let server = server.map_or("ws://127.0.0.1:8080".to_owned(), |rest| format!("ws{rest}"));
                Some(format!(
                    "use a WebSocket URL: {}/ws",
                    server.trim_end_matches('/').trim_end_matches("/ws")
                ))
            }
            _ => None,
        },
        _ => None,
    }
}
