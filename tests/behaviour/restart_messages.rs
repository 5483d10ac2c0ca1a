//! Messages of both sides are handled once and in order, although another server goes on with the
//! session.

use std::sync::mpsc::{self, Receiver};
use std::time::Duration;

use helios::app::DrainOutcome;
use helios::client::{Client, ClientError, ClientOptions, Received, Resume, TokenPlacement};
use helios::dispatch::{PeerCall, Starling};
use helios::protocol::{MethodName, Outgoing, Raw, RequestId};
use helios::session::SessionMetrics;
use helios::testing::MockStarling;
use serde_json::{Value, json};

use crate::restart_state::Machine;
use crate::wait::{PATIENCE, found, slow_disk, until};

fn resuming(token: &str, instance: &str, position: u64, attempt: u64) -> ClientOptions {
    let (token, instance, position) = (token.to_owned(), Some(instance.to_owned()), Some(position));
    let resume = Resume { token, instance, position, attempt, ..Resume::default() };
    ClientOptions { resume: Some(resume), ..ClientOptions::default() }
}

/// Resumes a session, and returns the `recovery` of the server's `hello`.
async fn resume(machine: &Machine, options: &ClientOptions) -> (Client, Value) {
    let mut client = machine.server.connect(options).await;
    let Ok(Received::Notification { mut data, .. }) = client.receive().await else { panic!("no hello") };
    (client, data["recovery"].take())
}

/// The topics of the messages that are replayed after a resume.
async fn replayed(client: &mut Client) -> Vec<String> {
    let mut topics = Vec::new();
    loop {
        match client.receive().await.unwrap() {
            Received::Notification { topic, .. } if topic == "connection:recovered" => return topics,
            Received::Notification { topic, .. } => topics.push(topic),
            _ => topics.push("a response".to_owned()),
        }
    }
}

fn only_session(machine: &Machine) -> Starling {
    machine.server.starlings().filter(|_| true).remove(0)
}

async fn next_call(client: &mut Client) -> String {
    let asked = client.expect(|it| matches!(it, Received::Request { .. })).await.unwrap();
    let Received::Request { id, .. } = asked else { unreachable!() };
    id
}

/// A drain that refuses requests, and lasts as long as a slow client owes an answer.
struct HeldDrain {
    slow: Client,
    call: String,
    drained: Receiver<DrainOutcome>,
}

impl HeldDrain {
    /// Returns once a request of `client` was refused.
    async fn refusing(machine: &mut Machine, client: &mut MockStarling) -> Self {
        let mut slow = machine.server.peer().await;
        slow.send_request("demo:callme", Some(&json!({ "method": "client:sum" }))).await.unwrap();
        let (call, drained) = (next_call(&mut slow).await, machine.server.drain());
        found("requests are refused", async || client.request("demo:echo", json!(1)).await.err()).await;
        Self { slow, call, drained }
    }

    /// Lets the server stop, and starts the next one.
    async fn restart(mut self, machine: Machine, client: &mut MockStarling) -> Machine {
        self.slow.respond(&self.call, &json!(0)).await.unwrap();
        for client in [&mut self.slow, client.peer()] {
            let end = client.expect(|_| false).await;
            assert!(matches!(end, Err(ClientError::Closed(Some(1012)))), "{end:?}");
        }
        client.cut();
        drop(self.slow);
        assert_eq!(self.drained.recv_timeout(PATIENCE).unwrap(), DrainOutcome::Completely);
        let machine = machine.crash(0);
        client.set_url(machine.server.ws_url());
        machine
    }
}

