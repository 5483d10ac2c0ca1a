//! The free disk space of the nodes, for the disk reserve.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::follower_report::FollowerReport;

/// Free bytes: of this node, and of those that have followed it.
#[derive(Default, Debug)]
pub(crate) struct FreeSpace {
    own: Mutex<LogBytes>,
    /// The last report of each node, and when it came.
    reported: Mutex<BTreeMap<u64, (FollowerReport, Instant)>>,
}

/// Totals since this node has started.
#[derive(Default, Debug)]
struct LogBytes {
    appended: u64,
    written: u64,
    /// The value of `appended` at which the disk is full.
    capacity: Option<u64>,
}

/// Entries that are not written yet.
pub(crate) struct PendingAppend(Arc<FreeSpace>, u64);

impl Drop for PendingAppend {
    fn drop(&mut self) {
        self.0.own.lock().written += self.1;
    }
}

impl FreeSpace {
    /// Measures the free bytes of this node. Entries that are on their way to the disk meanwhile
    /// are subtracted, because it may not count them yet.
    pub(crate) async fn measure(&self, free: impl Future<Output = Option<u64>>) {
        let written = self.own.lock().written;
        if let Some(free) = free.await {
            self.own.lock().capacity = Some(free.saturating_add(written));
        }
    }

    /// The last measurement, less the entries that were appended since.
    pub(crate) fn own(&self) -> Option<u64> {
        let own = self.own.lock();
        Some(own.capacity?.saturating_sub(own.appended))
    }

    /// Counts the bytes of entries that go to the log. Drop the result once they are written.
    pub(crate) fn begin_append(self: &Arc<Self>, bytes: usize) -> PendingAppend {
        self.own.lock().appended += bytes as u64;
        PendingAppend(Arc::clone(self), bytes as u64)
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

    #[tokio::test]
    async fn a_measurement_does_not_forget_entries_that_are_not_written_yet() {
        let space = Arc::new(FreeSpace::default());
        drop(space.begin_append(1));
        let pending = space.begin_append(10);
        let measurement = async {
            drop((pending, space.begin_append(20)));
            Some(100)
        };
        space.measure(measurement).await;
        assert_eq!(space.own(), Some(70));
        space.measure(async { Some(70) }).await;
        assert_eq!(space.own(), Some(70));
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
