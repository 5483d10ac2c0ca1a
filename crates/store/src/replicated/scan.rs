//! Reads the segments of the replicated log at the start of a node.

use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

use bytes::Bytes;

use super::entry::{LogEntry, LogPosition, Vote};
use super::format::{self, LogMark};
use super::segments::{self, LogSegment};
use crate::disk::Disk;
use crate::error::OpenError;

/// The content of the log.
#[derive(Default, Debug)]
pub(crate) struct LogContent {
    /// The position before the first entry.
    pub(crate) purged: Option<LogPosition>,
    pub(crate) entries: VecDeque<LogEntry>,
    pub(crate) vote: Option<Vote>,
    pub(crate) committed: Option<LogPosition>,
    /// The files, with their length up to the last complete line.
    pub(crate) segments: VecDeque<LogSegment>,
    /// Bytes after that: an incomplete write, which was never acknowledged.
    pub(crate) torn_bytes: u64,
}

/// Why a segment ends before its end.
struct Damage {
    line: u64,
    reason: String,
}

/// Whether the end of a file is an incomplete write. Its blocks arrive on the disk in any order:
/// some are full of zeros, which no line contains, or missing at the end. Then nothing intact
/// follows.
fn is_torn(rest: &[u8]) -> bool {
    let mut lines = rest.split_inclusive(|byte| *byte == b'\n');
    let first = lines.next().unwrap_or_default();
    // An entry whose records are not all there may end with a complete one.
    let has_more =
        |mark| matches!(mark, LogMark::Entry(entry) if entry.bytes > (rest.len() - first.len()) as u64);
    rest.contains(&0)
        || format::decode(first).is_ok_and(has_more)
        || (!rest.ends_with(b"\n") && !lines.any(|line| format::decode(line).is_ok()))
}

impl LogContent {
    /// Reads all segments.
    ///
    /// # Errors
    /// If anything but an incomplete last write is damaged: the node may have told others that it
    /// has the rest.
    pub(crate) fn read(disk: &dyn Disk, directory: &Path) -> Result<Self, OpenError> {
        let files = disk.list(directory).map_err(OpenError::io(directory, "read"))?;
        let mut files: Vec<(u64, PathBuf)> =
            files.into_iter().filter_map(|path| Some((segments::number_of(&path)?, path))).collect();
        files.sort();
        let (mut content, last) = (Self::default(), files.len().saturating_sub(1));
        for (place, (number, path)) in files.into_iter().enumerate() {
            let bytes = crate::disk::read(disk, &path).map_err(OpenError::io(&path, "read"))?;
            content.segments.push_back(LogSegment { number, last: 0, bytes: 0 });
            let (good, damage) = content.read_segment(number, &bytes);
            if let Some(Damage { line, reason }) = damage {
                let rest = &bytes[good..];
                if place != last || !is_torn(rest) {
                    return Err(OpenError::ReplicaDamaged { file: path, offset: good as u64, line, reason });
                }
                content.torn_bytes = rest.len() as u64;
            }
            content.segments.back_mut().iter_mut().for_each(|segment| segment.bytes = good as u64);
        }
        Ok(content)
    }

    /// Reads a segment up to the first damage, and returns how far that is.
    fn read_segment(&mut self, segment: u64, bytes: &[u8]) -> (usize, Option<Damage>) {
        let mut file = BufReader::new(bytes);
        let (mut good, mut line, mut number) = (0, Vec::new(), 0);
        loop {
            line.clear();
            number += 1;
            // Reading from memory cannot fail.
            let length = file.read_until(b'\n', &mut line).unwrap_or(0);
            if length == 0 {
                return (good, None);
            }
            let read = match number {
                1 if line == format::header(segment) => Ok(0),
                1 => Err("it is not the first line of this segment".to_owned()),
                _ => self.line(&line, &mut file),
            };
            match read {
                Ok(records) => good += length + records,
                Err(reason) => return (good, Some(Damage { line: number, reason })),
            }
        }
    }

    /// Reads a line and what belongs to it. Returns the length of the latter.
    fn line(&mut self, line: &[u8], rest: &mut impl Read) -> Result<usize, String> {
        match format::decode(line)? {
            LogMark::After(before) => self.start_after(before),
            LogMark::Vote(vote) => self.vote = Some(vote),
            LogMark::Commit(committed) => self.committed = Some(committed),
            LogMark::Truncate(from) => self.entries.retain(|entry| entry.at.index < from),
            LogMark::Members(members) => self.push(members.entry())?,
            LogMark::Entry(mark) => {
                let mut records = Vec::new();
                let read = rest.take(mark.bytes).read_to_end(&mut records);
                let length = read.map_err(|error: io::Error| error.to_string())?;
                let entry =
                    mark.entry(Bytes::from(records)).ok_or("the records are not those of the entry")?;
                self.push(entry)?;
                return Ok(length);
            }
        }
        Ok(0)
    }

    /// Begins a segment. If it does not continue the last one, a snapshot came between.
    fn start_after(&mut self, before: LogPosition) {
        if self.last() != Some(before) {
            self.entries.clear();
            self.purged = Some(before);
        }
    }

    fn push(&mut self, entry: LogEntry) -> Result<(), String> {
        let expected = self.last().map_or(0, |last| last.index + 1);
        if entry.at.index != expected {
            return Err(format!("entry {} was found where {expected} was expected", entry.at.index));
        }
        self.entries.push_back(entry);
        self.note_last();
        Ok(())
    }

    /// Notes that the newest segment has the last entry.
    pub(super) fn note_last(&mut self) {
        if let (Some(segment), Some(entry)) = (self.segments.back_mut(), self.entries.back()) {
            segment.last = segment.last.max(entry.at.index);
        }
    }

    /// Removes the entries that the first snapshot of a cluster contains: new nodes must begin with
    /// that, for it also has data from before the cluster.
    pub(super) fn begin_after(&mut self, snapshot: LogPosition) {
        if self.purged.is_none() && self.last() >= Some(snapshot) {
            self.entries.retain(|entry| entry.at.index > snapshot.index);
            self.purged = Some(snapshot);
        }
    }

    /// The position of the last entry, or the one before the first.
    pub(super) fn last(&self) -> Option<LogPosition> {
        self.entries.back().map(|entry| entry.at).or(self.purged)
    }
}
