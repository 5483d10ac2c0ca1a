//! One client cannot speak to another in the name of the server, or with rights that it has lost.

use std::sync::Arc;

use helios::client::{Client, Received};
use helios::hub::NamespaceOptions;
use helios::protocol::{Outgoing, Payload, RequestId};
use helios::session::ProxyMode;
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use crate::accounts::{admin, logged_in, peer_of, server_of, server_with, text};
use crate::drain_waiting::occupy;
use crate::jobs::ask;
use crate::proxy::{answer, asked, call, joined};
use crate::wait::until;

async fn notify(from: &mut Client, topic: &str, to: Option<&Value>, request_id: Option<&RequestId>) {
    let to = to.map(|to| Payload::json(to).unwrap());
    let peer = to.as_ref().map(Payload::as_raw);
    from.send(&Outgoing::Notification { request_id, topic, progress: false, data: None, peer })
        .await
        .unwrap();
}

async fn next_topic(peer: &mut Client) -> String {
    let is_news = |it: &Received| matches!(it, Received::Notification { topic, .. } if topic != "hello");
    let Received::Notification { topic, .. } = peer.expect(is_news).await.unwrap() else { unreachable!() };
    topic
}

async fn expect_forbidden(peer: &mut Client) {
    let error = peer.expect(|it| matches!(it, Received::Error { .. })).await.unwrap();
    assert!(format!("{error:?}").contains("PROXY_FORBIDDEN"), "{error:?}");
}

#[tokio::test]
async fn a_peer_cannot_forge_notifications_of_the_server_or_guarded_publications() {
    let server = server_with(|config| {
        config.connections.proxy = ProxyMode::ById;
        config.topics.namespaces.insert("prices".into(), NamespaceOptions::default());
    });
    let ((mut forger, _), (mut target, id)) = (joined(&server).await, joined(&server).await);
    let to = json!({ "starling": id });
    for topic in ["kv:changes", "jobs:leases", "sessions:frame", "topic:gap", "prices:gold"] {
        notify(&mut forger, topic, Some(&to), None).await;
        expect_forbidden(&mut forger).await;
    }
    notify(&mut forger, "demo:open", Some(&to), None).await;
    assert_eq!(next_topic(&mut target).await, "demo:open");
    let (mut caller, (mut receiver, id)) = (target, joined(&server).await);
    let request = call(&mut caller, &json!({ "starling": id }), "client:work", &json!(1)).await;
    asked(&mut receiver).await;
    for topic in ["kv:changes", "progress"] {
        notify(&mut receiver, topic, None, Some(&request)).await;
    }
    assert_eq!(next_topic(&mut caller).await, "progress");
}

#[tokio::test]
async fn a_provider_notifies_its_caller_only_in_its_own_or_an_open_namespace() {
    let server = server_with(|config| {
        for name in ["prices", "shop"] {
            config.topics.namespaces.insert(name.into(), NamespaceOptions::default());
        }
    });
    let root = admin(&server).await;
    let (mut provider, mut caller) = (peer_of(&server, &root).await, peer_of(&server, &root).await);
    let id = RequestId::parse(&occupy(&mut provider, &mut caller).await).unwrap();
    for topic in ["kv:changes", "prices:gold", "shop:packed", "note"] {
        notify(&mut provider, topic, None, Some(&id)).await;
    }
    assert_eq!([next_topic(&mut caller).await, next_topic(&mut caller).await], ["shop:packed", "note"]);
}

#[tokio::test]
async fn what_the_hook_has_allowed_before_a_logout_is_not_forwarded_after_it() {
    let gate = Arc::new(Semaphore::new(1));
    let of_hook = Arc::clone(&gate);
    let server = server_of(
        |_| {},
        move |builder| {
            builder.proxy(move |request| {
                let gate = Arc::clone(&of_hook);
                async move {
                    gate.acquire().await.unwrap().forget();
                    Ok(request.peer["starling"].as_str().unwrap().parse().ok())
                }
            })
        },
    );
    let mut ann = peer_of(&server, &text(&logged_in(&server, "ann").await["accessToken"])).await;
    let (mut target, id) = joined(&server).await;
    let to = json!({ "starling": id });
    let running = call(&mut ann, &to, "client:work", &json!(1)).await;
    asked(&mut target).await;
    let waiting = call(&mut ann, &to, "client:work", &json!(2)).await;
    notify(&mut ann, "news:a", Some(&to), None).await;
    until("both wait for the hook", || server.connection_metrics().in_flight.get() == 3).await;
    ask(&mut ann, "auth:logout", json!({})).await;
    gate.add_permits(2);
    assert_eq!(answer(&mut ann, waiting).await.0, Err("PROXY_FORBIDDEN".to_owned()));
    expect_forbidden(&mut ann).await;

    notify(&mut target, "private", None, Some(&running)).await;
    target.respond(running.as_str(), &json!("done")).await.unwrap();
    assert_eq!(answer(&mut ann, running).await.0, Ok(json!("done")));
    assert!(!format!("{:?}", ann.take_waiting()).contains("private"));
}
