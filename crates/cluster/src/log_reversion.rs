//! Detects a log reversion: a follower lacks entries that it has confirmed. The leader sends them
//! again, but until then a write may be on fewer disks than a majority, so the operator is told.

use std::collections::HashMap;

use parking_lot::Mutex;

/// For each follower, the last term in which this node has led it, and the last entry that it has
/// confirmed then. Heartbeats and entries share it: either may find the conflict.
#[derive(Debug, Default)]
pub(crate) struct ConfirmedEntries(Mutex<HashMap<u64, (u64, Option<u64>)>>);

impl ConfirmedEntries {
    /// Notes that a follower has the entry at `index`.
    pub(crate) fn confirm(&self, node: u64, term: u64, index: Option<u64>) {
        let mut all = self.0.lock();
        let confirmed = all.entry(node).or_default();
        *confirmed = (term, index).max(*confirmed);
    }

    /// Notes that a follower does not have the entry at `index`.
    pub(crate) fn deny(&self, (node, name): (u64, &str), term: u64, index: Option<u64>) {
        let confirmed = self.0.lock().remove(&node);
        if confirmed.is_some_and(|(then, last)| then == term && index <= last) {
            tracing::error!(
                node = name,
                "a follower has lost entries that it had confirmed, and gets them again: it was started from \
                an old copy of its directory, or its disk does not flush"
            );
        }
    }
}
