//! Errors of messages and calls to a peer.

use std::time::Duration;

use thiserror::Error;

use super::error::MethodError;
use hub::DeliveryError;
use protocol::{EncodeError, InvalidName, PayloadError, TOPIC_NAME_RULE};

/// Why a message was not sent.
#[derive(Debug, Error)]
pub enum SendError {
    /// The peer is gone or reads too slowly.
    #[error(transparent)]
    Delivery(#[from] DeliveryError),
    /// The caller has no session: it has called over HTTP, and only gets the answer. Notifications
    /// of the running call ([`super::Context::notify`]) do reach it, if it reads them as events.
    #[error("the caller has no session: it has called over HTTP")]
    NoSession,
    /// The topic name is invalid: it must be segments of letters, digits and underscores, joined by
    /// colons.
    #[error("\"{0}\" is not a topic name: {TOPIC_NAME_RULE}")]
    Topic(String),
    /// The method name is invalid.
    #[error(transparent)]
    Method(#[from] InvalidName),
    /// The request was answered; clients drop later notifications of it.
    #[error("the request was already answered")]
    Answered,
    /// The caller has logged out, or lost the permission of the method, since the call began.
    #[error("the caller has logged out or lost its permission")]
    PermissionLost,
    /// The value cannot be encoded.
    #[error(transparent)]
    Payload(#[from] PayloadError),
    /// The message cannot be encoded.
    #[error(transparent)]
    Encode(#[from] EncodeError),
}

/// Why a call of a peer's method returned no data.
#[derive(Debug, Error)]
pub enum CallError {
    /// The peer answered with an error.
    #[error("{0}")]
    Failed(MethodError),
    /// The peer did not answer in time.
    #[error("Request timed out after {}ms", .0.as_millis())]
    Timeout(Duration),
    /// The peer disconnected.
    #[error("the connection ended before the answer")]
    Lost,
    /// The request was not sent.
    #[error(transparent)]
    Send(#[from] SendError),
}
