//! Universes: branchable, versioned state. A universe is a head that points into a
//! content-addressed Merkle tree ([`trie`]), a persistent map that holds the JSON values, the files
//! and the KV keys of the application. Forks share all nodes until one of them changes
//! (copy-on-write).
//!
//! Readers use the last published version and never block. A single writer thread applies the
//! operations to the next version, writes their changes to the store in one commit (group commit),
//! publishes the version and then answers. New nodes and commits are first written to the log of
//! the store; checkpoints copy them to the object store (`objects.redb`). After a crash every
//! acknowledged operation is present, with the same ids. Memory holds only the states in use, as
//! far as they differ; history is read from disk.
//!
//! In reading order: `path`, `draft`, `state`, `strategy`, `path_conflict`, `merge`, `legacy_id`
//! and `commit` are pure; `universe`, `table`, `engine`, `operations` and `write_batch` build the
//! next version; `journal`, `archive`, `checkpoint` and `gc` persist it; `queue` and `writer` are
//! the writer thread; `kv_fork` forks the KV store; `backup` verifies backups; `reads`, `files`,
//! `history_reads`, `diff` and `materialize` read; `replica` follows the writer of another node.

mod ancestry;
mod archive;
mod backup;
mod checkpoint;
mod commit;
mod diff;
mod draft;
mod engine;
mod error;
mod events;
mod files;
mod gc;
mod group_commit;
mod history_reads;
mod journal;
mod kv_fork;
mod legacy_id;
mod maintenance;
mod materialize;
pub mod measure;
mod merge;
mod metadata;
mod metrics;
mod operations;
mod options;
mod path;
mod path_conflict;
mod queue;
mod reads;
mod replica;
mod resident;
mod shared;
mod state;
mod stats;
mod strategy;
mod table;
mod text;
mod universe;
mod write_batch;
mod writer;

use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Instant;

use parking_lot::Mutex;
use serde_json::{Map, Value as Json};
use tokio::sync::oneshot;

pub use backup::{check_backup, verify_backup};
pub use commit::{Commit, CommitNote, alias};
pub use diff::{Diff, DiffEntry, DiffStats, StateRef};
pub use draft::StateSizes;
pub use error::{OpenUniversesError, UniverseError};
pub use files::{FileEntry, FileSnapshot};
pub use gc::{RetentionPolicy, SweepResult};
pub use kv_fork::{MayWrite, ReviewWrites};
pub use materialize::{FileFilter, MaterializeResult, is_protected_path};
pub use metadata::UniverseMetadata;
pub use metrics::UniverseMetrics;
pub use operations::{
    CommitInsight, CommitResult, CreateRequest, FileChange, MergeRequest, MergeResult, UpdateResult,
};
pub use options::UniverseOptions;
pub use path::PathError;
pub use reads::StateShape;
pub use replica::UniverseReplica;
pub use stats::UniverseStats;
pub use strategy::{ConflictResolution, MergeConflict, MergeSide, MergeStrategy};
pub use universe::{Universe, UniverseHead, UniverseId};

use self::archive::ObjectArchive;
use self::checkpoint::Checkpointer;
use self::engine::UniverseEngine;
use self::events::UniverseEvents;
use self::journal::Recovered;
use self::queue::UniverseMessage;
use self::shared::UniversesShared;
use self::state::estimated_bytes;
use self::writer::UniverseWriter;
use store::Store;
use trie::ContentId;

/// Handle to all universes of a server. Clones share them; dropping the last clone closes them.
#[derive(Clone, Debug)]
pub struct Universes(Arc<Handle>);

#[derive(Debug)]
struct Handle {
    shared: Arc<UniversesShared>,
    thread: Mutex<Option<JoinHandle<()>>>,
}

impl Universes {
    /// Opens the universes of a store and starts their threads.
    ///
    /// # Errors
    /// If a thread cannot be started.
    pub fn open(store: &Store, options: &UniverseOptions) -> Result<Self, OpenUniversesError> {
        let archive = Arc::new(ObjectArchive::open(store, options).map_err(OpenUniversesError::Thread)?);
        let Recovered { table, last, truncated } = journal::recover(&store.view(), &archive);
        let waits = !archive.overlay.read().objects.is_empty() && archive.objects.usable().is_ok();
        if archive.objects.is_empty() && table.len() > 0 && !waits {
            UniverseEvents::lost(table.len());
        }
        // Creates the lock file as the user of the server, so that a backup run by another user
        // finds it and does not create it under its own name.
        drop(store.block_backups());
        let shared = Arc::new(UniversesShared::new(
            store.clone(),
            Arc::clone(&archive),
            options.clone(),
            table.clone(),
            UniverseEvents::new(store.metrics()),
        ));
        let writer = UniverseWriter {
            shared: Arc::clone(&shared),
            engine: UniverseEngine::new(table, archive, options.clone()),
            checkpointer: Checkpointer::start(&shared).map_err(OpenUniversesError::Thread)?,
            number: last,
            truncated,
            checkpointing: false,
            failed: false,
            waiting_since: waits.then(Instant::now),
            changed: None,
            unscanned_ticks: 0,
            last_maintenance: Instant::now(),
        };
        shared.events.update_gauges(&shared);
        let thread = writer::start(writer).map_err(OpenUniversesError::Thread)?;
        Ok(Self(Arc::new(Handle { shared, thread: Mutex::new(Some(thread)) })))
    }

    fn shared(&self) -> &UniversesShared {
        &self.0.shared
    }

    /// Returns the options that the universes were opened with.
    pub fn options(&self) -> &UniverseOptions {
        &self.0.shared.options
    }

