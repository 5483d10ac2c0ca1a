use std::sync::Arc;

use parking_lot::Mutex;
use proptest::prelude::*;
use serde_json::Value;

use super::SLICE;
use crate::options::{NamespaceOptions, TopicOptions};
use crate::{
    DeliveryError, Frame, FrameBatch, Hub, HubDeps, Listener, PublishRequest, SubscribeRequest, Subscription,
};
use base::Clock;
use protocol::{Dialect, Payload};
use telemetry::Metrics;

const TOPICS: [&str; 2] = ["open:a", "open:b"];

/// The numbers that a subscriber got, as they came together.
#[derive(Default)]
struct Received(Mutex<Vec<Vec<u64>>>);

fn number(frame: &Frame) -> u64 {
    let data = serde_json::from_slice::<Value>(frame.payload()).unwrap()["notification"]["data"].take();
    data.as_u64().or(data.as_str().map(|text| text.len() as u64)).unwrap()
}

impl Listener for Received {
    fn deliver(&self, frame: &Frame) -> Result<(), DeliveryError> {
        self.0.lock().push(vec![number(frame)]);
        Ok(())
    }

    fn deliver_all(&self, bundle: &FrameBatch<'_>) -> Result<(), DeliveryError> {
        self.0.lock().push(bundle.frames().map(number).collect());
        Ok(())
    }

    fn waiting(&self) -> usize {
        0
    }

    fn close_slow(&self) {}
}

pub(crate) fn hub() -> Hub {
    hub_with(NamespaceOptions::open())
}

pub(crate) fn hub_with(rules: NamespaceOptions) -> Hub {
    let mut options = TopicOptions::default();
    options.namespaces.insert("open".to_owned(), rules);
    let frame = |_, payload: &[u8], to: &mut Vec<u8>| to.extend_from_slice(payload);
    let (clock, metrics) = (Clock::manual(1), Metrics::new().group());
    Hub::new(&options, HubDeps { clock, metrics, frame, burst_bytes: 20, histories: None, outlet: None })
}

pub(crate) fn subscribe_to(hub: &Hub, topic: &str, listener: Arc<dyn Listener>) -> Subscription {
    let (session, user, since, filter, about) = (None, None, None, None, None);
    let (dialect, presence) = (Dialect::LEGACY, false);
    let request =
        SubscribeRequest { topic, session, user, dialect, listener, since, filter, presence, about };
    let subscription = hub.subscribe(request).unwrap().subscription;
    subscription.release();
    subscription
}

fn subscribe(hub: &Hub, topics: &[&str]) -> (Arc<Received>, Vec<Subscription>) {
    let received = Arc::new(Received::default());
    let subscriptions =
        topics.iter().map(|topic| subscribe_to(hub, topic, Arc::clone(&received) as _)).collect();
    (received, subscriptions)
}

pub(crate) fn message(topic: &str, number: u64) -> PublishRequest {
    PublishRequest::new(topic, Payload::json(&number).unwrap())
}

#[test]
fn a_publication_joins_the_one_that_is_on_its_way() {
    actix_rt::System::new().block_on(async {
        let hub = hub();
        let all: Vec<_> = (0..8 * SLICE).map(|_| subscribe(&hub, &TOPICS[..1])).collect();
        let got = |at: usize| all[at].0.0.lock().clone();
        let first = hub.start_publication(message(TOPICS[0], 1)).await.unwrap();
        while got(0).is_empty() {
            tokio::task::yield_now().await;
        }
        let second = hub.publish(message(TOPICS[0], 2)).await.unwrap();
        assert_eq!((first.delivered().await.delivered, second.delivered), (all.len(), all.len()));
        assert_eq!((got(0), got(all.len() - 1)), (vec![vec![1], vec![2]], vec![vec![1, 2]]));
    });
}

#[test]
fn connections_write_before_a_long_queue_is_copied_into_all_outboxes() {
    actix_rt::System::new().block_on(async {
        let hub = hub();
        let all: Vec<_> = (0..8 * SLICE).map(|_| subscribe(&hub, &TOPICS)).collect();
        let has_any = |at: usize| !all[at].0.0.lock().is_empty();
        let long = Payload::json(&"x".repeat(60_000)).unwrap();
        let first = hub.start_publication(PublishRequest::new(TOPICS[0], long)).await.unwrap();
        let behind = hub.start_publication(message(TOPICS[1], 2)).await.unwrap();
        while !has_any(0) {
            tokio::task::yield_now().await;
        }
        assert!(!has_any(all.len() - 1));
        assert_eq!(first.delivered().await.delivered + behind.delivered().await.delivered, 2 * all.len());
    });
}

#[derive(Clone, Debug)]
enum Step {
    Publish(usize),
    Subscribe(usize),
    /// The newest subscribers leave, which may shrink the table of slots.
    Leave(usize),
    Yield,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => Just(Step::Publish(0)),
        1 => Just(Step::Publish(1)),
        1 => (1..3 * SLICE).prop_map(Step::Subscribe),
        1 => (1..4 * SLICE).prop_map(Step::Leave),
        5 => Just(Step::Yield),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 32, max_shrink_time: 20_000, ..ProptestConfig::default() })]

    #[test]
    fn each_gets_what_was_published_since_it_came_once_and_in_order(steps in prop::collection::vec(step(), 0..60)) {
        actix_rt::System::new().block_on(async {
            let (hub, mut started) = (hub(), Vec::new());
            let mut all: Vec<_> = (0..3 * SLICE).map(|_| (0, subscribe(&hub, &TOPICS))).collect();
            for step in steps {
                let next = started.len() as u64;
                match step {
                    Step::Publish(topic) => started.push(hub.start_publication(message(TOPICS[topic], next)).await.unwrap()),
                    Step::Subscribe(count) => all.extend((0..count).map(|_| (next, subscribe(&hub, &TOPICS)))),
                    Step::Leave(count) => all.truncate(all.len().saturating_sub(count)),
                    Step::Yield => tokio::task::yield_now().await,
                }
            }
            let end = started.len() as u64;
            for publication in started {
                publication.delivered().await;
            }
            for (since, (received, _)) in &all {
                assert_eq!(received.0.lock().concat(), (*since..end).collect::<Vec<_>>());
            }
            hub.close();
        });
    }
}
