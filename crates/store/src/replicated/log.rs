//! The replicated log: its entries since the last snapshots, in memory and on the disk. A leader
//! sends them to others from memory; like etcd, a node takes a snapshot before they become many.

use std::mem;
use std::ops::Range;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;

use super::entry::{LogEntry, LogPosition, Vote};
use super::flusher::{FlushJob, FlushMode, Flushed, Flusher};
use super::format::{self, LogMark};
use super::lock::SharedLock;
use super::scan::LogContent;
use super::segments::{LogSegment, LogWrite, SegmentWriter};
use crate::disk::Disk;
use crate::error::OpenError;
use crate::metrics::AtlasMetrics;

/// The log. Clones share it.
#[derive(Clone, Debug)]
pub struct ReplicatedLog(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    memory: Mutex<LogMemory>,
    flush: Flusher,
    failure: Arc<OnceLock<String>>,
}

#[derive(Debug)]
struct LogMemory {
    content: LogContent,
    /// The size at which a new segment begins.
    segment_bytes: u64,
    /// Whether the files do not say yet up to where entries are committed.
    commit_unwritten: bool,
    /// Total size of the entries.
    bytes: usize,
}

/// Where the log begins and ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogState {
    /// The position before the first entry.
    pub purged: Option<LogPosition>,
    /// The position of the last entry, or the one before the first.
    pub last: Option<LogPosition>,
}

impl ReplicatedLog {
    /// Opens the log with what was read from its files.
    pub(super) fn open(
        (disk, atlas): (Arc<dyn Disk>, Arc<AtlasMetrics>),
        (directory, lock): (&Path, &Arc<SharedLock>),
        mut content: LogContent,
        segment_bytes: u64,
        mode: FlushMode,
    ) -> Result<Self, OpenError> {
        let io = OpenError::io(directory, "written to");
        let last = content.segments.back().copied();
        let writer = match last.filter(|last| last.bytes > 0) {
            Some(last) => SegmentWriter::open(disk, directory, last),
            None => {
                // The first start, or one that was interrupted while it began a segment.
                content.segments.pop_back();
                let (number, lines) = (last.map_or(0, |last| last.number), content.head());
                content.segments.push_back(LogSegment { number, last: 0, bytes: lines.len() as u64 });
                SegmentWriter::start(disk, directory, number, &lines)
            }
        };
        let writer = writer.map_err(io)?;
        let failure = Arc::clone(&writer.failure);
        let flush = Flusher::new(writer, mode, atlas, Arc::clone(lock))?;
        let bytes = content.entries.iter().map(LogEntry::bytes).sum();
        Ok(Self(Arc::new(Shared {
            memory: Mutex::new(LogMemory { content, segment_bytes, commit_unwritten: false, bytes }),
            flush,
            failure,
        })))
    }

    /// Returns where the log begins and ends.
    pub fn state(&self) -> LogState {
        let memory = self.0.memory.lock();
        LogState { purged: memory.content.purged, last: memory.content.last() }
    }

    /// Returns the vote of this node.
    pub fn vote(&self) -> Option<Vote> {
        self.0.memory.lock().content.vote
    }

    /// Returns the last known position up to which entries are committed.
    pub fn committed(&self) -> Option<LogPosition> {
        self.0.memory.lock().content.committed
    }

    /// Returns the size of all entries in memory.
    pub fn bytes(&self) -> usize {
        self.0.memory.lock().bytes
    }

    /// Returns the size of its files, which may also have entries that were purged.
    pub fn file_bytes(&self) -> u64 {
        self.0.memory.lock().content.segments.iter().map(|segment| segment.bytes).sum()
    }

    /// Returns why nothing can be written any more. Not every write has somebody who waits for it.
    pub fn failure(&self) -> Option<&str> {
        self.0.failure.get().map(String::as_str)
    }

    /// Returns the entries whose indices are in the range, as far as they exist; once their size
    /// exceeds `bytes`, no more.
    pub fn read(&self, range: Range<u64>, bytes: usize) -> Vec<LogEntry> {
        let memory = self.0.memory.lock();
        let first = memory.content.entries.front().map_or(0, |entry| entry.at.index);
        let at = |index: u64| (index.saturating_sub(first) as usize).min(memory.content.entries.len());
        let mut taken = 0;
        let fits = |entry: &&LogEntry| {
            let fits = taken <= bytes;
            taken += entry.bytes();
            fits
        };
        let (start, end) = (at(range.start), at(range.end));
        memory.content.entries.range(start..end.max(start)).take_while(fits).cloned().collect()
    }

    /// Appends entries. They can be read at once; `flushed` is called when they are on the disk.
    pub fn append(&self, entries: Vec<LogEntry>, flushed: Flushed) {
        let mut memory = self.0.memory.lock();
        let mut writes = memory.rotate_if_long();
        let mut lines = Vec::with_capacity(entries.iter().map(LogEntry::bytes).sum::<usize>() + 256);
        memory.encode_committed(&mut lines);
        format::encode_entries(&entries, &mut lines);
        memory.grow(lines.len());
        memory.bytes += entries.iter().map(LogEntry::bytes).sum::<usize>();
        memory.content.entries.extend(entries);
        memory.content.note_last();
        writes.push(LogWrite::Append(lines));
        // Under the lock, so that the order on the disk is the same.
        self.0.flush.write(FlushJob { writes, flushed: Some(flushed) });
    }

    /// Stores the vote of this node. It counts once `flushed` is called.
    pub fn save_vote(&self, vote: Vote, flushed: Flushed) {
        let mut memory = self.0.memory.lock();
        memory.content.vote = Some(vote);
        let mut line = Vec::new();
        format::encode(&LogMark::Vote(vote), &mut line);
        self.write(&mut memory, line, Some(flushed));
    }

