//! Connections that wait for a slot, in one queue per address. If too many of one address wait, the
//! oldest is closed, so that one address cannot use up all connections that can be accepted.

use std::collections::{HashMap, VecDeque};
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use super::{HttpConnection, HttpConnections, IDLE_CHECK_INTERVAL, MemoryReservation, ShareOwner};
use cluster::ForwardingNode;

#[derive(Clone, Debug, Default)]
pub(super) struct WaitingQueues(Arc<Mutex<Waiting>>);

#[derive(Debug, Default)]
struct Waiting {
    last: u64,
    queues: HashMap<ShareOwner, VecDeque<(u64, CancellationToken)>>,
}

/// The position of a waiting connection in the queue of its address, until dropped.
#[derive(Debug)]
struct QueuePosition {
    queues: WaitingQueues,
    owner: ShareOwner,
    number: u64,
    /// Cancelled when the connection has to give up.
    over: CancellationToken,
}

impl HttpConnections {
    /// Admits a connection from an address. Waits for a slot, but not longer than `patience`.
    ///
    /// Clients that another node forwards arrive all at once after a fail-over, with no accept
    /// queue to hold them back. So more of them may wait, up to a quarter of the file descriptors:
    /// each holds one on its node. What they send is not left in a socket, and counts as memory.
    pub(in crate::gateway) async fn admit(
        &self,
        address: IpAddr,
        via: Option<&ForwardingNode>,
        patience: Duration,
    ) -> io::Result<Arc<HttpConnection>> {
        let owner = self.owner_of(address);
        if let Some(socket) = self.try_admit(owner) {
            return Ok(socket);
        }
        let forwarded_max = if via.is_some() { self.0.waiting_limit } else { 0 };
        let position = self.0.queues.take(owner, self.share_of(owner).max(forwarded_max));
        let waiting = async {
            let mut held = MemoryReservation::of(self, owner);
            while via.is_none_or(|node| held.grow_while_waiting(node.buffered_bytes())) {
                let slot_freed = self.0.slot_freed.notified();
                if let Some(socket) = self.try_admit(owner) {
                    return Ok(socket);
                }
                // Connections that end send a notification; idle ones are only found by searching.
                let _ = tokio::time::timeout(IDLE_CHECK_INTERVAL, slot_freed).await;
            }
            Err(io::ErrorKind::OutOfMemory.into())
        };
        tokio::select! {
            admitted = tokio::time::timeout(patience, waiting) => admitted?,
            () = position.over.cancelled() => Err(io::ErrorKind::ConnectionRefused.into()),
        }
    }
}

impl WaitingQueues {
    /// Joins the queue of an address, in which at most `most` connections wait.
    fn take(&self, owner: ShareOwner, most: usize) -> QueuePosition {
        let over = CancellationToken::new();
        let mut waiting = self.0.lock();
        waiting.last += 1;
        let number = waiting.last;
        let queue = waiting.queues.entry(owner).or_default();
        queue.push_back((number, over.clone()));
        if queue.len() > most
            && let Some((_, first)) = queue.pop_front()
        {
            first.cancel();
        }
        drop(waiting);
        QueuePosition { queues: self.clone(), owner, number, over }
    }
}

impl Drop for QueuePosition {
    fn drop(&mut self) {
        let mut waiting = self.queues.0.lock();
        let Some(queue) = waiting.queues.get_mut(&self.owner) else { return };
        queue.retain(|(number, _)| *number != self.number);
        if queue.is_empty() {
            waiting.queues.remove(&self.owner);
        }
    }
}
