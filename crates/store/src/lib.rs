//! ATLAS, the durable key-value store: a write-ahead log with group commit, snapshots and watches.
//! Only this crate touches the data directory.
//!
//! Each version of the data is a persistent (immutable) map ([`trie`]), so reads never wait. One
//! writer thread executes each [`Command`], appends its [`Change`]s to the log, flushes once for
//! all waiting requests (group commit), publishes the new version, notifies watches and replies.
//!
//! Reading order: `value`, `change`, `command`, `transaction`, `deadlines`, `state`, `engine`
//! (pure); `disk`, `data_directory`, `log`, `snapshot`, `manifest`, `recovery`, `log_writer`
//! (files); `queue`, `writer`, `writer_thread`, `combining`, `snapshot_scheduler`,
//! `early_compaction`, `disk_reserve` (the writer); `watch`, `watch_registry` (watches); `objects`,
//! `tools`; `replicated` (one node of a cluster, in place of the writer thread).

mod archive;
mod capped_list;
mod change;
mod clock_correction;
mod combining;
mod command;
mod data_directory;
mod deadlines;
mod deps;
pub mod disk;
mod disk_reserve;
mod disk_space;
mod disk_stall;
mod dry_run;
mod early_compaction;
mod edits;
mod engine;
mod error;
mod events;
mod explicit_sync;
mod fair_queue;
mod headroom;
mod health;
mod limits;
mod log;
mod log_replay;
mod log_writer;
mod lookup;
mod maintenance;
mod manifest;
mod metrics;
mod objects;
mod options;
mod outcome;
mod position;
mod priority;
mod publisher;
mod queue;
mod recovery;
mod replicated;
mod reply_batching;
mod reserved;
mod room;
mod shared;
mod snapshot;
mod snapshot_scheduler;
mod state;
#[cfg(feature = "testing")]
pub mod testing;
pub mod tools;
mod transaction;
mod undo_log;
mod value;
mod watch;
mod watch_registry;
mod writer;
mod writer_thread;

use std::fmt::Debug;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Instant;

use parking_lot::Mutex;
use tokio::sync::oneshot;

pub use archive::ArchiveFiles;
pub use change::{Change, ChangeList, CommitRecord};
pub use command::{AtomicCommit, Check, Command, Condition, Expiry, StoreWork, WEIGHT_BYTES};
pub use deps::StoreDeps;
pub use disk_space::{DiskSpace, RECLAIMABLE_MIN, STALL_BYTES};
pub use error::{OpenError, StoreError};
pub use headroom::Headroom;
pub use health::Health;
pub use metrics::AtlasMetrics;
pub use objects::{CacheStats, ObjectStore, ObjectStoreError, ObjectStoreStats, ObjectTotals};
pub use options::{StoreOptions, SyncMode};
pub use outcome::{CommandError, CommandOutcome, CommitOutcome, WorkResult};
pub use position::StorePosition;
pub use replicated::*;
pub use reply_batching::deliver_replies;
pub use reserved::{Keyspace, RESERVED, is_reserved, reserved};
pub use state::{Page, View};
pub use transaction::{ReadOp, Transaction};
pub use value::{Key, StoreEntry, Value, ValueKind};
pub use watch::{Watch, WatchError, WatchEvent};

use self::disk::NullDisk;
use self::engine::CommandEngine;
use self::limits::StoreLimits;
use self::log_writer::LogWriter;
use self::outcome::commit_outcome;
use self::queue::{WriterMessage, WriterQueue, WriterWakeup};
use self::reply_batching::ReplyTo;
use self::shared::StoreShared;
use self::watch_registry::WatchRegistry;
use self::writer::StoreWriter;
use self::writer_thread::WriterSlot;
use base::{Clock, Random};
use telemetry::Metrics;

/// A handle to an open store. Clones share it; dropping the last one closes the store.
#[derive(Clone, Debug)]
pub struct Store(Arc<Handle>);

