//! The frames of a multiplexed link.
//!
//! ```text
//! kind u8  stream u32  number u32  bytes      (little-endian; only `Open` and `Data` have bytes)
//! ```

use std::io;
use std::net::SocketAddr;

/// The most bytes in one frame.
pub(super) const CHUNK_BYTES_MAX: usize = 16 * 1024;

const HEAD_BYTES: usize = 9;

/// The number of a stream within its link.
pub(super) type StreamId = u32;

/// The number of a multicast group. `Data` and `Repeat` address it like a stream.
pub(super) type GroupId = u32;

/// Groups have the numbers from here on, streams those below.
pub(super) const FIRST_GROUP: GroupId = 1 << 31;

/// What a frame says about its stream.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum LinkFrame<'a> {
    /// Begins the stream of the client at this address.
    Open(SocketAddr),
    /// The client is served. A stream that is refused gets `Close`.
    Accept,
    /// A chunk of the stream.
    Data(&'a [u8]),
    /// The same chunk as that of an earlier `Data` of any stream: 0 is the last one.
    Repeat(u32),
    /// The reader has room for so many more bytes.
    Credit(u32),
    /// The sender writes nothing more, and still reads.
    Finish,
    /// The sender neither writes nor reads any more.
    Close,
    /// The sender is alive. It is of no stream.
    Ping,
    /// From here on, the stream also gets the chunks of this group.
    Join(GroupId),
    /// It does not any more.
    Leave(GroupId),
    /// The reader is a window behind its groups.
    Congested,
    /// It has caught up.
    Drained,
}

impl<'a> LinkFrame<'a> {
    /// Appends the frame.
    pub(super) fn write(self, stream: StreamId, to: &mut Vec<u8>) {
        let address;
        let (kind, number, bytes): (u8, u32, &[u8]) = match self {
            Self::Open(client) => {
                address = client.to_string();
                (0, address.len() as u32, address.as_bytes())
            }
            Self::Data(bytes) => (1, bytes.len() as u32, bytes),
            Self::Accept => (2, 0, &[]),
            Self::Repeat(age) => (3, age, &[]),
            Self::Credit(bytes) => (4, bytes, &[]),
            Self::Finish => (5, 0, &[]),
            Self::Close => (6, 0, &[]),
            Self::Ping => (7, 0, &[]),
            Self::Join(group) => (8, group, &[]),
            Self::Leave(group) => (9, group, &[]),
            Self::Congested => (10, 0, &[]),
            Self::Drained => (11, 0, &[]),
        };
        to.push(kind);
        to.extend_from_slice(&stream.to_le_bytes());
        to.extend_from_slice(&number.to_le_bytes());
        to.extend_from_slice(bytes);
    }

    /// Takes the first frame off `input`; `None` if it is not complete yet.
    pub(super) fn read(input: &mut &'a [u8]) -> io::Result<Option<(StreamId, Self)>> {
        let Some((&[kind, a, b, c, d, number @ ..], rest)) = input.split_first_chunk::<HEAD_BYTES>() else {
            return Ok(None);
        };
        let (stream, number) = (u32::from_le_bytes([a, b, c, d]), u32::from_le_bytes(number));
        let length = if kind <= 1 { number as usize } else { 0 };
        if length > CHUNK_BYTES_MAX {
            return Err(violation(format!("a frame has {length} bytes")));
        }
        let Some((bytes, rest)) = rest.split_at_checked(length) else { return Ok(None) };
        let frame = match kind {
            0 => Self::Open(String::from_utf8_lossy(bytes).parse().map_err(violation)?),
            1 if length > 0 => Self::Data(bytes),
            2 => Self::Accept,
            3 => Self::Repeat(number),
            4 => Self::Credit(number),
            5 => Self::Finish,
            6 => Self::Close,
            7 => Self::Ping,
            8 => Self::Join(number),
            9 => Self::Leave(number),
            10 => Self::Congested,
            11 => Self::Drained,
            _ => return Err(violation(format!("a frame of kind {kind} has {length} bytes"))),
        };
        *input = rest;
        Ok(Some((stream, frame)))
    }
}

/// The other node has broken the protocol, which ends the link.
pub(super) fn violation(what: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("the link is invalid: {what}"))
}
