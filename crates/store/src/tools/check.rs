//! Verifies every byte of a store and reports damage. Changes nothing.

use std::fs::File;
use std::io::BufReader;
use std::path::Path;

use serde::Serialize;

use super::super::disk::{Disk, RealDisk};
use super::super::log;
use super::super::manifest::{ManifestError, StoreManifest};
use super::super::objects;
use super::super::recovery::RecoveredStore;
use super::super::snapshot;
use super::{ToolError, name, recover};

/// The result of a check.
#[derive(Debug, Serialize)]
pub struct CheckReport {
    /// Whether a server would start with these files.
    pub starts: bool,
    /// Why it would not, or what it would report.
    pub message: String,
    /// The revision of the last commit, if a server would start.
    pub revision: Option<u64>,
    /// The number of keys, including expired ones.
    pub keys: Option<usize>,
    /// Bytes of an incomplete last write, which a start drops.
    pub torn_bytes: u64,
    /// The result for each file.
    pub files: Vec<FileReport>,
}

/// The result for one file.
#[derive(Debug, Serialize)]
pub struct FileReport {
    /// Its name.
    pub file: String,
    /// Its size in bytes.
    pub bytes: u64,
    /// Valid records, or entries of a snapshot.
    pub records: u64,
    /// The number of the first record of the segment, or the revision of the snapshot.
    pub first: Option<u64>,
    /// The number of the last valid record.
    pub last: Option<u64>,
    /// The first damage.
    pub damage: Option<DamageReport>,
    /// Further damage after it: the first hundred places.
    pub further: Vec<DamageReport>,
}

/// Damage in a file.
#[derive(Clone, Debug, Serialize)]
pub struct DamageReport {
    /// Its offset in bytes.
    pub offset: u64,
    /// The line number, counted from 1; 0 in a snapshot.
    pub line: u64,
    /// The beginning of the line.
    pub excerpt: String,
    /// The kind of damage.
    pub reason: String,
    /// Valid records after it.
    pub records_behind: u64,
    /// Whether the line is incomplete: a write was interrupted.
    pub cut_off: bool,
}

impl DamageReport {
    /// Creates the report for a file without lines.
    fn of_file(reason: String) -> Self {
        Self { offset: 0, line: 0, excerpt: String::new(), reason, records_behind: 0, cut_off: false }
    }
}

impl From<log::SegmentDamage> for DamageReport {
    fn from(damage: log::SegmentDamage) -> Self {
        let log::SegmentDamage { offset, line, excerpt, reason, records_behind, cut_off } = damage;
        Self { offset, line, excerpt, reason, records_behind, cut_off }
    }
}

/// Checks a data directory, or a single file of one.
///
/// # Errors
/// If it cannot be read. Damage is not an error.
pub fn check(path: &Path) -> Result<CheckReport, ToolError> {
    if path.is_dir() { check_directory(path) } else { check_file(path) }
}

fn check_file(path: &Path) -> Result<CheckReport, ToolError> {
    let file = file(path)?;
    let starts = file.damage.is_none();
    let message = if starts { "the file is undamaged" } else { "the file is damaged" }.to_owned();
    Ok(CheckReport { starts, message, revision: file.last, keys: None, torn_bytes: 0, files: vec![file] })
}

fn check_directory(path: &Path) -> Result<CheckReport, ToolError> {
    let mut listed = RealDisk.list(path).map_err(ToolError::io(path, "read"))?;
    listed.sort();
    let ours = |path: &&std::path::PathBuf| {
        log::segment_first(path).is_some() || snapshot::revision_of(path).is_some()
    };
    let mut files = listed.iter().filter(ours).map(|path| file(path)).collect::<Result<Vec<_>, _>>()?;
    let objects = path.join(objects::FILE);
    if objects.exists() {
        files.push(objects_file(&objects)?);
    }
    let mut report = CheckReport {
        starts: false,
        message: String::new(),
        revision: None,
        keys: None,
        torn_bytes: 0,
        files,
    };
    match StoreManifest::read(&RealDisk, path) {
        Ok(None) if report.files.is_empty() => "there is no store here".clone_into(&mut report.message),
        Err(ManifestError::Io(source)) => return Err(ToolError::io(path, "read")(source)),
        _ => match recover(path) {
            Ok(found) => describe(&mut report, &found, objects.exists()),
            Err(error) => report.message = error.to_string(),
        },
    }
    Ok(report)
}

