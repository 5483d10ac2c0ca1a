//! Parses requests of the Redis protocol: arrays of strings, and inline commands as people type
//! them.

use std::ops::Range;

use bytes::Buf;
use thiserror::Error;

/// The arguments of one request, as ranges in the received bytes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Args<'a> {
    bytes: &'a [u8],
    ranges: &'a [Range<usize>],
}

/// The arguments of a request, stored for later.
#[derive(Clone, Debug)]
pub(super) struct OwnedArgs {
    bytes: Vec<u8>,
    ranges: Vec<Range<usize>>,
}

/// A protocol error, which ends the connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub(super) enum ProtocolError {
    #[error("{0}")]
    Invalid(&'static str),
    /// An argument begins with this byte.
    #[error("expected '$', got '{}'", .0.escape_ascii())]
    NotBulk(u8),
}

/// Size limits of a request.
#[derive(Clone, Copy, Debug)]
pub(super) struct RequestLimits {
    pub(super) args: usize,
    /// Bytes of one argument.
    pub(super) arg_bytes: usize,
    /// Bytes of the whole request.
    pub(super) bytes: usize,
}

/// The result of parsing the received bytes.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum Parsed {
    /// A complete request of this many bytes. Its arguments are in the list, which is empty for an
    /// empty line.
    Whole(usize),
    /// An incomplete request: it needs at least this many bytes in total.
    More(usize),
}

/// The longest line with a number, and the longest inline command.
const INLINE_BYTES_MAX: usize = 64 * 1024;

impl<'a> Args<'a> {
    pub(super) fn new(bytes: &'a [u8], ranges: &'a [Range<usize>]) -> Self {
        Self { bytes, ranges }
    }

    /// The number of arguments, including the name of the command.
    pub(super) fn len(&self) -> usize {
        self.ranges.len()
    }

    /// One argument; empty if it does not exist. The command table has checked the number.
    pub(super) fn get(&self, index: usize) -> &'a [u8] {
        self.ranges.get(index).map_or(b"", |place| &self.bytes[place.clone()])
    }

    /// The arguments from `index` on.
    pub(super) fn from(&self, index: usize) -> impl Iterator<Item = &'a [u8]> + use<'a> {
        let bytes = self.bytes;
        self.ranges.get(index..).unwrap_or_default().iter().map(move |place| &bytes[place.clone()])
    }

    /// The same arguments with another one at an index.
    pub(super) fn with(self, index: usize, other: &[u8]) -> OwnedArgs {
        let args = (0..self.len()).map(|at| if at == index { other } else { self.get(at) });
        OwnedArgs::of(args)
    }

    pub(super) fn to_owned(self) -> OwnedArgs {
        OwnedArgs::of(self.from(0))
    }
}

impl OwnedArgs {
    fn of<'a>(args: impl Iterator<Item = &'a [u8]>) -> Self {
        let mut owned = Self { bytes: Vec::new(), ranges: Vec::with_capacity(args.size_hint().0) };
        for arg in args {
            let start = owned.bytes.len();
            owned.bytes.extend_from_slice(arg);
            owned.ranges.push(start..owned.bytes.len());
        }
        owned
    }

    pub(super) fn as_args(&self) -> Args<'_> {
        Args { bytes: &self.bytes, ranges: &self.ranges }
    }

    /// The approximate memory size.
    pub(super) fn size(&self) -> usize {
        self.bytes.len() + self.ranges.len() * size_of::<Range<usize>>()
    }
}

/// The parser state of an incomplete request, so that parsing resumes instead of starting over.
#[derive(Debug, Default)]
pub(super) struct ParseProgress {
    ranges: Vec<Range<usize>>,
    /// Where to resume; 0 before the beginning.
    at: usize,
    /// Arguments that are still missing.
    left: usize,
}

/// The arguments for which a connection keeps room between requests.
const IDLE_ARGUMENTS: usize = 1_024;

impl ParseProgress {
    /// The arguments of a complete request.
    pub(super) fn ranges(&self) -> &[Range<usize>] {
        &self.ranges
    }

    /// The memory of the list of arguments.
    pub(super) fn memory_bytes(&self) -> usize {
        size_of_val(&self.ranges[..])
    }

    /// Resets the state for the next request.
    pub(super) fn restart(&mut self) {
        self.ranges.clear();
        self.ranges.shrink_to(IDLE_ARGUMENTS);
        (self.at, self.left) = (0, 0);
    }
}

/// Parses one request, or resumes parsing it. The bytes must begin with those of the last call.
pub(super) fn parse(
    bytes: &[u8],
    progress: &mut ParseProgress,
    limits: RequestLimits,
) -> Result<Parsed, ProtocolError> {
    if bytes.first() == Some(&b'*') {
        parse_array(bytes, progress, limits)
    } else {
        progress.restart();
        parse_inline(bytes, &mut progress.ranges)
    }
}

