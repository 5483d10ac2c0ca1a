//! The replicated log on a disk that loses power.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;

use super::*;
use crate::disk::Disk;
use crate::state::StoreState;
use crate::testing::MemoryDisk;
use crate::{Command, OpenError, StoreDeps, StoreEntry, StoreError, Value, snapshot};
use base::Random;

pub(super) fn open(disk: &MemoryDisk) -> Result<ReplicaStart, OpenError> {
    let deps = StoreDeps { disk: Arc::new(disk.clone()), ..StoreDeps::default() };
    let options = StoreOptions { segment_bytes: base::ByteSize::kib(4), ..StoreOptions::default() };
    open_replica(&options, deps, FlushMode::Caller)
}

fn entry(term: u64, index: u64) -> LogEntry {
    let payload = match index % 5 {
        0 => LogPayload::Blank,
        1 => LogPayload::Members(serde_json::json!({ "voters": [[index]] })),
        // Like all lines, those of records end with a line feed.
        _ => LogPayload::Records(Bytes::from("x".repeat(index as usize * 7 % 300) + "\n")),
    };
    LogEntry { at: LogPosition { term, index }, payload }
}

/// A log with a simple model beside it.
#[derive(Default)]
struct Model {
    entries: Vec<LogEntry>,
    vote: Option<Vote>,
}

impl Model {
    fn step(&mut self, log: &ReplicatedLog, random: &mut Random) {
        let (next, done) = (self.entries.len() as u64, |result: std::io::Result<()>| drop(result));
        let term = self.vote.map_or(0, |vote| vote.term);
        match random.next_u64() % 10 {
            0 => {
                let vote = Vote { term: term + 1, node: random.next_u64() >> 11, committed: false };
                self.vote = Some(vote);
                log.save_vote(vote, Box::new(done));
            }
            1 if next > 0 => {
                let from = next - random.next_u64() % next.min(4);
                self.entries.truncate(from as usize);
                log.truncate(from, Box::new(done));
            }
            _ => {
                let more: Vec<_> =
                    (next..next + random.next_u64() % 4).map(|index| entry(term, index)).collect();
                self.entries.extend(more.clone());
                log.append(more, Box::new(done));
            }
        }
    }
}

#[test]
fn what_was_flushed_survives_a_power_failure() {
    for seed in 0..300 {
        let (mut disk, mut random) = (MemoryDisk::new(seed), Random::seeded(seed));
        let mut model = Model::default();
        for _ in 0..6 {
            let start = open(&disk).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
            assert_eq!(start.log.read(0..u64::MAX, usize::MAX), model.entries, "seed {seed}");
            assert_eq!(start.log.vote(), model.vote, "seed {seed}");
            (0..random.next_u64() % 40).for_each(|_| model.step(&start.log, &mut random));
            // A truncation is flushed with what comes next.
            let last = entry(model.vote.map_or(0, |vote| vote.term), model.entries.len() as u64);
            model.entries.push(last.clone());
            start.log.append(vec![last], Box::new(|flushed| flushed.unwrap()));
            // Not flushed: it may be there or not.
            start.log.save_committed(Some(LogPosition { term: 0, index: 0 }));
            disk = disk.after_power_cut();
        }
    }
}

#[test]
fn purged_entries_leave_the_disk_and_the_rest_stays() {
    let disk = MemoryDisk::new(1);
    let start = open(&disk).unwrap();
    for index in 0..200 {
        start.log.append(vec![entry(1, index)], Box::new(|flushed| flushed.unwrap()));
    }
    let files = |disk: &MemoryDisk| disk.list(Path::new("data")).unwrap().len();
    let before = files(&disk);
    start.log.purge(LogPosition { term: 1, index: 150 });
    assert!(files(&disk) < before, "{before} files");
    // A snapshot of another node goes further than the log.
    drop(start);
    let start = open(&disk).unwrap();
    assert_eq!(start.log.read(151..u64::MAX, usize::MAX).len(), 49);
    start.log.purge(LogPosition { term: 3, index: 900 });
    start.log.append(vec![entry(3, 901)], Box::new(|flushed| flushed.unwrap()));
    drop(start);
    let log = open(&disk).unwrap().log;
    let end = LogState {
        purged: Some(LogPosition { term: 3, index: 900 }),
        last: Some(LogPosition { term: 3, index: 901 }),
    };
    assert_eq!(log.state(), end);
}

