//! Opens the data directory of a cluster node.

use std::collections::VecDeque;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;

use super::apply::ReplicaState;
use super::entry::Members;
use super::flusher::FlushMode;
use super::lock::SharedLock;
use super::log::ReplicatedLog;
use super::manifest::{ReplicaManifest, SnapshotRecord};
use super::proposals::VALUE_BYTES_MAX;
use super::{Inner, LogContent, ReadGate, Replica};
use crate::deps::StoreDeps;
use crate::disk::{self, Disk};
use crate::engine::CommandEngine;
use crate::error::{OpenError, StoreError};
use crate::limits::StoreLimits;
use crate::metrics::AtlasMetrics;
use crate::options::StoreOptions;
use crate::publisher::Publisher;
use crate::queue::WriterQueue;
use crate::shared::StoreShared;
use crate::state::{StoreState, View};
use crate::watch_registry::WatchRegistry;
use crate::{data_directory, events, manifest, recovery, reply_batching, snapshot};
use base::Random;

/// An opened node: its state machine and its log.
#[derive(Clone, Debug)]
pub struct ReplicaStart {
    /// The state machine.
    pub replica: Replica,
    /// The log.
    pub log: ReplicatedLog,
}

/// Opens the data directory of a cluster node. The state is that of the last snapshot; the entries
/// after it are applied again. A directory of a store by itself becomes one of a node that can
/// begin a cluster with its data; its old files stay.
///
/// # Errors
/// If another process uses the directory, files are damaged, or the disk fails.
pub fn open_replica(
    options: &StoreOptions,
    deps: StoreDeps,
    mode: FlushMode,
) -> Result<ReplicaStart, OpenError> {
    let StoreDeps { disk, clock, metrics } = deps;
    let atlas = metrics.group::<AtlasMetrics>();
    let (directory, began) = (&options.data_dir, Instant::now());
    if options.in_memory {
        return Err(OpenError::Options {
            key: "in_memory",
            text: "a node of a cluster needs its disk".to_owned(),
        });
    }
    if options.value_bytes_max > VALUE_BYTES_MAX {
        let text = format!("must be at most {VALUE_BYTES_MAX} on a cluster");
        return Err(OpenError::Options { key: "value_bytes_max", text });
    }
    if let Some((key, text)) = options.problems().into_iter().next() {
        return Err(OpenError::Options { key, text });
    }
    disk.create_dir(directory).map_err(OpenError::io(directory, "created"))?;
    let lock = SharedLock::new(data_directory::lock_and_clean(&*disk, options)?);
    events::restricted_to_owner(directory, disk.restrict_to_owner(directory));
    super::recover::finish(&*disk, directory).map_err(OpenError::io(directory, "written to"))?;
    let manifest = read_manifest(&*disk, options, &atlas, clock.now_ms())?;
    let (state, snapshot) = load(&*disk, directory, &manifest)?;
    let mut content = LogContent::read(&*disk, directory)?;
    // Errors are ignored: these files only take room.
    let _ = remove_orphaned_snapshots(&*disk, directory, &manifest);
    snapshot.iter().for_each(|snapshot| content.begin_after(snapshot.at));
    events::replica_recovered(&atlas, &content, state.revision, began.elapsed());
    atlas.writable.set(1);
    let segment_bytes = options.segment_bytes.0 as u64;
    let log =
        ReplicatedLog::open((Arc::clone(&disk), atlas), (directory, &lock), content, segment_bytes, mode)?;
    let watches = WatchRegistry::new(manifest.epoch, state.clone(), VecDeque::new(), options);
    let queue = WriterQueue::for_task(options.queue_max);
    let shared = StoreShared::new(queue, state.clone(), watches, (disk, clock, metrics)).with_reads();
    shared.began_with(directory, manifest.snapshot.as_ref().map(|record| record.revision));
    let replica = Replica::new(Arc::new(shared), options, lock, manifest, (state, snapshot));
    Ok(ReplicaStart { replica, log })
}

/// Reads the manifest, or creates one: for an empty directory, or that of a store by itself.
fn read_manifest(
    disk: &dyn Disk,
    options: &StoreOptions,
    metrics: &AtlasMetrics,
    now_ms: u64,
) -> Result<ReplicaManifest, OpenError> {
    let directory = &options.data_dir;
    let path = directory.join(manifest::NAME);
    if let Some(manifest) = ReplicaManifest::read(disk, directory).map_err(OpenError::io(&path, "read"))? {
        return Ok(manifest);
    }
    let mut created = ReplicaManifest::new();
    let mut recovered = recovery::recover(disk, options, metrics)?;
    if recovered.state.revision > 0 {
        // Like any start, this skips revisions if writes may have been lost, as in a backup.
        recovered.mark_open(options.sync_mode, disk.boot(), now_ms, &mut Random::from_system());
        let state = recovered.state;
        let view = View::new(state.clone(), state.at);
        snapshot::write(disk, directory, &view).map_err(OpenError::io(directory, "written to"))?;
        let old = disk::read(disk, &path).map_err(OpenError::io(&path, "read"))?;
        let kept = directory.join("manifest-before-cluster.json");
        disk::replace(disk, &kept, &old).map_err(OpenError::io(&kept, "written"))?;
        created = ReplicaManifest::with_data(state.revision);
    }
    created.write(disk, directory).map_err(OpenError::io(&path, "written"))?;
    Ok(created)
}

