//! The manifest: lists the files that make up the store. One line of JSON with a checksum, replaced
//! atomically.

use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::disk::{self, Disk};
use super::log;

/// The manifest of a data directory.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct StoreManifest {
    format: String,
    version: u32,
    /// The id of the history. A new one is chosen whenever revisions may have been lost, so that
    /// new ones are not mistaken for them.
    pub(super) epoch: u64,
    /// Whether writes were flushed before they were answered.
    pub(super) synced: bool,
    /// Whether the store was closed cleanly.
    pub(super) clean: bool,
    /// Revisions of the snapshots, newest first. The second is kept in case the first is damaged.
    pub(super) snapshots: Vec<u64>,
    /// The number of the first record of each log segment, in order.
    pub(super) segments: Vec<u64>,
    /// Whether the next start begins a new history, because clients may have seen commits that are
    /// lost.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) anew: bool,
    /// Segments before which revisions were skipped, because clients may know them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) jumps: Vec<u64>,
    /// When the file LOCK was created. In a copy of the directory it is newer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) home: Option<u64>,
    /// The boot id of the machine when the store was opened.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) boot: Option<String>,
}

pub(super) const FORMAT: &str = "helios-atlas";
const VERSION: u32 = 1;

/// The version of manifests that belong to a node of a cluster.
pub(super) const CLUSTER_VERSION: u32 = 2;

/// The name of the file.
pub(super) const NAME: &str = "manifest.json";

/// Returns the version of a manifest.
pub(super) fn version_of(json: &[u8]) -> Option<u32> {
    #[derive(Deserialize)]
    struct Version {
        version: u32,
    }
    serde_json::from_slice(json).ok().map(|Version { version }| version)
}

/// Why the manifest cannot be used.
#[derive(Debug)]
pub(super) enum ManifestError {
    /// The file cannot be read.
    Io(io::Error),
    /// The file is invalid.
    Wrong(String),
    /// The directory belongs to a node of a cluster.
    Cluster,
}

impl StoreManifest {
    /// Creates the manifest of a new store.
    pub(super) fn new(epoch: u64) -> Self {
        let format = FORMAT.to_owned();
        let (snapshots, segments, jumps) = (Vec::new(), vec![1], Vec::new());
        let (synced, clean, anew, home, boot) = (true, false, false, None, None);
        Self { format, version: VERSION, epoch, synced, clean, snapshots, segments, anew, jumps, home, boot }
    }

    /// Reads the manifest of a directory. `None` if it has none.
    pub(super) fn read(disk: &dyn Disk, directory: &Path) -> Result<Option<Self>, ManifestError> {
        let wrong = |text: &str| ManifestError::Wrong(text.to_owned());
        let bytes = match disk::read(disk, &directory.join(NAME)) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(ManifestError::Io(error)),
        };
        let json = log::strip_checksum(&bytes).ok_or_else(|| wrong("its checksum is wrong"))?;
        if version_of(&json) == Some(CLUSTER_VERSION) {
            return Err(ManifestError::Cluster);
        }
        let manifest: Self =
            serde_json::from_slice(&json).map_err(|error| ManifestError::Wrong(error.to_string()))?;
        match manifest {
            Self { ref format, .. } if format != FORMAT => Err(wrong("it is not the manifest of a store")),
            Self { version, .. } if version != VERSION => {
                Err(ManifestError::Wrong(format!("its version is {version}, this program reads {VERSION}")))
            }
            Self { ref segments, .. } if segments.is_empty() || !segments.is_sorted() => {
                Err(wrong("its segments are not in order"))
            }
            manifest => Ok(Some(manifest)),
        }
    }

    /// Replaces the manifest atomically.
    ///
    /// # Errors
    /// If the disk is full or fails.
    pub(super) fn write(&self, disk: &dyn Disk, directory: &Path) -> io::Result<()> {
        disk::replace(disk, &directory.join(NAME), &self.line()?)
    }

    /// Writes a new manifest to a temporary file. An error leaves the current one in force.
    ///
    /// # Errors
    /// If the disk is full or fails.
    pub(super) fn prepare(&self, disk: &dyn Disk, directory: &Path) -> io::Result<()> {
        disk::prepare(disk, &directory.join(NAME), &self.line()?)
    }

    /// Puts the prepared manifest in force.
    ///
    /// # Errors
    /// If the disk fails. It is then unknown which manifest is in force.
    pub(super) fn activate(disk: &dyn Disk, directory: &Path) -> io::Result<()> {
        disk::activate(disk, &directory.join(NAME))
    }

    fn line(&self) -> io::Result<Vec<u8>> {
        let mut line = serde_json::to_vec(self).map_err(io::Error::other)?;
        line.pop();
        log::append_checksum(&mut line, 0);
        Ok(line)
    }

    /// Returns the files that it lists, snapshots first.
    pub(super) fn files(&self, directory: &Path) -> Vec<PathBuf> {
        let snapshots = self.snapshots.iter().map(|revision| super::snapshot::path(directory, *revision));
        snapshots.chain(self.segments.iter().map(|first| log::segment_path(directory, *first))).collect()
    }
}
