//! Writes that the threads of their clients run themselves are as good as those of the writer
//! thread.

use std::sync::Arc;
use std::sync::mpsc::channel;
use std::thread;
use std::time::{Duration, Instant};

use futures_util::FutureExt;
use futures_util::future::join_all;
use helios::base::{ByteSize, DurationOption};
use helios::store::{
    Command, CommandOutcome, ReadOp, Store, StoreDeps, StoreError, StoreOptions, StoreWork, SyncMode, Value,
    WorkResult,
};
use helios::testing::MemoryDisk;

fn open(disk: &MemoryDisk, sync_mode: SyncMode) -> Store {
    let options = StoreOptions {
        data_dir: "/store".into(),
        sync_mode,
        sync_interval: DurationOption::millis(10),
        segment_bytes: ByteSize::kib(64),
        ..StoreOptions::default()
    };
    Store::open(&options, StoreDeps { disk: Arc::new(disk.clone()), ..StoreDeps::default() }).unwrap()
}

fn block_on<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap().block_on(work)
}

fn set(key: &str) -> Vec<StoreWork> {
    vec![StoreWork::One(Command::set(key.as_bytes(), Value::bytes(key.as_bytes())))]
}

fn until(what: &str, holds: impl Fn() -> bool) {
    let begin = Instant::now();
    while !holds() {
        assert!(begin.elapsed() < Duration::from_secs(20), "never: {what}");
        thread::yield_now();
    }
}

/// Whether a write, with a read behind it, has run on this thread.
fn runs_here(store: &Store) -> bool {
    let (ran, on) = channel();
    let read = ReadOp::new(move |_| ran.send(thread::current().id()).map(|()| Vec::new()).unwrap());
    let mut work = set("key");
    work.push(StoreWork::One(Command::Read(read)));
    block_on(store.run_combined(work)).unwrap();
    on.recv().unwrap() == thread::current().id()
}

#[test]
fn a_caller_writes_by_itself_unless_it_would_wait_for_a_flush() {
    let store = open(&MemoryDisk::new(1), SyncMode::None);
    until("the writer thread is idle", || runs_here(&store));
    let flushing = open(&MemoryDisk::new(1), SyncMode::Every);
    assert!((0..100).all(|_| !runs_here(&flushing)));
}

#[test]
fn threads_that_combine_and_the_writer_thread_run_each_request_once() {
    for sync_mode in [SyncMode::None, SyncMode::Interval, SyncMode::Every] {
        let disk = MemoryDisk::new(2);
        let store = open(&disk, sync_mode);
        let add =
            || vec![StoreWork::One(Command::Increment { key: b"count"[..].into(), by: 1, json: false })];
        let client = async |combined: bool| {
            let mut counts = Vec::new();
            for _ in 0..200 {
                let done =
                    if combined { store.run_combined(add()).await } else { store.run_all(add()).await };
                let Some(WorkResult::One(Ok(CommandOutcome::Number(count)))) = done.unwrap().pop() else {
                    panic!("no number")
                };
                counts.push(count);
            }
            counts
        };
        let mut counts: Vec<i64> = thread::scope(|scope| {
            let clients =
                |combined| scope.spawn(move || block_on(join_all((0..5).map(|_| client(combined)))));
            [true, true, true, false]
                .map(clients)
                .into_iter()
                .flat_map(|it| it.join().unwrap().concat())
                .collect()
        });
        counts.sort_unstable();
        assert!(counts.into_iter().eq(1..=4_000), "{sync_mode:?}");
        drop(store);
        assert_eq!(open(&disk, sync_mode).view().value(b"count").unwrap().as_bytes(), b"4000");
    }
}

#[test]
fn the_writer_thread_flushes_what_a_caller_has_written() {
    let disk = MemoryDisk::new(3);
    let store = open(&disk, SyncMode::Interval);
    let flushes = || store.atlas_metrics().fsync_duration.get_sample_count();
    let began = Instant::now();
    for _ in 0..20 {
        let before = flushes();
        block_on(store.run_combined(set("key"))).unwrap();
        until("it is flushed", || flushes() > before);
    }
    assert!(began.elapsed() < Duration::from_secs(10), "by the interval, not at its next maintenance");
}

#[test]
fn the_request_of_a_cancelled_caller_wakes_the_writer_thread() {
    let store = open(&MemoryDisk::new(4), SyncMode::None);
    let began = Instant::now();
    for key in (0..20).map(|number| number.to_string()) {
        assert!(block_on(async { store.run_combined(set(&key)).now_or_never() }).is_none());
        until("it is written", || store.view().value(key.as_bytes()).is_some());
    }
    assert!(began.elapsed() < Duration::from_secs(10), "at once, not at its next maintenance");
}

#[test]
fn a_full_disk_refuses_a_combined_write() {
    let disk = MemoryDisk::new(5);
    let store = open(&disk, SyncMode::None);
    until("the writer thread is idle", || runs_here(&store));
    disk.set_capacity(Some(disk.used()));
    assert!(matches!(block_on(store.run_combined(set("lost"))), Err(StoreError::DiskFull(_))));
    assert!(store.view().value(b"lost").is_none());
}