#[test]
fn damage_before_the_end_is_named_and_not_skipped() {
    let disk = MemoryDisk::new(1);
    let start = open(&disk).unwrap();
    start.log.append((0..9).map(|index| entry(1, index)).collect(), Box::new(drop));
    drop(start);
    let path = segments::path(Path::new("data"), 0);
    let mut bytes = disk.bytes(&path).unwrap();
    let place = bytes.len() / 2;
    bytes[place] ^= 1;
    // Also if the last write is incomplete besides.
    for cut in [0, 3] {
        disk.put(&path, bytes[..bytes.len() - cut].to_vec());
        match open(&disk) {
            Err(OpenError::ReplicaDamaged { offset, .. }) => assert!(offset <= place as u64),
            Err(other) => panic!("{other}"),
            Ok(_) => panic!("the damage was not noticed"),
        }
    }
}

#[test]
fn an_incomplete_write_is_dropped_wherever_it_ends() {
    let disk = MemoryDisk::new(1);
    let start = open(&disk).unwrap();
    start.log.append(vec![entry(1, 0)], Box::new(drop));
    let path = segments::path(Path::new("data"), 0);
    let complete = disk.bytes(&path).unwrap().len();
    // Each record of an entry is a complete line.
    let records = LogPayload::Records(Bytes::from("one\ntwo\nthree\n"));
    let two = LogEntry { at: LogPosition { term: 1, index: 1 }, payload: records };
    start.log.append(vec![two], Box::new(drop));
    drop(start);
    let bytes = disk.bytes(&path).unwrap();
    for end in complete..bytes.len() {
        disk.put(&path, bytes[..end].to_vec());
        let last = open(&disk).unwrap_or_else(|error| panic!("cut at {end}: {error}")).log.state().last;
        assert_eq!(last, Some(LogPosition { term: 1, index: 0 }), "cut at {end}");
    }
}

#[test]
fn entries_of_another_node_are_read_back_or_refused() {
    let entries: Vec<_> = (0..12).map(|index| entry(4, index)).collect();
    let mut bytes = Vec::new();
    encode_entries(&entries, &mut bytes);
    assert_eq!(decode_entries(Bytes::from(bytes.clone())).unwrap(), entries);
    for end in 1..bytes.len() {
        let cut = decode_entries(Bytes::copy_from_slice(&bytes[..end]));
        assert!(cut.is_err() || cut.unwrap().len() < entries.len(), "cut at {end}");
    }
}

#[test]
fn a_snapshot_that_took_long_does_not_replace_a_newer_one() {
    let disk = MemoryDisk::new(1);
    let replica = open(&disk).unwrap().replica;
    let apply =
        |index| replica.apply(&[LogEntry { at: LogPosition { term: 1, index }, payload: LogPayload::Blank }]);
    apply(1).unwrap();
    let slow = replica.begin_snapshot().unwrap();
    apply(2).unwrap();
    replica.begin_snapshot().unwrap().run().unwrap();
    slow.run().unwrap();
    assert_eq!(replica.snapshot_file().unwrap().meta.at.index, 2);
    drop(replica);
    assert_eq!(open(&disk).unwrap().replica.applied().0.unwrap().index, 2);
}

#[tokio::test]
async fn a_request_waits_for_the_cluster_and_learns_what_became_of_it() {
    let start = open(&MemoryDisk::new(1)).unwrap();
    let (replica, store) = (start.replica.clone(), start.replica.store());
    let run = |key: &'static str| {
        let store = store.clone();
        let command = Command::set(key.as_bytes(), Value::bytes(&b"value"[..]));
        tokio::spawn(async move { store.run(command).await })
    };
    let proposal = async || match replica.next_events(u64::MAX).await.pop() {
        Some(ReplicaEvent::Propose(proposal)) => LogPayload::Records(proposal.records),
        other => panic!("{other:?}"),
    };
    let apply = |term, index, payload| {
        replica.apply(&[LogEntry { at: LogPosition { term, index }, payload }]).unwrap();
    };
    let refused = run("a");
    tokio::select! {
        refused = refused => assert_eq!(refused.unwrap().err(), Some(StoreError::NotLeader { leader: None })),
        event = replica.next_events(u64::MAX) => panic!("{event:?}"),
    }
    replica.set_leader(Some(1), None);
    apply(1, 1, LogPayload::Blank);
    let committed = run("b");
    let first = proposal().await;
    let lost = run("c");
    proposal().await;
    assert!(store.view().is_empty() && !committed.is_finished(), "nothing is committed yet");
    apply(1, 2, first);
    assert!(committed.await.unwrap().unwrap().is_ok());
    assert_eq!(store.view().len(), 1);
    // What the log of the next leader does not have, has not happened.
    apply(2, 3, LogPayload::Blank);
    assert_eq!(lost.await.unwrap().err(), Some(StoreError::NotLeader { leader: None }));
    assert_eq!(store.view().len(), 1);
}

