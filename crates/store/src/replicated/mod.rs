//! The store as one node of a cluster: its part of a Raft group, without the consensus itself.
//!
//! The Raft log is the append-only file. An entry is one batch of commits (group commit), in the
//! records that a store without a cluster writes too; vote, membership and commit index are lines
//! of the same segments. The leader executes requests on its newest state and proposes the changes;
//! every node applies committed entries in order and publishes the result.
//!
//! Reading order: `entry`, `format`, `scan`, `segments`, `flusher`, `log` (the log), `manifest`, `open`
//! (files), `proposals`, `apply` (the state machine), `snapshots`, `reads`. The consensus is a
//! library behind this interface, in the crate `cluster`.

mod apply;
mod entry;
mod flusher;
mod format;
mod log;
mod manifest;
mod notes;
mod open;
mod proposals;
mod reads;
mod recover;
mod scan;
mod segments;
mod snapshots;

use std::fmt::Debug;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::time::Instant;

use self::apply::ReplicaState;
use super::shared::StoreShared;
use super::{Handle, Store, StoreError, StoreOptions};
use crate::publisher::Publisher;

pub use entry::{LogEntry, LogPayload, LogPosition, Members, Vote};
pub use flusher::{FlushMode, Flushed};
pub use format::{decode_entries, encode_entries};
pub use log::{LogState, ReplicatedLog};
pub(crate) use manifest::ReplicaManifest;
pub use open::{ReplicaStart, open_replica};
pub use proposals::{Proposal, ReplicaEvent};
pub use reads::PendingReads;
pub(crate) use reads::ReadGate;
pub use recover::{Salvage, begin_again};
pub(crate) use scan::LogContent;
pub use snapshots::{SnapshotFile, SnapshotMeta, SnapshotWriter};

#[cfg(all(test, feature = "testing"))]
mod tests;

/// The state machine of one node. Clones share it.
#[derive(Clone, Debug)]
pub struct Replica(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    shared: Arc<StoreShared>,
    options: StoreOptions,
    state: Mutex<ReplicaState>,
    manifest: Mutex<ReplicaManifest>,
    publisher: Publisher,
    /// When the gauges of the metrics were updated.
    measured: Mutex<Option<Instant>>,
    /// The lock of the data directory.
    _lock: Box<dyn Send + Sync + Debug>,
}

impl Replica {
    /// Returns the id of this node: chosen when its data directory was created, never used again.
    pub fn node(&self) -> u64 {
        self.0.manifest.lock().node
    }

    /// Returns a handle to the store, for requests.
    pub fn store(&self) -> Store {
        Store::replicated(Arc::clone(&self.0.shared), self.0.options.clone())
    }
}

impl Store {
    /// The handle of a cluster node, whose writer is a task of the cluster.
    fn replicated(shared: Arc<StoreShared>, options: StoreOptions) -> Self {
        Self(Arc::new(Handle {
            shared,
            options,
            writer: Arc::default(),
            thread: None,
            combining: Mutex::default(),
        }))
    }

    /// Waits until [`Store::view`] includes every write that was answered before this call
    /// (linearizable reads). Without a cluster it always does.
    ///
    /// # Errors
    /// If this node cannot know, because it is cut off from the others.
    pub async fn linearize(&self) -> Result<(), StoreError> {
        match &self.0.shared.reads {
            None => Ok(()),
            Some(reads) => reads.pass().await,
        }
    }
}
