//! What not every subscriber can be given is refused when it is published, by every way.

use helios::client::{ClientOptions, Received};
use helios::hub::NamespaceOptions;
use helios::testing::TestServer;
use serde_json::json;

use crate::rest::with;

const UNCARRIED: [(&str, &str); 3] = [
    ("\"\\ud83d\"", "hex escape"),
    ("1e400", "number out of range"),
    ("{\"a\":[1e999]}", "number out of range"),
];

#[tokio::test]
async fn what_a_subscriber_cannot_read_is_not_published() {
    let server = TestServer::start_with(
        |config| {
            let rules = NamespaceOptions { history_size: 100, ..NamespaceOptions::open() };
            config.topics.namespaces.insert("chat".to_owned(), rules.clone());
            let durable = NamespaceOptions { durable: true, ..rules };
            config.topics.namespaces.insert("log".to_owned(), durable);
        },
        |builder| builder,
    );
    let deep = format!("{}{}", "[".repeat(200), "]".repeat(200));
    let uncarried = UNCARRIED.into_iter().chain([(deep.as_str(), "recursion limit")]);
    let mut compact = server.connect(&ClientOptions { msgpack: true, ..ClientOptions::default() }).await;
    let mut writer = server.peer().await;
    for topic in ["chat:a", "log:a"] {
        compact.request("topic:subscribe", &json!({ "topic": topic })).await.unwrap();
        for (number, (data, why)) in uncarried.clone().enumerate() {
            let id = format!("e996f0d2-4115-4a64-b77f-e4ae77b0{:04}", 1_000 + number);
            let payload = format!("{{\"topic\":\"{topic}\",\"data\":{data}}}");
            let head = "{\"protocol\":\"helios-starling\",\"version\":\"1.0.0\",\"timestamp\":1,\"type\":\"request\"";
            let frame =
                format!("{head},\"requestId\":\"{id}\",\"method\":\"topic:publish\",\"payload\":{payload}}}");
            writer.send_text(frame).await.unwrap();
            let answered =
                writer.expect(|it| matches!(it, Received::Response { id: of, .. } if *of == id)).await;
            let Received::Response { result: Err(failure), .. } = answered.unwrap() else { panic!("{data}") };
            let reported = failure.details.to_string();
            assert!(
                failure.code == "VALIDATION_ERROR" && reported.contains("/data") && reported.contains(why),
                "{reported}"
            );
        }
        writer.request("topic:publish", &json!({ "topic": topic, "data": "\u{1f600}" })).await.unwrap();
        let fits = |it: &Received| matches!(it, Received::Notification { topic: of, .. } if of == topic);
        let Received::Notification { data, .. } = compact.expect(fits).await.unwrap() else { panic!() };
        assert_eq!(data, "\u{1f600}", "the first that was published is the first that comes");
        let history = with(&server, "").post("/api/v1/rpc/topic:history", json!({ "topic": topic })).await;
        assert_eq!(
            (history.0, history.1["data"]["publications"].as_array().map(Vec::len)),
            (200, Some(1)),
            "{}",
            history.1
        );
    }
}
