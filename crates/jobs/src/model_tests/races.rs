//! Operations that overtake each other.

use futures_util::FutureExt;
use serde_json::json;

use super::super::*;
use super::limits::{queue_in, until};
use base::{ByteSize, StarlingId};

#[tokio::test]
async fn a_run_that_is_due_is_kept_when_its_schedule_is_set_again() {
    let queue = queue_in(ByteSize::mib(1));
    let set = async |name: &str, cron: &str| {
        let schedule = json!({
            "name": name, "cron": cron, "timezone": "UTC", "type": "a", "payload": null, "created_at": 0,
        });
        queue.set_schedule(serde_json::from_str(&schedule.to_string()).unwrap()).await.unwrap().next_at
    };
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
    let mut earlier = Box::pin(register(1));
    // Again if the store was faster than this thread.
    while earlier.as_mut().now_or_never().is_some() {
        earlier = Box::pin(register(1));
    }
    let _later = register(2).await.unwrap();
    assert!(matches!(earlier.await, Err(QueueError::WorkerSuperseded(_))));
    assert_eq!(queue.workers()[0].concurrency, 2);
}
