//! A mirror behind a network that loses and delays, whose owner fails over and restarts.

use std::collections::{HashMap, VecDeque};

use parking_lot::Mutex;
use proptest::prelude::*;
use serde_json::Value;

use super::*;
use crate::{
    DeliveryError, Frame, HubDeps, Listener, NamespaceOptions, Outlet, PublicationStamp, PublishRequest,
    ReplicationSource, SubscribeRequest, Subscription, TopicOptions, TopicReplica,
};
use base::Clock;
use protocol::{Codec, Dialect, Payload};
use telemetry::Metrics;

const TOPIC: &str = "chat:a";

#[derive(Debug, Default)]
struct Network(Mutex<VecDeque<SequencedPublication>>);

impl Outlet for Network {
    fn forward(&self, _: &str, request: &PublishRequest, stamp: PublicationStamp) {
        self.0.lock().push_back(SequencedPublication { request: request.clone(), stamp });
    }

    fn forward_gap(&self, _: &str) {}
}

/// The numbers that a subscriber got, and `None` for each gap.
#[derive(Default)]
struct Received(Mutex<Vec<Option<u64>>>);

impl Listener for Received {
    fn deliver(&self, frame: &Frame) -> Result<(), DeliveryError> {
        let message: Value = serde_json::from_slice(frame.payload()).unwrap();
        self.0.lock().push(message["notification"]["data"].as_u64());
        Ok(())
    }

    fn waiting(&self) -> usize {
        0
    }

    fn close_slow(&self) {}
}

fn hub(history_size: usize, outlet: Option<Arc<dyn Outlet>>) -> Hub {
    let mut options = TopicOptions::default();
    options
        .namespaces
        .insert("chat".to_owned(), NamespaceOptions { history_size, ..NamespaceOptions::open() });
    let frame = |_, payload: &[u8], to: &mut Vec<u8>| to.extend_from_slice(payload);
    let (clock, metrics) = (Clock::manual(1), Metrics::new().group());
    Hub::new(&options, HubDeps { clock, metrics, frame, burst_bytes: 1 << 20, histories: None, outlet })
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Publish,
    Deliver,
    /// The next of: the mirror asks, the owner reads, the mirror applies.
    Exchange,
    Lose,
    LoseAnswer,
    Replicate,
    HandOver,
    /// The next owner lacks what was not replicated.
    Crash,
    Restart,
    GiveUp,
}

enum Exchange {
    Idle,
    Asked(Vec<HistoryQuery>),
    Answered(Vec<Option<HistoryTail>>),
}

struct World {
    history: usize,
    network: Arc<Network>,
    owner: (Hub, ReplicationSource),
    standby: TopicReplica,
    mirror: TopicMirror,
    exchange: Exchange,
    published: HashMap<u64, PublicationStamp>,
}

fn owner(history: usize, network: &Arc<Network>, mut copy: TopicReplica) -> (Hub, ReplicationSource) {
    let hub = hub(history, Some(Arc::clone(network) as _));
    let [source, ..] = hub.replicate(&["chat".to_owned()]);
    source.restore(copy.take_page(usize::MAX));
    source.start();
    (hub, source)
}

impl World {
    fn new(history: usize) -> Self {
        let (network, standby, published) = Default::default();
        let (owner, mirror) =
            (owner(history, &network, TopicReplica::default()), hub(history, None).mirror("chat").unwrap());
        Self { history, network, owner, standby, mirror, exchange: Exchange::Idle, published }
    }

    async fn subscribe(&mut self, listener: Arc<Received>) -> Subscription {
        self.mirror.hub.topic(TOPIC).unwrap();
        self.settle().await;
        let (dialect, (session, user, since, filter, about)) =
            (Dialect { codec: Codec::Json, extensions: true }, Default::default());
        let request = SubscribeRequest {
            topic: TOPIC,
            session,
            user,
            dialect,
            listener,
            since,
            filter,
            presence: false,
            about,
        };
        let subscription = self.mirror.hub.subscribe(request).unwrap().subscription;
        subscription.release();
        subscription
    }

    async fn take(&mut self, step: Step) {
        match step {
            Step::Publish => self.publish().await,
            Step::Deliver => drop(self.deliver().await),
            Step::Exchange => self.exchange().await,
            Step::Lose => drop(self.network.0.lock().pop_front()),
            Step::LoseAnswer => self.exchange = Exchange::Idle,
            Step::GiveUp => (self.exchange, _) = (Exchange::Idle, self.mirror.give_up()),
            Step::Replicate | Step::HandOver => self.standby.apply(self.owner.1.take_changes(usize::MAX)),
            Step::Restart => self.standby = TopicReplica::default(),
            Step::Crash => {}
        }
        if matches!(step, Step::HandOver | Step::Crash | Step::Restart) {
            self.owner = owner(self.history, &self.network, std::mem::take(&mut self.standby));
            self.mirror.queue_all();
        }
    }

    async fn publish(&mut self) {
        let number = self.published.len() as u64;
        let request = PublishRequest::new(TOPIC, Payload::json(&number).unwrap());
        self.owner.0.start_publication(request).await.unwrap();
        self.published.insert(number, self.network.0.lock().back().unwrap().stamp);
    }

