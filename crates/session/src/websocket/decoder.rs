//! Decodes the frames of a client, however they are split across reads.
//!
//! The fast path is a whole unfragmented frame in one read: it is unmasked in place and borrowed
//! without a copy. Everything else is collected in one buffer, which is freed after each message.

use thiserror::Error;

use super::head::{FrameHead, HEAD_MAX, check_start};
use super::mask::unmask;
use super::message::Message;
use protocol::CloseCode;

/// The size limits of messages.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FrameLimits {
    /// Messages of up to this many bytes are returned whole.
    pub message_bytes_max: usize,
    /// Longer messages up to this size are reported as too long, and even longer ones refused.
    pub frame_bytes_max: usize,
}

/// A complete message or control frame.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Event<'a> {
    /// A text message, valid UTF-8.
    Text(&'a str),
    /// A binary message.
    Binary(&'a [u8]),
    /// A message over `message_bytes_max`: its length and its first bytes.
    TooLong {
        /// The length of the message.
        bytes: u64,
        /// Its first bytes. The last character may be incomplete.
        prefix: &'a [u8],
    },
    /// A ping, to be answered by a pong with the same bytes.
    Ping(&'a [u8]),
    /// A pong.
    Pong,
    /// A close frame, with its close code and reason if it has them.
    Close(Option<(u16, &'a str)>),
}

/// A violation of RFC 6455 by the peer.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum Violation {
    /// Invalid reserved bits, opcode, length, order of fragments, mask or close code.
    #[error("{0}")]
    Framing(&'static str),
    /// Text or a close reason that is not valid UTF-8.
    #[error("invalid UTF-8")]
    Utf8,
    /// A message beyond `frame_bytes_max`.
    #[error("Received too big message")]
    TooBig,
}

impl Violation {
    /// The code with which the connection is closed.
    pub fn close_code(self) -> CloseCode {
        match self {
            Self::Framing(_) => CloseCode::ProtocolError,
            Self::Utf8 => CloseCode::InvalidUtf8,
            Self::TooBig => CloseCode::TooBig,
        }
    }
}

/// The result of one decoding step.
#[derive(Debug)]
pub struct Step<'a> {
    /// The number of input bytes that are done.
    pub consumed: usize,
    /// The completed event, if any. Without one, all input was consumed or a frame has ended.
    pub event: Option<Event<'a>>,
}

/// The decoder of one connection. It keeps its state between reads.
#[derive(Debug)]
pub struct Decoder {
    limits: FrameLimits,
    head: FrameHead,
    head_bytes: [u8; HEAD_MAX],
    head_len: u8,
    /// Whether the payload of `head` is being read. `payload_at` is the position in it.
    in_payload: bool,
    payload_at: usize,
    message: Option<Message>,
    control: Vec<u8>,
    /// The buffer was borrowed by the last event and is to be freed.
    lent: bool,
}

/// Capacity that is kept for the next message: none, because most connections are idle.
const KEEP_BYTES: usize = 0;

/// The most memory that is allocated for an announced message before any of it has arrived.
const TRUST_BYTES: usize = 64 * 1024;

impl Decoder {
    /// Creates the decoder of a new connection.
    pub fn new(limits: FrameLimits) -> Self {
        Self {
            limits,
            head: FrameHead::default(),
            head_bytes: [0; HEAD_MAX],
            head_len: 0,
            in_payload: false,
            payload_at: 0,
            message: None,
            control: Vec::new(),
            lent: false,
        }
    }

    /// Decodes the next part of the input. Call it again until all input is consumed.
    ///
    /// # Errors
    /// If the peer violates the framing. Nothing can be decoded after that.
    pub fn decode<'a>(&'a mut self, input: &'a mut [u8]) -> Result<Step<'a>, Violation> {
        self.give_back();
        let mut at = 0;
        if !self.in_payload {
            at = self.read_head(input)?;
            if !self.in_payload {
                return Ok(Step { consumed: at, event: None });
            }
        }
        let wanted = self.head.len - self.payload_at;
        let here = wanted.min(input.len() - at);
        let piece = &mut input[at..at + here];
        unmask(piece, self.head.mask, self.payload_at);
        self.payload_at += here;
        let complete = here == wanted;
        self.in_payload = !complete;
        let consumed = at + here;
        let event = if self.head.control() {
            self.control_piece(piece, complete)?
        } else {
            self.data_piece(piece, complete)?
        };
        Ok(Step { consumed, event })
    }

    /// Collects the bytes of a frame head. Validates it once it is complete.
    fn read_head(&mut self, input: &[u8]) -> Result<usize, Violation> {
        let before = usize::from(self.head_len);
        let mut used = 0;
        // Mostly all of it is there. Bytes that are copied beyond its end are not looked at.
        if let (0, Some(whole)) = (before, input.first_chunk()) {
            self.head_bytes = *whole;
            check_start(whole[0], whole[1])?;
            used = self.head_needs(HEAD_MAX);
        }
        loop {
            let have = before + used;
            let need = self.head_needs(have);
            if have >= need {
                break;
            }
            let Some(byte) = input.get(used) else {
                self.head_len = have as u8;
                return Ok(used);
            };
            self.head_bytes[have] = *byte;
            used += 1;
            if have == 1 {
                check_start(self.head_bytes[0], self.head_bytes[1])?;
            }
        }
        self.head_len = 0;
        self.head = self.parse_head()?;
        self.in_payload = true;
        self.payload_at = 0;
        Ok(used)
    }

    fn head_needs(&self, have: usize) -> usize {
        if have < 2 {
            return 2;
        }
        match self.head_bytes[1] & 0x7f {
            126 => 8,
            127 => 14,
            _ => 6,
        }
    }

    fn parse_head(&self) -> Result<FrameHead, Violation> {
        let bytes = &self.head_bytes;
        let word = |at: usize, width: usize| {
            bytes[at..at + width].iter().fold(0_u64, |value, byte| value << 8 | u64::from(*byte))
        };
        let (len, mask_at) = match bytes[1] & 0x7f {
            126 => (word(2, 2), 4),
            127 => (word(2, 8), 10),
            short => (u64::from(short), 2),
        };
        if len >> 63 != 0 {
            return Err(Violation::Framing("the highest bit of a length is set"));
        }
        let mask = [bytes[mask_at], bytes[mask_at + 1], bytes[mask_at + 2], bytes[mask_at + 3]];
        let head = FrameHead { fin: bytes[0] & 0x80 != 0, opcode: bytes[0] & 0x0f, len: 0, mask };
        if head.control() {
            return Ok(FrameHead { len: len as usize, ..head });
        }
        let collecting = self.message.as_ref().filter(|message| message.fragmented);
        match (head.opcode, collecting) {
            (0, None) => return Err(Violation::Framing("a continuation frame without a message")),
            (1 | 2, Some(_)) => return Err(Violation::Framing("a new message inside a fragmented one")),
            _ => {}
        }
        // Refused by its announced length, before memory is allocated for it.
        let before = collecting.map_or(0, |message| message.len);
        if before.saturating_add(len) > self.limits.frame_bytes_max as u64 {
            return Err(Violation::TooBig);
        }
        Ok(FrameHead { len: usize::try_from(len).map_err(|_| Violation::TooBig)?, ..head })
    }

    fn control_piece<'a>(
        &'a mut self,
        piece: &'a [u8],
        complete: bool,
    ) -> Result<Option<Event<'a>>, Violation> {
        let whole = if complete && self.control.is_empty() {
            piece
        } else {
            self.control.extend_from_slice(piece);
            if !complete {
                return Ok(None);
            }
            self.lent = true;
            &self.control
        };
        Ok(Some(match self.head.opcode {
            0x8 => Event::Close(close_code(whole)?),
            0x9 => Event::Ping(whole),
            _ => Event::Pong,
        }))
    }

    fn data_piece<'a>(&'a mut self, piece: &'a [u8], complete: bool) -> Result<Option<Event<'a>>, Violation> {
        let head = self.head;
        let last = complete && head.fin;
        let text = head.opcode == 1;
        if self.message.is_none() && last && piece.len() <= self.limits.message_bytes_max {
            if !text {
                return Ok(Some(Event::Binary(piece)));
            }
            let text = simdutf8::basic::from_utf8(piece).map_err(|_| Violation::Utf8)?;
            return Ok(Some(Event::Text(text)));
        }
        let keep = self.limits.message_bytes_max;
        let message = self.message.get_or_insert_with(|| Message::new(text, head.len.min(TRUST_BYTES)));
        message.add(piece, keep)?;
        message.fragmented = complete && !head.fin;
        if !last {
            return Ok(None);
        }
        self.lent = true;
        self.message.as_ref().map(|message| message.event(keep)).transpose()
    }

    /// The bytes of the message that is being collected.
    pub fn buffered_bytes(&self) -> usize {
        self.message.as_ref().map_or(0, |message| message.bytes.len())
    }

    /// Frees the buffer that the last event borrowed.
    pub fn give_back(&mut self) {
        if std::mem::take(&mut self.lent) {
            if self.head.control() {
                self.control.clear();
                self.control.shrink_to(KEEP_BYTES);
            } else {
                self.message = None;
            }
        }
    }
}

/// Parses the payload of a close frame. Only some codes may be sent (RFC 6455, section 7.4).
fn close_code(payload: &[u8]) -> Result<Option<(u16, &str)>, Violation> {
    match payload {
        [] => Ok(None),
        [_] => Err(Violation::Framing("a close frame with a payload of one byte")),
        [high, low, reason @ ..] => {
            let code = u16::from_be_bytes([*high, *low]);
            if !matches!(code, 1000..=1003 | 1007..=1014 | 3000..=4999) {
                return Err(Violation::Framing("a close code that may not be sent"));
            }
            let reason = simdutf8::basic::from_utf8(reason).map_err(|_| Violation::Utf8)?;
            Ok(Some((code, reason)))
        }
    }
}

#[cfg(test)]
#[path = "decoder_tests.rs"]
mod tests;
