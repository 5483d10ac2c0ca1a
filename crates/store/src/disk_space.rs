//! The disk reserve. Without room for the log (ENOSPC), not even a deletion can be written, and
//! only a snapshot lets a store delete its log. So writes are refused while a snapshot still fits.
//! Equal disks fill up together, so on a cluster it must fit on a majority.

use super::headroom::Headroom;

/// What the application must leave free beside the room for a snapshot, in bytes.
pub(crate) const RESERVE: u64 = 32 << 20;

/// With less room beside a snapshot, a disk is nearly full. It is more than the reserve, because a
/// large value is refused before that is reached.
pub(crate) const NEARLY_FULL_BYTES: u64 = RESERVE + RESERVE / 2;

/// The room beside a snapshot below which writes wait for it, in bytes. Clients can grow nothing
/// there.
pub const STALL_BYTES: u64 = RESERVE * 3 / 8;

/// On a disk that is short of space: the bytes of the log that make a snapshot worthwhile.
pub const RECLAIMABLE_MIN: u64 = 8 << 20;

/// The largest write that counts as small, in bytes: the record of a login, for example.
const SMALL_BYTES: usize = 4 << 10;

/// How much room the disk of a store has.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum DiskSpace {
    /// Enough, or an unknown amount.
    #[default]
    Enough,
    /// The log should be compacted early.
    Short,
    /// Writes are refused or about to be; on a cluster, while this node leads.
    NearlyFull,
}

impl DiskSpace {
    /// Compares the bytes that are free with those of the next snapshot, and of the log.
    pub(crate) fn of(free: u64, snapshot: u64, log: u64) -> Self {
        match free.saturating_sub(snapshot) {
            spare if spare < NEARLY_FULL_BYTES => Self::NearlyFull,
            spare if spare < 2 * RESERVE + log => Self::Short,
            _ => Self::Enough,
        }
    }
}

/// The disks that matter for the writes of a store.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct DiskMeasurement {
    pub(crate) own: DiskSpace,
    /// The disk of the fullest follower that the leader needs for a majority.
    pub(crate) quorum: DiskSpace,
    /// The free bytes of the fuller disk, less the writes since they were measured; `None` if there
    /// is no reserve.
    pub(crate) free: Option<u64>,
}

/// A write, as far as it matters for the disk.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DiskWrite {
    /// The length of its key and its value.
    pub(crate) bytes: usize,
    /// Whether the store is larger after it.
    pub(crate) grows: bool,
}

impl DiskWrite {
    /// The bytes that must stay free after it. As in a full store, what clients can grow at will
    /// stops first, and what makes room stops last. Nothing that a user can grow may take a
    /// snapshot's room.
    pub(crate) fn required_free(self, snapshot: u64, headroom: Headroom) -> u64 {
        match headroom {
            Headroom::None if self.grows => snapshot + RESERVE,
            Headroom::None | Headroom::Sessions => snapshot + RESERVE / 2,
            Headroom::Requests => snapshot + RESERVE * 7 / 16,
            Headroom::Users | Headroom::Maintenance if self.bytes <= SMALL_BYTES && !self.grows => {
                RESERVE / 4
            }
            Headroom::Users | Headroom::Maintenance => snapshot + RESERVE * 3 / 8,
            // A leader cannot start its server without these.
            Headroom::Administration | Headroom::Unlimited => 0,
        }
    }
}
