//! Replication from hub to hub, with fail-overs at any moment.

use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker};

use proptest::prelude::*;

use super::*;
use crate::fanout::FanoutCompletion;
use crate::publish::PublishedBy;
use crate::{
    HubDeps, NamespaceOptions, Position, PositionLost, PublishError, PublishRequest, Sender, TopicOptions,
};
use base::Clock;
use protocol::Payload;
use telemetry::Metrics;

const HISTORY: usize = 4;

/// A hub that replicates `chat` and not `other`, with its standbys.
struct Primary {
    hub: Hub,
    sources: [ReplicationSource; STANDBYS_MAX],
    standbys: [TopicReplica; STANDBYS_MAX],
}

fn over_the_wire(changes: &TopicChanges) -> TopicChanges {
    serde_json::from_str(&serde_json::to_string(changes).unwrap()).unwrap()
}

fn request(topic: &str, number: usize) -> PublishRequest {
    PublishRequest::new(topic, Payload::json(&number).unwrap())
}

impl Primary {
    /// Takes over from a copy, a topic at a time.
    fn after(mut copy: TopicReplica) -> Self {
        let mut options = TopicOptions::default();
        let rules = NamespaceOptions { history_size: HISTORY, ..NamespaceOptions::open() };
        options.namespaces.extend(["chat", "other"].map(|name| (name.to_owned(), rules.clone())));
        let (clock, metrics, frame) = (Clock::manual(1), Metrics::new().group(), |_, _: &_, _: &mut _| {});
        let deps = HubDeps { clock, metrics, frame, burst_bytes: 1, histories: None, outlet: None };
        let hub = Hub::new(&options, deps);
        let sources = hub.replicate(&["chat".to_owned()]);
        let pages = std::iter::repeat_with(|| over_the_wire(&copy.take_page(1)));
        pages.take_while(|page| page.count() > 0).for_each(|page| sources[0].restore(page));
        let mut primary = Self { hub, sources, standbys: Default::default() };
        (0..STANDBYS_MAX).for_each(|slot| primary.change_standby(slot));
        primary
    }

    fn fail_over(mut self, slot: usize) -> Self {
        Self::after(std::mem::take(&mut self.standbys[slot]))
    }

    fn change_standby(&mut self, slot: usize) {
        self.sources[slot].stop();
        self.standbys[slot] = TopicReplica::default();
        self.sources[slot].start();
        self.sources[slot].make_synchronous();
        self.replicate(slot);
    }

    fn replicate(&mut self, slot: usize) {
        self.standbys[slot].apply(over_the_wire(&self.sources[slot].take_changes(usize::MAX)));
        self.sources[slot].acknowledge();
    }

    fn publish(&self, request: PublishRequest) -> Position {
        let completion = FanoutCompletion { receipt: None, _permit: None };
        self.hub.publish_here(request, PublishedBy::Local, completion).unwrap()
    }

    /// What a subscriber at a position would be sent.
    fn replay(&self, topic: &str, since: Position) -> Result<Vec<(Position, usize)>, PositionLost> {
        let missed = self.hub.history(topic, Some(since), usize::MAX).unwrap().1?;
        Ok(missed.iter().map(|entry| (entry.position, entry.data.read().unwrap())).collect())
    }
}

#[test]
fn the_next_hub_has_tags_and_senders_but_no_other_namespaces() {
    let mut primary = Primary::after(TopicReplica::default());
    let other = primary.publish(request("other:a", 1));
    let (tags, from) =
        ([("kind".into(), "news".into())].into(), Some(Sender { user: Some("ann".into()), session: None }));
    primary.publish(PublishRequest { tags, from: from.clone(), ..request("chat:a", 1) });
    primary.replicate(0);
    let next = primary.fail_over(0);
    assert_eq!(next.replay("other:a", other), Err(PositionLost::OtherHistory));
    let entry = next.hub.history("chat:a", None, 1).unwrap().1.unwrap().remove(0);
    assert_eq!((entry.from, entry.tags.unwrap().len()), (from, 1));
}

#[test]
fn the_standby_drops_what_has_expired_and_what_was_evicted() {
    let mut primary = Primary::after(TopicReplica::default());
    let topics = ["chat:evicted", "chat:expired"].map(|name| {
        primary.publish(request(name, 1));
        primary.hub.topic(name).unwrap()
    });
    primary.replicate(0);
    primary.hub.0.deps.clock.advance_ms(3_600_000);
    topics.iter().for_each(|topic| primary.hub.expire(&mut topic.state.lock(), topic));
    primary.replicate(0);
    primary.hub.forget(&topics[0], 1);
    primary.replicate(0);
    let page = primary.standbys[0].take_page(usize::MAX);
    let left: Vec<_> = page.topics.iter().map(|it| (it.name.as_str(), it.publications.len())).collect();
    assert_eq!(left, [("chat:expired", 0)]);
}

#[test]
fn small_topics_are_taken_over_first() {
    let mut primary = Primary::after(TopicReplica::default());
    for topic in ["chat:a", "chat:a", "chat:b", "chat:c", "chat:c"] {
        primary.publish(request(topic, 1));
    }
    primary.replicate(0);
    assert_eq!(primary.standbys[0].take_page(1).topics[0].name, "chat:b");
}

