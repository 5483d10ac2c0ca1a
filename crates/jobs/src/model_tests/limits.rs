//! The queue at its limits: a full store, and the share of an owner.

use serde_json::value::RawValue;

use super::super::*;
use base::ByteSize;
use store::testing::MemoryDisk;
use store::{StoreDeps, StoreOptions};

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
