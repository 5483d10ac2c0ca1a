//! Memory limits of requests and responses, per address and in total, over any number of
//! connections. A client that sends unfinished bodies or reads no responses is refused once it
//! holds its share.

use std::sync::Arc;

use super::{HttpConnection, HttpConnections, ShareOwner, Table};

/// The memory of a request without its bodies.
pub(super) const REQUEST_BYTES: usize = 16 * 1024;

/// Memory reserved for one request, until dropped.
#[derive(Debug)]
pub(in super::super) struct MemoryReservation {
    sockets: HttpConnections,
    owner: ShareOwner,
    bytes: usize,
    /// Whether the bytes exceed a limit.
    is_overdraft: bool,
}

impl MemoryReservation {
    pub(in super::super) fn new(socket: &Arc<HttpConnection>) -> Self {
        Self::of(&socket.sockets, socket.owner())
    }

    pub(super) fn of(sockets: &HttpConnections, owner: ShareOwner) -> Self {
        Self { sockets: sockets.clone(), owner, bytes: 0, is_overdraft: false }
    }

    /// Reserves more bytes. Returns `false` if a limit is reached.
    pub(in super::super) fn grow(&mut self, by: usize) -> bool {
        self.grow_within(by, self.share(), self.sockets.0.memory_max)
    }

    fn grow_within(&mut self, by: usize, share: usize, limit: usize) -> bool {
        let mut table = self.sockets.0.table.lock();
        if table.counts_of(self.owner).bytes + by > share || table.all.bytes + by > limit {
            return false;
        }
        table.hold(self, by as isize);
        self.bytes += by;
        true
    }

    /// Reserves at least so many bytes in all, for a connection that waits for a slot. Returns
    /// `false` at half of a limit: the rest is for the requests that it waits for.
    pub(super) fn grow_while_waiting(&mut self, bytes: usize) -> bool {
        bytes <= self.bytes
            || self.grow_within(bytes - self.bytes, self.share() / 2, self.sockets.0.memory_max / 2)
    }

    /// Makes another reservation, for output that can no longer be refused. It may exceed the
    /// limits until twice as much is held. Such an overdraft keeps out further requests of the same
    /// address, but not those of others.
    pub(super) fn for_output(&self, bytes: usize) -> Option<Self> {
        let mut output = Self::of(&self.sockets, self.owner);
        if output.grow(bytes) {
            return Some(output);
        }
        let (sockets, share) = (&self.sockets.0, self.share());
        let mut table = sockets.table.lock();
        if table.counts_of(self.owner).bytes / 2 >= share || table.overdraft_bytes >= sockets.memory_max {
            return None;
        }
        (output.bytes, output.is_overdraft) = (bytes, true);
        table.hold(&output, bytes as isize);
        Some(output)
    }

    fn share(&self) -> usize {
        let all = self.sockets.0.memory_max;
        if self.owner.is_proxy() { all } else { all / 2 }
    }
}

impl Drop for MemoryReservation {
    fn drop(&mut self) {
        if self.bytes > 0 {
            self.sockets.0.table.lock().hold(self, -(self.bytes as isize));
        }
    }
}

impl Table {
    fn hold(&mut self, reservation: &MemoryReservation, by: isize) {
        let owner = reservation.owner;
        let mine = self.by_owner.entry(owner).or_default();
        mine.bytes = mine.bytes.saturating_add_signed(by);
        if mine.is_empty() {
            self.by_owner.remove(&owner);
        }
        let total = if reservation.is_overdraft { &mut self.overdraft_bytes } else { &mut self.all.bytes };
        *total = total.saturating_add_signed(by);
    }
}