#[derive(Debug)]
struct Handle {
    shared: Arc<StoreShared>,
    options: StoreOptions,
    /// Empty on a node of a cluster.
    writer: Arc<WriterSlot>,
    thread: Option<JoinHandle<()>>,
    /// Held by the caller that runs a batch on its own thread.
    combining: Mutex<()>,
    /// On a node of a cluster: the only tenure in which this handle may write.
    tenure: Option<Tenure>,
}

impl Store {
    /// Opens the store in a directory: locks it, recovers snapshot and log, and starts the writer.
    ///
    /// # Errors
    /// If another process holds the lock, files are damaged, or the disk fails.
    pub fn open(options: &StoreOptions, deps: StoreDeps) -> Result<Self, OpenError> {
        let StoreDeps { disk, clock, metrics } = deps;
        let disk = if options.in_memory { Arc::new(NullDisk) } else { disk };
        let atlas = metrics.group::<AtlasMetrics>();
        let (began, directory) = (Instant::now(), &options.data_dir);
        if let Some((key, text)) = options.problems().into_iter().next() {
            return Err(OpenError::Options { key, text });
        }
        disk.create_dir(directory).map_err(OpenError::io(directory, "created"))?;
        // If the parent cannot be flushed, the directory existed before.
        let _ = disk::sync_parent(&*disk, directory);
        let lock = data_directory::lock_and_clean(&*disk, options)?;
        events::restricted_to_owner(directory, disk.restrict_to_owner(directory));
        let mut recovered = recovery::recover(&*disk, options, &atlas)?;
        // Clients may know versions of keys from before a restart.
        recovered.manifest.anew |= options.in_memory;
        recovered.mark_open(options.sync_mode, disk.boot(), clock.now_ms(), &mut Random::from_system());
        let log_writer = LogWriter::open(Arc::clone(&disk), directory.clone(), &recovered)?;
        events::recovered(&atlas, &recovered, began.elapsed());
        atlas.writable.set(1);
        let state = recovered.state;
        let watches = WatchRegistry::new(log_writer.epoch(), state.clone(), recovered.recent, options);
        let queue = WriterQueue::new(options.queue_max);
        let shared = Arc::new(StoreShared::new(queue, state.clone(), watches, (disk, clock, metrics)));
        shared.began_with(directory, log_writer.last_snapshot());
        let engine = CommandEngine::new(state, StoreLimits::of(options));
        let mut writer = StoreWriter::new(Arc::clone(&shared), engine, log_writer, options.clone());
        writer.measure();
        let writer = Arc::new(Mutex::new(Some(Box::new(writer))));
        let thread = Some(writer_thread::start(Arc::clone(&writer), Arc::clone(&shared), lock)?);
        Ok(Self(Arc::new(Handle {
            shared,
            options: options.clone(),
            writer,
            thread,
            combining: Mutex::default(),
            tenure: None,
        })))
    }

    /// Returns the latest published version. It costs nothing and never changes.
    pub fn view(&self) -> View {
        self.0.shared.view()
    }

    /// Executes a command in its own commit. Returns once it is durable, as the sync mode defines.
    ///
    /// # Errors
    /// If the disk fails or the store is closed.
    pub async fn run(&self, command: Command) -> Result<Result<CommandOutcome, CommandError>, StoreError> {
        match self.run_all(vec![StoreWork::One(command)]).await?.pop() {
            Some(WorkResult::One(outcome)) => Ok(outcome),
            Some(WorkResult::Failed(error)) => Err(error),
            _ => Err(StoreError::Closed),
        }
    }

    /// Executes several commands atomically: all of them or none.
    ///
    /// # Errors
    /// If the disk fails or the store is closed.
    pub async fn commit(&self, commit: AtomicCommit) -> Result<CommitOutcome, StoreError> {
        commit_outcome(self.run_all(vec![StoreWork::Commit(commit)]).await?)
    }

