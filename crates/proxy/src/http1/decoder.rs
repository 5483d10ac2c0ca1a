//! Reads a message body from the bytes of a connection.

use std::mem::MaybeUninit;

use bytes::{Buf, Bytes, BytesMut};
use http::HeaderMap;
use memchr::memchr;

use super::head::{HEADERS_MAX, HeadScanner, headers, syntax};
use super::{BadMessage, BodyLength};

/// The longest line with the size of a chunk. Extensions have no use, but are allowed.
const SIZE_LINE_MAX: usize = 256;

/// The largest trailer section.
const TRAILERS_MAX: usize = 16 * 1024;

/// How much of a body is still to come.
#[derive(Clone, Copy, Debug)]
pub(crate) enum BodyDecoder {
    Done,
    Length(u64),
    /// Before a line with the size of a chunk.
    ChunkSize,
    ChunkData(u64),
    /// Before the line break after the data of a chunk.
    ChunkEnd,
    Trailers(HeadScanner),
    UntilClose,
    /// It was malformed: nobody knows where the next message begins.
    Broken(BadMessage),
}

/// A step in a body.
#[derive(Debug)]
pub(crate) enum DecodedBody {
    Data(Bytes),
    Trailers(HeaderMap),
    End,
    /// More bytes are needed.
    Incomplete,
}

impl From<BodyLength> for BodyDecoder {
    fn from(length: BodyLength) -> Self {
        match length {
            BodyLength::Empty => Self::Done,
            BodyLength::Known(length) => Self::Length(length),
            BodyLength::Chunked => Self::ChunkSize,
            BodyLength::UntilClose => Self::UntilClose,
        }
    }
}

impl BodyDecoder {
    pub(crate) fn is_done(self) -> bool {
        matches!(self, Self::Done)
    }

    /// Takes the next part of the body out of the input.
    ///
    /// # Errors
    /// If chunks or trailers are malformed.
    pub(crate) fn decode(&mut self, input: &mut BytesMut) -> Result<DecodedBody, BadMessage> {
        let decoded = self.step(input);
        if let Err(error) = decoded {
            *self = Self::Broken(error);
        }
        decoded
    }

    fn step(&mut self, input: &mut BytesMut) -> Result<DecodedBody, BadMessage> {
        loop {
            match self {
                Self::Broken(error) => return Err(*error),
                Self::Done => return Ok(DecodedBody::End),
                Self::ChunkSize => match chunk_size(input)? {
                    None => return Ok(DecodedBody::Incomplete),
                    Some(0) => *self = Self::Trailers(HeadScanner::default()),
                    Some(size) => *self = Self::ChunkData(size),
                },
                Self::ChunkEnd => match &input[..input.len().min(2)] {
                    b"\r\n" => {
                        input.advance(2);
                        *self = Self::ChunkSize;
                    }
                    b"" | b"\r" => return Ok(DecodedBody::Incomplete),
                    _ => return Err(BadMessage::new("a chunk is longer than its size")),
                },
                Self::Trailers(scanner) => {
                    let Some(length) = scanner.scan(input, TRAILERS_MAX)? else {
                        return Ok(DecodedBody::Incomplete);
                    };
                    let section = input.split_to(length).freeze();
                    *self = Self::Done;
                    return match length {
                        2 => Ok(DecodedBody::End),
                        _ => trailers(&section).map(DecodedBody::Trailers),
                    };
                }
                Self::Length(_) | Self::ChunkData(_) | Self::UntilClose if input.is_empty() => {
                    return Ok(DecodedBody::Incomplete);
                }
                Self::UntilClose => return Ok(DecodedBody::Data(input.split().freeze())),
                Self::Length(left) => {
                    let data = take(input, left);
                    if *left == 0 {
                        *self = Self::Done;
                    }
                    return Ok(DecodedBody::Data(data));
                }
                Self::ChunkData(left) => {
                    let data = take(input, left);
                    if *left == 0 {
                        *self = Self::ChunkEnd;
                    }
                    return Ok(DecodedBody::Data(data));
                }
            }
        }
    }
}

fn take(input: &mut BytesMut, left: &mut u64) -> Bytes {
    let count = usize::try_from(*left).map_or(input.len(), |left| left.min(input.len()));
    *left -= count as u64;
    input.split_to(count).freeze()
}

