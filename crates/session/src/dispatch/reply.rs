//! The successful answer of a method.

use serde::Serialize;

use super::error::MethodError;
use protocol::{Codec, ErrorCode, Payload, PayloadError};

/// An encoded payload, or none. Handlers that compute a value return the value instead.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Reply(Option<Payload>);

impl Reply {
    /// Creates an answer without data.
    pub fn empty() -> Self {
        Self(None)
    }

    /// Creates an answer from an encoded payload, which is sent unchanged.
    pub fn raw(payload: impl Into<Option<Payload>>) -> Self {
        Self(payload.into())
    }

    /// Returns the data.
    pub fn into_payload(self) -> Option<Payload> {
        self.0
    }
}

/// A value that a handler may return.
pub trait IntoReply {
    /// Encodes the value in the codec of the caller.
    ///
    /// # Errors
    /// If the codec cannot represent it.
    fn into_reply(self, codec: Codec) -> Result<Reply, MethodError>;
}

impl IntoReply for Reply {
    fn into_reply(self, _: Codec) -> Result<Reply, MethodError> {
        Ok(self)
    }
}

impl<T: Serialize> IntoReply for T {
    fn into_reply(self, codec: Codec) -> Result<Reply, MethodError> {
        match Payload::write(codec, &self) {
            Ok(payload) => Ok(Reply(Some(payload))),
            Err(error) => Err(unencodable(&error)),
        }
    }
}

#[cold]
fn unencodable(error: &PayloadError) -> MethodError {
    tracing::error!(%error, "the answer of a method cannot be encoded");
    ErrorCode::InternalError.into()
}
