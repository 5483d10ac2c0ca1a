//! Runs a command with a staging directory, which must not outlive it.

use std::path::Path;
use std::thread;

use anyhow::bail;
use backup::BackupError;
use rustix::fs::{Access, access};
use store::tools::{BackupStaging, ToolError, check_empty};
use tokio::sync::oneshot;

use crate::app::Signals;

/// Where a restore stages its backup: beside the data directory, or in it if nothing else can be
/// written, as with the volume of a container. Fails before the download if it is not empty.
pub(super) fn staging_place(data_dir: &Path) -> Result<&Path, ToolError> {
    let beside = data_dir.parent().filter(|it| !it.as_os_str().is_empty()).unwrap_or(Path::new("."));
    if !data_dir.exists() {
        return Ok(beside.ancestors().find(|it| it.exists()).unwrap_or(Path::new(".")));
    }
    check_empty(data_dir)?;
    Ok(access(beside, Access::WRITE_OK).map_or(data_dir, |()| beside))
}

/// Runs `work` with the path of a directory that nobody can foresee. On a signal to stop, removes
/// the directory and fails; the work then ends with the process.
pub(super) fn with_staging<T: Send + 'static>(
    below: &Path,
    work: impl FnOnce(&Path) -> Result<T, BackupError> + Send + 'static,
) -> anyhow::Result<T> {
    tokio::runtime::Builder::new_current_thread().enable_io().build()?.block_on(async {
        let (mut signals, staging) = (Signals::new()?, BackupStaging::create(below)?);
        let (path, (sender, done)) = (staging.files(), oneshot::channel());
        thread::spawn(move || drop(sender.send(work(&path))));
        tokio::select! {
            done = done => Ok(done??),
            signal = signals.stop() => bail!("interrupted by {signal}"),
        }
    })
}
