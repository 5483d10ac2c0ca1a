//! Crash recovery: rebuilds the state from the newest readable snapshot and the log after it.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};

use prometheus::IntGauge;

use super::change::CommitRecord;
use super::disk::Disk;
use super::error::OpenError;
use super::events;
use super::log;
use super::log_replay::{CountedReader, LogReplay};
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
    let (mut snapshots, log_is_whole) = (manifest.snapshots.clone(), manifest.segments.first() == Some(&1));
    let mut replay = LogReplay::new(disk, options, &manifest, &metrics.recovery_read_bytes);
    let (state, scans) = replay.apply_to(|| base(disk, directory, &mut snapshots, log_is_whole, metrics))?;
    let lengths = scans.iter().map(|scan| scan.good_bytes).collect();
    let torn_bytes = scans.last().map_or(0, |scan| scan.bytes - scan.good_bytes);
    let damaged = scans.last().and_then(|scan| scan.damage.as_ref()).is_some_and(|damage| !damage.cut_off);
    // If every write is flushed before its reply, an incomplete write was never answered.
    let may_be_answered = damaged || !manifest.synced;
    let recent = replay.into_recent();
    manifest.snapshots = snapshots;
    Ok(RecoveredStore { state, manifest, lengths, torn_bytes, damaged, may_be_answered, recent })
}

/// The least number of revisions that are skipped when a new history begins.
pub(super) const JUMP: u64 = 1 << 20;

/// The revision at which a new history begins. It is beyond all that clients may know: the time
/// allows for 16 commits a millisecond.
pub(super) fn first_revision_after(revision: u64, now_ms: u64) -> u64 {
    (revision + JUMP).max(now_ms << 4)
}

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
            self.state.revision = first_revision_after(self.state.revision, now_ms);
        }
        (manifest.clean, manifest.synced) = (false, mode == SyncMode::Every);
    }
}

pub(super) fn incomplete(directory: &Path, file: PathBuf, reason: impl Into<String>) -> OpenError {
    OpenError::Incomplete { dir: directory.to_owned(), file, reason: reason.into() }
}

/// Files in which Redis keeps its data, besides `*.rdb`.
const REDIS: [&str; 2] = ["appendonly.aof", "appendonlydir"];

/// The file that marks a directory while a backup is restored into it.
pub(super) const RESTORING: &str = "RESTORING";

/// Fails if these files of a directory are those of an interrupted restore.
pub(super) fn check_restored(directory: &Path, files: &[PathBuf]) -> Result<(), OpenError> {
    let has = |name: &str| files.contains(&directory.join(name));
    match has(RESTORING) && !has(manifest::NAME) {
        true => Err(OpenError::UnfinishedRestore(directory.to_owned())),
        false => Ok(()),
    }
}

/// Creates an empty store, unless the directory holds files of an existing one.
fn begin(disk: &dyn Disk, directory: &Path) -> Result<RecoveredStore, OpenError> {
    let files = disk.list(directory).map_err(OpenError::io(directory, "read"))?;
    check_restored(directory, &files)?;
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
/// Removes unreadable snapshots from `snapshots`; their files stay.
fn base(
    disk: &dyn Disk,
    directory: &Path,
    snapshots: &mut Vec<u64>,
    log_is_whole: bool,
    metrics: &AtlasMetrics,
) -> Result<StoreState, OpenError> {
    let mut reason = "there is no snapshot to start from".to_owned();
    let mut path = directory.to_owned();
    while let Some(revision) = snapshots.first().copied() {
        path = snapshot::path(directory, revision);
        match load_counted(disk, &path, Some(&metrics.recovery_read_bytes)) {
            Ok(state) if state.revision == revision => return Ok(state),
            Ok(_) => "it is the snapshot of a different revision".clone_into(&mut reason),
            Err(error) => reason = error.to_string(),
        }
        events::snapshot_unreadable(metrics, &path, &reason);
        snapshots.remove(0);
    }
    if log_is_whole {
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
