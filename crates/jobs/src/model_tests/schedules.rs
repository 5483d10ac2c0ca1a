//! Schedules at the limits of the queue, and under a clock that is corrected.

use serde_json::{Value as Json, json};

use super::super::*;
use super::limits::{job_of, queue_in, queue_with, until};
use base::ByteSize;

const MINUTE_MS: u64 = 60_000;

/// Sets a schedule for every minute.
pub(super) async fn set_schedule(queue: &JobQueue, name: &str, fields: Json) -> Schedule {
    let mut schedule = json!({
        "name": name, "cron": "* * * * *", "timezone": "UTC", "type": "b", "payload": null, "created_at": 0,
    });
    fields.as_object().unwrap().iter().for_each(|(name, value)| schedule[name] = value.clone());
    queue.set_schedule(serde_json::from_str(&schedule.to_string()).unwrap()).await.unwrap()
}

fn fired(queue: &JobQueue) -> Vec<u64> {
    queue.schedules().iter().map(|schedule| schedule.fired).collect()
}

#[tokio::test]
async fn large_missed_runs_do_not_stop_other_schedules() {
    for (store_mib, runs) in [(256, 16), (10, 4)] {
        let queue = queue_in(ByteSize::mib(store_mib));
        set_schedule(&queue, "large", json!({ "payload": "x".repeat(1_000_000), "missed": "all" })).await;
        set_schedule(&queue, "small", json!({ "missed": "all" })).await;
        queue.store().clock().advance_ms(120 * MINUTE_MS);
        tokio::spawn(queue.clone().run_maintenance());
        until(|| queue.totals().ready == runs as usize + 100).await;
        assert_eq!(fired(&queue), [runs, 100]);
    }
}

#[tokio::test]
async fn skipping_missed_runs_keeps_one_that_is_not_late() {
    for (late_ms, runs) in [(MINUTE_MS, 1), (MINUTE_MS + 1, 0)] {
        let queue = queue_in(ByteSize::mib(1));
        let fields = json!({ "cron": "*/10 * * * *", "missed": "skip" });
        let third_ms = set_schedule(&queue, "s", fields).await.next_at.unwrap() + 20 * MINUTE_MS;
        queue.store().clock().set_ms(third_ms + late_ms);
        tokio::spawn(queue.clone().run_maintenance());
        until(|| queue.schedules()[0].next_at > Some(third_ms)).await;
        assert_eq!(fired(&queue), [runs]);
    }
}

#[tokio::test]
async fn one_step_does_not_build_the_missed_runs_of_all_schedules() {
    let queue = queue_in(ByteSize::mib(256));
    for name in ["a", "b", "c"] {
        set_schedule(&queue, name, json!({ "payload": "x".repeat(100_000), "missed": "all" })).await;
    }
    queue.store().clock().advance_ms(120 * MINUTE_MS);
    assert!(queue.transact(|step| Ok(step.tick(tick::BATCH, usize::MAX, false))).await.unwrap());
    assert_eq!(fired(&queue), [100, 100, 0]);
}

#[tokio::test]
async fn a_schedule_fires_although_the_queue_and_the_share_of_its_owner_are_full() {
    let queue = queue_with(ByteSize::mib(1), &QueueOptions { waiting_max: 4, ..QueueOptions::default() });
    queue.enqueue_each(["ann", "ann", "bob", "bob"].map(job_of).into()).await;
    set_schedule(&queue, "s", json!({ "owner": job_of("ann").owner })).await;
    tokio::spawn(queue.clone().run_maintenance());
    for _ in 0..2 {
        let due_ms = queue.schedules()[0].next_at;
        queue.store().clock().advance_ms(MINUTE_MS);
        until(|| queue.schedules()[0].last_at == due_ms).await;
    }
    assert_eq!(fired(&queue), [1], "the reserve is a tenth of the queue");
    assert!(queue.enqueue(job_of("cat")).await.is_err());
}

#[tokio::test]
async fn a_schedule_goes_on_after_it_has_run_by_a_clock_that_was_far_ahead() {
    let queue = queue_in(ByteSize::mib(1));
    let (clock, right_ms) = (queue.store().clock(), queue.store().now_ms());
    clock.advance_ms(30 * 24 * 60 * MINUTE_MS);
    set_schedule(&queue, "s", json!({})).await;
    tokio::spawn(queue.clone().run_maintenance());
    clock.advance_ms(MINUTE_MS);
    until(|| fired(&queue) == [1]).await;
    clock.set_ms(right_ms);
    until(|| queue.schedules()[0].next_at <= Some(right_ms + MINUTE_MS)).await;
    clock.advance_ms(MINUTE_MS);
    until(|| fired(&queue) == [2]).await;
}

#[tokio::test]
async fn a_clock_that_was_far_behind_for_a_moment_repeats_no_run() {
    let queue = queue_in(ByteSize::mib(1));
    let (clock, wrong_ms) = (queue.store().clock(), queue.store().now_ms());
    clock.advance_ms(30 * 24 * 60 * MINUTE_MS);
    let first_ms = set_schedule(&queue, "s", json!({ "missed": "all" })).await.next_at.unwrap();
    tokio::spawn(queue.clone().run_maintenance());
    clock.set_ms(first_ms);
    until(|| fired(&queue) == [1]).await;
    clock.set_ms(wrong_ms);
    until(|| queue.schedules()[0].next_at < Some(first_ms)).await;
    clock.set_ms(first_ms + 2 * MINUTE_MS);
    until(|| queue.schedules()[0].next_at == Some(first_ms + 3 * MINUTE_MS)).await;
    assert_eq!(fired(&queue), [3]);
}

#[tokio::test]
async fn a_schedule_that_is_set_again_by_a_corrected_clock_repeats_no_run() {
    let queue = queue_in(ByteSize::mib(1));
    let first_ms = set_schedule(&queue, "s", json!({})).await.next_at.unwrap();
    queue.store().clock().set_ms(first_ms);
    tokio::spawn(queue.clone().run_maintenance());
    until(|| fired(&queue) == [1]).await;
    queue.store().clock().set_ms(first_ms - 20_000);
    assert_eq!(set_schedule(&queue, "s", json!({})).await.next_at, Some(first_ms + MINUTE_MS));
}
