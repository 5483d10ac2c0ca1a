//! One universe: its persisted record (the head), and its state while that is in memory.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::draft::StateSizes;
use super::metadata::UniverseMetadata;
use store::StoreEntry;
use trie::{ContentId, Tree};

/// The estimated memory of a universe without its state: its head, here and in the store, and its
/// index entries.
pub(super) const HEAD_BYTES: u64 = 4_096;

/// The estimated memory of a tree node beyond its record.
pub(super) const NODE_BYTES: u64 = 160;

/// The id of a universe: a UUIDv4.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct UniverseId(Uuid);

impl UniverseId {
    /// Generates a new random id.
    pub(super) fn generate() -> Self {
        Self(Uuid::new_v4())
    }

    pub(super) fn as_bytes(&self) -> &[u8; 16] {
        self.0.as_bytes()
    }

    pub(super) fn from_slice(bytes: &[u8]) -> Option<Self> {
        Uuid::from_slice(bytes).ok().map(Self)
    }
}

impl fmt::Display for UniverseId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Debug for UniverseId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for UniverseId {
    type Err = uuid::Error;

    fn from_str(text: &str) -> Result<Self, uuid::Error> {
        Uuid::try_parse(text).map(Self)
    }
}

/// The persisted record of a universe.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct UniverseHead {
    /// Its id.
    pub id: UniverseId,
    /// The position among all universes, in order of creation.
    pub index: u64,
    /// The universe that it was forked from, if any. It may have been deleted.
    pub parent: Option<UniverseId>,
    /// A display name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The type: what the universe is for, in one word.
    #[serde(rename = "type")]
    pub kind: String,
    /// Metadata of the application.
    pub metadata: UniverseMetadata,
    /// The time of creation, in milliseconds since the Unix epoch.
    pub created_at: u64,
    /// The time of the last change, in milliseconds since the Unix epoch.
    pub last_modified: u64,
    /// The content id of the state.
    #[serde(with = "super::text")]
    pub root: ContentId,
    /// The sizes of the state.
    pub sizes: StateSizes,
    /// The last commit.
    #[serde(with = "super::text")]
    pub commit: ContentId,
    /// The generation of the last commit.
    pub generation: u64,
    /// The content id of the state in the last commit.
    #[serde(with = "super::text")]
    pub committed: ContentId,
    /// The commit that the universe started from.
    #[serde(with = "super::text")]
    pub origin: ContentId,
    /// The number of commits that callers requested.
    pub snapshots: u64,
    /// The number of operations that changed the universe or committed its state.
    pub operations: u64,
    /// The KV keys of the application as they were when this universe was forked from them or last
    /// merged into them: the base of the next three-way merge.
    #[serde(with = "super::text::option", default, skip_serializing_if = "Option::is_none")]
    pub keys_base: Option<ContentId>,
}

impl UniverseHead {
    /// The most memory that its state counts for, so that replaced nodes do not add up. This is an
    /// estimate, since other universes may share them.
    pub(super) fn memory_max(&self) -> u64 {
        2 * (self.sizes.bytes() + self.sizes.path_bytes + NODE_BYTES * self.sizes.entries) + HEAD_BYTES
    }
}

/// The state of a universe while it is in memory.
#[derive(Clone, Debug, Default)]
pub(super) struct ResidentState {
    pub(super) tree: Option<Tree<StoreEntry>>,
    /// The state of the last commit, if it is in memory.
    pub(super) committed: Option<Tree<StoreEntry>>,
    /// On a replica: an earlier state, until `tree` is loaded.
    pub(super) outdated: Option<Tree<StoreEntry>>,
}

impl ResidentState {
    pub(super) fn new(tree: Tree<StoreEntry>, committed: Option<Tree<StoreEntry>>) -> Self {
        Self { tree: Some(tree), committed, outdated: None }
    }
}

/// A universe in one version of the table.
#[derive(Debug)]
pub struct Universe {
    /// The persisted record.
    pub head: UniverseHead,
    pub(super) resident: Mutex<ResidentState>,
    /// Held while its state is read from disk, so that concurrent readers share one copy.
    pub(super) loading: Mutex<()>,
    /// An estimate of the memory that it takes beyond what it shares.
    pub(super) own_memory: AtomicU64,
    /// The time of the last access, in milliseconds since the Unix epoch.
    last_used_ms: AtomicU64,
}

impl Universe {
    pub(super) fn new(
        head: UniverseHead,
        resident: ResidentState,
        own_memory: u64,
        now_ms: u64,
    ) -> Arc<Self> {
        let (resident, own_memory) = (Mutex::new(resident), AtomicU64::new(own_memory));
        let (loading, last_used_ms) = (Mutex::new(()), AtomicU64::new(now_ms));
        Arc::new(Self { head, resident, loading, own_memory, last_used_ms })
    }

    /// Whether there are no uncommitted changes.
    pub fn is_clean(&self) -> bool {
        self.head.root == self.head.committed
    }

    /// Whether the state in memory is the same tree, by pointer, as that of the last commit.
    pub(super) fn is_shared(&self) -> bool {
        let resident = self.resident.lock();
        resident.tree.as_ref().zip(resident.committed.as_ref()).is_some_and(|(tree, kept)| tree.ptr_eq(kept))
    }

    /// Estimates the memory that the state takes beyond what it shares.
    pub fn own_bytes(&self) -> u64 {
        self.own_memory.load(Ordering::Relaxed)
    }

    pub(super) fn touch(&self, now_ms: u64) {
        self.last_used_ms.store(now_ms, Ordering::Relaxed);
    }

    pub(super) fn last_used_ms(&self) -> u64 {
        self.last_used_ms.load(Ordering::Relaxed)
    }
}
