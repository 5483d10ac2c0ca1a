//! Client eviction on a follower. The leader takes the chunks of a group for sent, so its limits
//! do not count them, and each member that stops reading may keep a burst of them here.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;

use super::multiplexer::Multiplexer;
use super::stream_state::PeerPhase;

/// The memory of the chunks that members of groups have not read. Each counts once.
#[derive(Debug, Default)]
pub(super) struct GroupBacklog {
    bytes: Arc<AtomicUsize>,
    pub(super) bytes_max: Option<usize>,
}

struct CountedChunk {
    chunk: Bytes,
    total: Arc<AtomicUsize>,
}

impl GroupBacklog {
    /// Counts a chunk until its last clone is dropped.
    pub(super) fn count(&self, chunk: Bytes) -> Bytes {
        self.bytes.fetch_add(chunk.len(), Ordering::Relaxed);
        Bytes::from_owner(CountedChunk { chunk, total: Arc::clone(&self.bytes) })
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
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

impl Multiplexer {
    /// Above the limit, resets the streams that have been behind for the longest time.
    pub(super) fn evict_slow_readers(&mut self) {
        let Some(bytes_max) = self.backlog.bytes_max.filter(|max| self.backlog.bytes() > *max) else {
            return;
        };
        tracing::warn!(
            bytes_max,
            "slow subscribers exceed connections.memory_max on this follower: evicting"
        );
        let behind = self.streams.iter().filter_map(|(id, stream)| Some((stream.backlog_since?, *id)));
        let mut behind = Vec::from_iter(behind);
        behind.sort_unstable();
        // Hysteresis, or each chunk would cost a visit to all streams.
        let low_watermark = bytes_max / 4 * 3;
        for (_, id) in behind {
            if self.backlog.bytes() <= low_watermark {
                break;
            }
            // Wakes its tasks, which then find no stream.
            self.advance(id, PeerPhase::Closed);
            self.close(id);
            self.metrics.evictions.inc();
        }
    }
}
