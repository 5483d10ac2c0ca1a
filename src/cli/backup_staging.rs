//! The directory in which a command has the files of an encrypted or remote backup. They are not
//! encrypted there, so it must not outlive the command.

use std::path::Path;
use std::{fs, thread};

use anyhow::bail;
use backup::BackupError;
use rustix::fs::{Access, access};
use store::tools::{STAGING_PREFIX, ToolError, check_empty};
use tokio::sync::oneshot;

use crate::app::Signals;

/// The work may create another file while the directory is being removed.
const ATTEMPTS: usize = 5;

/// Where a restore stages its backup: beside the data directory, or in it if nothing else can be
/// written, as with the volume of a container. Fails before the download if it is not empty.
pub(super) fn staging_place(data_dir: &Path) -> Result<&Path, ToolError> {
    let beside = data_dir.parent().filter(|it| !it.as_os_str().is_empty()).unwrap_or(Path::new("."));
    if !data_dir.exists() {
        return Ok(beside);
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
    let directory = below.join(format!("{STAGING_PREFIX}{}", uuid::Uuid::new_v4()));
    tokio::runtime::Builder::new_current_thread().enable_io().build()?.block_on(async {
        let (mut signals, path, (sender, done)) = (Signals::new()?, directory.clone(), oneshot::channel());
        thread::spawn(move || drop(sender.send(work(&path))));
        tokio::select! {
            done = done => Ok(done??),
            signal = signals.stop() => {
                let _ = (0..ATTEMPTS).any(|_| fs::remove_dir_all(&directory).is_ok());
                bail!("interrupted by {signal}")
            }
        }
    })
}
