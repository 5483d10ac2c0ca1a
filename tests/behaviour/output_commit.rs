//! A notification whose arrival was confirmed has its effects after a crash too.

use std::sync::Arc;

use helios::base::DurationOption;
use helios::client::{ClientError, ClientOptions, Received, Resume};
use helios::config::Config;
use helios::protocol::{Outgoing, Payload};
use helios::session::ProxyMode;
use helios::testing::{MockStarling, TestServer};
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use crate::cluster_nodes::Cluster;
use crate::restart_state::Machine;
use crate::wait::{slow_disk, until};

/// Nothing is written unless somebody waits for it.
fn lazy(config: &mut Config) {
    config.sessions.write_delay = DurationOption::secs(3_600);
    config.connections.proxy = ProxyMode::ById;
}

async fn kept_after_crash(machine: Machine, client: &mut MockStarling) -> Value {
    let machine = machine.crash(0);
    assert!(machine.resume(client).await);
    client.request("starling:get", json!({ "name": "kept" })).await.unwrap()["value"].take()
}

async fn notify_peer(sender: &mut MockStarling, to: &str, number: u64) {
    let (peer, data) = (Payload::json(&json!({ "starling": to })).unwrap(), Payload::json(&number).unwrap());
    let (peer, data) = (Some(peer.as_raw()), Some(data.as_raw()));
    let message = Outgoing::Notification { request_id: None, topic: "news", progress: false, data, peer };
    sender.peer().send(&message).await.unwrap();
}

