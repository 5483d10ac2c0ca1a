//! Forks of the KV store: creates universes from the application's keys, and merges their changes
//! back in one commit of the store. A fork costs as much as the changes since the previous one.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::archive::ObjectArchive;
use super::draft::StateSizes;
use super::engine::UniverseEngine;
use super::error::UniverseError;
use super::operations::CreateRequest;
use super::path::KV;
use super::shared::UniversesShared;
use super::strategy::{self, ConflictRules};
use super::{ConflictResolution, MergeSide, MergeStrategy, UniverseId, Universes};
use store::{Command, CommitOutcome, ObjectTotals, StoreEntry, View};
use trie::{ContentId, Tree};

/// The keys at the last fork, the base of the next one. They are in the object store.
#[derive(Clone, Debug)]
pub(super) struct KvForkBase {
    tree: Tree<StoreEntry>,
    sizes: StateSizes,
    last_used: Instant,
}

/// How long the base is kept without a fork. It holds in memory whatever has changed since.
const BASE_LIFETIME: Duration = Duration::from_secs(600);

/// The bytes of objects that are written in one transaction.
const PUT_BYTES: usize = 16 << 20;

/// How often a merge is attempted when concurrent writes to the same keys interfere.
const MERGE_ATTEMPTS_MAX: usize = 20;

/// Protects a state from sweeps until it is dropped.
#[derive(Debug)]
struct StatePin(Arc<ObjectArchive>, ContentId);

impl StatePin {
    fn new(archive: &Arc<ObjectArchive>, id: ContentId) -> Self {
        archive.pinned.lock().push(id);
        Self(Arc::clone(archive), id)
    }
}

impl Drop for StatePin {
    fn drop(&mut self) {
        let mut pinned = self.0.pinned.lock();
        if let Some(at) = pinned.iter().position(|id| *id == self.1) {
            pinned.swap_remove(at);
        }
    }
}

impl Universes {
    /// Creates universes that start with the application's current keys. The first fork writes all
    /// keys to the object store, later ones only the changes since.
    ///
    /// # Errors
    /// If a limit on the number of universes is exceeded, or the write fails.
    pub async fn fork_main(&self, request: CreateRequest) -> Result<Vec<UniverseId>, UniverseError> {
        let began = Instant::now();
        let universes = self.clone();
        let written = tokio::task::spawn_blocking(move || universes.write_kv_base()).await;
        let (tree, sizes, pin) = written.unwrap_or(Err(UniverseError::Closed))?;
        let fork = move |engine: &mut UniverseEngine| {
            // Keeps the pin until the fork has run, even if the caller is gone.
            let _pinned = pin;
            engine.fork_keys((tree, sizes), &request)
        };
        let made = self.grow(0, fork).await?;
        self.shared().events.created(made.len(), began.elapsed(), self.count());
        Ok(made)
    }

    /// Writes the application's keys to the object store and protects them from sweeps.
    fn write_kv_base(&self) -> Result<(Tree<StoreEntry>, StateSizes, StatePin), UniverseError> {
        let shared = self.shared();
        // No sweep may run between the check of what exists and the write of the rest.
        let _write_lock = shared.archive.write_lock.lock();
        let tree = shared.store.view().keys(KV);
        let mut main = shared.main.lock();
        let base = main.take().unwrap_or_else(|| KvForkBase::new(Tree::new(), StateSizes::EMPTY));
        let mut sizes = base.sizes;
        for change in base.tree.differences(&tree) {
            let bytes =
                |entry: Option<&StoreEntry>| entry.map_or(0, |it| (it.value.len() + change.key.len()) as u64);
            sizes.key_bytes = sizes.key_bytes + bytes(change.after) - bytes(change.before);
            sizes.entries =
                sizes.entries + u64::from(change.after.is_some()) - u64::from(change.before.is_some());
        }
        // For all at once: a fork that is refused midway would leave the store full.
        shared.archive.objects.check_room_for(|visit| tree.new_nodes(&base.tree, visit))?;
        let (mut batch, mut bytes, mut failed) = (Vec::new(), 0, None);
        tree.new_nodes(&base.tree, |id, record| {
            if failed.is_some() {
                return;
            }
            bytes += record.len();
            batch.push((id, record));
            if bytes > PUT_BYTES {
                failed = put(shared, std::mem::take(&mut batch)).err();
                bytes = 0;
            }
        });
        if let Some(error) = failed {
            return Err(error);
        }
        put(shared, batch)?;
        let pin = StatePin::new(&shared.archive, tree.id());
        *main = Some(KvForkBase::new(tree.clone(), sizes));
        Ok((tree, sizes, pin))
    }

