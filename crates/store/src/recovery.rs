//! Crash recovery: rebuilds the state from the newest readable snapshot and the log after it.

use std::collections::VecDeque;
use std::io::Read;
use std::path::{Path, PathBuf};

use prometheus::IntGauge;

use super::change::CommitRecord;
use super::disk::Disk;
use super::error::OpenError;
use super::events;
use super::log::{self, SegmentScan};
use super::manifest::{self, ManifestError, StoreManifest};
use super::metrics::AtlasMetrics;
use super::options::{StoreOptions, SyncMode};
use super::snapshot;
use super::state::StoreState;
use base::Random;

/// The result of recovery.
#[derive(Debug)]
pub(super) struct RecoveredStore {
    pub(super) state: StoreState,
    pub(super) manifest: StoreManifest,
    /// Bytes of each segment up to its last complete record.
    pub(super) lengths: Vec<u64>,
    /// Bytes after that: an incomplete write, or a damaged last record.
    pub(super) torn_bytes: u64,
    /// Whether these bytes are a complete record with wrong content.
    pub(super) damaged: bool,
    /// Whether the dropped bytes may belong to an answered write.
    pub(super) may_be_answered: bool,
    /// The latest commits, oldest first.
    pub(super) recent: VecDeque<CommitRecord>,
}

/// Recovers the store in a directory, or creates an empty one. Does not modify existing data.
///
/// # Errors
/// If anything but the end of the log is damaged, or the disk fails.
pub(super) fn recover(
    disk: &dyn Disk,
    options: &StoreOptions,
    metrics: &AtlasMetrics,
) -> Result<RecoveredStore, OpenError> {
    let directory = &options.data_dir;
    let mut manifest = match StoreManifest::read(disk, directory) {
        Ok(Some(manifest)) => manifest,
        Ok(None) => return begin(disk, directory),
        Err(ManifestError::Io(source)) => {
            return Err(OpenError::io(&directory.join(manifest::NAME), "read")(source));
        }
        Err(ManifestError::Cluster) => return Err(OpenError::Cluster(directory.clone())),
        Err(ManifestError::Wrong(reason)) => {
            return Err(incomplete(directory, directory.join(manifest::NAME), reason));
        }
    };
    let home = disk.created_at(&directory.join("LOCK"));
    manifest.anew |= manifest.home.is_some() && home.is_some() && manifest.home != home;
    manifest.home = home.or(manifest.home);
    let files = manifest.files(directory);
    // Only for the progress: a simulated disk has no such files.
    let bytes = files.iter().filter_map(|path| path.metadata().ok()).map(|about| about.len() as i64).sum();
    metrics.recovery_total_bytes.set(bytes);
    metrics.recovery_read_bytes.set(0);
    let mut state = base(disk, directory, &mut manifest, metrics)?;
    let (mut recent, mut lengths, mut torn_bytes) = (Recent::new(options), Vec::new(), 0);
    let mut damaged = false;
    for (index, first) in manifest.segments.iter().enumerate() {
        let path = log::segment_path(directory, *first);
        let next = manifest.segments.get(index + 1);
        if manifest.jumps.contains(first) {
            state.revision = state.revision.max(first - 1);
        }
        let each = |commit| recent.remember(commit);
        let scan = replay(disk, directory, &path, (&mut state, metrics), each)?;
        // After a clean shutdown no write can be incomplete.
        let may_be_torn = next.is_none() && !manifest.clean;
        let follows = next.copied().filter(|next| !manifest.jumps.contains(next));
        check(directory, &path, &scan, *first, (follows, may_be_torn))?;
        lengths.push(scan.good_bytes);
        torn_bytes = scan.bytes - scan.good_bytes;
        damaged = scan.damage.is_some_and(|damage| !damage.cut_off);
    }
    // If every write is flushed before its reply, an incomplete write was never answered.
    let may_be_answered = damaged || !manifest.synced;
    let recent = recent.commits;
    Ok(RecoveredStore { state, manifest, lengths, torn_bytes, damaged, may_be_answered, recent })
}

/// The least number of revisions that are skipped when a new history begins.
pub(super) const JUMP: u64 = 1 << 20;

impl RecoveredStore {
    /// Marks the store as open. If replies may have preceded the flush, commits may be lost: then a
    /// new history begins, so that neither old positions nor old versions of keys are mistaken for
    /// new ones.
    pub(super) fn mark_open(
        &mut self,
        mode: SyncMode,
        boot: Option<String>,
        now_ms: u64,
        random: &mut Random,
    ) {
        let manifest = &mut self.manifest;
        // Writes of a killed process survive in the page cache for as long as the machine runs.
        let is_there = boot.is_some() && manifest.boot == boot;
        manifest.anew |= self.damaged || (!manifest.clean && !manifest.synced && !is_there);
        manifest.boot = boot;
        if manifest.anew {
            manifest.epoch = random.next_u64();
            // Beyond all revisions that clients may know: the time allows for 16 commits a
            // millisecond.
            self.state.revision = (self.state.revision + JUMP).max(now_ms << 4);
        }
        (manifest.clean, manifest.synced) = (false, mode == SyncMode::Every);
    }
}

