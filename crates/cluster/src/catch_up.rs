//! Whether a node that was away has caught up. Its lag in entries does not tell: a few hundred can
//! be large, or gone from the leader's log, so that the whole store has to arrive first.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use store::LogPosition;

use crate::reports::LogIndices;

/// The index up to which a node must have applied the log.
#[derive(Default, Debug)]
pub(crate) struct CatchUpTarget {
    index: AtomicU64,
    /// Whether the node has not heard yet how much it has missed.
    is_unknown: AtomicBool,
}

impl CatchUpTarget {
    /// Notes the commit in a request of the leader of `term`. The first one after a silence is the
    /// target. Later ones do not count, or a busy follower would never be ready.
    pub(crate) fn hear(&self, commit: Option<LogPosition>, term: u64, was_silent: bool) {
        if was_silent || self.is_unknown.load(Ordering::SeqCst) {
            // A new leader knows all that is committed only with a commit of its own.
            let known = commit.filter(|commit| commit.term == term);
            if let Some(commit) = known {
                self.raise(commit);
            }
            self.is_unknown.store(known.is_none(), Ordering::SeqCst);
        }
    }

    /// Raises the target to a commit, or to the end of a snapshot that arrives.
    pub(crate) fn raise(&self, to: LogPosition) {
        self.index.fetch_max(to.index, Ordering::SeqCst);
    }

    /// Whether the node has all that it has missed. A leader hears of no target.
    pub(crate) fn is_reached(&self, indices: &LogIndices, is_leader: bool) -> bool {
        (is_leader || !self.is_unknown.load(Ordering::SeqCst))
            && indices.applied_index.unwrap_or(0) >= self.index.load(Ordering::SeqCst)
    }
}