/// Takes the line with the size of a chunk, if it is complete.
fn chunk_size(input: &mut BytesMut) -> Result<Option<u64>, BadMessage> {
    const WRONG: BadMessage = BadMessage::new("the size of a chunk is invalid");
    let Some(newline) = memchr(b'\n', &input[..input.len().min(SIZE_LINE_MAX)]) else {
        return if input.len() >= SIZE_LINE_MAX { Err(WRONG) } else { Ok(None) };
    };
    let line = input[..newline].strip_suffix(b"\r").ok_or(WRONG)?;
    let digits = line.iter().take_while(|byte| byte.is_ascii_hexdigit()).count();
    let (size, extension) = line.split_at(digits);
    let plain = |byte: &u8| (b' '..=b'~').contains(byte) || *byte == b'\t';
    if !(1..=15).contains(&digits)
        || !extension.iter().all(plain)
        || !matches!(extension.first(), None | Some(b';'))
    {
        return Err(WRONG);
    }
    // Hexadecimal digits, and few enough of them.
    let size = std::str::from_utf8(size).ok().and_then(|size| u64::from_str_radix(size, 16).ok());
    input.advance(newline + 1);
    size.map(Some).ok_or(WRONG)
}

fn trailers(section: &Bytes) -> Result<HeaderMap, BadMessage> {
    let mut lines = [httparse::EMPTY_HEADER; HEADERS_MAX];
    match httparse::parse_headers(section, &mut lines).map_err(syntax)? {
        httparse::Status::Complete((_, lines)) => headers(section, lines),
        httparse::Status::Partial => Err(BadMessage::new("the trailers are invalid")),
    }
}

/// Room for header lines that is not filled before it is used.
pub(super) type HeaderLines<'a> = [MaybeUninit<httparse::Header<'a>>; HEADERS_MAX];

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Feeds a body in pieces of `step` bytes. Returns the data, the trailers and what is left.
    fn read(
        body: &[u8],
        length: BodyLength,
        step: usize,
    ) -> Result<(Vec<u8>, HeaderMap, Vec<u8>), BadMessage> {
        let (mut decoder, mut input) = (BodyDecoder::from(length), BytesMut::new());
        let (mut data, mut found) = (Vec::new(), HeaderMap::new());
        let mut pieces = body.chunks(step);
        loop {
            match decoder.decode(&mut input)? {
                DecodedBody::Data(piece) => data.extend_from_slice(&piece),
                DecodedBody::Trailers(trailers) => found = trailers,
                DecodedBody::End => break,
                DecodedBody::Incomplete => match pieces.next() {
                    Some(piece) => input.extend_from_slice(piece),
                    None => return Err(BadMessage::new("incomplete")),
                },
            }
        }
        let rest = pieces.flatten().copied();
        Ok((data, found, input.iter().copied().chain(rest).collect()))
    }

    #[test]
    fn chunks_and_trailers_are_read() {
        let body = b"4\r\nwiki\r\nA;name=value\r\n0123456789\r\n0\r\nDigest: x\r\n\r\nnext";
        for step in 1..body.len() {
            let (data, trailers, rest) = read(body, BodyLength::Chunked, step).unwrap();
            assert_eq!((&data[..], &rest[..]), (&b"wiki0123456789"[..], &b"next"[..]), "{step}");
            assert_eq!(trailers["digest"], "x");
        }
    }

    #[test]
    fn ambiguous_chunks_are_refused() {
        for body in [
            "4\nwiki\r\n0\r\n\r\n",
            "4\r\nwiki\n0\r\n\r\n",
            "4\r\nwikis\r\n0\r\n\r\n",
            "0x4\r\nwiki\r\n0\r\n\r\n",
            "+4\r\nwiki\r\n0\r\n\r\n",
            "-4\r\nwiki\r\n0\r\n\r\n",
            " 4\r\nwiki\r\n0\r\n\r\n",
            "4 \r\nwiki\r\n0\r\n\r\n",
            "4;a\rb\r\nwiki\r\n0\r\n\r\n",
            "\r\n",
            "g\r\n",
            "10000000000000004\r\nwiki\r\n0\r\n\r\n",
            "0\r\nA : b\r\n\r\n",
            "0\r\nA: b\n\r\n",
            "0\r\n a: b\r\n\r\n",
        ] {
            let refused = read(body.as_bytes(), BodyLength::Chunked, 1_000);
            assert!(matches!(refused, Err(error) if error.reason != "incomplete"), "{body:?}: {refused:?}");
        }
    }

    proptest! {
        #[test]
        fn any_bytes_end_in_an_answer(body in prop::collection::vec(any::<u8>(), 0..300), step in 1usize..50) {
            let _ = read(&body, BodyLength::Chunked, step);
        }
    }
}
