use std::sync::atomic::AtomicBool;

use super::super::listener::{DeliveryError, Frame};
use super::super::position::Position;
use super::super::publication::{About, PublicationKind};
use super::*;
use crate::{
    Hub, HubDeps, PositionLost, PublishReceipt, PublishRequest, StartedSubscription, SubscribeRequest,
    TopicMetrics, TopicOptions,
};
use base::{ByteSize, Clock};
use protocol::{Dialect, Payload};
use telemetry::Metrics;

/// Makes the limit of memory 64 kB.
const BURST: usize = 1_000;

#[derive(Default)]
struct Stalled {
    bytes: BacklogBytes,
    is_closed: AtomicBool,
}

impl Listener for Stalled {
    fn deliver(&self, _: &Frame) -> Result<(), DeliveryError> {
        Err(DeliveryError::Full)
    }

    fn waiting(&self) -> usize {
        usize::MAX
    }

    fn close_slow(&self) {
        self.is_closed.store(true, Relaxed);
    }

    fn backlog_bytes(&self) -> Option<&BacklogBytes> {
        Some(&self.bytes)
    }
}

fn backlog_of(listener: &Arc<Stalled>, replays: Vec<Arc<Publication>>) -> Box<SubscriberBacklog> {
    SubscriberBacklog::new(&(Arc::clone(listener) as _), replays)
}

/// It takes about 10 kB.
fn publication(number: u64, ephemeral: bool) -> Arc<Publication> {
    publication_of(5_000, number, ephemeral)
}

fn publication_of(bytes: usize, number: u64, ephemeral: bool) -> Arc<Publication> {
    let (at, about) =
        ((Position { epoch: 1, offset: number }, number), About { ephemeral, ..About::default() });
    let data = Payload::json(&"x".repeat(bytes)).expect("a string is JSON");
    Arc::new(Publication::new(PublicationKind::Message, &Arc::from("price"), at, 0, data, about))
}

fn rules(slow: SlowPolicy) -> NamespaceOptions {
    NamespaceOptions { slow, ..NamespaceOptions::open() }
}

fn numbers(backlog: &SubscriberBacklog) -> Vec<u64> {
    backlog.queue.iter().map(|it| it.sequence).collect()
}

#[test]
fn the_latest_of_a_topic_is_not_replaced_by_what_is_not_kept() {
    let mut backlog = backlog_of(&Arc::default(), Vec::new());
    for (number, ephemeral) in [(1, false), (2, true), (3, false), (4, true)] {
        backlog.push(&publication(number, ephemeral), &rules(SlowPolicy::Latest), BURST);
    }
    assert_eq!(numbers(&backlog), [3, 4]);
}

#[test]
fn the_backlogs_of_a_listener_share_their_memory_and_give_it_back() {
    let (listener, rules) = (Arc::default(), rules(SlowPolicy::DropOldest));
    let mut first = backlog_of(&listener, vec![publication(0, false)]);
    let mut second = backlog_of(&listener, Vec::new());
    for backlog in [&mut first, &mut second] {
        for number in 1..=20 {
            backlog.push(&publication(number, false), &rules, BURST);
        }
    }
    assert_eq!((numbers(&first), first.missed), (vec![0, 14, 15, 16, 17, 18, 19, 20], 13));
    assert_eq!((numbers(&second), second.missed), (vec![20], 19));
    assert!(!listener.is_closed.load(Relaxed));
    drop((first, second));
    assert_eq!((listener.bytes.live.load(Relaxed), listener.bytes.replayed()), (0, 0));
}

#[test]
fn a_long_backlog_does_not_keep_a_short_one_empty() {
    let (listener, rules) = (Arc::default(), rules(SlowPolicy::DropOldest));
    let (mut long, mut short) = (backlog_of(&listener, Vec::new()), backlog_of(&listener, Vec::new()));
    for number in 1..=20 {
        long.push(&publication(number, false), &rules, BURST);
    }
    for number in 1..=2 {
        short.push(&publication_of(1, number, false), &rules, BURST);
    }
    assert_eq!(numbers(&short), [1, 2]);
}

#[test]
fn a_listener_is_closed_if_the_latest_publications_alone_take_twice_the_limit() {
    let (listener, mut all) = (Arc::<Stalled>::default(), Vec::new());
    while !listener.is_closed.load(Relaxed) && all.len() < 100 {
        let mut backlog = backlog_of(&listener, Vec::new());
        backlog.push(&publication(1, false), &rules(SlowPolicy::Latest), BURST);
        all.push(backlog);
    }
    assert_eq!(all.len(), 14);
}

fn hub_with(mut options: TopicOptions, rules: NamespaceOptions) -> (Hub, Arc<TopicMetrics>) {
    options.namespaces.insert("open".to_owned(), rules);
    let counted = Metrics::new().group::<TopicMetrics>();
    let (clock, metrics, frame) = (Clock::manual(1), Arc::clone(&counted), |_, _: &[u8], _: &mut Vec<u8>| ());
    let deps = HubDeps { clock, metrics, frame, burst_bytes: BURST, histories: None, outlet: None };
    (Hub::new(&options, deps), counted)
}

fn subscribe(hub: &Hub, listener: &Arc<Stalled>, since: Option<Position>) -> StartedSubscription {
    let (listener, dialect) = (Arc::clone(listener) as _, Dialect::LEGACY);
    let (topic, session, user, filter, about, presence) = ("open:a", None, None, None, None, false);
    let request =
        SubscribeRequest { topic, session, user, dialect, listener, since, filter, presence, about };
    hub.subscribe(request).unwrap()
}

async fn publish(hub: &Hub, bytes: usize) -> PublishReceipt {
    hub.publish(PublishRequest::new("open:a", publication_of(bytes, 0, false).data.clone())).await.unwrap()
}

#[test]
fn replays_that_are_not_read_hold_no_more_than_the_memory_of_all_histories() {
    actix_rt::System::new().block_on(async {
        let options = TopicOptions { history_bytes_max: ByteSize(25_000), ..TopicOptions::default() };
        let ((hub, _), listener) = (hub_with(options, NamespaceOptions::open()), Arc::default());
        let since = Some(publish(&hub, 5_000).await.position);
        publish(&hub, 5_000).await;
        let subscribe = || subscribe(&hub, &listener, since);
        let unread = [subscribe(), subscribe(), subscribe()];
        assert!(unread.iter().all(|it| it.replay == Some(Ok(1))));
        assert_eq!(subscribe().replay, Some(Err(PositionLost::Expired)));
        drop(unread);
        assert_eq!(subscribe().replay, Some(Ok(1)));
    });
}

#[test]
fn a_publication_that_takes_the_place_of_others_is_delivered_and_each_of_those_is_a_drop() {
    actix_rt::System::new().block_on(async {
        let (hub, metrics) = hub_with(TopicOptions::default(), rules(SlowPolicy::DropOldest));
        let _subscribed = subscribe(&hub, &Arc::default(), None);
        for bytes in [1, 1, 1, 40_000, 1] {
            assert_eq!(publish(&hub, bytes).await.delivered, 1);
        }
        assert_eq!(metrics.drops.with_label_values(&["drop_oldest"]).get(), 4);
    });
}