    /// Creates universes, from an initial state or as forks of another universe. Returns their ids
    /// in order.
    ///
    /// # Errors
    /// If a limit on the number of universes is exceeded, the parent is unknown, or the write
    /// fails.
    pub async fn create(&self, request: CreateRequest) -> Result<Vec<UniverseId>, UniverseError> {
        let began = Instant::now();
        let made = self.grow(estimated_bytes(&request.state), move |engine| engine.create(request)).await?;
        self.shared().events.created(made.len(), began.elapsed(), self.count());
        Ok(made)
    }

    /// Changes the JSON state: applies a merge patch (RFC 7396), or replaces the whole state.
    ///
    /// # Errors
    /// If the universe is unknown, the state would be too large, or the write fails.
    pub async fn update(
        &self,
        id: UniverseId,
        updates: Map<String, Json>,
        merge: bool,
    ) -> Result<UpdateResult, UniverseError> {
        self.grow(estimated_bytes(&updates), move |engine| engine.update(id, &updates, merge)).await
    }

    /// Writes and deletes files atomically.
    ///
    /// # Errors
    /// If the universe is unknown, a path is invalid, a limit is exceeded, or the write fails.
    pub async fn write_files(
        &self,
        id: UniverseId,
        files: Vec<FileChange>,
    ) -> Result<UpdateResult, UniverseError> {
        let bytes = files.iter().map(|it| it.path.len() + it.content.as_ref().map_or(0, Vec::len)).sum();
        self.grow(bytes, move |engine| engine.write_files(id, files)).await
    }

    /// Commits the current state of a universe.
    ///
    /// # Errors
    /// If the universe is unknown, or the write fails.
    pub async fn commit(&self, id: UniverseId, note: CommitNote) -> Result<CommitResult, UniverseError> {
        self.grow(0, move |engine| engine.commit_state(id, note)).await
    }

    /// Merges the states of other universes into one universe and commits the result.
    ///
    /// # Errors
    /// With [`UniverseError::Conflicts`] if both sides changed the same path and no resolution is
    /// given; if a universe is unknown; if a read or write fails.
    pub async fn merge(&self, request: MergeRequest) -> Result<MergeResult, UniverseError> {
        self.grow(0, move |engine| engine.merge(request)).await
    }

    /// As [`Universes::merge`], for a caller who may write only some of the application's keys.
    ///
    /// # Errors
    /// With [`UniverseError::NotAllowed`] if another key would change.
    pub async fn merge_permitted(
        &self,
        request: MergeRequest,
        may_write: MayWrite,
    ) -> Result<MergeResult, UniverseError> {
        let id = request.target;
        self.grow(0, move |engine| engine.guarded(id, &may_write, |engine| engine.merge(request))).await
    }

    /// Sets a tag on a commit: the one that `at` names, or the last commit of a universe. An
    /// existing tag is overwritten.
    ///
    /// # Errors
    /// If the name is invalid, the commit is unknown, or the write fails.
    pub async fn tag(
        &self,
        name: String,
        universe: Option<UniverseId>,
        at: Option<String>,
    ) -> Result<ContentId, UniverseError> {
        self.run(0, move |engine| engine.tag(&name, universe, at.as_deref())).await
    }

    /// Deletes a tag. Returns whether it existed.
    ///
    /// # Errors
    /// If the write fails.
    pub async fn untag(&self, name: String) -> Result<bool, UniverseError> {
        self.run(0, move |engine| Ok(engine.untag(&name))).await
    }

    /// Deletes a universe and its descendants, up to 10,000 atomically. Returns their ids.
    ///
    /// # Errors
    /// If the universe is unknown, or the write fails. Of more than 10,000, some descendants may be
    /// deleted by then.
    pub async fn delete(&self, id: UniverseId) -> Result<Vec<UniverseId>, UniverseError> {
        self.delete_in_batches(id).await
    }

    /// Runs the garbage collection: deletes the objects that nothing refers to, such as the states
    /// of deleted universes and history beyond the retention policy. Operations wait meanwhile.
    ///
    /// # Errors
    /// If the history cannot be read or written.
    pub async fn sweep(&self, retention: RetentionPolicy) -> Result<SweepResult, UniverseError> {
        let (answer, answered) = oneshot::channel();
        self.shared().queue.push(UniverseMessage::Sweep { retention, answer }, usize::MAX)?;
        answered.await.unwrap_or(Err(UniverseError::Closed))
    }

    /// Resolves when the universes are closed or their writer thread has died.
    pub async fn ended(&self) {
        self.shared().ended.cancelled().await;
    }

    /// Shuts down gracefully: finishes the operations that run, makes a last checkpoint and stops
    /// the writer thread. Queued operations and later calls fail with [`UniverseError::Closed`]. A
    /// garbage collection is cut short, unless it is deleting from a file. Afterwards the universes
    /// can be opened again, although clones of these are left.
    pub async fn close(&self) {
        let Some(thread) = self.0.thread.lock().take() else { return };
        // If the queue is closed already, the thread is about to stop.
        let _ = self.shared().queue.push(UniverseMessage::Close, usize::MAX);
        let objects = self.shared().archive.objects.clone();
        objects.end_sweeps();
        let (ended, end) = oneshot::channel();
        thread::spawn(move || {
            // A panic of the thread was logged by its guard.
            let _ = thread.join();
            objects.close();
            drop(objects);
            let _ = ended.send(());
        });
        let _ = end.await;
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        let _ = self.shared.queue.push(UniverseMessage::Close, usize::MAX);
        if let Some(thread) = self.thread.lock().take()
            && thread.thread().id() != thread::current().id()
        {
            let _ = thread.join();
        }
    }
}
