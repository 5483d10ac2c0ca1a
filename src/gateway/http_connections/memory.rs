//! Memory limits of requests and responses, per address and in total, over any number of
//! connections. A client that sends unfinished bodies or reads no responses is refused once it
//! holds its share.

use std::net::IpAddr;
use std::sync::Arc;

use super::{HttpConnection, Table};

/// The memory of a request without its bodies.
pub(super) const REQUEST_BYTES: usize = 16 * 1024;

/// Memory reserved for one request, until dropped.
#[derive(Debug)]
pub(in super::super) struct MemoryReservation {
    socket: Arc<HttpConnection>,
    bytes: usize,
    /// Whether the bytes exceed a limit.
    is_overdraft: bool,
}

impl MemoryReservation {
    pub(in super::super) fn new(socket: &Arc<HttpConnection>) -> Self {
        Self { socket: Arc::clone(socket), bytes: 0, is_overdraft: false }
    }

    /// Reserves more bytes. Returns `false` if a limit is reached.
    pub(in super::super) fn grow(&mut self, by: usize) -> bool {
        let (sockets, address) = (&self.socket.sockets, self.socket.address);
        let (limit, share) = (sockets.0.memory_max, self.share());
        let mut table = sockets.0.table.lock();
        if table.bytes_of(address) + by > share || table.all.bytes + by > limit {
            return false;
        }
        table.hold(self, by as isize);
        self.bytes += by;
        true
    }

    /// Makes another reservation, for output that can no longer be refused. It may exceed the
    /// limits until twice as much is held. Such an overdraft keeps out further requests of the same
    /// address, but not those of others.
    pub(super) fn for_output(&self, bytes: usize) -> Option<Self> {
        let mut output = Self::new(&self.socket);
        if output.grow(bytes) {
            return Some(output);
        }
        let (sockets, share) = (&self.socket.sockets.0, self.share());
        let mut table = sockets.table.lock();
        if table.bytes_of(self.socket.address) / 2 >= share || table.overdraft_bytes >= sockets.memory_max {
            return None;
        }
        (output.bytes, output.is_overdraft) = (bytes, true);
        table.hold(&output, bytes as isize);
        Some(output)
    }

    fn share(&self) -> usize {
        let HttpConnection { sockets, address, .. } = &*self.socket;
        if sockets.is_proxy(*address) { sockets.0.memory_max } else { sockets.0.memory_max / 2 }
    }
}

impl Drop for MemoryReservation {
    fn drop(&mut self) {
        if self.bytes > 0 {
            self.socket.sockets.0.table.lock().hold(self, -(self.bytes as isize));
        }
    }
}

impl Table {
    fn bytes_of(&self, address: IpAddr) -> usize {
        self.by_address.get(&address).map_or(0, |counts| counts.bytes)
    }

    fn hold(&mut self, reservation: &MemoryReservation, by: isize) {
        let address = reservation.socket.address;
        let mine = self.by_address.entry(address).or_default();
        mine.bytes = mine.bytes.saturating_add_signed(by);
        if mine.is_empty() {
            self.by_address.remove(&address);
        }
        let total = if reservation.is_overdraft { &mut self.overdraft_bytes } else { &mut self.all.bytes };
        *total = total.saturating_add_signed(by);
    }
}
