//! Durable histories that `topics.history_bytes_max` keeps out of memory are read from the store.

use helios::base::ByteSize;
use helios::client::{Client, ClientOptions, Received};
use serde_json::{Value, json};

use crate::restart_state::Machine;

/// A server on which `chat:big` takes all the memory for durable histories, and a client of it.
/// The positions are those of the publications 0 to 7 on `chat:a`, which keeps five.
async fn crowded() -> (Machine, Client, Vec<Value>) {
    let machine = Machine::start(|config| {
        let chat = "subscribe = 'everyone'\npublish = 'everyone'\ndurable = true\nhistory_size = 5";
        config.topics.namespaces.insert("chat".into(), toml::from_str(chat).unwrap());
        // Three quarters are for durable histories.
        config.topics.history_bytes_max = ByteSize(64 * 1024 * 4 / 3);
    });
    let mut ann = Client::connect(machine.server.ws_url(), &ClientOptions::default()).await.unwrap();
    ann.request("topic:publish", &json!({ "topic": "chat:big", "data": "x".repeat(31_000) })).await.unwrap();
    assert_eq!(history(&mut ann, json!({ "topic": "chat:big" })).await.len(), 1);
    let mut positions = Vec::new();
    for number in 0..8 {
        let publication = json!({ "topic": "chat:a", "data": [number, "x".repeat(2_000)] });
        positions.push(ann.request("topic:publish", &publication).await.unwrap()["position"].take());
    }
    (machine, ann, positions)
}

/// The first element of each publication.
async fn history(client: &mut Client, params: Value) -> Vec<Value> {
    let history = client.request("topic:history", &params).await.unwrap();
    history["publications"].as_array().unwrap().iter().map(|it| it["data"][0].clone()).collect()
}

#[tokio::test]
async fn a_subscriber_gets_what_it_has_missed_and_then_what_is_new() {
    let (_machine, mut ann, positions) = crowded().await;
    let since = |number: usize| json!({ "topic": "chat:a", "since": positions[number] });
    assert_eq!(ann.request("topic:subscribe", &since(1)).await.unwrap()["reason"], "history_expired");
    ann.request("topic:unsubscribe", &json!({ "topic": "chat:a" })).await.unwrap();
    assert_eq!(ann.request("topic:subscribe", &since(2)).await.unwrap()["replayed"], 5);
    ann.request("topic:publish", &json!({ "topic": "chat:a", "data": [8] })).await.unwrap();
    for number in 3..=8 {
        let is_publication = |it: &Received| matches!(it, Received::Notification { published: Some(_), .. });
        let Received::Notification { data, .. } = ann.expect(is_publication).await.unwrap() else {
            unreachable!()
        };
        assert_eq!(data[0], number);
    }
}

#[tokio::test]
async fn the_history_is_read_whole_and_in_pages() {
    let (_machine, mut ann, positions) = crowded().await;
    assert_eq!(history(&mut ann, json!({ "topic": "chat:a" })).await, [3, 4, 5, 6, 7]);
    assert_eq!(history(&mut ann, json!({ "topic": "chat:a", "limit": 2 })).await, [6, 7]);
    let page = json!({ "topic": "chat:a", "since": positions[3], "limit": 2 });
    assert_eq!(history(&mut ann, page).await, [4, 5]);
}

#[tokio::test]
async fn durable_histories_leave_room_for_volatile_ones() {
    let (_machine, mut ann, _) = crowded().await;
    for number in 0..40 {
        let topic = format!("chat:t{number}");
        ann.request("topic:publish", &json!({ "topic": topic, "data": "x".repeat(500) })).await.unwrap();
        assert_eq!(history(&mut ann, json!({ "topic": topic })).await.len(), 1);
    }
    ann.request("topic:publish", &json!({ "topic": "demo:a", "data": [1, "x".repeat(2_000)] }))
        .await
        .unwrap();
    assert_eq!(history(&mut ann, json!({ "topic": "demo:a" })).await, [1]);
}
