//! Writes the whole state of a store at one moment into a new directory: a backup of a running
//! store without its files, or its state at an earlier time.

use std::fs::File;
use std::path::Path;

use super::super::disk::{self, RealDisk};
use super::super::manifest::StoreManifest;
use super::super::state::{StoreState, View};
use super::super::{log, recovery, snapshot};
use super::ToolError;

/// Writes a state as a store: a snapshot, and an empty log after it. The store begins a new
/// history.
pub(super) fn write(view: &View, to: &Path) -> Result<(), ToolError> {
    snapshot::write(&RealDisk, to, view).map_err(ToolError::io(to, "written to"))?;
    let next = view.revision() + 1;
    let segment = log::segment_path(to, next);
    disk::replace(&RealDisk, &segment, &log::header(next)).map_err(ToolError::io(&segment, "written"))?;
    let mut manifest = StoreManifest::new(0);
    (manifest.snapshots, manifest.segments) = (vec![view.revision()], vec![next]);
    (manifest.clean, manifest.anew) = (true, true);
    manifest.write(&RealDisk, to).map_err(ToolError::io(to, "written to"))
}

/// The last moment that a restore includes (point-in-time recovery).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RecoveryTarget {
    /// A time, in milliseconds since the Unix epoch.
    Time(u64),
    /// The revision of a commit.
    Revision(u64),
}

impl RecoveryTarget {
    fn includes(self, revision: u64, at: u64) -> bool {
        match self {
            Self::Time(last) => at <= last,
            Self::Revision(last) => revision <= last,
        }
    }
}

/// Rebuilds the state that a store had at a moment, from its snapshot and the log after it.
pub(super) fn at(
    directory: &Path,
    manifest: &StoreManifest,
    until: RecoveryTarget,
) -> Result<StoreState, ToolError> {
    let mut state = first_state(directory, manifest, until)?;
    // `again` is the last commit within the target after the clock has passed it and was set back.
    let (mut over, mut again) = (false, None);
    for first in &manifest.segments {
        let path = log::segment_path(directory, *first);
        let file = File::open(&path).map_err(ToolError::io(&path, "opened"))?;
        let scan = log::scan(file, |commit| match until.includes(commit.revision, commit.at) {
            _ if commit.revision <= state.revision => {}
            true if over => again = Some(commit.revision),
            true => state.apply(&commit),
            false => over = true,
        });
        scan.map_err(ToolError::io(&path, "read"))?;
    }
    let last = state.revision;
    let text = match (again, until) {
        (Some(again), _) => format!(
            "the clock was set back, so it has passed that time first after revision {last}, and last after revision {again}: choose with --until-revision"
        ),
        (None, RecoveryTarget::Revision(wanted)) if wanted > last => format!("it ends at revision {last}"),
        (None, _) => return Ok(state),
    };
    Err(ToolError::invalid(directory, text))
}

/// The state before the log, unless that is past the target already.
fn first_state(
    directory: &Path,
    manifest: &StoreManifest,
    until: RecoveryTarget,
) -> Result<StoreState, ToolError> {
    let Some(revision) = manifest.snapshots.first() else { return Ok(StoreState::default()) };
    let path = snapshot::path(directory, *revision);
    let state = recovery::load(&RealDisk, &path).map_err(ToolError::io(&path, "read"))?;
    if until.includes(state.revision, state.at) {
        return Ok(state);
    }
    let from = jiff::Timestamp::from_millisecond(state.at as i64).unwrap_or_default();
    let text =
        format!("its log begins at {from} (revision {revision}), which is later: restore an earlier backup");
    Err(ToolError::invalid(directory, text))
}
