//! Publishes new versions of the data, and frees the old ones on a thread of their own.

use std::sync::Arc;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;

use super::change::{Change, CommitRecord};
use super::shared::StoreShared;
use super::state::StoreState;

/// The most old versions that wait to be freed.
const GARBAGE_MAX: usize = 64;

/// Up to this many changes, freeing what they replace costs less than waking a thread for it.
const FEW_CHANGES: usize = 64;

/// An old version as it was published and as the watches had it, and commits that have left the
/// watch history.
type Garbage = (Arc<StoreState>, StoreState, Vec<Arc<CommitRecord>>);

/// Makes new versions visible to readers and watches.
#[derive(Debug)]
pub(super) struct Publisher {
    shared: Arc<StoreShared>,
    /// To the thread that frees old versions: a tenth of all work, and a long one after FLUSHDB.
    garbage: SyncSender<Garbage>,
}

impl Publisher {
    /// Starts the thread that frees old versions. It ends with the publisher.
    pub(super) fn start(shared: Arc<StoreShared>) -> Self {
        let (garbage, waiting) = sync_channel::<Garbage>(GARBAGE_MAX);
        let work = move || waiting.into_iter().for_each(drop);
        if let Err(error) = thread::Builder::new().name("atlas-reaper".into()).spawn(work) {
            tracing::warn!(%error, "the thread that frees old versions did not start; the writer frees them");
        }
        Self { shared, garbage }
    }

    /// Publishes a version and the commits that led to it.
    pub(super) fn publish(&self, state: StoreState, commits: Vec<CommitRecord>) {
        let replaces_little = are_few(commits.iter());
        let published = self.shared.published.swap(Arc::new(state.clone()));
        let (watched, forgotten) = self.shared.watches.publish(state, commits);
        if !(replaces_little && are_few(forgotten.iter().map(|commit| &**commit))) {
            // If the freeing thread is busy, the old version is freed here.
            drop(self.garbage.try_send((published, watched, forgotten)));
        }
    }
}

/// Whether commits change only a few keys.
fn are_few<'a>(commits: impl Iterator<Item = &'a CommitRecord>) -> bool {
    let mut changes = commits.flat_map(|commit| commit.changes.iter()).enumerate();
    changes.all(|(count, change)| count < FEW_CHANGES && !matches!(change, Change::Clear { .. }))
}
