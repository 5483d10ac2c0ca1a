//! Reads a log segment and locates damage.

use std::io::{self, BufRead, BufReader, Read};

use super::decode::{self, DecodeError};
use super::strip_checksum;
use crate::change::CommitRecord;

/// The result of reading a segment.
#[derive(Debug, Default)]
pub(crate) struct SegmentScan {
    /// The number of the first record, if the first line is valid.
    pub(crate) first: Option<u64>,
    /// Valid records before any damage.
    pub(crate) records: u64,
    /// The number of the last of them.
    pub(crate) last: Option<u64>,
    /// Length of the file before any damage.
    pub(crate) good_bytes: u64,
    /// Length of the file.
    pub(crate) bytes: u64,
    /// The first damage.
    pub(crate) damage: Option<SegmentDamage>,
    /// Further damage after it: the first hundred places.
    pub(crate) further: Vec<SegmentDamage>,
}

/// A damaged line of a segment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct SegmentDamage {
    /// Its offset in bytes.
    pub(crate) offset: u64,
    /// Its number, counted from 1.
    pub(crate) line: u64,
    /// The beginning of the line, as text.
    pub(crate) excerpt: String,
    /// The kind of damage.
    pub(crate) reason: String,
    /// Valid records after it. If there are none, the file ends here: a write was incomplete.
    pub(crate) records_behind: u64,
    /// Whether the line is incomplete: a write was interrupted.
    pub(crate) cut_off: bool,
}

impl SegmentDamage {
    fn new(offset: u64, number: u64, line: &[u8], reason: String) -> Self {
        let excerpt = String::from_utf8_lossy(line).chars().take(EXCERPT_CHARS).collect();
        Self { offset, line: number, excerpt, reason, records_behind: 0, cut_off: !line.ends_with(b"\n") }
    }
}

/// Longer lines are not records; reading them completely could exhaust the memory.
const LINE_BYTES_MAX: u64 = 4 << 30;

/// The most damaged lines reported after the first one.
const FURTHER_MAX: usize = 100;

const BAD_CHECKSUM: &str = "the record is incomplete or its checksum is wrong";

/// Characters shown of a damaged line.
const EXCERPT_CHARS: usize = 100;

/// Reads a segment to its end and passes the records before the first damage to `each`.
///
/// # Errors
/// If the file cannot be read. Damage is not an error.
pub(crate) fn scan(file: impl Read, mut each: impl FnMut(CommitRecord)) -> io::Result<SegmentScan> {
    let mut file = BufReader::with_capacity(1 << 16, file);
    let (mut found, mut line, mut number) = (SegmentScan::default(), Vec::new(), 0_u64);
    loop {
        line.clear();
        if file.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut line)? == 0 {
            break;
        }
        number += 1;
        let read = match number {
            1 => read_header(&line).map(|first| found.first = Some(first)),
            _ => read_record(&line, &found).map(|record| {
                (found.records, found.last) = (found.records + 1, Some(record.revision));
                // Records after damage are only counted.
                each(record);
            }),
        };
        let offset = found.bytes;
        found.bytes += line.len() as u64;
        if let Err(reason) = read {
            found.damage = Some(SegmentDamage::new(offset, number, &line, reason));
            break;
        }
        found.good_bytes = found.bytes;
    }
    if found.damage.is_some() {
        rest(&mut file, &mut found, number, &line)?;
    }
    Ok(found)
}

fn read_header(line: &[u8]) -> Result<u64, String> {
    let json = strip_checksum(line).ok_or("the first line is incomplete or its checksum is wrong")?;
    decode::header(&json).map_err(|error| error.to_string())
}

fn read_record(line: &[u8], found: &SegmentScan) -> Result<CommitRecord, String> {
    let json = strip_checksum(line).ok_or(BAD_CHECKSUM)?;
    let record = decode::record(&json).map_err(|error: DecodeError| error.to_string())?;
    let expected = found.last.map(|last| last + 1).or(found.first);
    match expected {
        Some(expected) if record.revision != expected => {
            Err(format!("record {} was found where {expected} was expected", record.revision))
        }
        _ => Ok(record),
    }
}

/// Reads the rest after the first damage: counts valid records and reports further damage.
fn rest(file: &mut impl BufRead, found: &mut SegmentScan, mut number: u64, damaged: &[u8]) -> io::Result<()> {
    // A complete line with a correct checksum is a record, even if it is the wrong one here.
    let (mut records, mut line) = (u64::from(strip_checksum(damaged).is_some()), Vec::new());
    loop {
        line.clear();
        let read = file.take(LINE_BYTES_MAX).read_until(b'\n', &mut line)?;
        if read == 0 {
            break;
        }
        let offset = found.bytes;
        (number, found.bytes) = (number + 1, found.bytes + read as u64);
        match strip_checksum(&line) {
            Some(_) => records += 1,
            None if found.further.len() < FURTHER_MAX => {
                found.further.push(SegmentDamage::new(offset, number, &line, BAD_CHECKSUM.to_owned()));
            }
            None => {}
        }
    }
    if let Some(damage) = &mut found.damage {
        damage.records_behind = records;
    }
    Ok(())
}