    /// Stores up to where entries are committed. It is written with the next entries: a node that
    /// has forgotten it learns it again from the leader.
    pub fn save_committed(&self, committed: Option<LogPosition>) {
        let mut memory = self.0.memory.lock();
        memory.content.committed = committed;
        memory.commit_unwritten = true;
    }

    /// Writes up to where entries are committed, if no entries have followed that would do it.
    pub fn write_committed(&self) {
        let (mut memory, mut line) = (self.0.memory.lock(), Vec::new());
        memory.encode_committed(&mut line);
        if !line.is_empty() {
            self.write(&mut memory, line, None);
        }
    }

    /// Removes the entries from an index on: another leader has replaced them. `flushed` is called
    /// when they are gone for good.
    pub fn truncate(&self, index: u64, flushed: Flushed) {
        let mut memory = self.0.memory.lock();
        while memory.content.entries.back().is_some_and(|entry| entry.at.index >= index) {
            let gone = memory.content.entries.pop_back();
            memory.bytes -= gone.map_or(0, |entry| entry.bytes());
        }
        let mut lines = Vec::new();
        format::encode(&LogMark::Truncate(index), &mut lines);
        // If the entries before it are in an older segment, that one may be deleted first.
        let last = memory.content.last().map(LogMark::After);
        last.iter().for_each(|last| format::encode(last, &mut lines));
        self.write(&mut memory, lines, Some(flushed));
    }

    fn write(&self, memory: &mut LogMemory, lines: Vec<u8>, flushed: Option<Flushed>) {
        memory.grow(lines.len());
        self.0.flush.write(FlushJob { writes: vec![LogWrite::Append(lines)], flushed });
    }

    /// Returns the last index of the entries before a snapshot that need not be kept: the last
    /// `keep_bytes` of them let other nodes catch up without it.
    pub fn surplus(&self, snapshot: LogPosition, keep_bytes: usize) -> Option<u64> {
        let memory = self.0.memory.lock();
        let covered = memory.content.entries.iter().filter(|entry| entry.at.index <= snapshot.index).rev();
        let mut kept = 0;
        let mut surplus = covered.skip_while(|entry| {
            kept += entry.bytes();
            kept <= keep_bytes
        });
        surplus.next().map(|entry| entry.at.index)
    }

    /// Begins a new segment if the last one has more than `bytes`: only whole ones are deleted.
    pub fn end_segment_above(&self, bytes: u64) {
        let mut memory = self.0.memory.lock();
        if memory.content.segments.back().is_some_and(|last| last.bytes > bytes) {
            let (mut writes, purged) = (vec![memory.rotate()], memory.content.purged);
            writes.extend(purged.into_iter().flat_map(|purged| memory.obsolete_segments(purged.index)));
            self.0.flush.write(FlushJob { writes, flushed: None });
        }
    }

    /// Removes the entries up to a position, which a snapshot contains.
    pub fn purge(&self, upto: LogPosition) {
        let mut memory = self.0.memory.lock();
        let beyond = memory.content.last().is_none_or(|last| last < upto);
        while memory.content.entries.front().is_some_and(|entry| entry.at.index <= upto.index) {
            let gone = memory.content.entries.pop_front();
            memory.bytes -= gone.map_or(0, |entry| entry.bytes());
        }
        memory.content.purged = Some(upto);
        let mut writes = Vec::new();
        if beyond {
            // The log continues after a snapshot that another node has sent.
            writes.push(memory.rotate());
            let older = memory.content.segments.len() - 1;
            let obsolete = memory.content.segments.drain(..older);
            writes.extend(obsolete.map(|gone| LogWrite::Delete { number: gone.number }));
        }
        writes.extend(memory.obsolete_segments(upto.index));
        if !writes.is_empty() {
            self.0.flush.write(FlushJob { writes, flushed: None });
        }
    }
}

impl LogContent {
    /// Returns the lines that begin a segment: with them, older ones can be deleted.
    fn head(&self) -> Vec<u8> {
        let mut lines = Vec::new();
        let marks = [
            self.last().map(LogMark::After),
            self.vote.map(LogMark::Vote),
            self.committed.map(LogMark::Commit),
        ];
        marks.into_iter().flatten().for_each(|mark| format::encode(&mark, &mut lines));
        lines
    }
}

impl LogMemory {
    fn grow(&mut self, bytes: usize) {
        if let Some(last) = self.content.segments.back_mut() {
            last.bytes += bytes as u64;
        }
    }

    fn encode_committed(&mut self, lines: &mut Vec<u8>) {
        if let (true, Some(committed)) = (mem::take(&mut self.commit_unwritten), self.content.committed) {
            format::encode(&LogMark::Commit(committed), lines);
        }
    }

    fn rotate_if_long(&mut self) -> Vec<LogWrite> {
        let long = self.content.segments.back().is_some_and(|last| last.bytes >= self.segment_bytes);
        if long { vec![self.rotate()] } else { Vec::new() }
    }

    fn rotate(&mut self) -> LogWrite {
        let (number, lines) =
            (self.content.segments.back().map_or(0, |last| last.number + 1), self.content.head());
        self.content.segments.push_back(LogSegment { number, last: 0, bytes: lines.len() as u64 });
        LogWrite::Rotate { number, lines }
    }

    /// Forgets the segments whose entries are all purged, and returns their deletion.
    fn obsolete_segments(&mut self, purged: u64) -> Vec<LogWrite> {
        let mut obsolete = Vec::new();
        while self.content.segments.len() > 1 && self.content.segments[0].last <= purged {
            obsolete.extend(
                self.content.segments.pop_front().map(|gone| LogWrite::Delete { number: gone.number }),
            );
        }
        obsolete
    }
}