#[tokio::test]
async fn a_response_confirms_only_what_is_persisted() {
    let machine = Machine::start(lazy);
    let mut client = MockStarling::connect(machine.server.ws_url()).await;
    for number in 1..=3 {
        client.notify("demo:keep", json!(number)).await;
        client.request("demo:echo", json!(null)).await.unwrap();
    }
    assert_eq!(kept_after_crash(machine, &mut client).await, 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_leader_has_what_was_confirmed() {
    let mut cluster = Cluster::start("serve", "demo.enabled = true\nsessions.write_delay = \"1h\"\n");
    let leader = cluster.leader();
    let follower = (leader + 1) % 3;
    cluster.serves(follower);
    let mut client = MockStarling::connect(&cluster.url(follower)).await;
    client.notify("demo:keep", json!(7)).await;
    client.request("demo:echo", json!(null)).await.unwrap();
    cluster.kill(leader);
    client.cut();
    cluster.serves(follower);
    assert!(client.resume().await.recovered);
    assert_eq!(client.request("starling:get", json!({ "name": "kept" })).await.unwrap()["value"], 7);
}

#[tokio::test]
async fn a_refusal_confirms_only_what_is_persisted() {
    let machine = Machine::start(lazy);
    let mut client = MockStarling::connect(machine.server.ws_url()).await;
    // A write overtakes the notifications that wait behind the echo. This one is not permitted.
    for number in 1..=20 {
        client.notify("demo:keep", json!(number)).await;
        client.peer().send_request("demo:echo", None::<&Value>).await.unwrap();
    }
    client.request("roles:delete", json!({ "name": "a" })).await.unwrap_err();
    assert_eq!(kept_after_crash(machine, &mut client).await, 20);
}

#[tokio::test]
async fn a_resume_confirms_only_what_is_persisted() {
    let machine = Machine::start(lazy);
    let mut client = MockStarling::connect(machine.server.ws_url()).await;
    client.notify("demo:keep", json!(1)).await;
    let handled = || machine.server.starlings().filter(|it| it.get::<u64>("kept").is_some()).len() == 1;
    until("it is handled", handled).await;
    assert!(machine.resume(&mut client).await);
    assert_eq!(kept_after_crash(machine, &mut client).await, 1);
}

#[tokio::test]
async fn a_resume_confirms_nothing_while_the_disk_is_stalled() {
    let machine = Machine::start(lazy);
    let mut client = MockStarling::connect(machine.server.ws_url()).await;
    let disk = slow_disk(&machine.server).await;
    client.notify("demo:keep", json!(1)).await;
    let handled = || machine.server.starlings().filter(|it| it.get::<u64>("kept").is_some()).len() == 1;
    until("it is handled", handled).await;
    client.cut();
    let session = machine.server.starlings().filter(|_| true).remove(0);
    until("it is disconnected", || !session.is_connected()).await;
    let resume = Some(Resume { token: client.token().to_owned(), ..Resume::default() });
    let mut early = machine.server.connect(&ClientOptions { resume, ..ClientOptions::default() }).await;
    let first = early.receive().await;
    assert!(matches!(first, Err(ClientError::Closed(Some(1012)))), "{first:?}");
    drop((disk, session));
}

#[tokio::test]
async fn an_acknowledgement_confirms_only_what_is_persisted() {
    let machine = Machine::start(|config| config.sessions.write_delay = DurationOption::secs(1));
    let mut client = MockStarling::connect(machine.server.ws_url()).await;
    // The request for the token was the first message.
    for number in 2..=192 {
        client.notify("demo:keep", json!(number)).await;
    }
    while client.expect_notification("starling:ack").await != 192 {}
    assert_eq!(kept_after_crash(machine, &mut client).await, 192);
}

#[tokio::test]
async fn a_confirmed_notification_reaches_a_peer_that_was_disconnected() {
    let machine = Machine::start(lazy);
    let mut sender = MockStarling::connect(machine.server.ws_url()).await;
    let mut receiver = MockStarling::connect(machine.server.ws_url()).await;
    receiver.cut();
    notify_peer(&mut sender, receiver.session(), 7).await;
    sender.request("demo:echo", json!(null)).await.unwrap();
    let machine = machine.crash(0);
    assert!(machine.resume(&mut receiver).await);
    assert_eq!(receiver.expect_notification("news").await, 7);
}

#[tokio::test]
async fn a_notification_without_effects_causes_no_write() {
    let machine = Machine::start(lazy);
    let mut client = MockStarling::connect(machine.server.ws_url()).await;
    client.notify("demo:keep", json!(1)).await;
    client.request("demo:echo", json!(null)).await.unwrap();
    // Any batch would take this change along.
    machine.server.starlings().filter(|_| true)[0].set("waiting", &true).unwrap();
    let before = machine.server.store().view().revision();
    client.notify("demo:said", json!(2)).await;
    client.request("demo:echo", json!(null)).await.unwrap();
    assert_eq!(machine.server.store().view().revision(), before);
}

#[tokio::test]
async fn notifications_for_a_peer_stay_in_order_if_the_hook_is_slow_for_one() {
    let later_ones = Arc::new(Semaphore::new(0));
    let server = TestServer::start_with(
        |_| {},
        move |builder| {
            builder.proxy(move |request| {
                let later_ones = Arc::clone(&later_ones);
                async move {
                    match request.payload.unwrap().read::<u64>().unwrap() {
                        1 => drop(later_ones.acquire_many(2).await),
                        2 => return Ok(None).inspect(|_| later_ones.add_permits(1)),
                        _ => later_ones.add_permits(1),
                    }
                    Ok(Some(request.caller.id()))
                }
            })
        },
    );
    let mut client = MockStarling::connect(server.ws_url()).await;
    for number in 1..=3 {
        notify_peer(&mut client, "itself", number).await;
    }
    assert_eq!(client.expect_notification("news").await, 1);
    assert_eq!(client.expect_notification("news").await, 3);
}

#[tokio::test]
async fn a_hook_may_call_the_sender_while_a_request_waits_for_it() {
    let server = TestServer::start_with(
        |_| {},
        |builder| {
            builder.proxy(|request| async move {
                let caller = request.caller;
                let allowed: bool = caller.request("app:allow", &(), crate::wait::PATIENCE).await.unwrap();
                Ok(allowed.then(|| caller.id()))
            })
        },
    );
    let mut client = MockStarling::connect(server.ws_url()).await;
    notify_peer(&mut client, "itself", 1).await;
    let asked = client.peer().expect(|it| matches!(it, Received::Request { .. })).await.unwrap();
    let Received::Request { id, .. } = asked else { panic!() };
    client.peer().send_request("demo:echo", Some(&json!(null))).await.unwrap();
    client.peer().respond(&id, &json!(true)).await.unwrap();
    assert_eq!(client.expect_notification("news").await, 1);
}