#[test]
fn a_crowd_of_empty_topics_delays_neither_histories_nor_other_namespaces() {
    let mut primary = Primary::after(TopicReplica::default());
    primary.publish(request("chat:history", 1));
    primary.replicate(0);
    let epochs = vec![primary.hub.topic("chat:history").unwrap().position(0)];
    let names = (0..1_000).map(|number| format!("chat:t{number}")).chain(["news:quiet-and-long".to_owned()]);
    let topics = names.map(|name| TopicRecord { name, epochs: epochs.clone(), ..TopicRecord::default() });
    primary.standbys[0].apply(TopicChanges { topics: topics.collect() });
    let first = primary.standbys[0].take_page(1_000).topics;
    assert_eq!(first.iter().filter(|record| !record.name.starts_with("chat:t")).count(), 2);
}

fn poll<T>(future: Pin<&mut impl Future<Output = T>>) -> Poll<T> {
    future.poll(&mut Context::from_waker(Waker::noop()))
}

#[tokio::test]
async fn a_publisher_is_answered_when_the_standby_has_its_publication_or_is_given_up() {
    let Primary { hub, sources: [source, unused], .. } = Primary::after(TopicReplica::default());
    unused.stop();
    let publish = || hub.publish(request("chat:a", 1));
    let (mut first, mut second) = (pin!(publish()), pin!(publish()));
    assert!(poll(first.as_mut()).is_pending());
    source.take_changes(usize::MAX);
    assert!(poll(first.as_mut()).is_pending() && poll(second.as_mut()).is_pending());
    source.acknowledge();
    assert!(matches!(poll(first), Poll::Ready(Ok(_))) && poll(second.as_mut()).is_pending());
    for request in [request("other:a", 1), PublishRequest { ephemeral: true, ..request("chat:a", 1) }] {
        assert!(matches!(poll(pin!(hub.publish(request))), Poll::Ready(Ok(_))));
    }
    source.stop();
    assert!(matches!(poll(second), Poll::Ready(Ok(_))));
}

#[tokio::test]
async fn a_publisher_waits_for_each_standby_but_not_for_later_publications() {
    for [one, other] in [[0, 1], [1, 0]] {
        let mut primary = Primary::after(TopicReplica::default());
        let hub = primary.hub.clone();
        let mut publishing = pin!(hub.publish(request("chat:a", 1)));
        assert!(poll(publishing.as_mut()).is_pending());
        primary.replicate(one);
        assert!(poll(publishing.as_mut()).is_pending());
        primary.replicate(other);
        primary.publish(request("chat:a", 2));
        assert!(matches!(poll(publishing), Poll::Ready(Ok(_))));
    }
}

#[tokio::test]
async fn a_publisher_learns_that_the_hub_was_closed_before_the_standby_had_its_publication() {
    let Primary { hub, .. } = Primary::after(TopicReplica::default());
    let mut publishing = pin!(hub.publish(request("chat:a", 1)));
    assert!(poll(publishing.as_mut()).is_pending());
    hub.close();
    assert!(matches!(poll(publishing), Poll::Ready(Err(PublishError::NotReplicated))));
}

#[derive(Clone, Debug)]
enum Step {
    Publish(&'static str),
    Replicate(usize),
    ChangeStandby(usize),
    FailOver(usize),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        6 => prop::sample::select(&["chat:a", "chat:b"][..]).prop_map(Step::Publish),
        3 => (0..STANDBYS_MAX).prop_map(Step::Replicate),
        1 => (0..STANDBYS_MAX).prop_map(Step::ChangeStandby),
        2 => (0..STANDBYS_MAX).prop_map(Step::FailOver),
    ]
}

proptest! {
    #[test]
    fn replicated_publications_keep_their_positions_and_those_of_lost_ones_are_refused(
        steps in prop::collection::vec(step(), 0..60),
    ) {
        let mut primary = Primary::after(TopicReplica::default());
        let (mut published, mut replicated, mut lost) = (Vec::new(), [0; STANDBYS_MAX], Vec::new());
        for (number, step) in steps.into_iter().enumerate() {
            match step {
                Step::Publish(topic) => {
                    published.push((topic, (primary.publish(request(topic, number)), number)));
                }
                Step::Replicate(slot) => {
                    primary.replicate(slot);
                    replicated[slot] = published.len();
                }
                Step::ChangeStandby(slot) => {
                    primary.change_standby(slot);
                    replicated[slot] = published.len();
                }
                Step::FailOver(slot) => {
                    lost.extend(published.drain(replicated[slot]..));
                    primary = primary.fail_over(slot);
                    replicated.fill(published.len());
                }
            }
        }
        for (topic, (position, _)) in lost {
            prop_assert_eq!(primary.replay(topic, position), Err(PositionLost::OtherHistory));
        }
        for (index, (topic, (position, _))) in published.iter().enumerate() {
            let later: Vec<_> = published[index + 1..].iter().filter(|it| it.0 == *topic).map(|it| it.1).collect();
            prop_assert_eq!(primary.replay(topic, *position).ok(), (later.len() <= HISTORY).then_some(later));
        }
    }
}
