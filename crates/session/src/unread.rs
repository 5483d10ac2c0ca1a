//! Backpressure: how much a client has sent, or its feeds have for it, that is not read yet.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::link::Link;

/// Nothing more is taken in while so much waits.
const BYTES_MAX: usize = 256 * 1024;
/// What a packet takes besides its text.
const PACKET_BYTES: usize = 256;

/// The bytes of a connection that wait for their readers.
#[derive(Debug, Default)]
pub struct Backlog {
    bytes: AtomicUsize,
    room: Notify,
    /// The WebSocket that is read again once there is room.
    link: Mutex<Option<Arc<Link>>>,
    /// The connection for whose memory the bytes count, unless its handler reports them.
    charged: Weak<Link>,
}

/// Something that waits for its reader.
#[derive(Debug)]
pub struct Unread<T> {
    /// What waits.
    pub item: T,
    _counted: Counted,
}

/// Bytes of a backlog, until it is dropped.
#[derive(Debug)]
struct Counted {
    bytes: usize,
    backlog: Arc<Backlog>,
}

impl Backlog {
    pub(crate) fn charged_to(link: &Arc<Link>) -> Self {
        Self { charged: Arc::downgrade(link), ..Self::default() }
    }

    /// Whether so much waits that nothing more may come.
    pub fn is_full(&self) -> bool {
        self.bytes() >= BYTES_MAX
    }

    /// How many bytes wait.
    pub fn bytes(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Waits until there is room.
    pub async fn has_room(&self) {
        loop {
            let changed = self.room.notified();
            if !self.is_full() {
                return;
            }
            changed.await;
        }
    }

    /// Counts an item of so many bytes until it is read.
    pub fn count<T>(self: &Arc<Self>, item: T, bytes: usize) -> Unread<T> {
        let bytes = bytes + PACKET_BYTES;
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
        self.charged.upgrade().inspect(|link| link.change_charge(0, bytes));
        Unread { item, _counted: Counted { bytes, backlog: Arc::clone(self) } }
    }

    /// The connection uses this WebSocket, or none any more.
    pub fn read_from(&self, link: Option<Arc<Link>>) {
        *self.link.lock() = link;
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.backlog.charged.upgrade().inspect(|link| link.change_charge(self.bytes, 0));
        let before = self.backlog.bytes.fetch_sub(self.bytes, Ordering::Relaxed);
        if before >= BYTES_MAX && before - self.bytes < BYTES_MAX {
            self.backlog.room.notify_waiters();
            if let Some(link) = &*self.backlog.link.lock() {
                link.resume_reading();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_full_backlog_has_room_once_something_is_read() {
        let backlog = Arc::<Backlog>::default();
        let mut unread: Vec<_> = (0..4).map(|item| backlog.count(item, BYTES_MAX / 4)).collect();
        assert!(backlog.is_full());
        assert_eq!(backlog.has_room().now_or_never(), None);
        unread.pop();
        assert_eq!(backlog.has_room().now_or_never(), Some(()));
        drop(unread);
        assert_eq!(backlog.bytes.load(Ordering::Relaxed), 0);
    }
}
