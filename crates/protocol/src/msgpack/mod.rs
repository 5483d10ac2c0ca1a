//! The MessagePack codec: one array in each binary frame.
//!
//! | first element | message | then |
//! |---|---|---|
//! | 0 | request | id, method, payload?, peer? |
//! | 1 | success | id, data?, peer? |
//! | 2 | failure | id, code, message, details?, peer? |
//! | 3 | notification | id or nil, topic, data?, progress?, peer? |
//! | 4 | error | severity, code, message, details?, peer? |
//! | 5 | ack | message id |
//! | 6 | publication | position, topic, data, tags?, pattern?, from?, at? |
//!
//! Ids are 16 bytes, or text if 16 bytes would lose the case of letters. There is no protocol name,
//! version or time: the subprotocol determines the first two, and nobody reads the third.

mod decode;
mod encode;
mod numbers;
mod skip;

use serde_json::Value;

use crate::{Codec, Raw, RequestId};

pub use decode::decode;
pub(super) use encode::encode;
pub(super) use numbers::plain;
pub use skip::{MalformedMsgPack, skip_value};

/// Returns a message as JSON, for people to read: the same array, with its id as text. `None` if it
/// is malformed or has binary data.
pub fn to_json(message: &[u8]) -> Option<Value> {
    let read = |bytes| Raw { codec: Codec::MsgPack, bytes }.read().ok();
    // Behind the head of the array and the type, 0xc4 begins bytes and 0xd9 a text, each with its
    // length.
    let [array, kind, 0xc4, 16, rest @ ..] = message else { return read(message) };
    let (id, rest) = rest.split_first_chunk()?;
    read(&[&[*array, *kind, 0xd9, 36][..], &RequestId::from_bytes(*id).as_ascii(), rest].concat())
}

/// Message types: the first elements of the arrays.
mod tag {
    pub(super) const REQUEST: u64 = 0;
    pub(super) const SUCCESS: u64 = 1;
    pub(super) const FAILURE: u64 = 2;
    pub(super) const NOTIFICATION: u64 = 3;
    pub(super) const ERROR: u64 = 4;
    pub(super) const ACK: u64 = 5;
    pub(super) const PUBLICATION: u64 = 6;
}