/// Describes what a start would find. Damage to the objects affects universes only.
fn describe(report: &mut CheckReport, found: &RecoveredStore, has_file: bool) {
    // The backup of a cluster has them in its keys.
    let has_objects = has_file || found.state.entries().prefix_len(objects::OBJECT_KEYS.as_bytes()) > 0;
    let universes = found.state.entries().prefix_len(b"universe:head:");
    if universes > 0 && !has_objects {
        let reason = format!("it is missing, but holds the states of {universes} universes");
        let damage = Some(DamageReport::of_file(reason));
        let file = objects::FILE.to_owned();
        let further = Vec::new();
        report.files.push(FileReport {
            file,
            bytes: 0,
            records: 0,
            first: None,
            last: None,
            damage,
            further,
        });
    }
    "a server starts with it".clone_into(&mut report.message);
    report.message += &match found.torn_bytes {
        0 => String::new(),
        _ if found.damaged => {
            ", without its last record, which is damaged: if it was answered, it is lost".to_owned()
        }
        bytes => format!(" and drops {bytes} bytes of an incomplete write"),
    };
    let histories = report.files.last().filter(|file| file.file == objects::FILE);
    if universes > 0 && !has_objects {
        report.message += &format!(
            ", but the states of {universes} universes are lost: restore objects.redb from a backup"
        );
    } else if let Some(damage) = histories.and_then(|file| file.damage.as_ref()) {
        report.message += &format!(
            ", but refuses universes: {}: {}. Restore that file from a backup, or delete it to start without histories",
            objects::FILE,
            damage.reason,
        );
    }
    report.starts = true;
    (report.revision, report.keys) = (Some(found.state.revision), Some(found.state.entries().len()));
    report.torn_bytes = found.torn_bytes;
}

/// Checks the file of the object store.
pub(super) fn objects_file(path: &Path) -> Result<FileReport, ToolError> {
    let bytes = std::fs::metadata(path).map_err(ToolError::io(path, "read"))?.len();
    // A running server writes to the file, and verifies what it reads.
    let lock = path.with_file_name("LOCK");
    let taken = lock.exists().then(|| RealDisk.lock(&lock));
    let busy = matches!(&taken, Some(Err(error)) if error.kind() == std::io::ErrorKind::WouldBlock);
    let verified = if busy { Ok(0) } else { objects::verify(path) };
    let (records, damage) = match verified {
        Ok(count) => (count, None),
        Err(error) => (0, Some(DamageReport::of_file(error.to_string()))),
    };
    Ok(FileReport { file: name(path), bytes, records, first: None, last: None, damage, further: Vec::new() })
}

/// Checks a segment or a snapshot.
pub(super) fn file(path: &Path) -> Result<FileReport, ToolError> {
    let file = File::open(path).map_err(ToolError::io(path, "opened"))?;
    let bytes = file.metadata().map_err(ToolError::io(path, "read"))?.len();
    if let Some(revision) = snapshot::revision_of(path) {
        let read = snapshot::read(BufReader::new(file), |_, _| {});
        let (records, reason) = match read {
            Ok(head) if head.revision == revision => (head.entries, None),
            Ok(head) => (0, Some(format!("it is the snapshot of revision {}", head.revision))),
            Err(error) => (0, Some(error.to_string())),
        };
        let (damage, further) = (reason.map(DamageReport::of_file), Vec::new());
        let (first, last) = (Some(revision), Some(revision));
        return Ok(FileReport { file: name(path), bytes, records, first, last, damage, further });
    }
    let scan = log::scan(file, |_| {}).map_err(ToolError::io(path, "read"))?;
    Ok(FileReport {
        file: name(path),
        bytes: scan.bytes,
        records: scan.records,
        first: scan.first,
        last: scan.last,
        damage: scan.damage.map(DamageReport::from),
        further: scan.further.into_iter().map(DamageReport::from).collect(),
    })
}
