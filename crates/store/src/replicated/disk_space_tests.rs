//! A node whose disk has no room left.

use crate::disk::Disk;
use crate::replicated::tests::open;
use crate::replicated::{LogPosition, Replica};
use crate::state::StoreState;
use crate::testing::MemoryDisk;
use crate::{StoreOptions, snapshot};

fn replica_at_revision_7(disk: &MemoryDisk) -> Replica {
    let (replica, mut state) = (open(disk).unwrap().replica, StoreState::default());
    state.finish(7, 100);
    replica.replace_state(1, state, LogPosition { term: 1, index: 7 }, Default::default());
    replica
}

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
        let replica = replica_at_revision_7(&disk);
        disk.set_capacity(Some(disk.used() + room));
        let is_saved = replica.begin_snapshot().unwrap().run().is_ok();
        let exists = disk.list(&directory).unwrap().contains(&snapshot::path(&directory, 7));
        assert_eq!(exists, is_saved, "with {room} bytes");
    }
}

#[test]
fn a_snapshot_does_not_take_the_room_of_one_that_is_being_received() {
    let disk = MemoryDisk::new(1);
    let replica = replica_at_revision_7(&disk);
    let save = || replica.begin_snapshot().unwrap().run();
    let meta = save().unwrap().meta;
    let mut writer = replica.receive_snapshot(meta, 1_000_000).unwrap();
    writer.write(&vec![0; 400_000]).unwrap();
    disk.set_capacity(Some(disk.used() + 610_000));
    disk.report_free_bytes();
    assert_eq!(save().err().map(|error| error.kind()), Some(std::io::ErrorKind::StorageFull));
    assert!(!replica.snapshot_fits_again());
    drop(writer);
    assert!(replica.snapshot_fits_again());
    save().unwrap();
}
