//! Client eviction: the memory limit of all connections of the port together, like
//! `maxmemory-clients` of Redis.
//!
//! A connection counts while it waits for its client, who alone decides for how long, or for the
//! end of CLIENT PAUSE. So each one that counts can be closed at once, and none is closed in the
//! middle of a command.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::future::pending;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use prometheus::IntCounter;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio_util::task::TaskTracker;
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::channels::{Channels, Inbox};
use super::session::RedisSession;
use super::transaction::QueuedTransaction;

/// What a connection may hold without counting. The buffers of an idle one fit.
pub(super) const UNCOUNTED_BYTES: usize = 32 << 10;

/// The time between two warnings.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// The memory of the connections that wait for their clients.
#[derive(Debug)]
pub(super) struct ClientMemory {
    pub(super) limit: usize,
    /// A queued message counts once, however many subscribers wait for it.
    channels: Arc<Channels>,
    table: Mutex<HolderTable>,
    /// The connections that are evicted, and still have their memory.
    closing: TaskTracker,
    /// Lets the connections that wait for `closing` continue one at a time.
    turn: tokio::sync::Mutex<()>,
    /// Room for the results that the store makes, in units of [`UNCOUNTED_BYTES`].
    results: Arc<Semaphore>,
    pub(super) evictions: IntCounter,
}

#[derive(Debug, Default)]
struct HolderTable {
    holders: BTreeMap<EvictionRank, (HeldMemory, oneshot::Sender<TaskTrackerToken>)>,
    /// The sum of their [`HeldMemory::bytes`].
    bytes: usize,
    added: u64,
    warned_at: Option<Instant>,
}

/// The greatest is evicted first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct EvictionRank {
    /// Otherwise a stranger could have others evicted by many small connections.
    is_unauthenticated: bool,
    /// The power of two of its bytes, with its messages.
    size_class: u32,
    /// Of those with about the same size, a stalled one goes before one that has just begun.
    added: Reverse<u64>,
}

/// What one connection holds.
#[derive(Debug)]
struct HeldMemory {
    address: SocketAddr,
    is_authenticated: bool,
    /// Without the messages in its inbox, which it may share with others.
    bytes: usize,
    inbox: Option<Arc<Inbox>>,
}

/// Counts a connection until it is dropped.
struct CountedConnection<'a>(&'a ClientMemory, EvictionRank);

impl ClientMemory {
    pub(super) fn new(limit: usize, channels: &Arc<Channels>, evictions: IntCounter) -> Self {
        let closing = TaskTracker::new();
        closing.close();
        let (channels, results) = (Arc::clone(channels), Arc::new(Semaphore::new(units(limit / 2).into())));
        Self { limit, channels, table: Mutex::default(), closing, turn: ().into(), results, evictions }
    }

    /// The bytes that count for the limit.
    pub(super) fn used(&self) -> usize {
        self.table.lock().bytes + self.channels.message_bytes()
    }

    /// Backpressure: waits until evicted connections have freed their memory. Their tasks run after
    /// all that are ready, each of which might write a large response first.
    pub(super) async fn wait_for_evictions(&self) {
        if !self.closing.is_empty() {
            let _turn = self.turn.lock().await;
            self.closing.wait().await;
        }
    }

    /// Backpressure: waits for room for the results of reads that run in the store, behind writes.
    /// Their connections cannot be evicted during the commit, so results have a budget of their
    /// own: half of the limit.
    pub(super) async fn reserve_results(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        if bytes <= UNCOUNTED_BYTES {
            return None;
        }
        Arc::clone(&self.results).acquire_many_owned(units(bytes.min(self.limit / 2)).into()).await.ok()
    }

    /// Counts memory for as long as it is polled. Completes if the connection is evicted.
    async fn hold(&self, held: HeldMemory) {
        let bytes = held.bytes + held.inbox.as_ref().map_or(0, |inbox| inbox.waiting_bytes());
        if bytes <= UNCOUNTED_BYTES {
            return pending().await;
        }
        let (evict, evicted) = oneshot::channel();
        let _counted = {
            let mut table = self.table.lock();
            (table.added, table.bytes) = (table.added + 1, table.bytes + held.bytes);
            let (size_class, added) = (bytes.ilog2(), Reverse(table.added));
            let rank = EvictionRank { is_unauthenticated: !held.is_authenticated, size_class, added };
            table.holders.insert(rank, (held, evict));
            self.evict_excess(&mut table);
            CountedConnection(self, rank)
        };
        drop(evicted.await);
    }

