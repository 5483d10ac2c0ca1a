//! The format of the write-ahead log (append-only file): segments of JSON records, one per line,
//! each with number and checksum.
//!
//! ```text
//! {"format":"helios-aof","version":1,"first":1,"crc":"1d6468f1"}
//! {"seq":1,"at":1763712000000,"cmd":"SET","key":"a","value":"b","enc":"utf8","crc":"…"}
//! {"seq":2,"at":1763712000007,"cmd":"DEL","key":"a","crc":"…"}
//! ```
//!
//! `docs/atlas.md` specifies the format byte by byte. To change it: increase [`VERSION`], keep
//! decoding the old version, and add a data directory of the old version under `tests/`.

mod decode;
mod encode;
mod read_ahead;
mod scan;

use std::path::{Path, PathBuf};

use super::change::CommitRecord;

pub(super) use encode::encode;
pub(super) use read_ahead::{DecodingSegment, ReadAhead};
pub(super) use scan::{SegmentDamage, SegmentScan, scan};

/// The version of the format, in the first line of each segment.
pub(super) const VERSION: u32 = 1;

/// The name of the format, in the first line of each segment.
const FORMAT: &str = "helios-aof";

/// The text before and after the checksum.
const CRC_OPEN: &[u8] = b",\"crc\":\"";
const CRC_CLOSE: &[u8] = b"\"}\n";

/// Length of a line from [`CRC_OPEN`] on.
const CRC_BYTES: usize = CRC_OPEN.len() + 8 + CRC_CLOSE.len();

/// Returns the path of the segment whose first record is `first`.
pub(super) fn segment_path(directory: &Path, first: u64) -> PathBuf {
    directory.join(format!("appendonly-{first:020}.aof"))
}

/// Parses the number of the first record from the name of a segment.
pub(super) fn segment_first(path: &Path) -> Option<u64> {
    let name = path.file_name()?.to_str()?;
    name.strip_prefix("appendonly-")?.strip_suffix(".aof")?.parse().ok().filter(|first| *first > 0)
}

/// Encodes the first line of a segment.
pub(super) fn header(first: u64) -> Vec<u8> {
    header_of(VERSION, first)
}

/// Encodes the first line of a segment of any version.
pub(super) fn header_of(version: u32, first: u64) -> Vec<u8> {
    let mut line = format!("{{\"format\":\"{FORMAT}\",\"version\":{version},\"first\":{first}").into_bytes();
    append_checksum(&mut line, 0);
    line
}

/// Decodes records that follow each other.
pub(super) fn records(bytes: &[u8]) -> Result<Vec<CommitRecord>, String> {
    let read = |line: &[u8]| {
        let json = strip_checksum(line).ok_or("a record is incomplete or its checksum is wrong")?;
        decode::record(&json).map_err(|error| error.to_string())
    };
    bytes.split_inclusive(|byte| *byte == b'\n').map(read).collect()
}

/// Ends the line that begins at `start` with its checksum.
pub(super) fn append_checksum(line: &mut Vec<u8>, start: usize) {
    let crc = crc32c::crc32c(&line[start..]);
    line.extend_from_slice(CRC_OPEN);
    let digit = |place: u32| b"0123456789abcdef"[(crc >> (4 * place) & 15) as usize];
    line.extend((0..8).rev().map(digit));
    line.extend_from_slice(CRC_CLOSE);
}

/// Verifies the checksum of a line and returns its JSON without it. `None` if it is missing or
/// wrong.
pub(super) fn strip_checksum(line: &[u8]) -> Option<Vec<u8>> {
    let (content, end) = line.split_at_checked(line.len().checked_sub(CRC_BYTES)?)?;
    let text = end.strip_prefix(CRC_OPEN)?.strip_suffix(CRC_CLOSE)?;
    let crc = u32::from_str_radix(std::str::from_utf8(text).ok()?, 16).ok()?;
    (crc32c::crc32c(content) == crc).then(|| [content, b"}"].concat())
}

#[cfg(test)]
#[path = "mod_tests.rs"]
mod tests;
