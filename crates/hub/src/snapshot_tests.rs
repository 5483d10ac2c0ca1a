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

/// A hub with the namespaces `chat` and `other`.
fn hub(topics_max: usize) -> Hub {
    let mut options = TopicOptions { topics_max, ..TopicOptions::default() };
    for name in ["chat", "other"] {
        options
            .namespaces
            .insert(name.to_owned(), NamespaceOptions { history_size: 8, ..NamespaceOptions::open() });
    }
    let (clock, metrics, frame) = (Clock::manual(1), Metrics::new().group(), |_, _: &_, _: &mut _| {});
    Hub::new(&options, HubDeps { clock, metrics, frame, burst_bytes: 1, histories: None, outlet: None })
}

fn publish(hub: &Hub, request: PublishRequest) -> Result<Position, PublishError> {
    hub.publish_here(request, PublishedBy::Local, FanoutCompletion { receipt: None, _permit: None })
}

fn request(topic: &str, number: usize) -> PublishRequest {
    PublishRequest::new(topic, Payload::json(&number).unwrap())
}

/// Continues `chat` in a new hub.
fn next_hub(hub: &Hub, bytes_max: usize, topics_max: usize) -> Hub {
    let (chat, next) = (["chat".to_owned()], self::hub(topics_max));
    let text = serde_json::to_string(&hub.close_with_snapshot(&chat, bytes_max)).unwrap();
    assert!(text.len() <= bytes_max + 100, "{} bytes", text.len());
    next.restore(&serde_json::from_str(&text).unwrap(), &chat);
    next
}

/// What a subscriber at a position would be sent.
fn replay(hub: &Hub, topic: &str, since: Position) -> Result<Vec<usize>, PositionLost> {
    let topic = hub.topic(topic).unwrap();
    let missed = topic.state.lock().history.since(topic.namespace.epoch(), since)?;
    Ok(missed.iter().map(|publication| publication.data.read().unwrap()).collect())
}

#[test]
fn the_next_hub_continues_the_chosen_namespaces_at_the_same_positions() {
    let hub = hub(10);
    let (first, other) =
        (publish(&hub, request("chat:a", 1)).unwrap(), publish(&hub, request("other:a", 1)).unwrap());
    let (tags, from) =
        ([("kind".into(), "news".into())].into(), Sender { user: Some("ann".into()), session: None });
    publish(&hub, PublishRequest { tags, from: Some(from.clone()), ..request("chat:a", 2) }).unwrap();
    let next = next_hub(&hub, 1_000, 10);
    assert!(matches!(publish(&hub, request("chat:a", 0)), Err(PublishError::Stopped)));
    assert_eq!(publish(&next, request("chat:a", 3)).unwrap(), Position { offset: 3, ..first });
    assert_eq!(replay(&next, "chat:a", first), Ok(vec![2, 3]));
    assert_eq!(replay(&next, "other:a", other), Err(PositionLost::OtherHistory));
    let about = next.topic("chat:a").unwrap().state.lock().history.entries().nth(1).unwrap().about.clone();
    assert_eq!((about.from.as_deref(), about.tags.unwrap().len()), (Some(&from), 1));
}

proptest! {
    #[test]
    fn whatever_fits_a_replay_is_whole_or_refused(
        topics in prop::collection::vec(0..6_usize, 0..60),
        bytes_max in 0..3_000_usize,
        topics_max in 1..8_usize,
    ) {
        let (hub, name) = (hub(10), |topic| format!("chat:t{topic}"));
        let published = topics.iter().enumerate().map(|(number, topic)| publish(&hub, request(&name(topic), number)));
        let positions: Vec<_> = published.map(Result::unwrap).collect();
        // Twice: what was restored is in the next snapshot too.
        let next = next_hub(&next_hub(&hub, bytes_max, topics_max), bytes_max, 10);
        for (number, (topic, position)) in topics.iter().zip(positions).enumerate() {
            let later: Vec<_> = (number + 1..topics.len()).filter(|later| topics[*later] == *topic).collect();
            let fits = bytes_max >= 2_000 && topics_max >= 6 && later.len() <= 8;
            match replay(&next, &name(topic), position) {
                Ok(missed) => prop_assert_eq!(missed, later),
                Err(lost) => prop_assert!(lost == PositionLost::Expired && !fits, "{lost}"),
            }
        }
    }
}
