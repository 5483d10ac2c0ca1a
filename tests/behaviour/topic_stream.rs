//! Topics as server-sent events, read as a browser reads them.

use std::io::{BufRead, BufReader};
use std::time::Duration;

use helios::base::ByteSize;
use helios::hub::{NamespaceOptions, PublishRequest, SlowPolicy, TopicMetrics};
use helios::protocol::Payload;
use helios::testing::TestServer;
use serde_json::{Value, json};
use tokio::sync::mpsc;

use crate::http::{agent, get};
use crate::wait::{found, until};

/// The events of a stream, each with its name, id and data.
struct Events(mpsc::UnboundedReceiver<(String, String, Value)>);

impl Events {
    async fn open(server: &TestServer, path: &str, last: &str) -> Self {
        let (sender, events) = mpsc::unbounded_channel();
        let url = format!("{}/api/v1/topics/{path}", server.http_url());
        let last = last.to_owned();
        let (opened, open) = tokio::sync::oneshot::channel();
        std::thread::spawn(move || {
            let mut answer = agent().get(url).header("last-event-id", last).call().unwrap();
            if answer.status() != 200 {
                panic!("{}", answer.body_mut().read_to_string().unwrap());
            }
            assert_eq!(answer.headers()["content-type"], "text/event-stream");
            assert_eq!(answer.headers()["connection"], "close", "a drain cannot say so later");
            let mut opened = Some(opened);
            let (mut name, mut id, mut data) = (String::new(), String::new(), None);
            for line in BufReader::new(answer.body_mut().as_reader()).lines().map_while(Result::ok) {
                match line.split_once(": ") {
                    Some(("event", text)) => text.clone_into(&mut name),
                    Some(("id", text)) => text.clone_into(&mut id),
                    Some(("data", text)) => data = serde_json::from_str(text).ok(),
                    _ => {
                        opened.take().map(|opened| opened.send(()));
                        let event = data.take().map(|data| (std::mem::take(&mut name), id.clone(), data));
                        if event.is_some_and(|event| sender.send(event).is_err()) {
                            return;
                        }
                    }
                }
            }
        });
        open.await.unwrap();
        Self(events)
    }

    async fn next(&mut self) -> Option<(String, String, Value)> {
        tokio::time::timeout(Duration::from_secs(20), self.0.recv()).await.expect("there is an event")
    }
}

fn server() -> TestServer {
    TestServer::start_with(
        |config| {
            let rules = NamespaceOptions { history_size: 10, ..NamespaceOptions::open() };
            config.topics.namespaces.insert("news".into(), rules);
        },
        |builder| builder,
    )
}

async fn publish(server: &TestServer, number: u32) {
    server
        .peer()
        .await
        .request("topic:publish", &json!({ "topic": "news:a", "data": number }))
        .await
        .unwrap();
}

#[tokio::test]
async fn a_page_follows_a_topic_and_goes_on_after_its_last_event() {
    let server = server();
    publish(&server, 0).await;
    let mut events = Events::open(&server, "news:a/stream", "").await;
    let mut last = String::new();
    for number in 1..4 {
        publish(&server, number).await;
        let (name, id, data) = events.next().await.unwrap();
        assert_eq!((name.as_str(), &data["data"], &data["position"]), ("", &json!(number), &json!(id)));
        last = id;
    }
    drop(events);
    for number in 4..7 {
        publish(&server, number).await;
    }
    let mut events = Events::open(&server, "news:a/stream", &last).await;
    for number in 4..7 {
        assert_eq!(events.next().await.unwrap().2["data"], number);
    }
    // The history does not reach back so far: the page learns it, and goes on.
    for number in 7..30 {
        publish(&server, number).await;
    }
    let mut events = Events::open(&server, &format!("news:a/stream?since={last}"), "").await;
    let (name, _, gap) = events.next().await.unwrap();
    assert_eq!((name.as_str(), &gap["reason"]), ("gap", &json!("history_expired")));
    // Far more than the rate limit of requests.
    for number in 30..150 {
        publish(&server, number).await;
        assert_eq!(events.next().await.unwrap().2["data"], number);
    }
}

#[tokio::test]
async fn a_program_reads_lines() {
    let server = server();
    let url = format!("{}/api/v1/topics/news:a/stream", server.http_url());
    let reading = tokio::task::spawn_blocking(move || {
        let mut answer = agent().get(url).header("accept", "application/x-ndjson").call().unwrap();
        assert_eq!(answer.headers()["content-type"], "application/x-ndjson");
        let lines = BufReader::new(answer.body_mut().as_reader()).lines().map_while(Result::ok);
        lines
            .filter(|line| !line.is_empty())
            .map(|line| serde_json::from_str::<Value>(&line).unwrap())
            .take(3)
            .collect::<Vec<_>>()
    });
    until("somebody reads", || server.hub().subscribers("news:a") == 1).await;
    for number in 0..3 {
        publish(&server, number).await;
    }
    let numbers: Vec<Value> = reading.await.unwrap().into_iter().map(|line| line["data"].clone()).collect();
    assert_eq!(numbers, [0, 1, 2]);
}

