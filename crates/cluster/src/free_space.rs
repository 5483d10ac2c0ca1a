//! The free disk space of the nodes, for the disk reserve. A follower reports its own with each
//! response to entries or a heartbeat, as little-endian `u64`s; older versions know fewer or none.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// What a follower reports. `u64::MAX` limits nothing.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DiskReport {
    /// The free bytes of its disk.
    pub(crate) free: u64,
    /// The bytes of entries after which it asks for a [write stall](crate::write_stall).
    pub(crate) credit: u64,
}

/// Free bytes: of this node, and of those that have followed it.
#[derive(Default, Debug)]
pub(crate) struct FreeSpace {
    /// The last measurement, less the entries that were appended since.
    own: Mutex<Option<u64>>,
    /// The last report of each node, and when it came.
    reported: Mutex<BTreeMap<u64, (DiskReport, Instant)>>,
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

    /// Returns the report for the leader.
    pub(crate) fn report(&self, credit: u64) -> Vec<u8> {
        self.own().map_or_else(Vec::new, |free| [free, credit].map(u64::to_le_bytes).concat())
    }

    /// Notes the report of a follower. Without one, its disk limits nothing.
    pub(crate) fn note_report(&self, follower: u64, report: &[u8]) {
        let numbers = report.as_chunks().0;
        let [free, credit] = [0, 1].map(|at| numbers.get(at).map_or(u64::MAX, |it| u64::from_le_bytes(*it)));
        self.reported.lock().insert(follower, (DiskReport { free, credit }, Instant::now()));
    }

    /// Returns the `bytes` that enough followers have to be a majority of the `voters` with this
    /// node. `None` if it needs nobody, or too few have reported within `age_max`.
    pub(crate) fn of_quorum(
        &self,
        voters: &[u64],
        age_max: Duration,
        bytes: fn(&DiskReport) -> u64,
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

    fn report(free: u64) -> Vec<u8> {
        let follower = FreeSpace::default();
        follower.set_own(free + 5);
        follower.note_appended(5);
        follower.report(7)
    }

    #[tokio::test(start_paused = true)]
    async fn the_fullest_follower_that_a_majority_needs_counts() {
        let leader = FreeSpace::default();
        (2..=6).for_each(|id| leader.note_report(id, &report(id * 100)));
        let of_voters = |count| leader.of_quorum(&Vec::from_iter(1..=count), AGE_MAX, |it| it.free);
        assert_eq!([1, 2, 3, 4, 5].map(of_voters), [None, Some(200), Some(300), Some(300), Some(400)]);
        tokio::time::advance(AGE_MAX).await;
        assert_eq!(of_voters(3), None);
        leader.note_report(2, &report(200));
        assert_eq!(of_voters(3), Some(200), "the one with more room is down");
        leader.note_report(3, &[]);
        assert_eq!(of_voters(3), Some(u64::MAX), "an older version");
    }

    #[test]
    fn a_version_that_reports_no_credit_stalls_nothing() {
        let leader = FreeSpace::default();
        for (length, credit) in [(16, 7), (8, u64::MAX)] {
            leader.note_report(2, &report(200)[..length]);
            assert_eq!(leader.of_quorum(&[1, 2], AGE_MAX, |it| it.free), Some(200));
            assert_eq!(leader.of_quorum(&[1, 2], AGE_MAX, |it| it.credit), Some(credit));
        }
    }
}
