//! Errors of an open connection.

use std::time::Duration;

use thiserror::Error;
use tokio_tungstenite::tungstenite;

use super::CallFailure;
use protocol::{EncodeError, PayloadError};

/// Why an operation failed.
#[derive(Debug, Error)]
pub enum ClientError {
    /// The server answered with an error.
    #[error("{0}")]
    Failed(CallFailure),
    /// The connection is closed; with the close code, if there was one.
    #[error("the connection is closed{}", .0.map(|code| format!(" with code {code}")).unwrap_or_default())]
    Closed(Option<u16>),
    /// No message arrived in time.
    #[error("no message arrived within {0:?}")]
    Timeout(Duration),
    /// The socket has failed.
    #[error("the connection failed")]
    Socket(#[source] Box<tungstenite::Error>),
    /// A value cannot be encoded.
    #[error(transparent)]
    Payload(#[from] PayloadError),
    /// A message cannot be encoded.
    #[error(transparent)]
    Encode(#[from] EncodeError),
}

impl From<tungstenite::Error> for ClientError {
    fn from(error: tungstenite::Error) -> Self {
        Self::Socket(Box::new(error))
    }
}
