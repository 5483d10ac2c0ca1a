//! Operations that overtake each other.

use std::time::Duration;

use futures_util::FutureExt;
use serde_json::json;

use super::super::*;
use super::limits::{job_of, queue_in, until};
use super::schedules::set_schedule;
use base::{ByteSize, StarlingId};

#[tokio::test]
async fn a_run_that_is_due_is_kept_when_its_schedule_is_set_again() {
    let queue = queue_in(ByteSize::mib(1));
    let set =
        async |name: &str, cron: &str| set_schedule(&queue, name, json!({ "cron": cron })).await.next_at;
    let due = set("same", "* * * * *").await;
    set("changed", "* * * * *").await;
    queue.store().clock().advance_ms(60_000);
    assert_eq!(set("same", "* * * * *").await, due);
    assert!(set("changed", "* * * * 0-5").await > due);
    tokio::spawn(queue.clone().run_maintenance());
    until(|| queue.totals().ready == 1).await;
}

#[tokio::test]
async fn a_registration_that_was_overtaken_does_not_replace_the_later_one() {
    let queue = queue_in(ByteSize::mib(1));
    let register = |concurrency| {
        let (worker, session) = ("w".into(), Some(StarlingId::generate()));
        queue.register_worker(WorkerRegistration { worker, concurrency, session, ..Default::default() })
    };
    // The store is blocked until the earlier registration waits for it.
    let (unblock, blocked) = std::sync::mpsc::channel::<()>();
    assert!(queue.transact(move |_| Ok(blocked.recv())).now_or_never().is_none());
    let mut earlier = Box::pin(register(1));
    assert!(earlier.as_mut().now_or_never().is_none());
    drop(unblock);
    let _later = register(2).await.unwrap();
    assert!(matches!(earlier.await, Err(QueueError::WorkerSuperseded(_))));
    assert_eq!(queue.workers()[0].concurrency, 2);
}

#[tokio::test]
async fn a_worker_that_stops_still_learns_of_a_cancellation() {
    let (queue, stop) = (queue_in(ByteSize::mib(1)), CancellationToken::new());
    let job = NewJob { visibility_timeout: Some(3_600), ..job_of("ann") };
    let (id, grace) = (queue.enqueue(job).await.unwrap().id, Duration::from_secs(3_600));
    let options = WorkerOptions { worker: "w".into(), types: Vec::new(), concurrency: 1, grace };
    let worker = tokio::spawn(run_worker(queue.clone(), options, stop.clone(), move |job: JobContext| {
        stop.cancel();
        async move {
            job.cancelled().await;
            Err(JobFailure::retry("cancelled"))
        }
    }));
    tokio::spawn(queue.clone().run_maintenance());
    until(|| queue.workers().first().is_some_and(|it| it.concurrency == 0)).await;
    queue.cancel(id, None).await.unwrap();
    until(|| worker.is_finished()).await;
}