fn parse_array(
    bytes: &[u8],
    progress: &mut ParseProgress,
    limits: RequestLimits,
) -> Result<Parsed, ProtocolError> {
    if progress.at == 0 {
        progress.restart();
        let Some((count, at)) = number(bytes, 1, "invalid multibulk length")? else {
            return Ok(Parsed::More(bytes.len() + 1));
        };
        if count > limits.args as i64 {
            return Err(ProtocolError::Invalid("invalid multibulk length"));
        }
        (progress.at, progress.left) = (at, count.max(0) as usize);
    }
    while progress.left > 0 {
        let at = progress.at;
        match bytes.get(at) {
            None => return Ok(Parsed::More(at + 1)),
            Some(b'$') => {}
            Some(other) => return Err(ProtocolError::NotBulk(*other)),
        }
        let Some((length, start)) = number(bytes, at + 1, "invalid bulk length")? else {
            return Ok(Parsed::More(bytes.len() + 1));
        };
        let length = usize::try_from(length).ok().filter(|length| *length <= limits.arg_bytes);
        let end = start + length.ok_or(ProtocolError::Invalid("invalid bulk length"))?;
        if end + 2 > limits.bytes {
            return Err(ProtocolError::Invalid("too big request"));
        }
        match bytes.get(end..end + 2) {
            None => return Ok(Parsed::More(end + 2)),
            Some(b"\r\n") => {}
            Some(_) => return Err(ProtocolError::Invalid("invalid bulk length")),
        }
        progress.ranges.push(start..end);
        (progress.at, progress.left) = (end + 2, progress.left - 1);
    }
    Ok(Parsed::Whole(progress.at))
}

/// Parses a number up to the end of its line. Also returns where the next line begins.
fn number(bytes: &[u8], at: usize, wrong: &'static str) -> Result<Option<(i64, usize)>, ProtocolError> {
    // Most counts and lengths have one or two digits.
    match bytes.get(at..).unwrap_or_default() {
        [ones @ b'0'..=b'9', b'\r', b'\n', ..] => return Ok(Some(((ones - b'0').into(), at + 3))),
        [tens @ b'1'..=b'9', ones @ b'0'..=b'9', b'\r', b'\n', ..] => {
            return Ok(Some(((10 * (tens - b'0') + (ones - b'0')).into(), at + 4)));
        }
        _ => {}
    }
    // A number has at most 20 characters; anything longer is invalid.
    let line = &bytes[at.min(bytes.len())..bytes.len().min(at + 24)];
    let Some(end) = memchr::memchr(b'\n', line) else {
        return if line.len() == 24 { Err(ProtocolError::Invalid(wrong)) } else { Ok(None) };
    };
    let digits = line[..end].strip_suffix(b"\r").ok_or(ProtocolError::Invalid(wrong))?;
    Ok(Some((integer(digits).ok_or(ProtocolError::Invalid(wrong))?, at + end + 1)))
}

/// Parses an integer as strictly as Redis: no plus sign, no leading zeros, no spaces.
pub(super) fn integer(digits: &[u8]) -> Option<i64> {
    let number: i64 = std::str::from_utf8(digits).ok()?.parse().ok()?;
    let plain = match digits {
        [b'+', ..] | [b'-', b'0', ..] => false,
        [b'0', rest @ ..] => rest.is_empty(),
        _ => true,
    };
    plain.then_some(number)
}

/// Splits a line into words. Escapes in quotes are refused: arguments are ranges in the received
/// bytes, so `"a\n"` could not be unescaped.
fn parse_inline(bytes: &[u8], ranges: &mut Vec<Range<usize>>) -> Result<Parsed, ProtocolError> {
    let Some(end) = memchr::memchr(b'\n', &bytes[..bytes.len().min(INLINE_BYTES_MAX + 1)]) else {
        let too_long = bytes.len() > INLINE_BYTES_MAX;
        return if too_long {
            Err(ProtocolError::Invalid("too big inline request"))
        } else {
            Ok(Parsed::More(bytes.len() + 1))
        };
    };
    let line = bytes[..end].strip_suffix(b"\r").unwrap_or(&bytes[..end]);
    let mut at = 0;
    while at < line.len() {
        match line[at] {
            b' ' | b'\t' => at += 1,
            quote @ (b'"' | b'\'') => {
                let rest = &line[at + 1..];
                let close = memchr::memchr(quote, rest)
                    .ok_or(ProtocolError::Invalid("unbalanced quotes in request"))?;
                let after = rest.get(close + 1);
                if after.is_some_and(|after| !matches!(after, b' ' | b'\t')) || rest[..close].contains(&b'\\')
                {
                    return Err(ProtocolError::Invalid("unbalanced quotes in request"));
                }
                ranges.push(at + 1..at + 1 + close);
                at += close + 2;
            }
            _ => {
                let word = line[at..].iter().take_while(|byte| !matches!(byte, b' ' | b'\t')).count();
                ranges.push(at..at + word);
                at += word;
            }
        }
    }
    Ok(Parsed::Whole(end + 1))
}

/// Removes the bytes of a request from the buffer.
pub(super) fn consume(buffer: &mut bytes::BytesMut, bytes: usize) {
    buffer.advance(bytes);
}

#[cfg(test)]
#[path = "request_tests.rs"]
mod tests;
