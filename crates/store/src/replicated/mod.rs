//! The store as one node of a cluster: its part of a Raft group, without the consensus itself.
//!
//! The Raft log is the append-only file. An entry is one batch of commits (group commit), in the
//! records that a store without a cluster writes too; vote, membership and commit index are lines
//! of the same segments. The leader executes requests on its newest state and proposes the changes;
//! every node applies committed entries in order and publishes the result.
//!
//! Reading order: `entry`, `format`, `scan`, `segments`, `flusher`, `log` (the log), `manifest`,
//! `open` (files), `batch`, `proposals`, `apply` (the state machine), `snapshots`,
//! `snapshot_writer`, `disk_space`, `reads`. The consensus is a library behind this interface, in
//! the crate `cluster`.

mod apply;
mod batch;
mod disk_space;
mod entry;
mod flusher;
mod format;
mod lock;
mod log;
mod manifest;
mod notes;
mod open;
mod proposals;
mod reads;
mod recover;
mod scan;
mod segments;
mod snapshot_writer;
mod snapshots;

use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use self::apply::ReplicaState;
use self::lock::SharedLock;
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
pub use snapshot_writer::SnapshotWriter;
pub use snapshots::{SnapshotFile, SnapshotMeta};

#[cfg(all(test, feature = "testing"))]
mod tests;

/// An unbroken time in which a node executes requests. It ends when another node may have written,
/// when the outcome of a write is unknown, and by [`Replica::next_tenure`]; so one term of Raft may
/// have several.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Tenure(u32);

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
    /// The estimated size of the snapshot that is being written, in bytes.
    saving: Mutex<Option<u64>>,
    /// Whether the last attempt to write one found too little room to begin.
    snapshot_lacked_room: AtomicBool,
    /// The bytes that are still to come of the snapshot that is being received.
    receiving: Mutex<Weak<AtomicU64>>,
    /// The estimated size of the last snapshot, in bytes.
    snapshot_bytes: AtomicU64,
    /// The lock of the data directory.
    lock: Arc<SharedLock>,
}

impl Replica {
    /// Returns the id of this node: chosen when its data directory was created, never used again.
    pub fn node(&self) -> u64 {
        self.0.manifest.lock().node
    }

    /// Returns a handle to the store, for requests.
    pub fn store(&self) -> Store {
        Store::replicated(Arc::clone(&self.0.shared), self.0.options.clone(), None)
    }

    /// Returns a token that is cancelled when the lock of the data directory is released: after the
    /// last clones of this replica and of its log are gone, and the log is written.
    pub fn unlocked(&self) -> CancellationToken {
        self.0.lock.released()
    }

    /// As [`Store::is_disk_stalled`], without the cost of a new handle.
    pub fn is_disk_stalled(&self) -> bool {
        self.0.shared.atlas.pending_write.is_stalled()
    }

    /// Returns a handle whose writes are refused once the tenure is over, also if this node leads
    /// again (fencing). It is for a writer that decides by what it remembers: that may be outdated
    /// then.
    pub fn store_of(&self, tenure: Tenure) -> Store {
        Store::replicated(Arc::clone(&self.0.shared), self.0.options.clone(), Some(tenure))
    }
}

impl Store {
    /// The handle of a cluster node, whose writer is a task of the cluster.
    fn replicated(shared: Arc<StoreShared>, options: StoreOptions, tenure: Option<Tenure>) -> Self {
        Self(Arc::new(Handle {
            shared,
            options,
            writer: Arc::default(),
            thread: None,
            combining: Mutex::default(),
            tenure,
        }))
    }

    /// Whether this store is a node of a cluster.
    pub fn is_replicated(&self) -> bool {
        self.0.shared.reads.is_some()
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
