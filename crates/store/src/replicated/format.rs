//! Version 2 of the append-only file: the lines of the replicated log, between the records of
//! version 1. Nodes send each other the same bytes.
//!
//! ```text
//! {"format":"helios-aof","version":2,"first":3,"crc":"…"}
//! {"after":{"term":3,"index":11},"crc":"…"}
//! {"vote":{"term":4,"node":81985529216486895,"committed":true},"crc":"…"}
//! {"entry":{"term":4,"index":12,"bytes":83,"sum":3405691582},"crc":"…"}
//! {"seq":70,"at":1763712000000,"cmd":"SET","key":"a","value":"b","enc":"utf8","crc":"…"}
//! {"commit":{"term":4,"index":12},"crc":"…"}
//! ```

use std::io;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::entry::{LogEntry, LogPayload, LogPosition, Members, Vote};
use crate::log;

/// The version of the format, in the first line of each segment.
pub(super) const VERSION: u32 = 2;

/// A line of the replicated log that is not a record of a commit.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase", deny_unknown_fields)]
pub(super) enum LogMark {
    /// The position of the entry before this segment. Entries after it that are known belong to the
    /// past: a snapshot has replaced them.
    After(LogPosition),
    /// An entry, whose records follow.
    Entry(EntryMark),
    /// An entry with new members of the cluster.
    Members(MembersMark),
    /// The vote of this node. The last one counts.
    Vote(Vote),
    /// Entries up to here are committed.
    Commit(LogPosition),
    /// Entries from this index on were replaced by those of another leader.
    Truncate(u64),
}

/// The description of the records that follow.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct EntryMark {
    term: u64,
    index: u64,
    /// The length of the records; 0 is a blank entry.
    pub(super) bytes: u64,
    /// Their CRC32C.
    sum: u32,
}

/// An entry with new members.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct MembersMark {
    term: u64,
    index: u64,
    members: Members,
}

impl EntryMark {
    /// Makes the entry of these records, if they are the ones that were written.
    pub(super) fn entry(self, records: Bytes) -> Option<LogEntry> {
        let intact = records.len() as u64 == self.bytes && crc32c::crc32c(&records) == self.sum;
        let payload = if records.is_empty() { LogPayload::Blank } else { LogPayload::Records(records) };
        let at = LogPosition { term: self.term, index: self.index };
        intact.then_some(LogEntry { at, payload })
    }
}

impl MembersMark {
    pub(super) fn entry(self) -> LogEntry {
        let at = LogPosition { term: self.term, index: self.index };
        LogEntry { at, payload: LogPayload::Members(self.members) }
    }
}

/// Encodes the first line of a segment.
pub(super) fn header(first: u64) -> Vec<u8> {
    log::header_of(VERSION, first)
}

/// Appends a line.
pub(super) fn encode(mark: &LogMark, to: &mut Vec<u8>) {
    let start = to.len();
    // Writing to memory cannot fail, and every mark is a JSON object.
    let _ = serde_json::to_writer(&mut *to, mark);
    to.pop();
    log::append_checksum(to, start);
}

/// Decodes a line.
pub(super) fn decode(line: &[u8]) -> Result<LogMark, String> {
    let json = log::strip_checksum(line).ok_or("the line is incomplete or its checksum is wrong")?;
    serde_json::from_slice(&json).map_err(|error| error.to_string())
}

/// Appends entries as they are in the log.
pub fn encode_entries(entries: &[LogEntry], to: &mut Vec<u8>) {
    for LogEntry { at: LogPosition { term, index }, payload } in entries {
        let (term, index) = (*term, *index);
        match payload {
            LogPayload::Blank => encode(&LogMark::Entry(EntryMark { term, index, bytes: 0, sum: 0 }), to),
            LogPayload::Records(records) => {
                let (bytes, sum) = (records.len() as u64, crc32c::crc32c(records));
                encode(&LogMark::Entry(EntryMark { term, index, bytes, sum }), to);
                to.extend_from_slice(records);
            }
            LogPayload::Members(members) => {
                encode(&LogMark::Members(MembersMark { term, index, members: members.clone() }), to);
            }
        }
    }
}

/// Decodes entries that another node has sent.
///
/// # Errors
/// If the bytes are not complete, intact entries.
pub fn decode_entries(mut bytes: Bytes) -> io::Result<Vec<LogEntry>> {
    let wrong = |text: String| io::Error::new(io::ErrorKind::InvalidData, text);
    let mut entries = Vec::new();
    while !bytes.is_empty() {
        let end = memchr::memchr(b'\n', &bytes).map_or(bytes.len(), |end| end + 1);
        let entry = match decode(&bytes.split_to(end)).map_err(wrong)? {
            LogMark::Members(members) => Some(members.entry()),
            LogMark::Entry(mark) if mark.bytes <= bytes.len() as u64 => {
                mark.entry(bytes.split_to(mark.bytes as usize))
            }
            _ => None,
        };
        entries.push(entry.ok_or_else(|| wrong("the bytes are not intact entries".to_owned()))?);
    }
    Ok(entries)
}
