//! What a follower adds to each response to entries or a heartbeat, as little-endian `u64`s. Older
//! versions know fewer of them, or none.

/// The limits that a follower sets for its leader. `u64::MAX` limits nothing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct FollowerReport {
    /// The free bytes of its disk.
    pub(crate) free: u64,
    /// The bytes of entries after which it asks for a [write stall](crate::write_stall).
    pub(crate) credit: u64,
    /// For how long it votes for no other node now, in milliseconds.
    pub(crate) lease_ms: u64,
}

impl FollowerReport {
    pub(crate) fn encode(self) -> Vec<u8> {
        [self.free, self.credit, self.lease_ms].map(u64::to_le_bytes).concat()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Self {
        let number = |at: usize| bytes.as_chunks().0.get(at).map_or(u64::MAX, |it| u64::from_le_bytes(*it));
        Self { free: number(0), credit: number(1), lease_ms: number(2) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_an_older_version_does_not_report_limits_nothing() {
        let report = FollowerReport { free: 1, credit: 2, lease_ms: 3 };
        assert_eq!(FollowerReport::decode(&report.encode()), report);
        let older = FollowerReport::decode(&1_u64.to_le_bytes());
        assert_eq!(older, FollowerReport { free: 1, credit: u64::MAX, lease_ms: u64::MAX });
    }
}
