//! The queue at its limits: a full store, and the share of an owner.

use std::time::Duration;

use serde_json::json;
use serde_json::value::RawValue;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::super::*;
use super::schedules::set_schedule;
use base::{ByteSize, Clock};
use store::testing::MemoryDisk;
use store::{CommandError, StoreDeps, StoreOptions};

pub(super) fn queue_in(data_bytes_max: ByteSize) -> JobQueue {
    queue_with(data_bytes_max, &QueueOptions::default())
}

pub(super) fn queue_with(data_bytes_max: ByteSize, queue: &QueueOptions) -> JobQueue {
    let options = StoreOptions { data_dir: "/store".into(), data_bytes_max, ..StoreOptions::default() };
    let (disk, clock) = (Arc::new(MemoryDisk::new(1)), Clock::manual(1_000_000));
    let deps = StoreDeps { disk, clock, ..StoreDeps::default() };
    JobQueue::new(&Store::open(&options, deps).unwrap(), queue, Random::seeded(1))
}

pub(super) fn job_of(subject: &str) -> NewJob {
    let owner = Some(JobOwner { subject: Some(subject.to_owned()), ..JobOwner::default() });
    NewJob { owner, ..NewJob::new("a".parse().unwrap(), RawValue::NULL.to_owned()) }
}

#[tokio::test]
async fn jobs_that_have_filled_the_store_still_run() {
    let queue = queue_in(ByteSize(100_000));
    let last = queue.enqueue_each(vec![job_of("ann"); 1_000]).await.pop().unwrap();
    assert!(matches!(last, Err(QueueError::Refused(CommandError::Quota { .. }))), "{last:?}");
    let worker = WorkerRegistration { worker: "w".into(), concurrency: 10, ..Default::default() };
    let leases = queue.lease(worker, Duration::ZERO).await.unwrap();
    assert_eq!(leases.len(), 10);
    for Lease { job, token, .. } in leases {
        queue.ack(Ack { id: job.id, token, result: None, effects: Vec::new() }).await.unwrap();
    }
    assert!(queue.enqueue(job_of("ann")).await.is_err());
}

