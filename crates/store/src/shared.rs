//! The state shared by the handles of a store and its writer thread.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use super::clock_correction::is_correction;
use super::disk::Disk;
use super::disk_space::DiskMeasurement;
use super::health::SharedHealth;
use super::limits::StoreLimits;
use super::metrics::AtlasMetrics;
use super::options::StoreOptions;
use super::queue::WriterQueue;
use super::replicated::ReadGate;
use super::snapshot;
use super::state::{StoreState, View};
use super::watch_registry::WatchRegistry;
use base::Clock;
use telemetry::Metrics;

/// The state that all handles and the writer share.
#[derive(Debug)]
pub(super) struct StoreShared {
    pub(super) queue: WriterQueue,
    /// The latest published version. Readers load it without a lock and keep it as long as they
    /// like.
    pub(super) published: ArcSwap<StoreState>,
    pub(super) watches: Arc<WatchRegistry>,
    pub(super) health: SharedHealth,
    pub(super) metrics: Arc<Metrics>,
    pub(super) atlas: Arc<AtlasMetrics>,
    pub(super) clock: Clock,
    pub(super) disk: Arc<dyn Disk>,
    /// On a cluster node: what reads wait for.
    pub(super) reads: Option<ReadGate>,
    /// The last measurement for the disk reserve.
    pub(super) disk_space: Mutex<DiskMeasurement>,
    /// The free bytes of the disk when the gauges were last updated; `u64::MAX` if unknown.
    pub(super) disk_free: AtomicU64,
    /// Cancelled when the writer thread ends.
    pub(super) ended: CancellationToken,
    /// When the last snapshot was verified, in milliseconds since the Unix epoch, and its revision.
    saved_at: AtomicU64,
    saved_revision: AtomicU64,
    /// Whether the last snapshot failed.
    save_failed: AtomicBool,
}

impl StoreShared {
    pub(super) fn new(
        queue: WriterQueue,
        state: StoreState,
        watches: WatchRegistry,
        (disk, clock, metrics): (Arc<dyn Disk>, Clock, Arc<Metrics>),
    ) -> Self {
        Self {
            saved_revision: AtomicU64::new(state.revision),
            queue,
            published: ArcSwap::from_pointee(state),
            watches: Arc::new(watches),
            health: SharedHealth::default(),
            atlas: metrics.group(),
            metrics,
            saved_at: AtomicU64::new(clock.now_ms()),
            save_failed: AtomicBool::new(false),
            clock,
            disk,
            reads: None,
            disk_space: Mutex::default(),
            disk_free: AtomicU64::new(u64::MAX),
            ended: CancellationToken::new(),
        }
    }

    /// Makes reads wait for the cluster.
    pub(super) fn with_reads(mut self) -> Self {
        self.reads = Some(ReadGate::default());
        self
    }

    /// Returns the time of the clock, but at least that of the last commit if the clock is only
    /// slightly behind it. After a larger correction it returns the corrected time, which the
    /// writer is about to adopt.
    pub(super) fn now_ms(&self) -> u64 {
        let (now_ms, known_ms) = (self.clock.now_ms(), self.published.load().at);
        if is_correction(now_ms, known_ms) { now_ms } else { now_ms.max(known_ms) }
    }

    pub(super) fn view(&self) -> View {
        View::new((**self.published.load()).clone(), self.clock.now_ms())
    }

    /// Updates the gauges of the metrics. Returns the free bytes of the disk.
    pub(super) fn measure(&self, options: &StoreOptions) -> Option<u64> {
        let (atlas, view) = (&self.atlas, self.view());
        atlas.store_keys.set(view.len() as i64);
        atlas.store_bytes.set(view.bytes() as i64);
        atlas.store_usage.set(StoreLimits::of(options).usage(&view));
        atlas.watches.set(self.watches.len() as i64);
        let free = self.disk.free_bytes(&options.data_dir);
        self.disk_free.store(free.filter(|_| !options.in_memory).unwrap_or(u64::MAX), Ordering::Relaxed);
        free.inspect(|bytes| atlas.disk_free_bytes.set(*bytes as i64))
    }

    pub(super) fn saved(&self, revision: u64) {
        self.saved_revision.store(revision, Ordering::Relaxed);
        self.saved_at.store(self.clock.now_ms(), Ordering::Relaxed);
        self.save_failed.store(false, Ordering::Relaxed);
    }

    /// Takes over the time of the snapshot that was read at the start, if there was one and the
    /// system knows it.
    pub(super) fn began_with(&self, directory: &Path, revision: Option<u64>) {
        let path = revision.map(|revision| snapshot::path(directory, revision));
        if let Some(at) = path.and_then(|path| self.disk.created_at(&path)) {
            self.saved_at.store(at / 1_000_000, Ordering::Relaxed);
        }
    }

    pub(super) fn snapshot_failed(&self) {
        self.save_failed.store(true, Ordering::Relaxed);
    }

    /// A snapshot is being written: whether the one before it failed counts no longer.
    pub(super) fn saving(&self) {
        self.save_failed.store(false, Ordering::Relaxed);
    }

    /// Whether the last snapshot failed.
    pub(super) fn save_failed(&self) -> bool {
        self.save_failed.load(Ordering::Relaxed)
    }

    /// Returns when the last snapshot was made (without one, when the store was opened), in
    /// milliseconds since the Unix epoch.
    pub(super) fn saved_at(&self) -> u64 {
        self.saved_at.load(Ordering::Relaxed)
    }

    /// Returns the revision of the last snapshot since the start, or that of the start.
    pub(super) fn saved_revision(&self) -> u64 {
        self.saved_revision.load(Ordering::Relaxed)
    }
}