#[tokio::test]
async fn a_notification_does_not_overtake_a_request_that_a_drain_has_refused() {
    let mut machine = Machine::start(|_| {});
    let mut ann = MockStarling::connect(machine.server.ws_url()).await;
    let session = only_session(&machine);
    let drain = HeldDrain::refusing(&mut machine, &mut ann).await;
    let sent = ann.peer().sent();
    ann.notify("demo:keep", json!(2)).await;
    // An answer still arrives with its parts, which also shows that the notification was read.
    let answer = async {
        let call = next_call(ann.peer()).await;
        let request_id = Some(&RequestId::parse(&call).unwrap());
        let part =
            Outgoing::Notification { request_id, topic: "part", progress: false, data: None, peer: None };
        ann.peer().send(&part).await.unwrap();
        ann.peer().respond(&call, &json!(7)).await.unwrap();
    };
    let (hear, parts) = mpsc::channel();
    let listener =
        Some(Box::new(move |topic: &str, _: Option<Raw<'_>>| hear.send(topic.to_owned()).unwrap()) as _);
    let method = MethodName::new("client:sum").unwrap();
    let (timeout, at_most_once) = (PATIENCE, false);
    let call =
        session.call(PeerCall { method, payload: None, timeout, caller: None, listener, at_most_once });
    tokio::join!(call, answer).0.unwrap();
    assert_eq!(Vec::from_iter(parts.try_iter()), ["part"]);
    drop(session);
    let _machine = drain.restart(machine, &mut ann).await;
    assert_eq!(ann.resume().await.received, Some(sent), "the client is to send the notification again");
    assert_eq!(ann.request("starling:get", json!({ "name": "kept" })).await.unwrap()["value"], Value::Null);
}

#[tokio::test]
async fn a_call_that_times_out_before_its_receiver_has_resumed_at_the_next_server_is_not_replayed() {
    let machine = Machine::start(|_| {});
    let mut ann = MockStarling::connect(machine.server.ws_url()).await;
    ann.cut();
    let machine = machine.crash(0);
    let session = only_session(&machine);
    let call = |method, timeout| {
        let method = MethodName::new(method).unwrap();
        session.call(PeerCall {
            method,
            payload: None,
            timeout,
            caller: None,
            listener: None,
            at_most_once: false,
        })
    };
    session.notify("first", &1).unwrap();
    call("client:late", Duration::from_millis(1)).await.unwrap_err();
    let answer = async {
        let (mut next, _) = resume(&machine, &resuming(ann.token(), "a", ann.position(), 1)).await;
        let Ok(Received::Request { id, method, .. }) =
            next.expect(|it| matches!(it, Received::Request { .. })).await
        else {
            panic!("no call")
        };
        assert_eq!(method, "client:answered");
        next.respond(&id, &json!(1)).await.unwrap();
        next
    };
    let (answered, next) = tokio::join!(biased; call("client:answered", PATIENCE), answer);
    answered.unwrap();
    drop(next);
    // The first resume has renumbered both calls.
    let (mut next, _) = resume(&machine, &resuming(ann.token(), "a", ann.position(), 2)).await;
    assert_eq!(replayed(&mut next).await, ["first", "starling:withheld", "starling:withheld"]);
}

#[tokio::test]
async fn the_next_server_replays_no_refusal_because_it_may_run_the_repeated_request() {
    let mut machine = Machine::start(|_| {});
    let mut ann = MockStarling::connect(machine.server.ws_url()).await;
    let (mut other, position) = (MockStarling::connect(machine.server.ws_url()).await, ann.position());
    ann.request("demo:echo", json!(1)).await.unwrap();
    ann.request("roles:delete", json!({ "name": "a" })).await.unwrap_err();
    let drain = HeldDrain::refusing(&mut machine, &mut other).await;
    ann.request("kv:increment", json!({ "key": "n" })).await.unwrap_err();
    ann.cut();
    let machine = drain.restart(machine, &mut other).await;
    let (mut client, _) = resume(&machine, &resuming(ann.token(), "a", position, 1)).await;
    assert_eq!(replayed(&mut client).await, ["a response", "starling:withheld", "starling:withheld"]);
}

#[tokio::test]
async fn a_client_that_has_lost_its_session_to_a_copy_does_not_get_it_back_after_a_crash() {
    for crashes_before_the_copy in [false, true] {
        let mut machine = Machine::start(|_| {});
        let mut ann = MockStarling::connect(machine.server.ws_url()).await;
        ann.cut();
        if crashes_before_the_copy {
            machine = machine.crash(0);
        }
        until("it is disconnected", || !only_session(&machine).is_connected()).await;
        let (mut copy, _) = resume(&machine, &resuming(ann.token(), "copy", ann.position(), 1)).await;
        copy.request("system:ping", &Value::Null).await.unwrap();
        let machine = machine.crash(0);
        ann.set_url(machine.server.ws_url());
        let position = ann.position() + 1;
        let of_copy = resuming(ann.token(), "copy", position, 2);
        assert_eq!(ann.resume().await.reason.as_deref(), Some("superseded"));
        assert_eq!(resume(&machine, &of_copy).await.1["recovered"], true);
    }
}

#[tokio::test]
async fn an_existing_client_does_not_get_replayed_messages_again_after_a_later_crash() {
    let machine = Machine::start(|_| {});
    let plain = ClientOptions { plain: true, ..ClientOptions::default() };
    let token = MockStarling::connect_with(machine.server.ws_url(), plain.clone()).await.token().to_owned();
    let resume = Some(Resume { token, way: TokenPlacement::Url, ..Resume::default() });
    let recovering = ClientOptions { resume, ..plain };
    until("it is disconnected", || !only_session(&machine).is_connected()).await;
    only_session(&machine).notify("news", &1).unwrap();
    assert!(only_session(&machine).saved().await);
    let machine = machine.crash(0);
    let mut client = machine.server.connect(&recovering).await;
    assert_eq!(replayed(&mut client).await, ["news"]);
    let is_deleted = || machine.server.store().view().prefix(b"session:out:").next().is_none();
    until("the message is deleted", is_deleted).await;
    let machine = machine.crash(0);
    assert!(replayed(&mut machine.server.connect(&recovering).await).await.is_empty());
}

#[tokio::test]
async fn no_attempt_gets_a_replay_before_its_new_numbers_are_stored() {
    let machine = Machine::start(|_| {});
    let ann = MockStarling::connect(machine.server.ws_url()).await;
    let machine = machine.crash(0);
    only_session(&machine).notify("news", &1).unwrap();
    assert!(only_session(&machine).saved().await);
    let [first, second] = [1, 2].map(|attempt| resuming(ann.token(), "a", ann.position(), attempt));
    let disk = slow_disk(&machine.server).await;
    let mut earlier = machine.server.connect(&first).await;
    let loaded =
        machine.server.metrics().group::<SessionMetrics>().events.with_label_values(&["starling:loaded"]);
    until("the first attempt has loaded the session", || loaded.get() == 1).await;
    let mut later = machine.server.connect(&second).await;
    let early = tokio::time::timeout(Duration::from_millis(300), later.receive()).await;
    assert!(early.is_err(), "{early:?}");
    drop(disk);
    assert_eq!(replayed(&mut later).await, ["hello", "news"]);
    earlier.receive().await.unwrap();
}
