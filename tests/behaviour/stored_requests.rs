//! The request log of a session in the store.

use helios::client::ClientError;
use helios::testing::MockStarling;
use serde_json::{Value, json};

use crate::restarts::Server;

/// Sends a request whose id sorts by `number`, and returns its result.
async fn request(
    ann: &mut MockStarling,
    number: u32,
    method: &str,
    payload: Value,
) -> Result<Value, ClientError> {
    let id = format!("{number:08}-2222-4333-8444-555555555555");
    let request = json!({
        "protocol": "helios-starling", "version": "1.0.0", "timestamp": 1, "type": "request",
        "requestId": id, "method": method, "payload": payload,
    });
    ann.peer().send_text(request.to_string()).await.unwrap();
    ann.peer().answer(&helios::protocol::RequestId::parse(&id).unwrap()).await
}

#[tokio::test]
async fn after_a_kill_the_oldest_requests_are_forgotten_first() {
    let directory = tempfile::tempdir().unwrap();
    let start = || Server::start_with(directory.path(), &[("HELIOS__SESSIONS__CALLS_MAX", "4")]);
    let server = start();
    let mut ann = MockStarling::connect(&server.url).await;
    let count = || json!({ "key": "n" });
    for number in [4, 3, 2, 1] {
        request(&mut ann, number, "kv:increment", count()).await.unwrap();
    }
    ann.cut();
    server.kill();
    let server = start();
    ann.set_url(&server.url);
    assert!(ann.resume().await.recovered);
    request(&mut ann, 5, "kv:increment", count()).await.unwrap();
    assert_eq!(request(&mut ann, 1, "kv:increment", count()).await.unwrap()["value"], 4);
}