fn incomplete(directory: &Path, file: PathBuf, reason: impl Into<String>) -> OpenError {
    OpenError::Incomplete { dir: directory.to_owned(), file, reason: reason.into() }
}

/// Files in which Redis keeps its data, besides `*.rdb`.
const REDIS: [&str; 2] = ["appendonly.aof", "appendonlydir"];

/// Creates an empty store, unless the directory holds files of an existing one.
fn begin(disk: &dyn Disk, directory: &Path) -> Result<RecoveredStore, OpenError> {
    let files = disk.list(directory).map_err(OpenError::io(directory, "read"))?;
    let left = |path: &&PathBuf| {
        // A first segment without a manifest is left by an interrupted first start.
        log::segment_first(path).is_some_and(|first| first != 1) || snapshot::revision_of(path).is_some()
    };
    let of_redis = |path: &&PathBuf| {
        let name = path.file_name().and_then(|name| name.to_str());
        name.is_some_and(|name| REDIS.contains(&name) || name.ends_with(".rdb"))
    };
    if let Some(file) = files.iter().find(of_redis) {
        return Err(OpenError::Redis { dir: directory.to_owned(), file: file.clone() });
    }
    if let Some(file) = files.iter().find(left) {
        return Err(incomplete(
            directory,
            file.clone(),
            format!("{} is missing in the same directory", manifest::NAME),
        ));
    }
    let first = log::segment_path(directory, 1);
    if files.contains(&first) {
        let file = disk.open(&first).map_err(OpenError::io(&first, "opened"))?;
        let scan = log::scan(file, |_| {}).map_err(OpenError::io(&first, "read"))?;
        let behind = scan.damage.map_or(0, |damage| damage.records_behind);
        if scan.records + behind > 0 {
            return Err(incomplete(
                directory,
                first,
                format!("{} is missing in the same directory", manifest::NAME),
            ));
        }
    }
    let mut manifest = StoreManifest::new(Random::from_system().next_u64());
    manifest.home = disk.created_at(&directory.join("LOCK"));
    let (state, recent) = (StoreState::default(), VecDeque::new());
    let (damaged, may_be_answered) = (false, false);
    let lengths = vec![0];
    Ok(RecoveredStore { state, manifest, lengths, torn_bytes: 0, damaged, may_be_answered, recent })
}

/// Loads the newest readable snapshot, or starts with the empty state if the log is complete.
/// Removes unreadable snapshots from the manifest; their files stay.
fn base(
    disk: &dyn Disk,
    directory: &Path,
    manifest: &mut StoreManifest,
    metrics: &AtlasMetrics,
) -> Result<StoreState, OpenError> {
    let mut reason = "there is no snapshot to start from".to_owned();
    let mut path = directory.to_owned();
    while let Some(revision) = manifest.snapshots.first().copied() {
        path = snapshot::path(directory, revision);
        match load_counted(disk, &path, Some(&metrics.recovery_read_bytes)) {
            Ok(state) if state.revision == revision => return Ok(state),
            Ok(_) => "it is the snapshot of a different revision".clone_into(&mut reason),
            Err(error) => reason = error.to_string(),
        }
        events::snapshot_unreadable(metrics, &path, &reason);
        manifest.snapshots.remove(0);
    }
    if manifest.segments.first() == Some(&1) {
        return Ok(StoreState::default());
    }
    Err(incomplete(directory, path, reason))
}

/// Loads a snapshot.
pub(super) fn load(disk: &dyn Disk, path: &Path) -> std::io::Result<StoreState> {
    load_counted(disk, path, None)
}

fn load_counted(disk: &dyn Disk, path: &Path, read: Option<&IntGauge>) -> std::io::Result<StoreState> {
    let mut state = StoreState::default();
    let file = CountedReader(disk.open(path)?, read.cloned());
    let head = snapshot::read(std::io::BufReader::new(file), |key, entry| state.put(key, entry))?;
    state.finish(head.revision, head.at);
    Ok(state)
}

/// Replays the records of a segment that are newer than the state.
fn replay(
    disk: &dyn Disk,
    directory: &Path,
    path: &Path,
    (state, metrics): (&mut StoreState, &AtlasMetrics),
    mut each: impl FnMut(CommitRecord),
) -> Result<SegmentScan, OpenError> {
    let mut gap = None;
    let file = disk.open(path).map_err(|source| match source.kind() {
        std::io::ErrorKind::NotFound => incomplete(directory, path.to_owned(), "the file is missing"),
        _ => OpenError::io(path, "opened")(source),
    })?;
    let file = CountedReader(file, Some(metrics.recovery_read_bytes.clone()));
    let scan = log::scan(file, |commit| {
        if commit.revision == state.revision + 1 {
            state.apply(&commit);
        } else if commit.revision > state.revision {
            gap = gap.or(Some(commit.revision));
        }
        each(commit);
    })
    .map_err(OpenError::io(path, "read"))?;
    match gap {
        None => Ok(scan),
        Some(found) => {
            let reason = format!("record {found} follows record {}", state.revision);
            Err(incomplete(directory, path.to_owned(), reason))
        }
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
struct CountedReader(Box<dyn Read + Send>, Option<IntGauge>);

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