#[tokio::test]
async fn a_program_polls_and_misses_nothing() {
    let server = server();
    let poll = async |since: &str| {
        let (status, _, body) = get(&server, &format!("/api/v1/topics/news:a/poll{since}")).await;
        assert_eq!(status, 200, "{body}");
        serde_json::from_str::<Value>(&body).unwrap()
    };
    let first = poll("").await;
    assert_eq!(first["publications"], json!([]));
    let since = format!("?since={}", first["position"].as_str().unwrap());
    let (waited, ()) = tokio::join!(poll(&since), async {
        until("it waits", || server.hub().subscribers("news:a") == 1).await;
        publish(&server, 0).await;
    });
    assert_eq!(waited["publications"][0]["data"], 0);
    assert_eq!(waited["publications"][0]["position"], waited["position"]);
    for number in 1..5 {
        publish(&server, number).await;
    }
    let later = poll(&format!("?since={}", waited["position"].as_str().unwrap())).await;
    let numbers: Vec<&Value> =
        later["publications"].as_array().unwrap().iter().map(|it| &it["data"]).collect();
    assert_eq!(numbers, [1, 2, 3, 4]);
    for number in 5..30 {
        publish(&server, number).await;
    }
    assert_eq!(poll(&since).await["gap"], "history_expired");
}

#[tokio::test]
async fn a_stream_is_for_a_caller_that_may_subscribe_and_ends_with_the_server() {
    let mut server = server();
    assert_eq!(get(&server, "/api/v1/topics/other:a/stream").await.0, 401);
    assert_eq!(get(&server, "/api/v1/topics/news:a*/stream").await.0, 400);
    assert_eq!(get(&server, "/api/v1/topics/news:a/stream?since=x%0Adata:").await.0, 400);
    let mut events = Events::open(&server, "news:a/stream", "").await;
    let drained = server.drain();
    assert_eq!(events.next().await.unwrap().0, "end");
    assert!(events.next().await.is_none());
    tokio::task::spawn_blocking(move || drained.recv()).await.unwrap().unwrap();
}

#[tokio::test]
async fn patterns_filters_and_presence_are_streamed_too() {
    let server = server();
    let mut all = Events::open(&server, "news:*/stream", "").await;
    let mut some = Events::open(&server, "news:a/stream?filter=%7B%22room%22%3A%22b%22%7D", "").await;
    let mut members = Events::open(&server, "news:a/stream?presence=true", "").await;
    let mut peer = server.peer().await;
    for (number, room) in [(1, "a"), (2, "b")] {
        let publication = json!({ "topic": "news:a", "data": number, "tags": { "room": room } });
        peer.request("topic:publish", &publication).await.unwrap();
    }
    for number in [1, 2] {
        let (name, id, publication) = all.next().await.unwrap();
        assert_eq!(json!([name, publication["topic"], publication["data"]]), json!(["", "news:a", number]));
        // A pattern is not replayed, and a page that reconnects learns that.
        let (name, _, gap) = Events::open(&server, "news:*/stream", &id).await.next().await.unwrap();
        assert_eq!(json!([name, gap["reason"]]), json!(["gap", "pattern"]));
    }
    let (_, id, publication) = some.next().await.unwrap();
    assert_eq!((publication["data"].clone(), publication["position"] == json!(id)), (json!(2), true));
    peer.request("topic:subscribe", &json!({ "topic": "news:a" })).await.unwrap();
    loop {
        let (name, _, event) = members.next().await.unwrap();
        if name == "presence" && event["topic"] == "news:a" {
            break;
        }
    }
    let refused = get(&server, "/api/v1/topics/news:a/stream?filter=no").await;
    assert_eq!(refused.0, 400, "{refused:?}");
}

#[tokio::test]
async fn the_stream_of_a_pattern_tells_of_dropped_publications() {
    let slow = NamespaceOptions {
        slow: SlowPolicy::DropOldest,
        slow_bytes: ByteSize(1),
        slow_queue: 1,
        ..NamespaceOptions::open()
    };
    let server =
        TestServer::start_with(|config| drop(config.topics.namespaces.insert("news".into(), slow)), |it| it);
    let mut events = Events::open(&server, "news:*/stream", "").await;
    let drops = server.metrics().group::<TopicMetrics>().drops.with_label_values(&["drop_oldest"]);
    let burst = || (0..100).map(|it| PublishRequest::new("news:a", Payload::json(&it).unwrap()));
    found("some are dropped", async || {
        futures_util::future::join_all(burst().map(|request| server.hub().publish(request))).await;
        (drops.get() > 0).then_some(())
    })
    .await;
    while events.next().await.expect("a gap comes before the end").0 != "gap" {}
}
