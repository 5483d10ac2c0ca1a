//! Repairs a damaged store, so that it starts again with all trustworthy data. Removed parts are
//! saved in separate files.
//!
//! A log is valid up to its first damage: later records may depend on what is missing. So a damaged
//! segment is truncated there and later ones are set aside, unless a readable snapshot makes up for
//! it.

use std::fs;
use std::path::{Path, PathBuf};

use serde::Serialize;

use super::super::disk::{self, Disk, RealDisk};
use super::super::error::OpenError;
use super::super::log;
use super::super::manifest::{self, ManifestError, StoreManifest};
use super::super::objects;
use super::super::recovery::{JUMP, RecoveredStore, check_restored};
use super::super::snapshot;
use super::check::{file, objects_file};
use super::{ToolError, name, recover};

/// The result or the plan of a repair.
#[derive(Debug, Serialize)]
pub struct Repair {
    /// Damage that cannot be repaired.
    pub left: Vec<String>,
    /// Whether the repair was executed; otherwise it was only planned.
    pub written: bool,
    /// The actions, in order. Empty if nothing needs repair.
    pub actions: Vec<String>,
    /// The revision of the last commit after the repair, if it was executed.
    pub revision: Option<u64>,
    /// The number of keys after the repair, if it was executed.
    pub keys: Option<usize>,
}

/// A step of a repair.
#[derive(Debug)]
enum Step {
    /// Rename a file, so that it is ignored.
    SetAside(PathBuf),
    /// Truncate a file, and save the removed part.
    Cut(PathBuf, u64),
    /// Start a new segment.
    Begin(u64),
    /// Write the manifest.
    Manifest(StoreManifest),
}

/// Plans the repair of a store, and executes it if `write` is set.
///
/// # Errors
/// If the files cannot be read, another process uses them, or nothing can be recovered.
pub fn repair(directory: &Path, write: bool) -> Result<Repair, ToolError> {
    let listed = RealDisk.list(directory).map_err(ToolError::io(directory, "read"))?;
    check_restored(directory, &listed)?;
    let ours = |path: &PathBuf| log::segment_first(path).is_some() || snapshot::revision_of(path).is_some();
    if !listed.iter().any(ours) {
        return Err(ToolError::invalid(directory, "there is no store here"));
    }
    if let Err(ManifestError::Cluster) = StoreManifest::read(&RealDisk, directory) {
        return Err(OpenError::Cluster(directory.to_owned()).into());
    }
    let (step, left) = objects_step(directory)?;
    let _lock = write.then(|| lock(directory)).transpose()?;
    let mut steps = plan(directory)?;
    steps.extend(step);
    let actions = steps.iter().map(describe).collect();
    if !write || steps.is_empty() {
        return Ok(Repair { left, written: false, actions, revision: None, keys: None });
    }
    if steps.iter().any(|step| matches!(step, Step::Manifest(_)))
        && let Ok(Some(mut manifest)) = StoreManifest::read(&RealDisk, directory)
    {
        // First: a repair that is interrupted may leave a shorter log without any damage.
        manifest.anew = true;
        execute(directory, &Step::Manifest(manifest))?;
    }
    for step in &steps {
        execute(directory, step)?;
    }
    let found = recover(directory)?;
    let (revision, keys) = (Some(found.state.revision), Some(found.state.entries().len()));
    Ok(Repair { left, written: true, actions, revision, keys })
}

/// Plans what to do about the object store. A file that cannot be opened is set aside, because it
/// would block all universes. A file with damaged objects stays, because the others are still of
/// use.
fn objects_step(directory: &Path) -> Result<(Option<Step>, Vec<String>), ToolError> {
    let path = directory.join(objects::FILE);
    let damage = if path.exists() { objects_file(&path)?.damage } else { None };
    Ok(match damage {
        None => (None, Vec::new()),
        Some(_) if !objects::opens(&path) => (Some(Step::SetAside(path)), Vec::new()),
        Some(damage) => (None, vec![format!("{}: {}: only a backup has it", objects::FILE, damage.reason)]),
    })
}

fn lock(directory: &Path) -> Result<Box<dyn Send + Sync + std::fmt::Debug>, ToolError> {
    let path = directory.join("LOCK");
    RealDisk.lock(&path).map_err(|source| match source.kind() {
        std::io::ErrorKind::WouldBlock => OpenError::Locked(directory.to_owned()).into(),
        _ => ToolError::io(&path, "locked")(source),
    })
}

fn plan(directory: &Path) -> Result<Vec<Step>, ToolError> {
    let known = StoreManifest::read(&RealDisk, directory).ok().flatten();
    // Recovery removes unreadable snapshots from the manifest.
    let whole = |found: RecoveredStore| {
        let snapshots = known.as_ref().map(|manifest| &manifest.snapshots);
        found.torn_bytes == 0 && snapshots == Some(&found.manifest.snapshots)
    };
    if recover(directory).is_ok_and(whole) {
        return Ok(Vec::new());
    }
    let listed = RealDisk.list(directory).map_err(ToolError::io(directory, "read"))?;
    let mut steps = Vec::new();
    let snapshots = readable_snapshots(&listed, &mut steps)?;
    let mut segments: Vec<u64> = listed.iter().filter_map(|path| log::segment_first(path)).collect();
    // Segments that the manifest does not list were never valid.
    segments.retain(|first| known.as_ref().is_none_or(|manifest| manifest.segments.contains(first)));
    segments.sort_unstable();
    let base = match (snapshots.first(), segments.first()) {
        (Some(revision), _) => *revision,
        (None, Some(1)) => 0,
        _ => {
            return Err(ToolError::invalid(
                directory,
                "there is neither a snapshot nor the beginning of the log",
            ));
        }
    };
    let is_known = known.is_some();
    let mut manifest = known.unwrap_or_else(|| StoreManifest::new(0));
    let (kept, older) =
        valid_segments(directory, &segments, (base, &mut manifest.jumps, is_known), &mut steps)?;
    // Clients may know commits that are removed: positions in the old history become invalid.
    (manifest.anew, manifest.clean) = (true, true);
    manifest.snapshots = snapshots;
    manifest.snapshots.truncate(if older { 2 } else { 1 });
    manifest.segments = kept;
    steps.push(Step::Manifest(manifest));
    Ok(steps)
}

