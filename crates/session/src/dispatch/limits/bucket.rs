//! The token bucket of one client, and how far its checkpoint is behind.

use base::TokenBucket;

/// A bucket is overdue for a checkpoint once a crash would refund this fraction of its capacity.
const OVERDUE_DIVISOR: u64 = 10;

#[derive(Debug)]
pub(super) struct ClientBucket {
    pub(super) bucket: TokenBucket,
    /// Whether the current state is not persisted yet.
    pub(super) changed: bool,
    /// The tokens that were taken since the last checkpoint; `None` once it is overdue.
    unsaved: Option<u64>,
}

impl ClientBucket {
    pub(super) fn saved(bucket: TokenBucket) -> Self {
        Self { bucket, changed: false, unsaved: Some(0) }
    }

    /// Counts tokens that were taken. Returns whether that makes the bucket overdue.
    pub(super) fn count_taken(&mut self, tokens: u64) -> bool {
        let Some(unsaved) = self.unsaved else { return false };
        let capacity = self.bucket.capacity();
        // A crash cannot refund more than is missing.
        let refund = (unsaved + tokens).min(capacity - self.bucket.level().tokens);
        self.unsaved = Some(refund).filter(|refund| refund * OVERDUE_DIVISOR < capacity);
        self.unsaved.is_none()
    }

    /// Returns whether it has changed since the last checkpoint, and notes the next one.
    pub(super) fn mark_saved(&mut self) -> bool {
        self.unsaved = Some(0);
        std::mem::take(&mut self.changed)
    }
}
