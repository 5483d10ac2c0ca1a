//! The queue at its limits: a full store, and the share of an owner.

use serde_json::value::RawValue;

use super::super::*;
use base::ByteSize;
use store::testing::MemoryDisk;
use store::{CommandError, StoreDeps, StoreOptions};

fn queue_in(data_bytes_max: ByteSize) -> JobQueue {
    let options = StoreOptions { data_dir: "/store".into(), data_bytes_max, ..StoreOptions::default() };
    let deps = StoreDeps { disk: Arc::new(MemoryDisk::new(1)), ..StoreDeps::default() };
    JobQueue::new(&Store::open(&options, deps).unwrap(), &QueueOptions::default(), Random::seeded(1))
}

fn job_of(subject: &str) -> NewJob {
    let owner = Some(JobOwner { subject: Some(subject.to_owned()), grants: Vec::new() });
    NewJob { owner, ..NewJob::new("a".parse().unwrap(), RawValue::NULL.to_owned()) }
}

#[tokio::test]
async fn jobs_that_have_filled_the_store_still_run() {
    let queue = queue_in(ByteSize(100_000));
    let last = queue.enqueue_each(vec![job_of("ann"); 1_000]).await.pop().unwrap();
    assert!(matches!(last, Err(QueueError::Refused(CommandError::Quota { .. }))), "{last:?}");
    let worker = WorkerRegistration { worker: "w".into(), concurrency: 10, ..Default::default() };
    let leases = queue.lease(worker, std::time::Duration::ZERO).await.unwrap();
    assert_eq!(leases.len(), 10);
    for Lease { job, token, .. } in leases {
        queue.ack(Ack { id: job.id, token, result: None, effects: Vec::new() }).await.unwrap();
    }
    assert!(queue.enqueue(job_of("ann")).await.is_err());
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
