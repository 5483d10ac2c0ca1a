//! Operations that overtake each other.

use serde_json::json;

use super::super::*;
use super::limits::{queue_in, until};
use base::ByteSize;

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
