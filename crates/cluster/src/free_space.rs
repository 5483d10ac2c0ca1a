//! The free disk space of the nodes, for the disk reserve.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::follower_report::FollowerReport;

/// Free bytes: of this node, and of those that have followed it.
#[derive(Default, Debug)]
pub(crate) struct FreeSpace {
    /// The last measurement, less the entries that were appended since.
    own: Mutex<Option<u64>>,
    /// The last report of each node, and when it came.
    reported: Mutex<BTreeMap<u64, (FollowerReport, Instant)>>,
}

impl FreeSpace {
    pub(crate) fn set_own(&self, bytes: u64) {
        *self.own.lock() = Some(bytes);
    }

    pub(crate) fn own(&self) -> Option<u64> {
        *self.own.lock()
    }

    /// Counts the bytes of entries that go to the log.
    pub(crate) fn note_appended(&self, bytes: usize) {
        let mut own = self.own.lock();
        *own = own.map(|free| free.saturating_sub(bytes as u64));
    }

    pub(crate) fn note_report(&self, follower: u64, report: FollowerReport) {
        self.reported.lock().insert(follower, (report, Instant::now()));
    }

    /// Returns the `bytes` that enough followers have to be a majority of the `voters` with this
    /// node. `None` if it needs nobody, or too few have reported within `age_max`.
    pub(crate) fn of_quorum(
        &self,
        voters: &[u64],
        age_max: Duration,
        bytes: fn(&FollowerReport) -> u64,
    ) -> Option<u64> {
        let mut reported = self.reported.lock();
        reported.retain(|_, (_, at)| at.elapsed() < age_max);
        let mut all = Vec::from_iter(voters.iter().filter_map(|id| Some(bytes(&reported.get(id)?.0))));
        all.sort_unstable();
        all.into_iter().nth_back((voters.len() / 2).checked_sub(1)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const AGE_MAX: Duration = Duration::from_secs(1);

    fn report(free: u64) -> FollowerReport {
        FollowerReport { free, credit: 0, lease_ms: 0 }
    }

    #[tokio::test(start_paused = true)]
    async fn the_fullest_follower_that_a_majority_needs_counts() {
        let leader = FreeSpace::default();
        (2..=6).for_each(|id| leader.note_report(id, report(id * 100)));
        let of_voters = |count| leader.of_quorum(&Vec::from_iter(1..=count), AGE_MAX, |it| it.free);
        assert_eq!([1, 2, 3, 4, 5].map(of_voters), [None, Some(200), Some(300), Some(300), Some(400)]);
        tokio::time::advance(AGE_MAX).await;
        assert_eq!(of_voters(3), None);
        leader.note_report(2, report(200));
        assert_eq!(of_voters(3), Some(200), "the one with more room is down");
        leader.note_report(3, FollowerReport::decode(&[]));
        assert_eq!(of_voters(3), Some(u64::MAX), "an older version");
    }
}
