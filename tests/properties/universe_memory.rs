//! What universes are said to take, beside what the system says of the process.

use helios::client::{Client, ClientOptions};
use serde_json::{Value, json};

use crate::server::Server;

#[tokio::test]
async fn universes_take_what_they_are_said_to_take() {
    let server = Server::start("[universes]\neveryone = true\n");
    let mut peer = Client::connect(&server.url, &ClientOptions::default()).await.unwrap();
    let make = json!({ "count": 1000 });
    peer.request("universe:create", &make).await.unwrap();
    let before = server.memory().0;
    for _ in 0..8 {
        peer.request("universe:create", &make).await.unwrap();
    }
    let measured = (server.memory().0 - before) * 1_024 / 8_000;
    let reported =
        peer.request("universe:stats", &Value::Null).await.unwrap()["bytesPerUniverse"].as_u64().unwrap();
    assert!(reported <= measured * 3 && measured <= reported * 3, "{reported} told, {measured} measured");
}
