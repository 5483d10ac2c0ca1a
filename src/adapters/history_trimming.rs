//! Retention by size: trims the durable history of a topic to about its `history_bytes`.
//!
//! The size of a history is not stored, and takes a scan to find out. So a publication starts one
//! with a probability in proportion to its size (sampling): that needs no state for each topic,
//! survives restarts, and costs a constant amount for each byte that is published.

use tokio::sync::mpsc;

use super::bulk_deletion::delete_unchanged;
use base::Random;
use store::{Key, Store, View};

/// On average, a history is trimmed when it has grown by this fraction of its limit, but at least
/// by so many bytes.
const SLACK_DIVISOR: usize = 8;
const SLACK_BYTES_MIN: usize = 4_096;

/// Scans that may wait. Further ones are dropped; a later publication makes up for them.
const WAITING_MAX: usize = 1_024;

/// Decides when histories are trimmed.
pub(super) struct HistoryTrimmer {
    random: Random,
    due: mpsc::Sender<Trim>,
}

/// One history to trim.
pub(super) struct Trim {
    /// The prefix of its keys.
    pub(super) prefix: String,
    /// The last key that counts. Subscribers may still need later ones, however many there are.
    pub(super) delivered: Key,
    pub(super) bytes_max: usize,
}

impl HistoryTrimmer {
    /// Returns a trimmer, and its background task, which ends after it.
    pub(super) fn new(store: Store) -> (Self, impl Future<Output = ()>) {
        let (due, mut waiting) = mpsc::channel::<Trim>(WAITING_MAX);
        let task = async move {
            while let Some(trim) = waiting.recv().await {
                trim.run(&store).await;
            }
        };
        (Self { random: Random::from_system(), due }, task)
    }

    /// Notes that a history has grown by `bytes`.
    pub(super) fn note_growth(&mut self, bytes: usize, trim: Trim) {
        let slack = (trim.bytes_max / SLACK_DIVISOR).max(SLACK_BYTES_MIN);
        if self.random.next_u64() as usize % slack < bytes {
            // See `WAITING_MAX`.
            let _ = self.due.try_send(trim);
        }
    }
}

impl Trim {
    async fn run(self, store: &Store) {
        let view = store.view();
        let scan = tokio::task::spawn_blocking(move || (self.excess(&view), self.prefix, view));
        let Ok((excess, prefix, view)) = scan.await else { return };
        if let Err(error) = delete_unchanged(store, view.prefix(prefix.as_bytes()).take(excess)).await {
            // The store logs why it takes no writes.
            tracing::debug!(%error, prefix, "cannot trim the history of a topic");
        }
    }

    /// Returns how many of the oldest publications are beyond the limit.
    fn excess(&self, view: &View) -> usize {
        let delivered = view.prefix(self.prefix.as_bytes()).take_while(|(key, _)| *key <= &*self.delivered);
        let sizes: Vec<_> = delivered.map(|(_, entry)| entry.value.len()).collect();
        let mut total = 0;
        let overflows = |size: &usize| {
            total += size;
            total > self.bytes_max
        };
        sizes.iter().rposition(overflows).map_or(0, |newest| newest + 1)
    }
}