    /// Executes requests in order, with one flush for all. Waits while the queue is full.
    ///
    /// # Errors
    /// If the disk fails or the store is closed.
    pub async fn run_all(&self, work: Vec<StoreWork>) -> Result<Vec<WorkResult>, StoreError> {
        let (answer, answered) = oneshot::channel();
        let queue = &self.0.shared.queue;
        let _waiting = queue.submit(work, self.0.tenure, ReplyTo::batched(answer), WriterWakeup::Now)?;
        answered.await.unwrap_or(Err(StoreError::Closed))
    }

    /// Like [`Store::run_all`], for a thread that may block.
    ///
    /// # Errors
    /// If the disk fails or the store is closed.
    pub fn run_all_blocking(&self, work: Vec<StoreWork>) -> Result<Vec<WorkResult>, StoreError> {
        let (answer, answered) = oneshot::channel();
        self.0.shared.queue.push(WriterMessage::Work {
            work,
            permits: 0,
            tenure: self.0.tenure,
            answer: ReplyTo::direct(answer),
        })?;
        answered.blocking_recv().unwrap_or(Err(StoreError::Closed))
    }

    /// Writes a snapshot that includes every answered write, and returns its revision.
    ///
    /// # Errors
    /// If it cannot be written, or the store is closed.
    pub async fn snapshot(&self) -> Result<u64, StoreError> {
        if self.0.options.in_memory {
            return Err(StoreError::Snapshot("the store has no files (store.in_memory)".to_owned()));
        }
        let (answer, answered) = oneshot::channel();
        self.0.shared.queue.push(WriterMessage::Snapshot { answer })?;
        answered.await.unwrap_or(Err(StoreError::Closed))
    }

    /// Returns whether the last attempt to write a snapshot failed.
    pub fn last_snapshot_failed(&self) -> bool {
        self.0.shared.save_failed()
    }

    /// Returns the time, in Unix milliseconds, and revision of the last snapshot, or of the start.
    pub fn last_snapshot(&self) -> (u64, u64) {
        (self.0.shared.saved_at(), self.0.shared.saved_revision())
    }

    /// Completes when the store is closed or its writer thread has died.
    pub async fn ended(&self) {
        self.0.shared.ended.cancelled().await;
    }

    /// Returns whether writes are accepted, and if not, why.
    pub fn health(&self) -> Health {
        self.0.shared.health.get()
    }

    /// Returns the options that the store was opened with.
    pub fn options(&self) -> &StoreOptions {
        &self.0.options
    }

    /// Returns the time that keys expire by, in milliseconds since the Unix epoch. It ignores small
    /// steps back of the clock and follows a correction of more than [`base::CLOCK_CORRECTION_MS`].
    pub fn now_ms(&self) -> u64 {
        self.0.shared.now_ms()
    }

    /// Returns the clock that the store uses.
    pub fn clock(&self) -> &Clock {
        &self.0.shared.clock
    }

    /// Returns the metrics of the server.
    pub fn metrics(&self) -> &Arc<Metrics> {
        &self.0.shared.metrics
    }

    /// Executes all queued requests, flushes and closes (graceful shutdown). Later requests fail.
    /// After `Ok`, the directory can be opened again.
    ///
    /// # Errors
    /// If not everything could be flushed to disk.
    pub async fn close(&self) -> Result<(), StoreError> {
        let (answer, answered) = oneshot::channel();
        self.0.shared.queue.push(WriterMessage::Close { answer })?;
        answered.await.unwrap_or(Err(StoreError::Closed))
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        // On a node of a cluster there is none: the node closes the store.
        let Some(writer) = self.thread.take() else { return };
        let (answer, _) = oneshot::channel();
        // If the store is closed already, its thread is about to end.
        let _ = self.shared.queue.push(WriterMessage::Close { answer });
        if writer.thread().id() != thread::current().id() {
            // The guard of the thread has reported how it ended.
            let _ = writer.join();
        }
    }
}
