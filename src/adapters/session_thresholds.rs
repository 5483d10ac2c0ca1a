//! The rules of the storage quota of sessions: dynamic thresholds, which are shares of what the
//! sessions hold and what is still free (`room`), so they need no tuning. Large sessions stop
//! growing first, then new ones are refused, and small ones stop last: their clients can still log
//! in.

/// The sessions of a user may have so many bytes, whatever the share of that user is.
const GUARANTEED_BYTES: usize = 1 << 20;

/// The largest small session: a record, and a dozen requests or subscriptions.
const SMALL_BYTES: usize = 8 << 10;

/// The quotas of one user and of all users, in quarters.
const OWNER_QUARTERS: u128 = 2;
const TOTAL_QUARTERS: u128 = 3;

/// How many eighths of a quota may be used by large, new and small sessions.
const LARGE: u128 = 6;
const NEW: u128 = 7;
const SMALL: u128 = 8;

/// The hard limit of all sessions, in 32nds. Without it, many accounts could fill the store with
/// [`GUARANTEED_BYTES`] each.
const CEILING: u128 = 30;

/// The bytes of a session, of all sessions of its user, and of all sessions.
#[derive(Clone, Copy, Debug)]
pub(super) struct UsedBytes {
    pub(super) session: usize,
    pub(super) owner: usize,
    pub(super) total: usize,
}

impl UsedBytes {
    /// Whether the session may grow by so many bytes.
    pub(super) fn may_grow(self, bytes: usize, room: usize) -> bool {
        self.is_within(bytes, room, if self.session + bytes > SMALL_BYTES { LARGE } else { SMALL })
    }

    /// Whether a new session may be stored with so many bytes.
    pub(super) fn may_begin(self, bytes: usize, room: usize) -> bool {
        self.is_within(bytes, room, if bytes > SMALL_BYTES { LARGE } else { NEW })
    }

    /// Whether all sessions stay below the hard limit with so many more bytes.
    pub(super) fn is_below_ceiling(self, bytes: usize, room: usize) -> bool {
        self.total + bytes <= GUARANTEED_BYTES || has_share(self.total, bytes, room, CEILING)
    }

    fn is_within(self, bytes: usize, room: usize, eighths: u128) -> bool {
        let is_guaranteed = self.owner + bytes <= GUARANTEED_BYTES && self.is_below_ceiling(bytes, room);
        let has_quota = |used, quarters| has_share(used, bytes, room, quarters * eighths);
        is_guaranteed || (has_quota(self.owner, OWNER_QUARTERS) && has_quota(self.total, TOTAL_QUARTERS))
    }
}

/// Whether `used` stays within so many 32nds of itself and the room, if it grows by `bytes`.
fn has_share(used: usize, bytes: usize, room: usize, share: u128) -> bool {
    (used as u128 + bytes as u128) * 32 <= (used as u128 + room as u128) * share
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    #[test]
    fn each_kind_of_growth_stops_at_its_share_of_320_mib() {
        // The total at which `allows` fails first, if one user has all of it or each has none.
        let stops_at = |is_one_user: bool, allows: fn(UsedBytes, usize, usize) -> bool, bytes| {
            (0..=320).find(|mib| {
                let used = UsedBytes {
                    session: 0,
                    owner: if is_one_user { mib * MIB } else { 0 },
                    total: mib * MIB,
                };
                !allows(used, bytes, (320 - mib) * MIB)
            })
        };
        assert_eq!(stops_at(true, UsedBytes::may_grow, 10_000), Some(120));
        assert_eq!(stops_at(true, UsedBytes::may_begin, 100), Some(140));
        assert_eq!(stops_at(true, UsedBytes::may_grow, 100), Some(160));
        assert_eq!(stops_at(false, UsedBytes::may_grow, 2 * MIB), Some(179));
        assert_eq!(stops_at(false, UsedBytes::may_grow, 10_000), Some(300));
    }
}
