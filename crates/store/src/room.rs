//! How much more data a store can take: by its limit, and by its disk.

use std::sync::atomic::Ordering;

use super::Store;
use super::disk_space::DiskWrite;
use super::headroom::Headroom;
use super::limits::StoreLimits;
use super::snapshot;

impl Store {
    /// Estimates by how many bytes the keys with this `headroom` can still grow. It uses the last
    /// measurement of the disk, and does not block.
    pub fn room_with(&self, headroom: Headroom) -> usize {
        let (shared, view) = (&self.0.shared, self.view());
        let below_limit = StoreLimits::of(self.options()).room(&view, headroom);
        let with_reserve = shared.disk_space.lock().free;
        let on_disk = match with_reserve {
            // Data takes room in the log, and in the next snapshot.
            Some(free) => {
                let write = DiskWrite { bytes: 0, grows: true };
                free.saturating_sub(write.required_free(snapshot::size_of(&view.into_state()), headroom)) / 2
            }
            // The same on a disk without a reserve: a third is left for other data.
            None => shared.disk_free.load(Ordering::Relaxed) / 3,
        };
        below_limit.min(usize::try_from(on_disk).unwrap_or(usize::MAX))
    }
}