/// Returns the revisions of the readable snapshots, newest first. The others are set aside.
fn readable_snapshots(listed: &[PathBuf], steps: &mut Vec<Step>) -> Result<Vec<u64>, ToolError> {
    let mut readable = Vec::new();
    for path in listed {
        let Some(revision) = snapshot::revision_of(path) else { continue };
        if file(path)?.damage.is_none() {
            readable.push(revision);
        } else {
            steps.push(Step::SetAside(path.clone()));
        }
    }
    readable.sort_unstable_by(|a, b| b.cmp(a));
    Ok(readable)
}

/// Selects the valid segments. Also returns whether those before the base are among them, so that
/// an older snapshot can be used.
fn valid_segments(
    directory: &Path,
    segments: &[u64],
    (base, jumps, is_known): (u64, &mut Vec<u64>, bool),
    steps: &mut Vec<Step>,
) -> Result<(Vec<u64>, bool), ToolError> {
    let path = |first: u64| log::segment_path(directory, first);
    let reports = segments.iter().map(|first| file(&path(*first))).collect::<Result<Vec<_>, _>>()?;
    let end = |at: usize| reports[at].last.unwrap_or(segments[at] - 1);
    let named = |at: usize| reports[at].first == Some(segments[at]);
    if !is_known {
        // Without a manifest: a gap this large between two segments is a skipped range, not a loss.
        let jump = |at: &usize| segments[*at] > end(*at - 1).saturating_add(JUMP);
        jumps.extend((1..segments.len()).filter(jump).map(|at| segments[at]));
    }
    // Whether the records of a segment continue after a number.
    let follows = |at: usize, last: u64| segments[at] == last + 1 || jumps.contains(&segments[at]);
    let needed = segments.iter().rposition(|first| *first <= base + 1).unwrap_or(0);
    // From the base on: up to the first damage or gap.
    let (mut kept, mut last, mut trust) = (Vec::new(), base, true);
    let mut aside = Vec::new();
    for at in needed..segments.len() {
        let fits = if kept.is_empty() { segments[at] <= last + 1 } else { follows(at, last) };
        trust = trust && named(at) && fits && end(at) >= base;
        if !trust {
            aside.push(Step::SetAside(path(segments[at])));
            continue;
        }
        (last, trust) = (end(at), reports[at].damage.is_none());
        kept.push(segments[at]);
        if let Some(damage) = &reports[at].damage {
            steps.push(Step::Cut(path(segments[at]), damage.offset));
        }
    }
    // Before the base: only if all segments are undamaged and lead up to it.
    let whole = |at: usize| named(at) && reports[at].damage.is_none() && follows(at + 1, end(at));
    let older = !kept.is_empty() && (0..needed).all(whole);
    if older {
        kept.splice(..0, segments[..needed].iter().copied());
    } else {
        steps.extend(segments[..needed].iter().map(|first| Step::SetAside(path(*first))));
    }
    steps.append(&mut aside);
    if kept.is_empty() {
        steps.push(Step::Begin(base + 1));
        kept.push(base + 1);
    }
    Ok((kept, older))
}

fn describe(step: &Step) -> String {
    match step {
        Step::SetAside(path) => format!("set {} aside", name(path)),
        Step::Cut(path, offset) => format!("truncate {} at byte {offset} and save the rest", name(path)),
        Step::Begin(first) => format!("start a new log at record {first}"),
        Step::Manifest(manifest) => format!(
            "write {} with snapshots {:?} and segments {:?}",
            manifest::NAME,
            manifest.snapshots,
            manifest.segments
        ),
    }
}

fn execute(directory: &Path, step: &Step) -> Result<(), ToolError> {
    match step {
        Step::SetAside(path) => {
            let aside = unused(path);
            fs::rename(path, &aside).map_err(ToolError::io(path, "renamed"))
        }
        Step::Cut(path, offset) => {
            let bytes = fs::read(path).map_err(ToolError::io(path, "read"))?;
            let aside = unused(path);
            let cut = bytes.get(*offset as usize..).unwrap_or_default();
            disk::replace(&RealDisk, &aside, cut).map_err(ToolError::io(&aside, "written"))?;
            let mut file = RealDisk.append(path).map_err(ToolError::io(path, "opened"))?;
            file.truncate(*offset).and_then(|()| file.sync()).map_err(ToolError::io(path, "truncated"))
        }
        Step::Begin(first) => {
            let path = log::segment_path(directory, *first);
            disk::replace(&RealDisk, &path, &log::header(*first)).map_err(ToolError::io(&path, "written"))
        }
        Step::Manifest(manifest) => {
            manifest.write(&RealDisk, directory).map_err(ToolError::io(directory, "written to"))
        }
    }
}

/// Returns the first free name of the form `<file>.corrupt-<n>`.
fn unused(path: &Path) -> PathBuf {
    let name = |number: u32| PathBuf::from(format!("{}.corrupt-{number}", path.display()));
    (1..).map(name).find(|path| !path.exists()).unwrap_or_else(|| name(0))
}
