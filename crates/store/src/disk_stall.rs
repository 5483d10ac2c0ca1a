//! Detects a disk stall. A disk that hangs returns no error, and the histogram of flushes only has
//! those that have ended.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use prometheus::{PullingGauge, Registry};
use telemetry::register::registered;

use crate::Store;

/// A disk that takes longer for one operation is stalled.
const STALL: Duration = Duration::from_secs(5);

/// When the current operation on the log began. There is one at a time. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct PendingWrite(Arc<Mutex<Option<Instant>>>);

impl PendingWrite {
    pub(crate) fn register(registry: &Registry) -> Self {
        let pending = Self::default();
        let observed = pending.clone();
        let help = "For how long the current write or flush of the log has waited for the disk";
        let seconds = Box::new(move || observed.age().as_secs_f64());
        registered(registry, PullingGauge::new("atlas_disk_wait_seconds", help, seconds));
        pending
    }

    /// Runs an operation on the log.
    pub(crate) fn track<T>(&self, operation: impl FnOnce() -> T) -> T {
        *self.0.lock() = Some(Instant::now());
        let result = operation();
        *self.0.lock() = None;
        result
    }

    pub(crate) fn is_stalled(&self) -> bool {
        self.age() > STALL
    }

    fn age(&self) -> Duration {
        self.0.lock().map_or(Duration::ZERO, |began| began.elapsed())
    }
}

impl Store {
    /// Whether a write or flush of the log has been waiting for the disk for more than 5 s. Writes
    /// are still accepted, and wait too.
    pub fn is_disk_stalled(&self) -> bool {
        self.atlas_metrics().pending_write.is_stalled()
    }
}
