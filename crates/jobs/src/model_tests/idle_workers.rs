//! More idle workers than one transaction can serve.

use serde_json::value::RawValue;

use super::super::lease::LEASES_MAX;
use super::super::*;
use super::limits::queue_in;
use base::ByteSize;

async fn register(queue: &JobQueue, worker: String, types: &[String]) -> WorkerSession {
    let types = types.iter().map(|kind| kind.parse().unwrap()).collect();
    let request = WorkerRegistration { worker, types, concurrency: 1, ..WorkerRegistration::default() };
    queue.register_worker(request).await.unwrap()
}

/// Registers workers, which are named by the first of their types and a number.
async fn fleet(queue: &JobQueue, count: usize, types: &[String]) -> Vec<WorkerSession> {
    let name = |number| format!("{}{number}", types.first().map_or("any", String::as_str));
    futures_util::future::join_all((0..count).map(|number| register(queue, name(number), types))).await
}

async fn enqueue(queue: &JobQueue, kind: &str, count: usize) {
    queue.enqueue_each(vec![NewJob::new(kind.parse().unwrap(), RawValue::NULL.to_owned()); count]).await;
}

/// Dispatches until no job is leased any more. Returns who got one.
async fn dispatch(queue: &JobQueue) -> Vec<String> {
    let mut workers = Vec::new();
    loop {
        let given = queue.lease_for(queue.demands()).await.unwrap();
        if given.is_empty() {
            return workers;
        }
        workers.extend(given.iter().filter_map(|(_, lease)| lease.job.worker_id.clone()));
        queue.hand_over(given).await;
    }
}

#[tokio::test]
async fn only_workers_of_ready_jobs_are_considered_and_each_of_them_gets_its_turn() {
    let queue = queue_in(ByteSize::mib(64));
    let (a, b) = (fleet(&queue, 600, &["a".into()]).await, fleet(&queue, 1, &["b".into()]).await);
    assert!(queue.demands().is_empty());
    enqueue(&queue, "b", 2).await;
    assert_eq!((queue.demands().len(), dispatch(&queue).await), (1, vec!["b0".to_owned()]));
    enqueue(&queue, "a", 1).await;
    assert_eq!((queue.demands().len(), dispatch(&queue).await), (LEASES_MAX, vec!["a0".to_owned()]));
    // With more types of jobs than of workers.
    enqueue(&queue, "c", 1).await;
    enqueue(&queue, "a", 300).await;
    assert_eq!(dispatch(&queue).await, Vec::from_iter((1..=300).map(|number| format!("a{number}"))));
    let any = fleet(&queue, 2, &[]).await;
    assert_eq!(dispatch(&queue).await, ["any0", "any1"], "one job of b and one of c have waited");
    drop((a, b, any));
    let table = queue.0.workers.table.lock();
    assert_eq!(format!("{:?}", table.by_type), format!("{:?}", demands::WorkersByType::default()));
    assert!(table.find_by_name("a0").is_none());
}

#[tokio::test]
async fn a_worker_that_was_passed_over_gets_a_job_once_it_has_room() {
    let queue = queue_in(ByteSize::mib(64));
    let (_idle, b) = (fleet(&queue, 300, &["a".into()]).await, fleet(&queue, 1, &["b".into()]).await);
    b[0].set_away(true);
    enqueue(&queue, "b", 1).await;
    assert!(dispatch(&queue).await.is_empty());
    b[0].set_away(false);
    assert_eq!(dispatch(&queue).await, ["b0"]);
}

#[tokio::test]
async fn long_lists_of_types_neither_hold_up_the_store_nor_starve_other_workers() {
    let queue = queue_in(ByteSize::mib(64));
    let types = Vec::from_iter((0..1_000).map(|number| format!("t{number}")));
    let _all = (fleet(&queue, 20, &types).await, fleet(&queue, 1, &["b".into()]).await);
    queue.pause(&"t0".parse().unwrap(), true).await.unwrap();
    enqueue(&queue, "t0", 1).await;
    enqueue(&queue, "b", 1).await;
    assert_eq!(queue.demands().len(), 5 + 1);
    assert_eq!(dispatch(&queue).await, ["b0"]);
}
