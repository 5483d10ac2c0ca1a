//! The manifest of a cluster node: who it is, and its snapshot.

use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::entry::{LogPosition, Members};
use super::snapshots::SnapshotMeta;
use crate::disk::{self, Disk};
use crate::log;
use crate::manifest::{CLUSTER_VERSION, FORMAT, NAME};
use base::Random;

/// The manifest of a data directory. Log segments are found by their names.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ReplicaManifest {
    format: String,
    version: u32,
    /// The id of the node.
    pub(super) node: u64,
    /// The id of the history, the same on all nodes; 0 before the node belongs to a cluster.
    pub(crate) epoch: u64,
    /// The last snapshot.
    pub(crate) snapshot: Option<SnapshotRecord>,
    /// The revision of a store without a cluster that this one begins with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) imported: Option<u64>,
}

/// A snapshot: the file and what it contains.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SnapshotRecord {
    /// The revision of the store, which names the file.
    pub(crate) revision: u64,
    /// The last entry in it.
    pub(crate) at: LogPosition,
    /// The entry that set the members.
    pub(super) members_at: Option<LogPosition>,
    /// The members of the cluster.
    pub(super) members: Members,
}

impl SnapshotRecord {
    pub(super) fn meta(&self, epoch: u64) -> SnapshotMeta {
        let Self { revision, at, members_at, members } = self.clone();
        SnapshotMeta { epoch, revision, at, members_at, members }
    }
}

impl ReplicaManifest {
    /// The manifest of a new node.
    pub(super) fn new() -> Self {
        // Fits in a JSON number of any reader.
        let node = Random::from_system().next_u64() >> 11;
        let (format, version) = (FORMAT.to_owned(), CLUSTER_VERSION);
        Self { format, version, node, epoch: 0, snapshot: None, imported: None }
    }

    /// The manifest of a new node that has the data of a snapshot.
    pub(super) fn with_data(revision: u64) -> Self {
        Self { imported: Some(revision), ..Self::new() }
    }

    /// Reads the manifest. `None` if the directory has none, or that of a store by itself.
    pub(crate) fn read(disk: &dyn Disk, directory: &Path) -> io::Result<Option<Self>> {
        let wrong = |text: String| io::Error::new(io::ErrorKind::InvalidData, text);
        let bytes = match disk::read(disk, &directory.join(NAME)) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        let json = log::strip_checksum(&bytes).ok_or_else(|| wrong("its checksum is wrong".to_owned()))?;
        match crate::manifest::version_of(&json) {
            Some(CLUSTER_VERSION) => {
                serde_json::from_slice(&json).map(Some).map_err(|error| wrong(error.to_string()))
            }
            _ => Ok(None),
        }
    }

    /// Replaces the manifest atomically.
    ///
    /// # Errors
    /// If the disk is full or fails.
    pub(super) fn write(&self, disk: &dyn Disk, directory: &Path) -> io::Result<()> {
        self.write_to(disk, &directory.join(NAME))
    }

    /// As [`Self::write`], with another name of the file.
    pub(super) fn write_to(&self, disk: &dyn Disk, path: &Path) -> io::Result<()> {
        let mut line = serde_json::to_vec(self).map_err(io::Error::other)?;
        line.pop();
        log::append_checksum(&mut line, 0);
        disk::replace(disk, path, &line)
    }
}
