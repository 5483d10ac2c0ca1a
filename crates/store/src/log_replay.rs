//! Replays the write-ahead log during recovery, and checks that no record is missing.

use std::collections::VecDeque;
use std::io::{ErrorKind, Read};
use std::path::Path;
use std::thread::{self, Scope};

use prometheus::IntGauge;

use super::change::CommitRecord;
use super::disk::Disk;
use super::error::OpenError;
use super::log::{self, DecodingSegment, ReadAhead, SegmentScan};
use super::manifest::StoreManifest;
use super::options::StoreOptions;
use super::recovery::incomplete;
use super::state::StoreState;

/// The replay of all segments that a manifest names.
pub(super) struct LogReplay<'a> {
    disk: &'a dyn Disk,
    directory: &'a Path,
    manifest: &'a StoreManifest,
    read_bytes: &'a IntGauge,
    ahead: ReadAhead,
    recent: Recent,
}

impl<'a> LogReplay<'a> {
    /// `read_bytes` shows the progress.
    pub(super) fn new(
        disk: &'a dyn Disk,
        options: &'a StoreOptions,
        manifest: &'a StoreManifest,
        read_bytes: &'a IntGauge,
    ) -> Self {
        let (ahead, recent) = (ReadAhead::for_machine(), Recent::new(options));
        Self { disk, directory: &options.data_dir, manifest, read_bytes, ahead, recent }
    }

    /// Applies the records that are newer than the state that `load` returns. The first segments
    /// are decoded while it runs. Returns the state, and what was found in each segment.
    ///
    /// # Errors
    /// If anything but the end of the log is damaged or missing. The error is that of the first
    /// such segment.
    pub(super) fn apply_to(
        &mut self,
        load: impl FnOnce() -> Result<StoreState, OpenError>,
    ) -> Result<(StoreState, Vec<SegmentScan>), OpenError> {
        let StoreManifest { segments, jumps, clean, .. } = self.manifest;
        thread::scope(|scope| {
            let mut unopened = segments.iter().copied();
            let ahead = unopened.by_ref().take(self.ahead.segments);
            let mut decoding: VecDeque<_> = ahead.map(|first| (first, self.open(scope, first))).collect();
            let (mut state, mut scans) = (load()?, Vec::new());
            while let Some((first, segment)) = decoding.pop_front() {
                if jumps.contains(&first) {
                    state.revision = state.revision.max(first - 1);
                }
                let path = log::segment_path(self.directory, first);
                let scan = self.replay(&path, segment?, &mut state)?;
                let next = segments.get(scans.len() + 1);
                // After a clean shutdown no write can be incomplete.
                let may_be_torn = next.is_none() && !clean;
                let follows = next.copied().filter(|next| !jumps.contains(next));
                check(self.directory, &path, &scan, first, (follows, may_be_torn))?;
                scans.push(scan);
                decoding.extend(unopened.next().map(|first| (first, self.open(scope, first))));
            }
            Ok((state, scans))
        })
    }

    /// Returns the latest commits, oldest first.
    pub(super) fn into_recent(self) -> VecDeque<CommitRecord> {
        self.recent.commits
    }

    fn open<'s>(&self, scope: &'s Scope<'s, '_>, first: u64) -> Result<DecodingSegment<'s>, OpenError> {
        let path = log::segment_path(self.directory, first);
        let file = self.disk.open(&path).map_err(|source| match source.kind() {
            ErrorKind::NotFound => incomplete(self.directory, path.clone(), "the file is missing"),
            _ => OpenError::io(&path, "opened")(source),
        })?;
        let file = CountedReader(file, Some(self.read_bytes.clone()));
        self.ahead.decode(scope, file).map_err(OpenError::Thread)
    }

    fn replay(
        &mut self,
        path: &Path,
        segment: DecodingSegment<'_>,
        state: &mut StoreState,
    ) -> Result<SegmentScan, OpenError> {
        let mut gap = None;
        let scanned = segment.finish(|commit| {
            if commit.revision == state.revision + 1 {
                state.apply(&commit);
            } else if commit.revision > state.revision {
                gap = gap.or(Some(commit.revision));
            }
            self.recent.remember(commit);
        });
        let scan = scanned.map_err(OpenError::io(path, "read"))?;
        let Some(found) = gap else { return Ok(scan) };
        let reason = format!("record {found} follows record {}", state.revision);
        Err(incomplete(self.directory, path.to_owned(), reason))
    }
}

/// Checks that a segment is complete. Only the last one may end in an incomplete write.
fn check(
    directory: &Path,
    path: &Path,
    scan: &SegmentScan,
    first: u64,
    (next, may_be_torn): (Option<u64>, bool),
) -> Result<(), OpenError> {
    if let Some(damage) = &scan.damage
        && (!may_be_torn || damage.records_behind > 0 || damage.line == 1)
    {
        return Err(OpenError::Damaged {
            dir: directory.to_owned(),
            file: path.to_owned(),
            offset: damage.offset,
            line: damage.line,
            reason: damage.reason.clone(),
        });
    }
    let end = scan.last.map_or(first, |last| last + 1);
    match (scan.first == Some(first), next) {
        (false, _) => {
            Err(incomplete(directory, path.to_owned(), "its first line belongs to a different segment"))
        }
        (true, Some(next)) if next != end => {
            Err(incomplete(directory, path.to_owned(), format!("it ends before record {end}, not {next}")))
        }
        _ => Ok(()),
    }
}

/// A file whose bytes count for the progress of the recovery.
pub(super) struct CountedReader(pub(super) Box<dyn Read + Send>, pub(super) Option<IntGauge>);

impl Read for CountedReader {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        let count = self.0.read(buffer)?;
        if let Some(read) = &self.1 {
            read.add(count as i64);
        }
        Ok(count)
    }
}

/// The latest commits, up to the limits of the watch history.
struct Recent {
    commits: VecDeque<CommitRecord>,
    bytes: usize,
    commits_max: usize,
    bytes_max: usize,
}

impl Recent {
    fn new(options: &StoreOptions) -> Self {
        let (commits_max, bytes_max) = (options.history_commits_max, options.history_bytes_max.0);
        Self { commits: VecDeque::new(), bytes: 0, commits_max, bytes_max }
    }

    fn remember(&mut self, commit: CommitRecord) {
        self.bytes += commit.bytes();
        self.commits.push_back(commit);
        while self.commits.len() > self.commits_max || self.bytes > self.bytes_max {
            let Some(gone) = self.commits.pop_front() else { break };
            self.bytes -= gone.bytes();
        }
    }
}
