//! Memory limits of requests and responses, per address and in total, over any number of
//! connections. A client that sends unfinished bodies or reads no responses holds no more than its
//! share.

use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use actix_web::body::{BodySize, BoxBody, MessageBody};
use actix_web::web::Bytes;

use super::{HttpConnection, Table};

/// The memory of a request without its bodies.
pub(super) const REQUEST_BYTES: usize = 16 * 1024;

/// Memory reserved for one request, until dropped.
#[derive(Debug)]
pub(in super::super) struct MemoryReservation {
    socket: Arc<HttpConnection>,
    bytes: usize,
}

impl MemoryReservation {
    pub(in super::super) fn new(socket: &Arc<HttpConnection>) -> Self {
        Self { socket: Arc::clone(socket), bytes: 0 }
    }

    /// Reserves more bytes. Returns `false` if a limit is reached.
    pub(in super::super) fn grow(&mut self, by: usize) -> bool {
        let (sockets, address) = (&self.socket.sockets, self.socket.address);
        let limit = sockets.0.memory_max;
        let share = if sockets.is_proxy(address) { limit } else { limit / 2 };
        let mut table = sockets.0.table.lock();
        let mine = table.by_address.get(&address).map_or(0, |counts| counts.bytes);
        if mine + by > share || table.all.bytes + by > limit {
            return false;
        }
        table.hold(address, by as isize);
        self.bytes += by;
        true
    }
}

impl Drop for MemoryReservation {
    fn drop(&mut self) {
        if self.bytes > 0 {
            self.socket.sockets.0.table.lock().hold(self.socket.address, -(self.bytes as isize));
        }
    }
}

impl Table {
    fn hold(&mut self, address: IpAddr, by: isize) {
        let mine = self.by_address.entry(address).or_default();
        mine.bytes = mine.bytes.saturating_add_signed(by);
        if mine.is_empty() {
            self.by_address.remove(&address);
        }
        self.all.bytes = self.all.bytes.saturating_add_signed(by);
    }
}

/// The body of a response, whose memory stays reserved until it is sent.
#[derive(Debug)]
pub(in super::super) struct MeteredBody {
    body: BoxBody,
    _held: Option<MemoryReservation>,
}

impl MeteredBody {
    pub(super) fn new(body: BoxBody, held: Option<MemoryReservation>) -> Self {
        Self { body, _held: held }
    }
}

impl MessageBody for MeteredBody {
    type Error = <BoxBody as MessageBody>::Error;

    fn size(&self) -> BodySize {
        self.body.size()
    }

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, Self::Error>>> {
        self.body.as_pin_mut().poll_next(cx)
    }
}
