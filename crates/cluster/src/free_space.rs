//! The free disk space of the nodes, for the disk reserve. A follower reports its own with each
//! response to entries or a heartbeat, as a little-endian `u64` that older versions ignore.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// Free bytes: of this node, and of those that have followed it.
#[derive(Default, Debug)]
pub(crate) struct FreeSpace {
    /// The last measurement, less the entries that have arrived since.
    own: Mutex<Option<u64>>,
    /// The last report of each node, and when it came.
    reported: Mutex<BTreeMap<u64, (u64, Instant)>>,
}

impl FreeSpace {
    pub(crate) fn set_own(&self, bytes: u64) {
        *self.own.lock() = Some(bytes);
    }

    /// Counts the bytes of entries that go to the log. Returns the report for the leader.
    pub(crate) fn report_after(&self, appended: usize) -> Vec<u8> {
        let mut own = self.own.lock();
        *own = own.map(|free| free.saturating_sub(appended as u64));
        own.map_or_else(Vec::new, |free| free.to_le_bytes().into())
    }

    /// Notes the report of a follower. Without one, its disk limits nothing.
    pub(crate) fn note_report(&self, follower: u64, report: &[u8]) {
        let free = report.first_chunk().map_or(u64::MAX, |bytes| u64::from_le_bytes(*bytes));
        self.reported.lock().insert(follower, (free, Instant::now()));
    }

    /// Returns the bytes that enough followers have free to be a majority of the `voters` with this
    /// node. `None` if it needs nobody, or too few have reported within `age_max`.
    pub(crate) fn of_quorum(&self, voters: &[u64], age_max: Duration) -> Option<u64> {
        let mut reported = self.reported.lock();
        reported.retain(|_, (_, at)| at.elapsed() < age_max);
        let mut free = Vec::from_iter(voters.iter().filter_map(|id| Some(reported.get(id)?.0)));
        free.sort_unstable();
        free.into_iter().nth_back((voters.len() / 2).checked_sub(1)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const AGE_MAX: Duration = Duration::from_secs(1);

    fn report(free: u64) -> Vec<u8> {
        let follower = FreeSpace::default();
        follower.set_own(free + 5);
        follower.report_after(5)
    }

    #[tokio::test(start_paused = true)]
    async fn the_fullest_follower_that_a_majority_needs_counts() {
        let leader = FreeSpace::default();
        (2..=6).for_each(|id| leader.note_report(id, &report(id * 100)));
        let of_voters = |count| leader.of_quorum(&Vec::from_iter(1..=count), AGE_MAX);
        assert_eq!([1, 2, 3, 4, 5].map(of_voters), [None, Some(200), Some(300), Some(300), Some(400)]);
        tokio::time::advance(AGE_MAX).await;
        assert_eq!(of_voters(3), None);
        leader.note_report(2, &report(200));
        assert_eq!(of_voters(3), Some(200), "the one with more room is down");
        leader.note_report(3, &[]);
        assert_eq!(of_voters(3), Some(u64::MAX), "an older version");
    }
}
