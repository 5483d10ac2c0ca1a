//! The disk reserve of a cluster. A node cannot go on without room for its log (ENOSPC), and equal
//! disks fill up together. So the leader refuses writes while a snapshot still fits: only a
//! snapshot lets a node delete its log.

use super::headroom::Headroom;

/// What the application must leave free beside the room for a snapshot, in bytes.
pub(crate) const RESERVE: u64 = 32 << 20;

/// How much room the disk of a cluster node has.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum DiskSpace {
    /// Enough, or an unknown amount.
    #[default]
    Enough,
    /// The log should be compacted early.
    Short,
    /// As the leader, the node refuses writes or is about to.
    NearlyFull,
}

impl DiskSpace {
    /// Compares the bytes that are free with those of the next snapshot, and of the log.
    pub(crate) fn of(free: u64, snapshot: u64, log: u64) -> Self {
        match free.saturating_sub(snapshot) {
            // Above the reserve, because a large value is refused before that is reached.
            spare if spare < RESERVE + RESERVE / 2 => Self::NearlyFull,
            spare if spare < 2 * RESERVE + log => Self::Short,
            _ => Self::Enough,
        }
    }
}

/// The bytes that must stay free after a write. As in a full store, what clients can grow at will
/// stops first, and what makes room stops last.
pub(crate) fn required_free(snapshot: u64, headroom: Headroom, grows: bool) -> u64 {
    match headroom {
        Headroom::None if grows => snapshot + RESERVE,
        Headroom::None | Headroom::Sessions => snapshot + RESERVE / 2,
        Headroom::Requests | Headroom::Users | Headroom::Maintenance => RESERVE / 4,
        // A leader cannot start its server without these.
        Headroom::Administration | Headroom::Unlimited => 0,
    }
}
