//! Checkpoints: copy new objects from the log to the object store, so that their journal entries
//! can be deleted. Only objects that heads, commits and tags still refer to are written.

use std::collections::HashSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};
use std::thread::{self, JoinHandle};

use super::archive::ObjectArchive;
use super::commit::Commit;
use super::error::UniverseError;
use super::queue::UniverseMessage;
use super::shared::UniversesShared;
use super::universe::{Universe, UniverseHead};
use trie::{ContentId, children_of};

/// A checkpoint to run.
pub(super) struct Checkpoint {
    /// The new states and commits whose objects must be written.
    roots: Vec<ContentId>,
    /// The last journal entry that the checkpoint covers.
    number: u64,
}

impl Checkpoint {
    /// Plans a checkpoint of all journal entries up to `number`. Only states and commits in the
    /// overlay have objects to write. Universes that the last checkpoint has covered may be left
    /// out.
    pub(super) fn of<'a>(
        shared: &UniversesShared,
        universes: impl Iterator<Item = &'a Arc<Universe>>,
        number: u64,
    ) -> Self {
        let overlay = shared.archive.overlay.read();
        let of = |head: &UniverseHead| [Some(head.root), Some(head.commit), head.keys_base];
        let heads = universes.flat_map(|universe| of(&universe.head)).flatten();
        let commits = overlay.names.values().map(|(_, id)| *id);
        let mut roots: Vec<_> = heads.chain(commits).filter(|id| overlay.objects.contains_key(id)).collect();
        roots.sort_unstable();
        roots.dedup();
        Self { roots, number }
    }

    /// Writes the objects. Returns the last journal entry that is no longer needed.
    pub(super) fn carry_out(self, archive: &ObjectArchive) -> Result<u64, UniverseError> {
        let _write_lock = archive.write_lock.lock();
        let objects = pending_objects(archive, self.roots);
        let names: Vec<_> = {
            let overlay = archive.overlay.read();
            overlay.names.iter().map(|(name, (_, id))| (name.clone(), id.as_bytes().to_vec())).collect()
        };
        if !objects.is_empty() || !names.is_empty() {
            archive.objects.put(objects.iter().map(|(id, object)| (*id, &**object)), names)?;
        }
        Ok(self.number)
    }
}

/// Collects the objects reachable from `roots` that are not in the object store yet. Everything
/// below an object of the object store is there too, so the walk stops at it.
pub(super) fn pending_objects(
    archive: &ObjectArchive,
    mut roots: Vec<ContentId>,
) -> Vec<(ContentId, Arc<[u8]>)> {
    let overlay = archive.overlay.read();
    let (mut found, mut seen) = (Vec::new(), HashSet::new());
    while let Some(id) = roots.pop() {
        let Some((_, object)) = overlay.objects.get(&id) else { continue };
        if seen.insert(id) {
            roots.extend(referenced_ids(object));
            found.push((id, Arc::clone(object)));
        }
    }
    found
}

/// Returns the ids that an object refers to: the children of a tree node, or the state and parents
/// of a commit.
pub(super) fn referenced_ids(object: &[u8]) -> Vec<ContentId> {
    if let Some(children) = children_of(object) {
        return children;
    }
    let commit = Commit::read(object);
    commit.map(|commit| commit.parents.into_iter().chain([commit.tree]).collect()).unwrap_or_default()
}

/// The checkpoint thread. It spares the writer thread from waiting for the object store.
pub(super) struct Checkpointer {
    sender: Option<Sender<Checkpoint>>,
    thread: Option<JoinHandle<()>>,
}

impl Checkpointer {
    /// Starts the thread.
    ///
    /// # Errors
    /// If the thread cannot be started.
    pub(super) fn start(shared: &Arc<UniversesShared>) -> std::io::Result<Self> {
        let (sender, waiting) = channel::<Checkpoint>();
        let shared = Arc::clone(shared);
        let work = move || {
            for checkpoint in waiting {
                let carried_out = catch_unwind(AssertUnwindSafe(|| checkpoint.carry_out(&shared.archive)));
                let done = carried_out.unwrap_or(Err(UniverseError::Panicked));
                // If the queue is closed, the writer runs a last checkpoint itself.
                let _ = shared.queue.push(UniverseMessage::Checkpointed(done), usize::MAX);
            }
        };
        let thread = thread::Builder::new().name("universes-disk".into()).spawn(work)?;
        Ok(Self { sender: Some(sender), thread: Some(thread) })
    }

    /// Starts a checkpoint in the background. Returns false if the thread has ended.
    pub(super) fn begin(&self, checkpoint: Checkpoint) -> bool {
        self.sender.as_ref().is_some_and(|sender| sender.send(checkpoint).is_ok())
    }

    /// Waits for the running checkpoint and stops the thread.
    pub(super) fn end(&mut self) {
        self.sender = None;
        if let Some(thread) = self.thread.take() {
            // If it panicked, the last checkpoint of the writer copies what is missing.
            let _ = thread.join();
        }
    }
}
