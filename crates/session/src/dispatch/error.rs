//! The error type of methods.

use std::borrow::Cow;
use std::fmt;

use serde::Serialize;

use super::send_error::{CallError, SendError};
use protocol::{ErrorCode, Failure, Fault, Payload};

/// An error for the caller: code, message and details. Nothing else about it leaves the server.
#[derive(Clone, PartialEq, Debug)]
pub struct MethodError {
    code: Cow<'static, str>,
    message: Cow<'static, str>,
    details: Option<Payload>,
}

impl MethodError {
    /// Creates an error with a code of the application (upper snake case, by convention with the
    /// prefix `APP_`) and a message for people.
    pub fn new(code: impl Into<Cow<'static, str>>, message: impl Into<Cow<'static, str>>) -> Self {
        Self { code: code.into(), message: message.into(), details: None }
    }

    /// Creates an error from the public table with a message of its own.
    pub fn of(code: ErrorCode, message: impl Into<Cow<'static, str>>) -> Self {
        Self::new(code.as_str(), message)
    }

    /// Creates a validation error; `errors` say what is wrong, and where.
    pub fn invalid<E: fmt::Display>(errors: impl IntoIterator<Item = E>) -> Self {
        let errors: Vec<String> = errors.into_iter().map(|error| error.to_string()).collect();
        Self::from(ErrorCode::ValidationError).with_details(&serde_json::json!({ "errors": errors }))
    }

    /// Creates an error for a missing permission.
    pub fn permission(permission: &str) -> Self {
        let error = Self::of(ErrorCode::PermissionDenied, format!("Permission {permission} is missing"));
        error.with_details(&serde_json::json!({ "permission": permission }))
    }

    /// Creates an error for a method that only works over a WebSocket.
    pub fn needs_session() -> Self {
        Self::of(ErrorCode::Conflict, "This method needs a session: call it over a WebSocket")
    }

    /// Adds machine-readable details. Values that JSON cannot represent are left out.
    #[must_use]
    pub fn with_details<T: Serialize + ?Sized>(mut self, details: &T) -> Self {
        self.details = Payload::json(details).ok();
        self
    }

    /// Replaces the message.
    #[must_use]
    pub fn with_message(mut self, message: impl Into<Cow<'static, str>>) -> Self {
        self.message = message.into();
        self
    }

    /// Returns the code.
    pub fn code(&self) -> &str {
        &self.code
    }

    /// Returns the code if it is in the public table, else `application`. Use it as a metric label,
    /// because peers can invent codes.
    pub fn label(&self) -> &'static str {
        let known = ErrorCode::named(&self.code);
        known.map_or("application", |code| code.as_str())
    }

    /// Returns whether the server is at fault, not the caller.
    pub fn is_fault(&self) -> bool {
        ErrorCode::named(&self.code).is_some_and(|code| code.fault() == Fault::Server)
    }

    /// Returns the message for people.
    pub fn message(&self) -> &str {
        &self.message
    }

    /// Returns the error as it is sent.
    pub fn as_failure(&self) -> Failure<'_> {
        let details = self.details.as_ref().map(Payload::as_raw);
        Failure { code: Cow::Borrowed(&self.code), message: Cow::Borrowed(&self.message), details }
    }
}

impl From<ErrorCode> for MethodError {
    fn from(code: ErrorCode) -> Self {
        Self::of(code, code.text())
    }
}

impl From<&Failure<'_>> for MethodError {
    /// Forwards an error of another peer. Details that JSON cannot represent are left out.
    fn from(failure: &Failure<'_>) -> Self {
        let error = Self::new(failure.code.to_string(), failure.message.to_string());
        match failure.details.and_then(|details| details.read::<serde_json::Value>().ok()) {
            Some(details) => error.with_details(&details),
            None => error,
        }
    }
}

impl From<SendError> for MethodError {
    /// Hides why a notification could not be sent: callers need not know about outboxes.
    fn from(error: SendError) -> Self {
        match error {
            SendError::NoSession => Self::needs_session(),
            SendError::PermissionLost => Self::from(ErrorCode::PermissionDenied),
            _ => Self::from(ErrorCode::MethodError),
        }
    }
}

impl From<CallError> for MethodError {
    /// Forwards the answer of another peer unchanged.
    fn from(error: CallError) -> Self {
        match error {
            CallError::Failed(failure) => failure,
            CallError::Timeout(_) => Self::of(ErrorCode::RequestTimeout, error.to_string()),
            CallError::Lost => Self::from(ErrorCode::ConnectionLost),
            CallError::Send(error) => error.into(),
        }
    }
}

impl fmt::Display for MethodError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.code, self.message)
    }
}

impl std::error::Error for MethodError {}
