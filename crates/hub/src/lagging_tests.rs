use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use parking_lot::Mutex;
use serde_json::Value;

use super::*;
use crate::options::{NamespaceOptions, SlowPolicy};
use crate::round::tests::{hub_with, message, subscribe_to};
use crate::{DeliveryError, Frame, Hub, Listener, Subscription};

/// A connection whose socket takes only as many publications as it is given room for.
#[derive(Default)]
struct Throttled {
    room: AtomicUsize,
    attempts: AtomicUsize,
    numbers: Mutex<Vec<u64>>,
}

impl Listener for Throttled {
    fn deliver(&self, frame: &Frame) -> Result<(), DeliveryError> {
        let message: Value = serde_json::from_slice(frame.payload()).unwrap();
        self.numbers.lock().push(message["notification"]["data"].as_u64().unwrap());
        self.room.fetch_sub(1, Relaxed);
        Ok(())
    }

    fn waiting(&self) -> usize {
        self.attempts.fetch_add(1, Relaxed);
        if self.room.load(Relaxed) == 0 { usize::MAX } else { 0 }
    }

    fn close_slow(&self) {}
}

impl Throttled {
    /// Makes room for publications, and returns them once they have come.
    async fn read(&self, count: usize) -> Vec<u64> {
        self.room.store(count, Relaxed);
        let filled = async {
            while self.room.load(Relaxed) > 0 {
                tokio::task::yield_now().await;
            }
        };
        tokio::time::timeout(Duration::from_secs(60), filled).await.expect("the backlog is drained");
        std::mem::take(&mut self.numbers.lock())
    }
}

/// A connection that reads nothing, with one publication waiting in each topic: its number.
async fn stalled(topics: u64) -> (Hub, Arc<Throttled>, Vec<Subscription>) {
    let hub = hub_with(NamespaceOptions { slow: SlowPolicy::DropOldest, ..NamespaceOptions::open() });
    let (listener, mut all) = (Arc::<Throttled>::default(), Vec::new());
    for number in 0..topics {
        let topic = format!("open:t{number}");
        all.push(subscribe_to(&hub, &topic, Arc::clone(&listener) as _));
        hub.publish(message(&topic, number)).await.unwrap();
    }
    (hub, listener, all)
}

#[test]
fn a_publication_does_not_visit_each_subscription_of_a_stalled_connection() {
    actix_rt::System::new().block_on(async {
        let (hub, stalled, _all) = stalled(1_000).await;
        let healthy = Arc::new(Throttled { room: usize::MAX.into(), ..Throttled::default() });
        let _other = subscribe_to(&hub, "open:other", healthy);
        stalled.attempts.store(0, Relaxed);
        for number in 0..10 {
            assert_eq!(hub.publish(message("open:other", number)).await.unwrap().delivered, 1);
        }
        let attempts = stalled.attempts.load(Relaxed);
        assert!(attempts < 1_000, "{attempts} attempts");
        let mut numbers = stalled.read(1_000).await;
        numbers.sort_unstable();
        assert_eq!(numbers, Vec::from_iter(0..1_000));
    });
}

#[test]
fn a_long_backlog_does_not_starve_the_other_subscriptions_of_its_connection() {
    actix_rt::System::new().block_on(async {
        let (hub, slow, _all) = stalled(2).await;
        for topic in 0..2 {
            for _ in 0..10 {
                hub.publish(message(&format!("open:t{topic}"), topic)).await.unwrap();
            }
        }
        let mut numbers = Vec::new();
        for _ in 0..4 {
            numbers.extend(slow.read(1).await);
        }
        assert!(numbers.contains(&0) && numbers.contains(&1), "{numbers:?}");
    });
}

#[test]
fn only_subscribers_with_a_backlog_to_drain_are_tracked() {
    actix_rt::System::new().block_on(async {
        let (_hub, slow, mut all) = stalled(3).await;
        let shard = Arc::clone(&all[0].shard);
        let tracked = || shard.topics.lock().lagging.places().count();
        all[0].hold();
        all[0].release();
        assert_eq!(tracked(), 3);
        all.pop();
        assert_eq!(tracked(), 2);
        all[0].hold();
        assert_eq!(slow.read(1).await, [1], "one that is held waits, and holds up no other");
        all[0].release();
        assert_eq!(slow.read(1).await, [0]);
    });
}

#[test]
fn many_stalled_connections_are_not_all_tried_after_each_publication() {
    let queues = (0..100_000).map(|number| ((number, 0), VecDeque::from([(0, number)]))).collect();
    let mut lagging = LaggingSubscribers { queues, paused_until: None };
    let (mut attempts, mut drains, began) = (0, 0, Instant::now());
    while drains < 100 {
        assert!(lagging.drain(|_| {
            attempts += 1;
            true
        }));
        drains += 1;
    }
    assert!(PAUSE_EACH * (attempts - 100_000) <= began.elapsed(), "{attempts} attempts");
    assert!(attempts < 100 * 100_000);
}
