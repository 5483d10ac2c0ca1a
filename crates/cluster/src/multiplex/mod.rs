//! Multiplexing: the HTTP and WebSocket clients of a follower share one connection to the leader.
//!
//! Each client is a stream with flow control of its own. A chunk that was sent a moment ago is
//! only referred to (deduplication), and the subscribers of a topic are a multicast group. So a
//! publication crosses the link once, and the follower does the fan-out to its sockets. A link
//! survives a cut of its connection by retransmission. One that cannot be resumed ends all its
//! streams, and their clients resume their sessions.

mod driver;
mod eviction;
mod frame;
mod group_inbox;
mod group_table;
mod metrics;
mod multicast;
mod multiplexer;
mod receiving;
mod recent_chunks;
mod resumption;
mod ring;
#[cfg(test)]
mod simulation;
mod stream;
mod stream_state;
#[cfg(test)]
mod tests;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::Waker;

use parking_lot::Mutex;

pub(crate) use self::driver::LinkDriver;
pub(crate) use self::metrics::LinkMetrics;
pub use self::multicast::LinkGroup;
use self::multiplexer::Multiplexer;
pub(crate) use self::resumption::{ServedLinks, carry_to_leader};
pub use self::stream::ForwardingNode;
pub(crate) use self::stream::{ClosedBy, LinkStream};

/// A handle to one end of a link. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct MultiplexedLink(Arc<Mutex<Multiplexer>>);

impl MultiplexedLink {
    /// Opens a stream for a client.
    ///
    /// # Errors
    /// If the other node refuses it, or the link is lost.
    pub(crate) async fn open(&self, client: SocketAddr) -> io::Result<LinkStream> {
        let id = self.with(|link| link.open(client));
        LinkStream { link: self.clone(), id }.accepted().await
    }

    /// On a follower: remembers more of what has arrived, so that the leader can refer to it.
    pub(crate) fn deepen_received(&self) {
        self.0.lock().received.deepen();
    }

    /// On the leader: makes use of that.
    pub(crate) fn deepen_sent(&self) {
        self.0.lock().sent.deepen();
    }

    /// Whether it has ended.
    pub(crate) fn is_broken(&self) -> bool {
        self.0.lock().is_broken()
    }

    /// Changes the state under its lock, and then wakes the tasks that can go on.
    fn with<T>(&self, change: impl FnOnce(&mut Multiplexer) -> T) -> T {
        let mut link = self.0.lock();
        let result = change(&mut link);
        let wakers = std::mem::take(&mut link.wakers);
        drop(link);
        wakers.into_iter().for_each(Waker::wake);
        result
    }
}