/// Loads the state that the log continues.
fn load(
    disk: &dyn Disk,
    directory: &Path,
    manifest: &ReplicaManifest,
) -> Result<(StoreState, Option<SnapshotRecord>), OpenError> {
    let revision = manifest.snapshot.as_ref().map(|record| record.revision).or(manifest.imported);
    let Some(revision) = revision else { return Ok((StoreState::default(), None)) };
    let path = snapshot::path(directory, revision);
    let state = recovery::load(disk, &path).map_err(OpenError::io(&path, "read"))?;
    Ok((state, manifest.snapshot.clone()))
}

/// Deletes the snapshots that a crash has left beside the one in force. Those from before the
/// cluster, or before its recovery, stay with their manifest.
fn remove_orphaned_snapshots(
    disk: &dyn Disk,
    directory: &Path,
    manifest: &ReplicaManifest,
) -> io::Result<()> {
    let in_force = manifest.snapshot.as_ref().map(|record| record.revision);
    let mut orphans = disk.list(directory)?;
    orphans.retain(|path| {
        let revision = snapshot::revision_of(path);
        revision > manifest.imported && revision != in_force
    });
    if !orphans.is_empty() {
        // Otherwise a power failure could bring back a manifest that names one of them.
        disk.sync_dir(directory)?;
    }
    orphans.iter().try_for_each(|path| disk.remove(path).map(|()| events::orphan_deleted(path)))
}

impl Replica {
    fn new(
        shared: Arc<StoreShared>,
        options: &StoreOptions,
        lock: Arc<SharedLock>,
        manifest: ReplicaManifest,
        (committed, snapshot): (StoreState, Option<SnapshotRecord>),
    ) -> Self {
        let applied = snapshot.as_ref().map(|record| record.at);
        let members = snapshot.map_or((None, Members::Null), |record| (record.members_at, record.members));
        let snapshot_bytes = snapshot::size_of(&committed).into();
        let engine = CommandEngine::new(committed.clone(), StoreLimits::of(options));
        let state = ReplicaState {
            committed,
            applied,
            members,
            engine,
            in_flight: VecDeque::new(),
            elected: None,
            barrier: None,
            tenures: 0,
            leader: None,
        };
        Self(Arc::new(Inner {
            publisher: Publisher::start(Arc::clone(&shared)),
            measured: Mutex::default(),
            saving: Mutex::default(),
            receiving: Mutex::default(),
            snapshot_lacked_room: false.into(),
            snapshot_bytes,
            shared,
            options: options.clone(),
            state: Mutex::new(state),
            manifest: Mutex::new(manifest),
            lock,
        }))
    }

    /// Whether the node has the data of a store that did not belong to a cluster.
    pub fn imported(&self) -> bool {
        let manifest = self.0.manifest.lock();
        manifest.imported.is_some() && manifest.snapshot.is_none()
    }

    /// The id of the history of its cluster; `None` before it has begun or joined one.
    pub fn history(&self) -> Option<u64> {
        Some(self.0.manifest.lock().epoch).filter(|epoch| *epoch != 0)
    }

    /// Whether nothing was written since the cluster began.
    pub fn is_untouched(&self) -> bool {
        let began = self.0.manifest.lock().imported.unwrap_or(0);
        self.0.state.lock().committed.revision == began
    }

    /// Begins the history of a new cluster.
    ///
    /// # Errors
    /// If the disk is full or fails.
    pub fn begin_history(&self) -> io::Result<()> {
        let epoch = Random::from_system().next_u64();
        let mut manifest = self.0.manifest.lock();
        manifest.epoch = epoch;
        manifest.write(&*self.0.shared.disk, &self.0.options.data_dir)?;
        drop(manifest);
        let state = self.0.state.lock();
        self.0.shared.watches.restart(epoch, state.committed.clone());
        Ok(())
    }

    /// Ends the store: later requests fail, and the outcome of those in progress is unknown.
    pub fn close(&self) {
        let shared = &self.0.shared;
        let replies = self.0.state.lock().fail_in_flight(&StoreError::OutcomeUnknown);
        reply_batching::send_replies(replies.into_iter());
        shared.queue.close();
        shared.reads.iter().for_each(ReadGate::close);
        shared.watches.close();
        shared.ended.cancel();
    }

    /// The log of this node cannot be written any more.
    pub fn fail(&self, reason: &str) {
        events::replica_failed(&self.0.shared.atlas, reason);
        self.0.shared.health.set(crate::Health::Broken(reason.to_owned()));
    }
}
