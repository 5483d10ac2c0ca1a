//! One client cannot take the HTTP hooks from the others, or get past the limits to them.

use std::sync::{Arc, mpsc};

use helios::base::DurationOption;
use helios::client::{Client, ClientOptions};
use helios::hub::NamespaceOptions;
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::http_hooks::{application, server};
use crate::jobs::refused;
use crate::rest::call;
use crate::wait::until;

#[tokio::test]
async fn a_call_does_not_wait_for_the_whole_backlog_of_another_session() {
    let (release, released) = mpsc::channel::<()>();
    let (released, arrived) = (Mutex::new(released), Arc::new(Mutex::new(Vec::new())));
    let order = Arc::clone(&arrived);
    let (address, _) = application(move |event| {
        order.lock().push(event["payload"].clone());
        let _ = released.lock().recv();
        (200, json!({}))
    });
    let server = server(address, |config| {
        (config.hooks.methods, config.hooks.timeout) = (vec!["chat:send".into()], DurationOption::secs(60));
    });
    let (mut greedy, mut modest) = (server.peer().await, server.peer().await);
    for _ in 0..400 {
        greedy.send_request("chat:send", Some(&json!({}))).await.unwrap();
    }
    let in_flight = || server.connection_metrics().in_flight.get();
    until("all wait", || in_flight() == 400 && arrived.lock().len() == 128).await;
    modest.send_request("chat:send", Some(&json!({ "modest": true }))).await.unwrap();
    until("it waits too", || in_flight() == 401).await;
    for more in 1..=100 {
        release.send(()).unwrap();
        until("the next one is posted", || arrived.lock().len() == 128 + more).await;
    }
    assert!(arrived.lock().iter().any(|payload| payload["modest"] == true));
}

#[tokio::test]
async fn the_application_is_not_asked_about_connections_beyond_the_limits() {
    let (address, seen) = application(|_| (200, json!({ "data": { "name": "ann" } })));
    let server = server(address, |config| {
        (config.hooks.connect, config.socket_io.enabled, config.connections.max) = (true, true, 1);
    });
    let _only = Client::connect(server.ws_url(), &ClientOptions::default()).await.unwrap();
    let polled = call(&server, "GET", "/socket.io/?EIO=4&transport=polling", "", None, &[]).await;
    assert_eq!((polled.status, seen.lock().len()), (503, 1));
}

#[tokio::test]
async fn the_application_is_not_asked_about_malformed_topics() {
    let (address, seen) = application(|_| (200, json!({ "data": true })));
    let server = server(address, |config| {
        let [subscribe, publish] =
            ["subscribe", "publish"].map(|it| format!("method hooks:{it}").parse().unwrap());
        config
            .topics
            .namespaces
            .insert("room".into(), NamespaceOptions { subscribe, publish, ..Default::default() });
    });
    let mut peer = server.peer().await;
    for topic in ["room:'; ../".to_owned(), format!("room:{}", "a".repeat(5_000))] {
        let (subscribe, publish) =
            (json!({ "topic": topic }), json!({ "topic": topic, "data": Value::Null }));
        assert_eq!(refused(&mut peer, "topic:subscribe", subscribe).await.0, "VALIDATION_ERROR");
        assert_eq!(refused(&mut peer, "topic:publish", publish).await.0, "VALIDATION_ERROR");
    }
    assert_eq!(seen.lock().len(), 0);
}