pub(super) async fn until(holds: impl Fn() -> bool) {
    let wait = async {
        while !holds() {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(20), wait).await.unwrap();
}

#[tokio::test]
async fn a_job_whose_effects_do_not_fit_is_retried() {
    let queue = queue_in(ByteSize(100_000));
    let id = queue.enqueue(job_of("ann")).await.unwrap().id;
    let options =
        WorkerOptions { worker: "w".into(), types: Vec::new(), concurrency: 1, grace: Duration::ZERO };
    let handler = |_| async {
        Ok(JobReply { result: None, effects: vec![Command::set(*b"a", Value::bytes(vec![0; 100_000]))] })
    };
    tokio::spawn(queue.clone().run_maintenance());
    tokio::spawn(run_worker(queue.clone(), options, CancellationToken::new(), handler));
    until(|| queue.job(id).is_ok_and(|job| job.attempts > 0 && job.status != Status::InProgress)).await;
    assert_eq!(queue.job(id).unwrap().status, Status::Pending);
}

#[tokio::test]
async fn a_schedule_whose_job_does_not_fit_does_not_keep_old_jobs() {
    let queue = queue_with(ByteSize(100_000), &QueueOptions { retention_max: 1, ..QueueOptions::default() });
    set_schedule(&queue, "s", json!({ "payload": "x".repeat(60_000) })).await;
    queue.enqueue_each(vec![job_of("ann"); 3]).await;
    let worker = WorkerRegistration { worker: "w".into(), concurrency: 3, ..Default::default() };
    for Lease { job, token, .. } in queue.lease(worker, Duration::ZERO).await.unwrap() {
        queue.ack(Ack { id: job.id, token, result: None, effects: Vec::new() }).await.unwrap();
    }
    assert_eq!(queue.totals().done, 3);
    queue.store().clock().advance_ms(60_000);
    tokio::spawn(queue.clone().run_maintenance());
    until(|| queue.totals().done == 1).await;
}

#[tokio::test]
async fn counters_that_are_too_high_are_corrected() {
    let queue = queue_in(ByteSize::mib(1));
    let delayed = NewJob { delay_ms: Some(60_000), ..job_of("ann") };
    queue.enqueue_each(vec![job_of("ann"), delayed, job_of("bob")]).await;
    for subject in ["ann", "cat"] {
        let too_high = Command::set(keys::share(subject).as_bytes(), Value::json(*b"7"));
        queue.store().run(too_high).await.unwrap().unwrap();
    }
    queue.recount_shares().await;
    let view = queue.store().view();
    assert_eq!(["ann", "bob", "cat"].map(|subject| shares::waiting_of(&view, subject)), [2, 1, 0]);
}

#[tokio::test]
async fn a_worker_starts_and_reports_its_job_once_the_disk_has_room_again() {
    let (disk, options) =
        (MemoryDisk::new(1), StoreOptions { data_dir: "/store".into(), ..Default::default() });
    let deps =
        StoreDeps { disk: Arc::new(disk.clone()), clock: Clock::manual(1_000_000), ..StoreDeps::default() };
    let queue =
        JobQueue::new(&Store::open(&options, deps).unwrap(), &QueueOptions::default(), Random::seeded(1));
    let id = queue.enqueue(job_of("ann")).await.unwrap().id;
    disk.set_capacity(Some(disk.used()));
    queue.enqueue(job_of("bob")).await.unwrap_err();
    let (of_handler, has_run) = (disk.clone(), Arc::new(Notify::new()));
    let ran = Arc::clone(&has_run);
    let handler = move |_| {
        of_handler.set_capacity(Some(of_handler.used()));
        ran.notify_one();
        async { Ok(JobReply { result: None, effects: vec![Command::set(*b"a", Value::json(*b"1"))] }) }
    };
    let options =
        WorkerOptions { worker: "w".into(), types: Vec::new(), concurrency: 1, grace: Duration::ZERO };
    let mut worker = Box::pin(run_worker(queue.clone(), options, CancellationToken::new(), handler));
    assert!(tokio::time::timeout(Duration::from_millis(100), &mut worker).await.is_err());
    tokio::spawn(worker);
    tokio::spawn(queue.clone().run_maintenance());
    disk.set_capacity(None);
    tokio::time::timeout(Duration::from_secs(20), has_run.notified()).await.unwrap();
    until(|| matches!(queue.store().health(), store::Health::Full(_))).await;
    disk.set_capacity(None);
    until(|| queue.store().view().value(b"a").is_some()).await;
    assert_eq!(queue.job(id).unwrap().attempts, 1);
}

#[tokio::test]
async fn a_deduplication_id_names_no_job_of_another_account_or_type() {
    let queue = queue_in(ByteSize::mib(1));
    let enqueue = async |(subject, name): (&str, &str), kind: &str, id: &str| {
        let dedup = Some(Deduplication { id: id.into(), lifetime_ms: None, reject: false, release: false });
        let new =
            NewJob { kind: kind.parse().unwrap(), created_by: Some(name.into()), dedup, ..job_of(subject) };
        queue.enqueue(new).await.unwrap().duplicate
    };
    assert!(!enqueue(("1", "ann"), "mail", "x").await);
    assert!(enqueue(("1", "ann"), "mail", "x").await);
    assert!(!enqueue(("2", "ann"), "mail", "x").await, "the name was registered again");
    assert!(!enqueue(("2", "ann"), "mail", "3:ann:x").await);
    assert!(!enqueue(("2", "ann"), "mail:3:ann", "x").await, "the parts of both keys read the same");
    assert!(enqueue(("2", "ann"), "mail", "3:ann:x").await, "that has not replaced its key");
}

#[tokio::test]
async fn a_deduplication_key_of_an_earlier_version_counts_until_it_is_released() {
    let queue = queue_in(ByteSize::mib(1));
    let dedup = Some(Deduplication { id: "x".into(), lifetime_ms: None, reject: false, release: true });
    let new = NewJob { kind: "mail:send".parse().unwrap(), dedup, ..job_of("1") };
    let id = queue.enqueue(new.clone()).await.unwrap().id;
    let legacy = Command::set(*b"job:dedup:mail:send:0::x", Value::bytes(id.to_string().into_bytes()));
    for command in [Command::delete(*b"job:dedup:mail/send:0::x"), legacy] {
        queue.store().run(command).await.unwrap().unwrap();
    }
    assert!(queue.enqueue(new.clone()).await.unwrap().duplicate);
    queue.cancel(id, None).await.unwrap();
    assert!(!queue.enqueue(new).await.unwrap().duplicate);
}

#[tokio::test]
async fn a_deduplication_key_does_not_outlive_its_job() {
    let queue = queue_in(ByteSize::mib(1));
    let dedup = Deduplication { id: "x".into(), lifetime_ms: Some(9_000_000), reject: false, release: false };
    let id =
        queue.enqueue(NewJob { dedup: Some(dedup), retention: Some(5), ..job_of("1") }).await.unwrap().id;
    let expiry = || queue.store().view().prefix(b"job:dedup:").next().map(|(_, entry)| entry.expires_at);
    queue.cancel(id, None).await.unwrap();
    assert_eq!(expiry(), Some(1_005_000));
    queue.retry(id).await.unwrap();
    assert_eq!(expiry(), Some(10_000_000), "its lifetime counts again");
    queue.cancel(id, None).await.unwrap();
    queue.purge(FinishedJobFilter { status: Status::Cancelled, kind: None, before: None }, 1).await.unwrap();
    assert_eq!(expiry(), None);
}

#[tokio::test]
async fn jobs_with_large_records_are_leased_in_several_commits() {
    let queue = queue_in(ByteSize::mib(256));
    let large = NewJob { created_by: Some("x".repeat(1 << 20)), ..job_of("ann") };
    queue.enqueue_each(vec![large; 17]).await;
    let worker = WorkerRegistration { worker: "w".into(), concurrency: 17, ..Default::default() };
    let _session = queue.register_worker(worker).await.unwrap();
    for leases in [16, 1] {
        assert_eq!(queue.lease_for(queue.demands()).await.unwrap().len(), leases);
    }
}

#[tokio::test]
async fn the_leases_of_a_worker_are_renewed_and_returned_in_several_commits() {
    let queue = queue_in(ByteSize::mib(256));
    queue.enqueue_each(vec![job_of("ann"); 200]).await;
    let worker = WorkerRegistration { worker: "w".into(), concurrency: 200, ..Default::default() };
    let mut session = queue.register_worker(worker.clone()).await.unwrap();
    tokio::spawn(queue.clone().run_maintenance());
    let mut held = Vec::new();
    while held.len() < 200 {
        let Some(WorkerMessage::Lease(lease)) = session.next().await else { panic!("no lease") };
        held.push((lease.job.id, lease.token));
    }
    let before = queue.store().view().revision();
    let session = queue.register_worker(WorkerRegistration { held, ..worker }).await.unwrap();
    assert!(session.lost().is_empty());
    session.unregister(true).await.unwrap();
    assert_eq!((queue.totals().ready, queue.store().view().revision()), (200, before + 4));
}
