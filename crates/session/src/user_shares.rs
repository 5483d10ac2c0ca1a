//! Guaranteed shares of a limit that all users have in common, so that one of them cannot starve
//! the others (a noisy neighbour).

use std::collections::HashMap;

use parking_lot::Mutex;

/// Each user is guaranteed this fraction of a limit, whatever others use.
const SHARE_DIVISOR: usize = 128;

/// All guarantees together are at most this fraction of a limit, and can exceed it by as much.
const GUARANTEES_DIVISOR: usize = 4;

/// A keyed hash of a user. All anonymous clients have the same.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct UserKey(pub(crate) u64);

/// How much of a limit each user takes.
#[derive(Debug)]
pub(crate) struct UserShares {
    limit: usize,
    usage: Mutex<Usage>,
}

#[derive(Debug, Default)]
struct Usage {
    by_user: HashMap<UserKey, usize>,
    total: usize,
    /// The part of the total that is within the shares of its users.
    guaranteed: usize,
}

impl UserShares {
    pub(crate) fn new(limit: usize) -> Self {
        Self { limit, usage: Mutex::default() }
    }

    /// Replaces an amount that was counted for a user.
    pub(crate) fn change(&self, user: UserKey, before: usize, after: usize) {
        if before == after {
            return;
        }
        let (usage, share) = (&mut *self.usage.lock(), self.limit / SHARE_DIVISOR);
        let used = usage.by_user.entry(user).or_default();
        let (old, new) = (*used, *used - before + after);
        *used = new;
        if new == 0 {
            usage.by_user.remove(&user);
        }
        usage.total = usage.total - before + after;
        usage.guaranteed = usage.guaranteed - old.min(share) + new.min(share);
    }

    /// Whether a user may take so much more: within the limit, or within its guaranteed share.
    pub(crate) fn admits(&self, user: UserKey, more: usize) -> bool {
        let usage = self.usage.lock();
        let used = || usage.by_user.get(&user).copied().unwrap_or(0);
        usage.total + more <= self.limit
            || (used() + more <= self.limit / SHARE_DIVISOR
                && usage.guaranteed + more <= self.limit / GUARANTEES_DIVISOR)
    }

    /// What all users take together.
    pub(crate) fn total(&self) -> usize {
        self.usage.lock().total
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn guarantees_exceed_the_limit_by_at_most_a_quarter() {
        let shares = UserShares::new(1_280);
        shares.change(UserKey(0), 0, 1_280);
        assert!(!shares.admits(UserKey(0), 1) && !shares.admits(UserKey(1), 11));
        let admitted = (1..100).take_while(|user| shares.admits(UserKey(*user), 10));
        assert_eq!(admitted.map(|user| shares.change(UserKey(user), 0, 10)).count(), 31);
        shares.change(UserKey(1), 10, 0);
        assert!(shares.admits(UserKey(99), 10));
        assert_eq!(shares.total(), 1_580);
    }
}
