//! Whether a node that was away has caught up. Its lag in entries does not tell: a few hundred can
//! be large, or gone from the leader's log, so that the whole store has to arrive first.

use std::sync::atomic::{AtomicU64, Ordering};

use store::LogPosition;

use crate::reports::LogIndices;

/// The index up to which a node must have applied the log.
#[derive(Default, Debug)]
pub(crate) struct CatchUpTarget(AtomicU64);

impl CatchUpTarget {
    /// Raises it to the first commit that the node hears after a silence, or to the end of a
    /// snapshot that arrives. Later commits do not count, or a busy follower would never be ready.
    pub(crate) fn raise(&self, to: LogPosition) {
        self.0.fetch_max(to.index, Ordering::Relaxed);
    }

    pub(crate) fn is_reached(&self, indices: &LogIndices) -> bool {
        indices.applied_index.unwrap_or(0) >= self.0.load(Ordering::Relaxed)
    }
}
