//! Active users: how many accounts have called a method in the last five minutes.

use std::collections::HashMap;
use std::hash::BuildHasher;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use foldhash::fast::RandomState;
use parking_lot::Mutex;
use prometheus::IntGauge;
use prometheus::core::{Collector, Desc};
use prometheus::proto::MetricFamily;

use base::UserId;

/// Calls are noticed once in this time for each user, in seconds.
const STEP_S: u64 = 15;

/// How many of these steps a user stays active.
const STEPS: u64 = 20;

/// Most calls are of users who have called a moment ago. These slots know some of them without a
/// lock.
const SLOTS: usize = 1_024;

/// Counts the users who are active.
#[derive(Clone, Debug)]
pub struct ActiveUsers(Arc<UserTable>);

#[derive(Debug)]
struct UserTable {
    started: Instant,
    hasher: RandomState,
    /// A hash of the user and the step of the last call.
    recent: Box<[AtomicU64]>,
    /// The step of the last call.
    users: Mutex<HashMap<UserId, u64>>,
    gauge: IntGauge,
}

impl ActiveUsers {
    pub(super) fn new() -> prometheus::Result<Self> {
        Ok(Self(Arc::new(UserTable {
            started: Instant::now(),
            hasher: RandomState::default(),
            recent: (0..SLOTS).map(|_| AtomicU64::default()).collect(),
            users: Mutex::default(),
            gauge: IntGauge::new("helios_active_users", "Users who called a method in the last 5 minutes")?,
        })))
    }

    /// Notices a call.
    pub(super) fn called(&self, user: UserId, at: Instant) {
        let table = &*self.0;
        let step = at.saturating_duration_since(table.started).as_secs() / STEP_S + 1;
        let hash = table.hasher.hash_one(user);
        // The upper bits of the hash distinguish the users of a slot.
        let (slot, mark) = (&table.recent[hash as usize % SLOTS], (hash & !0xff_ffff) | (step & 0xff_ffff));
        if slot.swap(mark, Ordering::Relaxed) != mark {
            let mut users = table.users.lock();
            if users.len() == users.capacity() {
                forget_inactive(&mut users, step);
                // Otherwise a full table would be searched again at the next call.
                let active = users.len();
                users.reserve(active);
            }
            users.insert(user, step);
        }
    }

    /// Counts the users whose last call is no longer ago than five minutes.
    fn count(&self, now: Instant) -> usize {
        let step = now.saturating_duration_since(self.0.started).as_secs() / STEP_S + 1;
        let mut users = self.0.users.lock();
        forget_inactive(&mut users, step);
        users.len()
    }
}

fn forget_inactive(users: &mut HashMap<UserId, u64>, step: u64) {
    users.retain(|_, last| *last + STEPS >= step);
}

impl Collector for ActiveUsers {
    fn desc(&self) -> Vec<&Desc> {
        self.0.gauge.desc()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        self.0.gauge.set(self.count(Instant::now()) as i64);
        self.0.gauge.collect()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn two_hundred_thousand_users_are_counted_and_forgotten() {
        let active = ActiveUsers::new().unwrap();
        let began = active.0.started;
        let users: Vec<UserId> = (0..200_000).map(|_| UserId::generate()).collect();
        for second in [0, 100] {
            users.iter().for_each(|user| active.called(*user, began + Duration::from_secs(second)));
        }
        assert_eq!(active.count(began + Duration::from_secs(200)), 200_000);
        for hour in 1..7 {
            let now = began + Duration::from_secs(hour * 3_600);
            (0..200_000).for_each(|_| active.called(UserId::generate(), now));
            assert_eq!(active.count(now), 200_000);
        }
        // The table makes room for new ones, instead of growing with each of the 1,400,000 that
        // were ever here.
        assert!(active.0.users.lock().capacity() < 1_000_000);
    }

    #[test]
    fn users_are_active_for_five_minutes_after_their_last_call() {
        let active = ActiveUsers::new().unwrap();
        let at = |seconds| active.0.started + Duration::from_secs(seconds);
        let (ann, bob) = (UserId::generate(), UserId::generate());
        for second in 0..60 {
            active.called(ann, at(second));
        }
        active.called(bob, at(200));
        assert_eq!([60, 300, 400, 600].map(|second| active.count(at(second))), [2, 2, 1, 0]);
    }
}
