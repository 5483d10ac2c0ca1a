//! One connection that is in HTTP, as an entry in the table of all.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::task::Waker;

use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use super::{Class, HttpConnections, IDLE_AFTER, LastResponse, ShareOwner};

/// The state of one connection.
#[derive(Debug)]
pub(in super::super) struct HttpConnection {
    pub(super) sockets: HttpConnections,
    /// Who has opened it.
    pub(super) peer: ShareOwner,
    /// For whom it counts at the moment. It changes under the lock of the table.
    pub(super) owner: Mutex<ShareOwner>,
    pub(super) class: Mutex<Class>,
    pub(super) key: Mutex<Option<usize>>,
    pub(super) last_response: Mutex<LastResponse>,
    /// Requests that are running.
    pub(super) requests: AtomicU32,
    /// When bytes last moved in either direction, in milliseconds since the table was created.
    pub(super) active_ms: AtomicU64,
    /// Since when a write waits for the client to read; 0 if none does.
    pub(super) write_blocked_ms: AtomicU64,
    pub(super) ended: AtomicBool,
    pub(super) waker: Mutex<Option<Waker>>,
    /// Cancelled when the client closes its write side. It may still read, but a long poll counts
    /// this as a disconnect.
    pub(in super::super) disconnected: CancellationToken,
    /// The last response refused a request with a body, which the client may still be sending.
    pub(in super::super) refused: AtomicBool,
}

/// A running request, until dropped.
#[derive(Debug)]
pub(in super::super) struct ActiveRequest(Arc<HttpConnection>);

impl HttpConnection {
    pub(super) fn new(sockets: &HttpConnections, owner: ShareOwner, class: Class, now_ms: u64) -> Self {
        Self {
            sockets: sockets.clone(),
            peer: owner,
            owner: Mutex::new(owner),
            class: Mutex::new(class),
            key: Mutex::new(None),
            last_response: Mutex::new(LastResponse::None),
            requests: AtomicU32::new(0),
            active_ms: AtomicU64::new(now_ms),
            write_blocked_ms: AtomicU64::new(0),
            ended: AtomicBool::new(false),
            waker: Mutex::new(None),
            disconnected: CancellationToken::new(),
            refused: AtomicBool::new(false),
        }
    }

    /// Whether it has a slot reserved for health checks and handshakes.
    pub(super) fn is_reserved(&self) -> bool {
        *self.class.lock() == Class::Reserved
    }

    /// Moves it to a regular slot, if one is free soon.
    pub(in super::super) async fn promote(&self) -> bool {
        self.sockets.promote(self).await
    }

    /// Counts a request as running.
    pub(in super::super) fn begin(self: &Arc<Self>) -> ActiveRequest {
        self.requests.fetch_add(1, Ordering::Relaxed);
        ActiveRequest(Arc::clone(self))
    }

    /// Counts the connection as long polling from now on. Returns `false` if too many already are.
    pub(in super::super) fn begin_long_poll(&self) -> bool {
        let inner = &self.sockets.0;
        let mut table = inner.table.lock();
        let mut class = self.class.lock();
        if *class == Class::Waiting {
            return true;
        }
        let mine = table.counts_of(self.owner()).waiting;
        let share = inner.waiting_limit.div_ceil(2);
        if table.all.waiting >= inner.waiting_limit || (!self.owner().is_proxy() && mine >= share) {
            return false;
        }
        if self.key.lock().is_some() {
            table.count(self.owner(), *class, -1);
            table.count(self.owner(), Class::Waiting, 1);
            *class = Class::Waiting;
        }
        drop((class, table));
        inner.slot_freed.notify_one();
        true
    }

    /// After its last request, the connection counts as a regular one of its peer again.
    fn end_requests(&self) {
        let inner = &self.sockets.0;
        let mut table = inner.table.lock();
        table.change_owner(self, self.peer);
        let mut class = self.class.lock();
        if *class == Class::Waiting && self.key.lock().is_some() {
            table.count(self.owner(), Class::Waiting, -1);
            table.count(self.owner(), Class::Admitted, 1);
            *class = Class::Admitted;
        }
    }

    pub(in super::super) fn close(&self) {
        self.ended.store(true, Ordering::Relaxed);
        if let Some(waker) = self.waker.lock().take() {
            waker.wake();
        }
    }

    pub(super) fn release_slot(&self) {
        self.sockets.0.table.lock().remove(self);
        self.sockets.0.slot_freed.notify_one();
    }

    /// Whether nothing is lost if it ends: its last response was sent a moment ago.
    pub(super) fn is_quiet(&self, now_ms: u64) -> bool {
        self.requests.load(Ordering::Relaxed) == 0
            && self.write_blocked_ms.load(Ordering::Relaxed) == 0
            && now_ms.saturating_sub(self.active_ms.load(Ordering::Relaxed)) > 250
    }

    /// Whether it may be evicted: no bytes move, and no request is running.
    pub(super) fn is_idle(&self, now_ms: u64) -> bool {
        let long_ago = |since: u64| now_ms.saturating_sub(since) >= IDLE_AFTER.as_millis() as u64;
        let stuck = self.write_blocked_ms.load(Ordering::Relaxed);
        self.requests.load(Ordering::Relaxed) == 0
            && (long_ago(self.active_ms.load(Ordering::Relaxed)) || stuck != 0 && long_ago(stuck))
    }
}

impl Drop for ActiveRequest {
    fn drop(&mut self) {
        self.0.active_ms.store(self.0.sockets.now_ms(), Ordering::Relaxed);
        if self.0.requests.fetch_sub(1, Ordering::Relaxed) == 1 {
            self.0.end_requests();
        }
    }
}
