//! HTTP/1.1 as a proxy must read it: one meaning or an error (RFC 9112).
//!
//! Request smuggling lives from two parsers that read the same bytes differently. So whatever is
//! ambiguous is refused, and nothing is forwarded as it came: head, chunks and trailers are written
//! anew.

mod decoder;
mod framing;
mod head;
mod request;
mod response;

pub(crate) use decoder::{BodyDecoder, DecodedBody};
pub(crate) use framing::Framing;
pub(crate) use head::HeadScanner;
pub(crate) use request::{RequestHead, check_path, read_host, read_request, write_request};
pub(crate) use response::{ResponseHead, read_response, write_response};

use thiserror::Error;

/// A message that is not read: the status to refuse it with, and what is wrong.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
#[error("{reason}")]
pub(crate) struct BadMessage {
    pub(crate) status: u16,
    pub(crate) reason: &'static str,
}

impl BadMessage {
    pub(crate) const fn new(reason: &'static str) -> Self {
        Self { status: 400, reason }
    }

    pub(crate) const fn with_status(status: u16, reason: &'static str) -> Self {
        Self { status, reason }
    }
}

/// How long a body is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum BodyLength {
    Empty,
    Known(u64),
    Chunked,
    /// Until the connection closes; only in responses.
    UntilClose,
}