    fn evict_excess(&self, table: &mut HolderTable) {
        while table.bytes + self.channels.message_bytes() > self.limit
            && let Some((_, (HeldMemory { address, bytes, inbox, .. }, evict))) = table.holders.pop_last()
        {
            table.bytes -= bytes;
            // Discarded now, so that the next round sees which messages others still wait for.
            inbox.inspect(|inbox| inbox.discard());
            // A connection that has just stopped waiting is not closed, and counts again later.
            drop(evict.send(self.closing.token()));
            self.evictions.inc();
            if table.warned_at.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
                table.warned_at = Some(Instant::now());
                tracing::warn!(%address, "Redis clients exceed atlas.connections_memory_max: evicting, first this one");
            }
        }
    }
}

/// The permits for so many bytes of results. There are 2 GiB of them at most.
fn units(bytes: usize) -> u16 {
    u16::try_from(bytes / UNCOUNTED_BYTES).unwrap_or(u16::MAX)
}

impl Drop for CountedConnection<'_> {
    fn drop(&mut self) {
        let mut table = self.0.table.lock();
        if let Some((held, _)) = table.holders.remove(&self.1) {
            table.bytes -= held.bytes;
        }
    }
}

impl RedisSession {
    /// Counts the connection and its `response_bytes` while it waits. Completes with an error if it
    /// is evicted: drop the connection then.
    pub(super) async fn evicted(&self, response_bytes: usize) -> io::Error {
        let watched = self.watched.iter().map(|check| size_of_val(check) + check.key.len());
        let bytes = (self.request_bytes + response_bytes + watched.sum::<usize>())
            + self.transaction.as_ref().map_or(0, QueuedTransaction::memory_bytes)
            + self.subscriptions.as_ref().map_or(0, |all| all.memory_bytes());
        let inbox = self.subscriptions.as_ref().map(|all| Arc::clone(&all.inbox));
        let held = HeldMemory { address: self.address, is_authenticated: self.authenticated, bytes, inbox };
        self.port.memory.hold(held).await;
        io::Error::other("the connection was evicted by atlas.connections_memory_max")
    }

    /// [`RedisSession::evicted`] for a connection that takes no messages, so that they pile up.
    pub(super) async fn evicted_while_blocked(&self, response_bytes: usize) -> io::Error {
        let Some(all) = &self.subscriptions else { return self.evicted(response_bytes).await };
        loop {
            tokio::select! {
                biased;
                error = self.evicted(response_bytes) => return error,
                () = all.inbox.has_more_than(all.inbox.waiting_bytes() + UNCOUNTED_BYTES) => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use futures_util::future::LocalBoxFuture;

    use super::*;

    const MIB: usize = 1 << 20;

    fn hold(memory: &ClientMemory, is_authenticated: bool, bytes: usize) -> LocalBoxFuture<'_, ()> {
        let held = HeldMemory { address: ([127, 0, 0, 1], 1).into(), is_authenticated, bytes, inbox: None };
        let mut evicted = memory.hold(held).boxed_local();
        assert!(!is_evicted(&mut evicted));
        evicted
    }

    fn is_evicted(hold: &mut LocalBoxFuture<'_, ()>) -> bool {
        hold.now_or_never().is_some()
    }

    #[test]
    fn the_unauthenticated_go_first_and_then_the_oldest_of_the_largest() {
        let memory = ClientMemory::new(12 * MIB, &Arc::default(), IntCounter::new("a", "b").unwrap());
        let mut all = [(true, 2), (true, 4), (true, 5), (false, 1)]
            .map(|(is_authenticated, mib)| hold(&memory, is_authenticated, mib * MIB));
        let _idle = hold(&memory, false, UNCOUNTED_BYTES);
        assert_eq!(memory.used(), 12 * MIB);
        let next = hold(&memory, true, 2 * MIB);
        assert!(memory.wait_for_evictions().now_or_never().is_none());
        assert_eq!(all.each_mut().map(is_evicted), [false, true, false, true]);
        assert!(memory.wait_for_evictions().now_or_never().is_some());
        assert_eq!((memory.used(), memory.evictions.get()), (9 * MIB, 2));
        drop((all, next));
        assert_eq!(memory.used(), 0);
    }
}
