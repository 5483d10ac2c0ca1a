//! Pauses while a large response is built (cooperative scheduling). Its fields wait for nothing, so
//! it would keep its thread from all other clients.

use std::collections::HashMap;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{sleep, timeout};

use super::memory_budget::ClientNetwork;

/// The fields between two pauses: some milliseconds.
const SLICE_FIELDS: usize = 4_000;

/// A timer, because a yield would end at once: the fields of a list wake each other's task.
const PAUSE: Duration = Duration::from_millis(1);

/// The large responses of a network that are built at a time. Two fit into its memory budget; many
/// would reach it together, and all fail.
const BUILDING_MAX: usize = 2;

/// After so long without progress in its queue, a response goes on without a turn. The responses of
/// a client that does not read are not polled, and keep theirs.
const STALL: Duration = Duration::from_millis(500);

/// The queue of each network that has large responses.
#[derive(Default)]
pub(crate) struct ResponseQueues(Mutex<HashMap<ClientNetwork, Weak<ResponseQueue>>>);

pub(crate) struct ResponseQueue {
    turns: Arc<Semaphore>,
    /// Counts the pauses of its responses, which shows their progress.
    slices: AtomicUsize,
}

impl ResponseQueues {
    pub(crate) fn of(&self, network: ClientNetwork) -> Arc<ResponseQueue> {
        let mut queues = self.0.lock();
        queues.get(&network).and_then(Weak::upgrade).unwrap_or_else(|| {
            let turns = Arc::new(Semaphore::new(BUILDING_MAX));
            let queue = Arc::new(ResponseQueue { turns, slices: AtomicUsize::new(0) });
            queues.retain(|_, queue| queue.strong_count() > 0);
            queues.insert(network, Arc::downgrade(&queue));
            queue
        })
    }
}

impl ResponseQueue {
    /// Waits for a turn. `None` if the queue has stalled.
    async fn turn(&self) -> Option<OwnedSemaphorePermit> {
        let mut turn = pin!(Arc::clone(&self.turns).acquire_owned());
        loop {
            let before = self.slices.load(Ordering::Relaxed);
            match timeout(STALL, &mut turn).await {
                Ok(turn) => return turn.ok(),
                Err(_) if self.slices.load(Ordering::Relaxed) == before => return None,
                Err(_) => {}
            }
        }
    }
}

/// The pace of one response.
#[derive(Default)]
pub(crate) struct Pacing {
    fields: AtomicUsize,
    /// One field pauses, and the others queue here, so that a pause does not wake all of them.
    pause: futures_util::lock::Mutex<()>,
    /// Counts the paused fields: each holds a clone.
    paused: Arc<()>,
    queue: OnceLock<Arc<ResponseQueue>>,
    turn: Mutex<Option<OwnedSemaphorePermit>>,
    has_passed_queue: AtomicBool,
}

impl Pacing {
    /// Waits until so many more fields may be resolved.
    pub(crate) async fn admit(&self, fields: usize, queue: impl FnOnce() -> Arc<ResponseQueue>) {
        if self.is_slice_used() {
            Box::pin(self.pause(self.queue.get_or_init(queue))).await;
        }
        self.fields.fetch_add(fields, Ordering::Relaxed);
    }

    /// Builds a response. It gives up its turn when it is done, or waits for a method.
    pub(crate) async fn run<T>(&self, mut building: Pin<&mut impl Future<Output = T>>) -> T {
        poll_fn(|cx| {
            let polled = building.as_mut().poll(cx);
            if polled.is_ready() || Arc::strong_count(&self.paused) == 1 {
                self.turn.lock().take();
            }
            polled
        })
        .await
    }

    fn is_slice_used(&self) -> bool {
        self.fields.load(Ordering::Relaxed) >= SLICE_FIELDS
    }

    async fn pause(&self, queue: &ResponseQueue) {
        let _paused = Arc::clone(&self.paused);
        let _pausing = self.pause.lock().await;
        if !self.is_slice_used() {
            return;
        }
        if self.turn.lock().is_none() && !self.has_passed_queue.load(Ordering::Relaxed) {
            let turn = queue.turn().await;
            self.has_passed_queue.store(turn.is_none(), Ordering::Relaxed);
            *self.turn.lock() = turn;
        }
        sleep(PAUSE).await;
        queue.slices.fetch_add(1, Ordering::Relaxed);
        self.fields.store(0, Ordering::Relaxed);
    }
}
