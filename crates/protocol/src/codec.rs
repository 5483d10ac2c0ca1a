//! The two codecs, and the negotiated one of a connection.

use serde::Serialize;
use thiserror::Error;

use super::message::{Decoded, Outgoing};
use super::payload::PayloadError;
use super::{SUBPROTOCOL_JSON, SUBPROTOCOL_MSGPACK, json, msgpack};

/// The encoding of messages.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Codec {
    /// The JSON envelope of existing clients, in text frames.
    Json,
    /// MessagePack arrays, in binary frames.
    MsgPack,
}

/// The result of the handshake: codec and extensions.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Dialect {
    /// The encoding of messages.
    pub codec: Codec,
    /// Whether the peer supports our extensions. Other peers get nothing that they did not request.
    pub extensions: bool,
}

/// Why a message could not be encoded.
#[derive(Debug, Error)]
pub enum EncodeError {
    /// The codec of the receiver cannot represent a payload.
    #[error("the payload cannot be encoded for this peer")]
    Payload(#[from] PayloadError),
    /// The message exceeds the size limit of peers.
    #[error("the message has {bytes} bytes, more than the {limit} that peers accept")]
    TooLarge {
        /// Its length.
        bytes: usize,
        /// The limit.
        limit: usize,
    },
}

impl Codec {
    /// Estimates how many bytes longer a JSON text is in this codec. In MessagePack, every float
    /// takes nine bytes, also one as short as `0.1`.
    pub fn growth_of(self, json: &[u8]) -> usize {
        let (mut rest, mut growth) = (json, 0);
        while let (Self::MsgPack, Some(first)) = (self, rest.first()) {
            let digits = rest.iter().take_while(|byte| b"0123456789.eE+-".contains(byte)).count();
            if first.is_ascii_digit() || *first == b'-' {
                let is_float = !rest[1..digits].iter().all(u8::is_ascii_digit) || &rest[..digits] == b"-0";
                growth += if is_float { 9_usize.saturating_sub(digits) } else { 0 };
            }
            rest = &rest[if *first == b'"' { base::json_string_len(rest) } else { digits.max(1) }..];
        }
        growth
    }

    /// Encodes a value without an envelope.
    ///
    /// # Errors
    /// If this codec cannot represent the value.
    pub fn write<T: Serialize + ?Sized>(self, value: &T) -> Result<Vec<u8>, PayloadError> {
        Ok(match self {
            Self::Json => serde_json::to_vec(value)?,
            // Ids, times and addresses are text, as in JSON.
            Self::MsgPack => {
                let mut bytes = Vec::with_capacity(128);
                let mut to = rmp_serde::Serializer::new(&mut bytes).with_struct_map().with_human_readable();
                value.serialize(&mut to)?;
                msgpack::plain(bytes)?
            }
        })
    }

    /// Appends an encoded message to `out`. On an error, nothing is appended.
    ///
    /// # Errors
    /// If a payload cannot be represented or the message is too long.
    pub fn encode(self, message: &Outgoing<'_>, now_ms: u64, out: &mut Vec<u8>) -> Result<(), EncodeError> {
        let start = out.len();
        let limit = super::OUTGOING_BYTES_MAX;
        let written = match self {
            Self::Json => json::encode(message, now_ms, out),
            Self::MsgPack => msgpack::encode(message, out),
        };
        let bytes = out.len() - start;
        let written = written.map_err(EncodeError::from);
        let checked = if bytes > limit { Err(EncodeError::TooLarge { bytes, limit }) } else { written };
        checked.inspect_err(|_| out.truncate(start))
    }
}

impl Dialect {
    /// Returns an index below 4, for tables with one entry per dialect.
    pub fn index(self) -> usize {
        usize::from(self.extensions) + 2 * usize::from(self.codec == Codec::MsgPack)
    }

    /// The dialect of a peer that requested no subprotocol, as all existing clients do.
    pub const LEGACY: Self = Self { codec: Codec::Json, extensions: false };

    /// Returns the dialect of a subprotocol, if the server supports it.
    pub fn of_subprotocol(name: &str) -> Option<Self> {
        match name {
            SUBPROTOCOL_JSON => Some(Self { codec: Codec::Json, extensions: true }),
            SUBPROTOCOL_MSGPACK => Some(Self { codec: Codec::MsgPack, extensions: true }),
            _ => None,
        }
    }

    /// Decodes a text frame.
    pub fn decode_text(self, text: &str) -> Decoded<'_> {
        match self.codec {
            Codec::Json => json::decode(text),
            Codec::MsgPack => json::foreign(text),
        }
    }

    /// Decodes a binary frame.
    pub fn decode_binary(self, bytes: &[u8]) -> Decoded<'_> {
        match self.codec {
            Codec::Json => Decoded::Foreign(super::Foreign::Binary),
            Codec::MsgPack => msgpack::decode(bytes),
        }
    }
}

#[cfg(test)]
#[path = "codec_tests.rs"]
mod tests;
