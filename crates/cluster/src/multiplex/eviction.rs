//! Client eviction on a follower. The limits of the leader do not count the chunks that it has sent
//! to a multicast group, and each member that stops reading may keep a burst of them here.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use tokio::task::yield_now;
use tokio::time::Instant;

use super::MultiplexedLink;
use super::multiplexer::Multiplexer;
use super::stream_state::{BURST, PeerPhase, UnreadChunk};

/// The memory of the chunks that members of groups have not read. Each counts once for a group.
#[derive(Debug, Default)]
pub(super) struct GroupBacklog {
    bytes: Arc<AtomicUsize>,
    bytes_max: Option<usize>,
    /// The bytes of the chunks since the last check, and of their entries in the members' queues.
    unchecked_bytes: usize,
}

struct CountedChunk {
    chunk: Bytes,
    total: Arc<AtomicUsize>,
}

impl GroupBacklog {
    /// Counts a chunk until its last clone is dropped.
    pub(super) fn count(&mut self, chunk: Bytes, members: usize) -> Bytes {
        let bytes = chunk.len() + members * size_of::<UnreadChunk>();
        self.unchecked_bytes = self.unchecked_bytes.saturating_add(bytes);
        self.bytes.fetch_add(chunk.len(), Ordering::Relaxed);
        Bytes::from_owner(CountedChunk { chunk, total: Arc::clone(&self.bytes) })
    }

    fn bytes(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Returns the limit if a check is due. A check visits all streams, so there is one for each
    /// eighth of the limit that arrives.
    fn limit_if_due(&mut self) -> Option<usize> {
        self.bytes_max.filter(|max| self.unchecked_bytes >= max / 8).inspect(|_| self.unchecked_bytes = 0)
    }
}

impl AsRef<[u8]> for CountedChunk {
    fn as_ref(&self) -> &[u8] {
        &self.chunk
    }
}

impl Drop for CountedChunk {
    fn drop(&mut self) {
        self.total.fetch_sub(self.chunk.len(), Ordering::Relaxed);
    }
}

impl MultiplexedLink {
    /// On a follower: limits the memory of the chunks that members of groups have not read.
    pub(crate) fn limit_backlog(&self, bytes_max: usize) {
        self.0.lock().backlog.bytes_max = Some(bytes_max);
    }

    /// If a check is due, gives each waiting reader a turn, and then evicts. The link is not read
    /// meanwhile (backpressure): frames can arrive faster than the follower writes to its clients.
    pub(super) async fn enforce_backlog_limit(&self) {
        let Some(bytes_max) = self.with(|link| link.backlog.limit_if_due()) else { return };
        let mut readers_wait = true;
        while readers_wait {
            readers_wait = self.with(Multiplexer::wake_readers);
            yield_now().await;
        }
        self.with(|link| link.evict_slow_readers(bytes_max, Instant::now()));
    }
}

impl Multiplexer {
    /// Above the limit, resets the streams with the oldest unread chunks. A burst can fill the
    /// socket of a fast reader for a moment, so young chunks may take twice the limit.
    fn evict_slow_readers(&mut self, bytes_max: usize, now: Instant) {
        let mut behind = Vec::from_iter(self.streams.iter().filter_map(|(id, stream)| {
            let oldest = stream.unread.iter().find_map(|(_, arrived)| *arrived)?;
            Some((oldest, *id, stream.unread.capacity() * size_of::<UnreadChunk>()))
        }));
        let mut queues: usize = behind.iter().map(|(.., queue)| queue).sum();
        behind.sort_unstable();
        let mut evicted = 0;
        for (oldest, id, queue) in behind {
            let limit = if now - oldest > BURST { bytes_max } else { bytes_max.saturating_mul(2) };
            if self.backlog.bytes() + queues <= limit {
                break;
            }
            // Wakes its tasks, which then find no stream.
            self.advance(id, PeerPhase::Closed);
            self.close(id);
            (queues, evicted) = (queues - queue, evicted + 1);
        }
        if evicted > 0 {
            self.metrics.evictions.inc_by(evicted);
            tracing::warn!(evicted, "slow subscribers exceed connections.memory_max on this follower");
        }
    }
}

#[cfg(test)]
#[path = "eviction_tests.rs"]
mod tests;