    async fn deliver(&mut self) -> bool {
        let Some(publication) = self.network.0.lock().pop_front() else { return false };
        self.mirror.receive(publication).await.is_ok()
    }

    async fn exchange(&mut self) {
        match std::mem::replace(&mut self.exchange, Exchange::Idle) {
            Exchange::Idle => self.exchange = Exchange::Asked(self.mirror.next_queries(8)),
            Exchange::Asked(queries) => {
                let mut tails = Vec::new();
                for query in &queries {
                    tails.push(self.owner.0.history_tail(query, usize::MAX).await.ok());
                }
                self.exchange = Exchange::Answered(tails);
            }
            Exchange::Answered(tails) => drop(self.mirror.apply(tails)),
        }
    }

    async fn settle(&mut self) {
        while self.deliver().await {}
        // The first pass may append what only a former owner had, and the second finds that out.
        for _ in 0..2 {
            self.mirror.queue_all();
            for _ in 0..6 {
                self.exchange().await;
            }
        }
    }
}

/// Checks that each publication follows the one before it or a gap, up to the owner's last one.
/// Returns what the subscriber got.
async fn run(history: usize, steps: Vec<Step>) -> Vec<Option<u64>> {
    let (mut world, received) = (World::new(history), Arc::<Received>::default());
    let subscription = world.subscribe(Arc::clone(&received)).await;
    let mut position = Some(subscription.position());
    for step in steps {
        world.take(step).await;
    }
    world.settle().await;
    assert_eq!(subscription.position(), world.owner.0.stats(TOPIC).unwrap().position);
    world.publish().await;
    world.deliver().await;
    let began = std::time::Instant::now();
    while received.0.lock().last() != Some(&Some(world.published.len() as u64 - 1)) {
        assert!(began.elapsed().as_secs() < 10, "the last one is missing: {:?}", received.0.lock());
        tokio::task::yield_now().await;
    }
    let received = received.0.lock();
    for stamp in received.iter().map(|number| number.map(|number| world.published[&number])) {
        assert!(position.zip(stamp).is_none_or(|(position, stamp)| position == stamp.after), "{received:?}");
        position = stamp.map(|stamp| stamp.position);
    }
    assert_eq!(world.mirror.hub.difference(), None);
    received.clone()
}

#[test]
fn what_has_arrived_of_a_new_history_follows_its_gap() {
    use Step::{Deliver, Exchange, Lose, Publish, Restart};
    for history in [0, 1, 10] {
        let steps = vec![Restart, Publish, Lose, Publish, Deliver, Exchange, Publish, Deliver];
        assert_eq!(actix_rt::System::new().block_on(run(history, steps)), [None, Some(1), Some(2), Some(3)]);
    }
}

#[test]
fn a_publication_that_the_next_owner_lacks_is_followed_by_a_gap() {
    use Step::{Crash, Lose, Publish, Replicate};
    let received = actix_rt::System::new().block_on(run(2, vec![Publish, Lose, Replicate, Publish, Crash]));
    assert_eq!(received, [Some(0), Some(1), None, Some(2)]);
}

#[tokio::test]
async fn a_caller_with_one_topic_does_not_wait_behind_one_with_thousands() {
    let hub = hub(1, None);
    let mut mirror = hub.mirror("chat").unwrap();
    let many: Vec<_> = (0..1_000).map(|number| format!("chat:t{number}")).collect();
    for names in [many, vec![TOPIC.to_owned()], vec!["chat:t999".to_owned()]] {
        let (hub, count) = (hub.clone(), names.len());
        tokio::spawn(async move { hub.preload(&names).await });
        for _ in 0..count {
            mirror.queue_request().await;
        }
    }
    let asked: Vec<_> = mirror.next_queries(2_000).into_iter().map(|query| query.topic).collect();
    assert_eq!(asked[..3], [TOPIC, "chat:t999", "chat:t0"]);
    assert_eq!(asked.len(), 1_001);
}

fn steps(faults: &'static [Step]) -> impl Strategy<Value = Vec<Step>> {
    let usual = prop::sample::select(&[Step::Publish, Step::Deliver, Step::Exchange]);
    prop::collection::vec(prop_oneof![4 => usual, 1 => prop::sample::select(faults)], 0..100)
}

proptest! {
    #[test]
    fn losses_and_handovers_within_the_history_are_no_gap(
        steps in steps(&[Step::Lose, Step::LoseAnswer, Step::HandOver]),
    ) {
        prop_assert!(!actix_rt::System::new().block_on(run(100, steps)).contains(&None));
    }

    #[test]
    fn whatever_happens_nothing_is_missing_or_doubled_without_a_gap(
        history in 0..4_usize,
        steps in steps(&[
            Step::Lose, Step::LoseAnswer, Step::Replicate, Step::HandOver, Step::Crash, Step::Restart, Step::GiveUp,
        ]),
    ) {
        actix_rt::System::new().block_on(run(history, steps));
    }
}
