//! The writer thread: sleeps until it is woken or maintenance is due, and then works with the
//! writer.

use std::fmt::Debug;
use std::sync::Arc;
use std::thread::{self, JoinHandle};

use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::error::{OpenError, StoreError};
use super::events;
use super::health::Health;
use super::queue::WriterQueue;
use super::shared::StoreShared;
use super::writer::StoreWriter;

/// The writer, for the thread that has the lock. It is gone after the close, and after a panic.
pub(super) type WriterSlot = Mutex<Option<Box<StoreWriter>>>;

type CloseResult = Result<(), StoreError>;

/// Stack of the writer thread: long keys and large commits need it. Unused stack takes no memory.
const WRITER_STACK_BYTES: usize = 8 << 20;

/// Runs the writer on its own thread. However the thread ends, no caller waits for it forever.
pub(super) fn start(
    writer: Arc<WriterSlot>,
    shared: Arc<StoreShared>,
    lock: Box<dyn Send + Sync + Debug>,
) -> Result<JoinHandle<()>, OpenError> {
    struct Guard(Arc<StoreShared>);
    impl Drop for Guard {
        fn drop(&mut self) {
            if thread::panicking() {
                self.0.health.set(Health::Broken("the writer thread has died".into()));
                events::writer_died(&self.0.atlas);
            }
            self.0.queue.close();
            self.0.watches.close();
            self.0.ended.cancel();
        }
    }
    let guard = Guard(shared);
    let work = move || {
        let guard = guard;
        // Released after all files are closed, and before anybody hears of it and opens them again.
        let lock = lock;
        let (closing, closed) = run(&writer, &guard.0.queue);
        drop(lock);
        // The caller may be gone; the store is closed anyway.
        closing.into_iter().for_each(|answer| drop(answer.send(closed.clone())));
    };
    let builder = thread::Builder::new().name("atlas-writer".into()).stack_size(WRITER_STACK_BYTES);
    builder.spawn(work).map_err(OpenError::Thread)
}

/// Processes requests until the store is closed, and returns who waits for that and the outcome.
/// The thread locks the slot only while it works.
fn run(slot: &WriterSlot, queue: &WriterQueue) -> (Vec<oneshot::Sender<CloseResult>>, CloseResult) {
    loop {
        let mut locked = slot.lock();
        // It is gone while it is in use, so that a panic leaves no half-changed writer behind.
        let mut writer = locked.take().expect("a thread has panicked while it wrote to the store");
        let closing = writer.process(queue.take());
        writer.maintain();
        if !closing.is_empty() {
            return (closing, writer.close());
        }
        let wakes_at = writer.next_duty();
        writer.wakes_at = wakes_at;
        *locked = Some(writer);
        drop(locked);
        queue.wait(wakes_at);
    }
}