#[tokio::test]
async fn a_handle_of_an_earlier_tenure_cannot_write() {
    let replica = open(&MemoryDisk::new(1)).unwrap().replica;
    let lead = |term: u64| {
        replica.set_leader(Some(term), None);
        let blank = LogEntry { at: LogPosition { term, index: term }, payload: LogPayload::Blank };
        replica.apply(&[blank]).unwrap();
        replica.store_of(replica.tenure().unwrap())
    };
    let (earlier, current) = (lead(1), lead(3));
    let write = async |store: &Store| {
        tokio::select! {
            refused = store.run(Command::set(*b"key", Value::bytes(*b"value"))) => refused.map(|_| 0),
            proposed = replica.next_events(u64::MAX) => Ok(proposed.len()),
        }
    };
    assert_eq!(write(&earlier).await, Err(StoreError::NotLeader { leader: None }));
    assert_eq!(write(&current).await, Ok(1), "it is proposed");
}

/// Installs a version of the time 100 with these keys, which expire at `expires_at`.
fn install(replica: &Replica, keys: &[&str], expires_at: u64) {
    let mut state = StoreState::default();
    for key in keys {
        state.put(key.as_bytes(), StoreEntry { value: Value::bytes(*b"value"), version: 1, expires_at });
    }
    state.finish(1, 100);
    replica.replace_state(1, state, LogPosition { term: 1, index: 1 }, Default::default());
}

#[test]
fn an_installed_snapshot_makes_scans_step_back_and_frees_the_version_before() {
    let replica = open(&MemoryDisk::new(1)).unwrap().replica;
    install(&replica, &["a", "b", "c"], 0);
    install(&replica, &["c"], 0);
    assert!(replica.store().view().deleted() >= 2);
    assert!(replica.0.state.lock().engine.state.raw(b"c").is_some());
}

#[test]
fn a_snapshot_has_the_expired_keys_that_other_nodes_have_yet_to_delete() {
    let disk = MemoryDisk::new(1);
    let replica = open(&disk).unwrap().replica;
    install(&replica, &["a"], 50);
    replica.begin_snapshot().unwrap().run().unwrap();
    drop(replica);
    let view = open(&disk).unwrap().replica.store().view();
    assert_eq!((view.count(b""), view.len()), (1, 0));
}

#[test]
fn a_start_deletes_the_snapshots_that_a_power_failure_has_orphaned() {
    let directory = StoreOptions::default().data_dir;
    for seed in 0..200 {
        let disk = MemoryDisk::new(seed);
        let replica = open(&disk).unwrap().replica;
        disk.put(&snapshot::path(&directory, 1), b"from before the cluster".to_vec());
        replica.0.manifest.lock().imported = Some(1);
        let save = |index| {
            let mut state = StoreState::default();
            state.finish(index, 100);
            replica.replace_state(1, state, LogPosition { term: 1, index }, Default::default());
            replica.begin_snapshot().unwrap().run()
        };
        save(2).unwrap();
        disk.cut_power_after(seed % 20);
        let _ = save(3);
        let disk = disk.after_power_cut();
        let in_force = open(&disk).unwrap().replica.store().view().revision();
        let files = disk.list(&directory).unwrap();
        let left = Vec::from_iter(files.iter().filter_map(|path| snapshot::revision_of(path)));
        assert_eq!(left, [1, in_force], "seed {seed}");
    }
}

#[test]
fn a_start_completes_a_recovery_that_was_interrupted() {
    let disk = MemoryDisk::new(1);
    let start = open(&disk).unwrap();
    start.log.append(vec![entry(1, 0)], Box::new(drop));
    drop(start);
    let (next, directory) = (ReplicaManifest::new(), StoreOptions::default().data_dir);
    next.write_to(&disk, &directory.join("manifest-after-recovery.json")).unwrap();
    assert_eq!(open(&disk).unwrap().log.state().last, None);
    assert_eq!(ReplicaManifest::read(&disk, &directory).unwrap().unwrap().node, next.node);
}

#[tokio::test]
async fn the_directory_stays_locked_while_the_log_is_being_written() {
    let disk = MemoryDisk::new(1);
    let deps = StoreDeps { disk: Arc::new(disk.clone()), ..StoreDeps::default() };
    let start = open_replica(&StoreOptions::default(), deps, FlushMode::Thread).unwrap();
    let (unlocked, (resume, stalled)) = (start.replica.unlocked(), std::sync::mpsc::channel());
    start.log.append(vec![entry(1, 0)], Box::new(move |_| stalled.recv().unwrap()));
    start.log.append(vec![entry(1, 1)], Box::new(drop));
    drop(start);
    assert!(matches!(open(&disk), Err(OpenError::Locked(_))));
    resume.send(()).unwrap();
    unlocked.cancelled().await;
    assert_eq!(open(&disk).unwrap().log.state().last, Some(entry(1, 1).at));
}
