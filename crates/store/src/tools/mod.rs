//! Offline tools for the files of a store: check, repair, back up, restore.

mod backup;
mod check;
mod files;
mod listing;
mod node;
mod objects;
mod repair;
mod staging;
mod state;

use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;

pub use super::disk::private::make_dir as make_data_dir;
pub use backup::{
    BackedUpFile, Backup, create_backup, create_backup_of, restore_backup, restore_backup_until,
    verify_backup,
};
pub use check::{CheckReport, DamageReport, FileReport, check};
pub use files::{check_empty, check_reserve, require_store};
pub use listing::{ListedBackup, list_backups};
pub use repair::{Repair, repair};
pub use staging::BackupStaging;
pub(crate) use staging::remove_abandoned_staging;
pub use state::RecoveryTarget;

use super::disk::RealDisk;
use super::error::OpenError;
use super::metrics::AtlasMetrics;
use super::options::StoreOptions;
use super::recovery::{self, RecoveredStore};
use super::state::View;
use telemetry::Metrics;

/// Why a tool failed.
#[derive(Debug, Error)]
pub enum ToolError {
    /// The store is in memory only.
    #[error("the store has no files to back up (store.in_memory)")]
    InMemory,
    /// A file or directory cannot be accessed.
    #[error("{} cannot be {what}", path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The operation that failed.
        what: &'static str,
        /// The error of the operating system.
        #[source]
        source: io::Error,
    },
    /// The store cannot be recovered.
    #[error(transparent)]
    Store(#[from] OpenError),
    /// A file or directory is not usable for the operation.
    #[error("{}: {reason}", path.display())]
    Invalid {
        /// The file or directory.
        path: PathBuf,
        /// The reason.
        reason: String,
    },
}

impl ToolError {
    fn io(path: &Path, what: &'static str) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::Io { path, what, source }
    }

    fn invalid(path: &Path, reason: impl Into<String>) -> Self {
        Self::Invalid { path: path.to_owned(), reason: reason.into() }
    }
}

/// Opens a store read-only and returns a view of its keys.
///
/// # Errors
/// If it is damaged, or cannot be read.
pub fn open_read_only(directory: &Path) -> Result<View, ToolError> {
    let state = recover(directory)?.state;
    let at = state.at;
    Ok(View::new(state, at))
}

fn recover(directory: &Path) -> Result<RecoveredStore, OpenError> {
    let options = StoreOptions { data_dir: directory.to_owned(), ..StoreOptions::default() };
    recovery::recover(&RealDisk, &options, &Metrics::new().group::<AtlasMetrics>())
}

fn name(path: &Path) -> String {
    path.file_name().map_or_else(String::new, |name| name.to_string_lossy().into_owned())
}