    /// Returns the KV keys in a universe. Blocks on the disk if they are not in memory.
    ///
    /// # Errors
    /// If the universe does not exist, or its state cannot be read.
    pub fn keys(&self, id: UniverseId) -> Result<View, UniverseError> {
        let (store, bytes) = (&self.shared().store, self.get(id)?.head.sizes.key_bytes);
        Ok(View::of(self.tree(id)?.subtree(KV), bytes as usize, store.view().revision(), store.now_ms()))
    }

    /// Applies a KV commit to the keys in a universe, as the store would to its own: atomic, with
    /// checks.
    ///
    /// # Errors
    /// If the universe does not exist, or the write fails.
    pub async fn commit_keys(
        &self,
        id: UniverseId,
        commit: store::AtomicCommit,
    ) -> Result<CommitOutcome, UniverseError> {
        let store = self.shared().store.clone();
        let bytes = commit.commands.iter().map(Command::bytes).sum();
        self.grow(bytes, move |engine| engine.commit_keys(id, commit, &store)).await
    }

    /// Merges the changes of a universe to the application's keys back into the store, in one
    /// commit. Returns the number of changes.
    ///
    /// # Errors
    /// With [`UniverseError::Conflicts`] if both sides changed a key and no resolution is given;
    /// with [`UniverseError::NotAllowed`] if the merge would change a key that the caller may not
    /// write; with [`UniverseError::Busy`] if `review` does not accept its commands.
    pub async fn merge_into_main(
        &self,
        id: UniverseId,
        strategy: MergeStrategy,
        on_conflict: Option<MergeSide>,
        resolutions: std::collections::BTreeMap<String, ConflictResolution>,
        may: MayWrite,
        review: ReviewWrites,
    ) -> Result<usize, UniverseError> {
        let side = match strategy {
            MergeStrategy::ThreeWay => on_conflict,
            MergeStrategy::Theirs | MergeStrategy::Replace => Some(MergeSide::Theirs),
            MergeStrategy::Ours => Some(MergeSide::Ours),
            MergeStrategy::Union => {
                let text = "keys can only be merged with three-way, theirs, ours or replace".to_owned();
                return Err(UniverseError::Invalid { place: "strategy", text });
            }
        };
        strategy::rules(strategy, on_conflict, resolutions.clone())?;
        let mut last = UniverseError::Busy;
        for _ in 0..MERGE_ATTEMPTS_MAX {
            let (store, rules) = (
                self.shared().store.clone(),
                ConflictRules { side, by_path: resolutions.clone(), mark_conflicts: false },
            );
            let (may, review) = (Arc::clone(&may), Arc::clone(&review));
            let merge = move |engine: &mut UniverseEngine| {
                engine.merge_into_main(id, &rules, &may, &review, &store.view())
            };
            match self.submit(0, true, merge).await {
                // Optimistic concurrency: a key was changed meanwhile, so the merge is computed
                // again.
                Err(error @ UniverseError::VersionMismatch { .. }) => last = error,
                done => return done,
            }
        }
        Err(last)
    }
}

/// Whether the caller may write a key of the application, given as it is in the store.
pub type MayWrite = Arc<dyn Fn(&[u8]) -> bool + Send + Sync>;

/// Whether a merge into main may go on with these commands, whose values it may replace. It runs on
/// the writer of the universes.
pub type ReviewWrites = Arc<dyn Fn(&mut Vec<Command>) -> bool + Send + Sync>;

impl KvForkBase {
    fn new(tree: Tree<StoreEntry>, sizes: StateSizes) -> Self {
        Self { tree, sizes, last_used: Instant::now() }
    }

    /// Whether the last fork was so long ago that the base is no longer worth its memory.
    pub(super) fn is_old(&self) -> bool {
        self.last_used.elapsed() > BASE_LIFETIME
    }
}

fn put(shared: &UniversesShared, batch: Vec<(ContentId, Vec<u8>)>) -> Result<(), UniverseError> {
    // Other writes may have filled the store meanwhile.
    shared.archive.objects.check_room(ObjectTotals::default())?;
    shared.archive.objects.put(batch.iter().map(|(id, record)| (*id, record.as_slice())), [])?;
    Ok(())
}
