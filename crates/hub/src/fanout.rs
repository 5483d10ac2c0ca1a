//! The way of one publication to all subscribers, from start to end.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use parking_lot::Mutex;
use prometheus::Histogram;
use tokio::sync::{OwnedSemaphorePermit, oneshot};

use super::Hub;

/// The fan-out of one publication. Complete when the last shard has dropped it.
#[derive(Debug)]
pub(super) struct Fanout {
    started: Instant,
    delivered: AtomicU64,
    took: Histogram,
    end: Mutex<FanoutCompletion>,
}

/// What happens on completion: the publisher gets the number of deliveries, and the next
/// publication may start.
#[derive(Debug, Default)]
pub(super) struct FanoutCompletion {
    pub(super) receipt: Option<oneshot::Sender<usize>>,
    pub(super) _permit: Option<OwnedSemaphorePermit>,
}

impl Fanout {
    pub(super) fn delivered(&self, count: usize) {
        self.delivered.fetch_add(count as u64, Ordering::Relaxed);
    }
}

impl Drop for Fanout {
    fn drop(&mut self) {
        self.took.observe(self.started.elapsed().as_secs_f64());
        if let Some(receipt) = self.end.get_mut().receipt.take() {
            // The publisher may have given up waiting.
            let _ = receipt.send(self.delivered.load(Ordering::Relaxed) as usize);
        }
    }
}

impl Hub {
    /// Begins a fan-out.
    pub(super) fn fanout(&self, end: FanoutCompletion) -> Arc<Fanout> {
        let took = self.0.deps.metrics.fanout_duration.clone();
        let delivered = AtomicU64::new(0);
        Arc::new(Fanout { started: Instant::now(), delivered, took, end: Mutex::new(end) })
    }
}
