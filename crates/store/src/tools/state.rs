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

/// Rebuilds the state that a store had at a time, in milliseconds since the Unix epoch, from its
/// snapshot and the log after it.
pub(super) fn at(directory: &Path, manifest: &StoreManifest, until: u64) -> Result<StoreState, ToolError> {
    let time = |ms: u64| i64::try_from(ms).ok().and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    let mut state = StoreState::default();
    if let Some(revision) = manifest.snapshots.first() {
        let path = snapshot::path(directory, *revision);
        state = recovery::load(&RealDisk, &path).map_err(ToolError::io(&path, "read"))?;
        if state.at > until {
            let from = time(state.at).unwrap_or_default();
            let text = format!("its log begins at {from}, which is later: restore an earlier backup");
            return Err(ToolError::invalid(directory, text));
        }
    }
    for first in &manifest.segments {
        let path = log::segment_path(directory, *first);
        let file = File::open(&path).map_err(ToolError::io(&path, "opened"))?;
        let mut over = false;
        let scan = log::scan(file, |commit| {
            over |= commit.at > until;
            if !over && commit.revision > state.revision {
                state.apply(&commit);
            }
        });
        scan.map_err(ToolError::io(&path, "read"))?;
        if over {
            break;
        }
    }
    Ok(state)
}
