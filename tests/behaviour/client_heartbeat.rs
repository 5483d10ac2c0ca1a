//! The heartbeat of the Rust client tells a silent server from a slow one.

use std::time::Duration;

use helios::client::{Client, ClientError, ClientOptions};
use helios::testing::{TestProxy, TestServer};
use serde_json::json;
use tokio::net::TcpListener;
use tokio::time::timeout;

use crate::jobs::ask;
use crate::wait::PATIENCE;

async fn connect(url: &str) -> Client {
    let mut peer = Client::connect(url, &ClientOptions { plain: true, ..Default::default() }).await.unwrap();
    peer.start_heartbeat(Duration::from_secs(2));
    peer
}

#[tokio::test]
async fn a_slow_answer_is_no_silence() {
    let server = TestServer::start();
    ask(&mut connect(server.ws_url()).await, "demo:slow", json!({ "ms": 3_000 })).await;
}

#[tokio::test]
async fn a_long_message_on_a_slow_link_is_no_silence() {
    let server = TestServer::start();
    ask(&mut server.peer().await, "kv:set", json!({ "key": "k", "value": "x".repeat(500_000) })).await;
    let link = TestProxy::to(server.address()).await;
    link.delay(Duration::from_millis(100));
    ask(&mut connect(&link.ws_url()).await, "kv:get", json!({ "key": "k" })).await;
}

#[tokio::test]
async fn a_write_to_a_silent_server_times_out_with_and_without_a_heartbeat() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("ws://{}/ws", listener.local_addr().unwrap());
    let options = ClientOptions { plain: true, timeout: Duration::from_secs(2), ..Default::default() };
    for has_heartbeat in [true, false] {
        let accept = async { tokio_tungstenite::accept_async(listener.accept().await.unwrap().0).await };
        let (peer, _silent) = tokio::join!(Client::connect(&url, &options), accept);
        let mut peer = peer.unwrap();
        if has_heartbeat {
            peer.start_heartbeat(options.timeout);
        }
        let sent = timeout(PATIENCE, peer.send_binary(vec![0; 32 << 20])).await.unwrap();
        assert!(matches!(sent, Err(ClientError::Timeout(_))), "{sent:?}");
        let closed = timeout(PATIENCE, peer.close()).await.unwrap();
        assert!(matches!(closed, Err(ClientError::Timeout(_))), "{closed:?}");
    }
}
