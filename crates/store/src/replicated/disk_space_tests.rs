//! A node whose disk has no room left.

use crate::disk::Disk;
use crate::replicated::LogPosition;
use crate::replicated::tests::open;
use crate::state::StoreState;
use crate::testing::MemoryDisk;
use crate::{StoreOptions, snapshot};

#[test]
fn a_failed_write_is_known_although_nobody_waits_for_it() {
    let disk = MemoryDisk::new(1);
    let log = open(&disk).unwrap().log;
    disk.set_capacity(Some(disk.used()));
    log.save_committed(Some(LogPosition { term: 1, index: 0 }));
    log.write_committed();
    assert!(log.failure().is_some_and(|text| text.contains("is full")), "{:?}", log.failure());
}

#[test]
fn a_snapshot_without_room_for_its_manifest_is_deleted() {
    let directory = StoreOptions::default().data_dir;
    for room in (0..2_000).step_by(20) {
        let disk = MemoryDisk::new(1);
        let (replica, mut state) = (open(&disk).unwrap().replica, StoreState::default());
        state.finish(7, 100);
        replica.replace_state(1, state, LogPosition { term: 1, index: 7 }, Default::default());
        disk.set_capacity(Some(disk.used() + room));
        let is_saved = replica.begin_snapshot().unwrap().run().is_ok();
        let exists = disk.list(&directory).unwrap().contains(&snapshot::path(&directory, 7));
        assert_eq!(exists, is_saved, "with {room} bytes");
    }
}
