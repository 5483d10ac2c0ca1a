//! The sealed segments of the audit log: immutable files with the records that have left the store.
//! The hash chain runs through them and continues in the store.

use std::io;

use super::head::AuditHead;
use super::record::{AuditRecord, hash};
use super::verify::AuditVerifyError;
use store::ArchiveFiles;

/// The kind of these files in the archive.
const KIND: &str = "audit";

/// The number of records in a segment, unless the store keeps fewer.
pub(super) const SEGMENT: u64 = 1_000;

/// A segment with so many bytes takes no further record: on a cluster, it is one commit.
pub(super) const SEGMENT_BYTES: usize = 4 << 20;

/// The sealed segments of a log.
#[derive(Clone, Debug)]
pub(super) struct Segments(pub(super) ArchiveFiles);

/// A segment, identified by the numbers of its first and its last record.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct AuditSegment {
    pub(super) first: u64,
    pub(super) last: u64,
}

impl AuditSegment {
    fn name(self) -> String {
        format!("{:020}-{:020}.jsonl", self.first, self.last)
    }

    fn parse(name: &str) -> Option<Self> {
        let (first, last) = name.strip_suffix(".jsonl")?.split_once('-')?;
        Some(Self { first: first.parse().ok()?, last: last.parse().ok()? })
    }
}

impl Segments {
    /// Lists the segments with records from `oldest` on and before `end`, in order. All others were
    /// replaced or have expired.
    pub(super) fn between(&self, oldest: u64, end: u64) -> io::Result<Vec<AuditSegment>> {
        let names = self.0.list(KIND)?;
        let mut found: Vec<AuditSegment> =
            names.iter().filter_map(|name| AuditSegment::parse(name)).collect();
        found.retain(|segment| segment.first >= oldest && segment.last < end);
        found.sort_unstable();
        Ok(found)
    }

    /// Lists the segments that have expired: all their records come before `oldest`.
    pub(super) fn before(&self, oldest: u64) -> io::Result<Vec<AuditSegment>> {
        let names = self.0.list(KIND)?;
        Ok(names.iter().filter_map(|name| AuditSegment::parse(name)).filter(|it| it.last < oldest).collect())
    }

    /// Writes a segment with records as they are in the store.
    pub(super) fn seal(&self, segment: AuditSegment, records: &[Vec<u8>]) -> io::Result<()> {
        // Attempts whose head a crash has lost may have chosen other lengths.
        for stray in self.between(segment.first, u64::MAX)? {
            if stray.first <= segment.last && stray != segment {
                self.remove(stray)?;
            }
        }
        let mut bytes = records.join(&b'\n');
        bytes.push(b'\n');
        self.0.write(KIND, &segment.name(), &bytes)
    }

    /// On a cluster: gives all nodes the segments that only this one has.
    pub(super) fn replicate(&self, head: &AuditHead) -> io::Result<()> {
        let segments = self.between(head.oldest(), head.first)?;
        segments.iter().try_for_each(|segment| self.0.replicate(KIND, &segment.name()))
    }

    pub(super) fn remove(&self, segment: AuditSegment) -> io::Result<()> {
        self.0.remove(KIND, &segment.name())
    }

    /// Reads the records of a segment with their hashes. Fails with the first one that is missing
    /// or unreadable.
    pub(super) fn read(&self, segment: AuditSegment) -> Result<Vec<(AuditRecord, String)>, AuditVerifyError> {
        let bytes =
            self.0.read(KIND, &segment.name()).map_err(|_| AuditVerifyError::Missing(segment.first))?;
        let lines = bytes.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
        let records = lines.zip(segment.first..).map(|(line, number)| {
            let record: Option<AuditRecord> = serde_json::from_slice(line).ok();
            let record = record.filter(|record| record.number == number);
            record.map(|record| (record, hash(line))).ok_or(AuditVerifyError::Unreadable(number))
        });
        let records = records.collect::<Result<Vec<_>, _>>()?;
        match records.len() as u64 == segment.last - segment.first + 1 {
            true => Ok(records),
            false => Err(AuditVerifyError::Missing(segment.first + records.len() as u64)),
        }
    }
}

/// Reads single records from the segments, from the newest to the oldest.
pub(super) struct SegmentReader {
    segments: Segments,
    /// The segments that were not read yet, the newest last.
    left: Vec<AuditSegment>,
    /// The records of the segment that was read last.
    read: Vec<AuditRecord>,
}

impl SegmentReader {
    pub(super) fn new(segments: Segments, head: &AuditHead) -> Self {
        // A directory that cannot be read appears as missing records when the log is verified.
        let left = segments.between(head.oldest(), head.first).unwrap_or_default();
        Self { segments, left, read: Vec::new() }
    }

    /// The record with this number, if it can be read. Numbers must descend from call to call.
    pub(super) fn record(&mut self, number: u64) -> Option<AuditRecord> {
        while self.left.last().is_some_and(|segment| segment.first > number) {
            self.left.pop();
        }
        if let Some(segment) = self.left.last().copied().filter(|segment| segment.last >= number)
            && self.read.first().is_none_or(|first| first.number != segment.first)
        {
            let records = self.segments.read(segment).unwrap_or_default();
            self.read = records.into_iter().map(|(record, _)| record).collect();
        }
        let first = self.read.first()?.number;
        self.read.get(usize::try_from(number.checked_sub(first)?).ok()?).cloned()
    }
}
