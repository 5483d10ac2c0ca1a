//! A queue with one reader. An empty one takes a fraction of the memory of a channel, of which each
//! client needs two.

use std::collections::VecDeque;

use parking_lot::Mutex;
use tokio::sync::Notify;

/// A queue that can be closed.
#[derive(Debug)]
pub struct Mailbox<T> {
    queue: Mutex<Queue<T>>,
    changed: Notify,
}

#[derive(Debug)]
struct Queue<T> {
    items: VecDeque<T>,
    is_closed: bool,
}

impl<T> Default for Mailbox<T> {
    fn default() -> Self {
        let queue = Queue { items: VecDeque::new(), is_closed: false };
        Self { queue: Mutex::new(queue), changed: Notify::new() }
    }
}

impl<T> Mailbox<T> {
    /// Adds an item.
    ///
    /// # Errors
    /// With the item, if nobody will read it.
    pub fn send(&self, item: T) -> Result<(), T> {
        let mut queue = self.queue.lock();
        if queue.is_closed {
            return Err(item);
        }
        queue.items.push_back(item);
        drop(queue);
        self.changed.notify_one();
        Ok(())
    }

    /// Waits for the next item; `None` once it is closed and empty.
    pub async fn receive(&self) -> Option<T> {
        loop {
            {
                let mut queue = self.queue.lock();
                if let Some(item) = queue.items.pop_front() {
                    return Some(item);
                }
                if queue.is_closed {
                    return None;
                }
                queue.items = VecDeque::new();
            }
            self.changed.notified().await;
        }
    }

    /// Whether no item waits.
    pub fn is_empty(&self) -> bool {
        self.queue.lock().items.is_empty()
    }

    /// Takes no more items. Those that wait are still read.
    pub fn close(&self) {
        self.queue.lock().is_closed = true;
        self.changed.notify_one();
    }

    /// Takes no more items, and drops those that wait.
    pub fn abandon(&self) {
        let mut queue = self.queue.lock();
        queue.is_closed = true;
        let items = std::mem::take(&mut queue.items);
        drop(queue);
        drop(items);
    }
}
