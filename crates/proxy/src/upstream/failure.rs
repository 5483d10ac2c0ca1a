//! Why a backend has not answered a request.

use std::io;
use std::time::Duration;

use thiserror::Error;

use crate::body::RequestBodyError;
use crate::http1::BadMessage;

#[derive(Debug, Error)]
pub(crate) enum UpstreamFailure {
    #[error("its name cannot be resolved")]
    Unresolved,
    #[error("it cannot be connected to")]
    Connect(#[source] io::Error),
    #[error("it did not accept a connection within {0:?}")]
    ConnectTimeout(Duration),
    #[error("the TLS handshake with it failed")]
    Tls(#[source] io::Error),
    #[error("its TLS settings cannot be used: {0}")]
    TlsSettings(String),
    /// Also when the connection was an old one that it has just closed.
    #[error("it closed the connection without a response")]
    Closed(#[source] Option<io::Error>),
    #[error("its response did not begin within {0:?}")]
    ResponseTimeout(Duration),
    #[error("its response is invalid: {0}")]
    Response(#[from] BadMessage),
    #[error("its HTTP/2 connection failed")]
    Http2(#[source] hyper::Error),
    /// Not the fault of the backend: it had only a part of this time, or is still being connected
    /// to.
    #[error("the request has exceeded the timeout of its route ({0:?})")]
    RouteTimeout(Duration),
    /// Not the fault of the backend: this process has no more file descriptors.
    #[error("there are too many connections")]
    Exhausted,
    /// Not the fault of the backend.
    #[error("the request was not received completely")]
    Client(#[source] RequestBodyError),
}

impl UpstreamFailure {
    /// Whether it says something about the backend.
    pub(crate) fn is_of_backend(&self) -> bool {
        !matches!(self, Self::Client(_) | Self::Exhausted | Self::RouteTimeout(_))
    }

    /// Whether nothing of the request has reached the backend, so that it can be sent again
    /// whatever it does.
    pub(crate) fn reached_nobody(&self) -> bool {
        matches!(
            self,
            Self::Unresolved
                | Self::Connect(_)
                | Self::ConnectTimeout(_)
                | Self::Tls(_)
                | Self::TlsSettings(_)
        )
    }

    /// The status that tells a client about it.
    pub(crate) fn status(&self) -> u16 {
        match self {
            Self::ConnectTimeout(_) | Self::ResponseTimeout(_) | Self::RouteTimeout(_) => 504,
            Self::Client(error) => error.status(),
            Self::Exhausted => 503,
            _ => 502,
        }
    }
}
