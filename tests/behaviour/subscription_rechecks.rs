//! The application is asked again about a subscription, and answers late or not at all.

use std::sync::Arc;

use helios::client::{Client, ClientOptions, Credential};
use helios::config::Config;
use helios::dispatch::{Context, MethodError};
use helios::hub::{NamespaceOptions, PresenceGrouping, PublishRequest};
use helios::protocol::{ErrorCode, Payload};
use helios::testing::TestServer;
use serde_json::{Value, json};
use tokio::sync::{mpsc, oneshot};

use crate::accounts::{PASSWORD, logged_in, peer_of, refused, server_of, server_with, text};
use crate::accounts_sockets::reported;
use crate::cluster_handover::receive;
use crate::drain::{graphql_socket, operation};
use crate::jobs::ask;
use crate::rest::with;
use crate::topics::{expect_data, refusal, subscribe};
use crate::wait::{PATIENCE, slow_disk, until};

type Verdict = oneshot::Sender<Result<bool, MethodError>>;

/// Ann is subscribed to `private:a`, and the test answers for the application.
struct Scene {
    server: TestServer,
    ann: Client,
    token: String,
    questions: mpsc::UnboundedReceiver<(Option<String>, Verdict)>,
}

impl Scene {
    async fn start(plain: bool) -> Self {
        let (asked, questions) = mpsc::unbounded_channel();
        let asked = Arc::new(asked);
        let may = move |ctx: Context, _: Value| {
            let (verdict, answer) = oneshot::channel();
            let _ = asked.send((ctx.principal().name().map(str::to_owned), verdict));
            async move { answer.await.unwrap_or(Ok(false)) }
        };
        let rules = NamespaceOptions {
            subscribe: "method app:may".parse().unwrap(),
            presence: true,
            ..NamespaceOptions::open()
        };
        let configure = |config: &mut Config| drop(config.topics.namespaces.insert("private".into(), rules));
        let server = server_of(configure, |builder| builder.method("app:may", may));
        let token = text(&logged_in(&server, "ann").await["accessToken"]);
        let credential = Some(Credential(token.clone()));
        let ann = server.connect(&ClientOptions { plain, credential, ..ClientOptions::default() }).await;
        let mut scene = Self { server, ann, token, questions };
        let call = scene.ann.send_request("topic:subscribe", Some(&json!({ "topic": "private:a" }))).await;
        scene.question(Some("ann")).await.send(Ok(true)).unwrap();
        scene.ann.answer(&call.unwrap()).await.unwrap();
        scene
    }

    /// Waits until the application is asked about this user.
    async fn question(&mut self, about: Option<&str>) -> Verdict {
        let asked = tokio::time::timeout(PATIENCE, self.questions.recv()).await;
        let (name, verdict) = asked.expect("the application is asked").unwrap();
        assert_eq!(name.as_deref(), about);
        verdict
    }

    async fn authenticate(&mut self, token: &str) {
        ask(&mut self.ann, "auth:authenticate", json!({ "accessToken": token })).await;
    }

    async fn publish(&self, number: u64) {
        let request = PublishRequest::new("private:a", Payload::json(&number).unwrap());
        self.server.hub().publish(request).await.unwrap();
    }

    fn present(&self) -> Vec<Option<String>> {
        let page = self.server.hub().presence("private:a", PresenceGrouping::Session, None, 10).unwrap();
        page.into_iter().flat_map(|page| page.members).map(|it| it.user.map(|it| it.to_string())).collect()
    }
}

#[tokio::test]
async fn a_new_password_keeps_the_subscription_and_a_logout_still_ends_it() {
    let mut scene = Scene::start(false).await;
    let change = json!({ "currentPassword": PASSWORD, "newPassword": "better horse" });
    ask(&mut scene.ann, "auth:changePassword", change).await;
    scene.question(Some("ann")).await.send(Ok(true)).unwrap();
    scene.publish(1).await;
    expect_data(&mut scene.ann, &[1]).await;
    ask(&mut scene.ann, "auth:logout", json!({})).await;
    scene.question(None).await.send(Ok(false)).unwrap();
    reported(&mut scene.ann, "topic:ended").await;
}

#[tokio::test]
async fn a_request_may_be_repeated_if_the_method_that_grants_access_was_interrupted() {
    let mut scene = Scene::start(false).await;
    for (verdict, wanted) in [
        (ErrorCode::RequestInterrupted, "METHOD_BUSY"),
        (ErrorCode::RequestCancelled, "METHOD_BUSY"),
        (ErrorCode::ConnectionLost, "METHOD_BUSY"),
        (ErrorCode::NotFound, "NOT_FOUND"),
    ] {
        let call = scene.ann.send_request("topic:subscribe", Some(&json!({ "topic": "private:b" }))).await;
        scene.question(Some("ann")).await.send(Err(verdict.into())).unwrap();
        assert_eq!(refusal(scene.ann.answer(&call.unwrap()).await).0, wanted);
    }
}

#[tokio::test]
async fn a_refusal_that_a_login_has_overtaken_does_not_end_the_subscription() {
    let mut scene = Scene::start(false).await;
    let bob = text(&logged_in(&scene.server, "bob").await["accessToken"]);
    ask(&mut scene.ann, "auth:logout", json!({})).await;
    let late = scene.question(None).await;
    scene.authenticate(&bob).await;
    late.send(Ok(false)).unwrap();
    scene.question(Some("bob")).await.send(Ok(true)).unwrap();
    scene.publish(1).await;
    expect_data(&mut scene.ann, &[1]).await;
}

#[tokio::test]
async fn a_new_token_of_the_same_user_does_not_put_off_a_refusal() {
    let mut scene = Scene::start(false).await;
    let token = scene.token.clone();
    scene.authenticate(&token).await;
    let late = scene.question(Some("ann")).await;
    scene.authenticate(&token).await;
    late.send(Ok(false)).unwrap();
    reported(&mut scene.ann, "topic:ended").await;
}

#[tokio::test]
async fn an_application_that_gives_no_verdict_is_asked_again() {
    let mut scene = Scene::start(false).await;
    scene.authenticate(&scene.token.clone()).await;
    for code in [ErrorCode::RequestTimeout, ErrorCode::MethodNotFound] {
        scene.question(Some("ann")).await.send(Err(code.into())).unwrap();
    }
    let last = scene.question(Some("ann")).await;
    scene.publish(1).await;
    expect_data(&mut scene.ann, &[1]).await;
    last.send(Err(MethodError::new("BANNED", "An error of the application is a refusal"))).unwrap();
    reported(&mut scene.ann, "topic:ended").await;
}

#[tokio::test]
async fn publications_are_held_back_while_the_application_keeps_failing() {
    let mut scene = Scene::start(false).await;
    scene.authenticate(&scene.token.clone()).await;
    for _ in 0..5 {
        scene.question(Some("ann")).await.send(Err(ErrorCode::MethodBusy.into())).unwrap();
    }
    let last = scene.question(Some("ann")).await;
    scene.publish(1).await;
    ask(&mut scene.ann, "system:ping", json!({})).await;
    assert!(!format!("{:?}", scene.ann.take_waiting()).contains("private:a"));
    last.send(Ok(true)).unwrap();
    expect_data(&mut scene.ann, &[1]).await;
}

#[tokio::test]
async fn failures_hold_back_all_that_wait_for_a_verdict_whatever_is_answered_in_between() {
    let mut scene = Scene::start(false).await;
    for topic in ('b'..='l').map(|it| format!("private:{it}")) {
        let call = scene.ann.send_request("topic:subscribe", Some(&json!({ "topic": topic }))).await;
        scene.question(Some("ann")).await.send(Ok(true)).unwrap();
        scene.ann.answer(&call.unwrap()).await.unwrap();
    }
    scene.authenticate(&scene.token.clone()).await;
    for turn in 0..9 {
        let verdict = if turn % 2 == 0 { Err(ErrorCode::MethodBusy.into()) } else { Ok(true) };
        scene.question(Some("ann")).await.send(verdict).unwrap();
    }
    let _unanswered = scene.question(Some("ann")).await;
    for topic in ('a'..='l').map(|it| format!("private:{it}")) {
        scene.server.hub().publish(PublishRequest::new(&topic, Payload::json(&1).unwrap())).await.unwrap();
    }
    ask(&mut scene.ann, "system:ping", json!({})).await;
    let received = format!("{:?}", scene.ann.take_waiting());
    let delivered = ('a'..='l').filter(|it| received.contains(&format!("private:{it}")));
    assert_eq!(delivered.count(), 4, "only the admitted ones are delivered: {received}");
}

#[tokio::test]
async fn a_new_owner_is_present_only_once_the_application_has_admitted_it() {
    for plain in [false, true] {
        let mut scene = Scene::start(plain).await;
        let bob = text(&logged_in(&scene.server, "bob").await["accessToken"]);
        assert_eq!(scene.present(), [Some("ann".to_owned())]);
        ask(&mut scene.ann, "auth:logout", json!({})).await;
        scene.authenticate(&bob).await;
        let outdated = scene.questions.recv().await.unwrap();
        assert_eq!(scene.present(), []);
        outdated.1.send(Ok(true)).unwrap();
        if outdated.0.is_none() {
            scene.question(Some("bob")).await.send(Ok(true)).unwrap();
        }
        until("Bob is present", || scene.present() == [Some("bob".to_owned())]).await;
    }
}

#[tokio::test]
async fn a_request_that_reaches_the_limit_of_topics_leaves_existing_subscriptions_as_they_were() {
    let server = server_with(|config| config.topics.topics_max = 10);
    let mut ann = server.peer().await;
    subscribe(&mut ann, "demo:a").await;
    let topics = Vec::from_iter(["a".to_owned()].into_iter().chain((0..20).map(|it| format!("t{it}"))));
    let topics = Vec::from_iter(topics.iter().map(|name| format!("demo:{name}")));
    refused(&mut ann, "topic:subscribe", json!({ "topics": topics, "filter": { "room": "b" } })).await;
    ask(&mut ann, "topic:publish", json!({ "topic": "demo:a", "data": 1 })).await;
    expect_data(&mut ann, &[1]).await;
}

#[tokio::test]
async fn a_member_who_is_removed_while_a_request_waits_for_another_topic_is_not_subscribed() {
    let mut scene = Scene::start(false).await;
    let token = text(&logged_in(&scene.server, "bob").await["accessToken"]);
    let bob = with(&scene.server, &token);
    let project = text(&bob.post("/api/v1/projects", json!({ "name": "Tours" })).await.1["data"]["id"]);
    let members = format!("/api/v1/projects/{project}/collaborators");
    assert_eq!(bob.post(&members, json!({ "user_id": "ann", "role": "viewer" })).await.0, 200);
    let topics = json!({ "topics": [format!("research:{}", project.replace('_', "")), "private:b"] });
    let call = scene.ann.send_request("topic:subscribe", Some(&topics)).await.unwrap();
    let late = scene.question(Some("ann")).await;
    assert_eq!(with(&scene.server, &token).delete(&format!("{members}/ann")).await.0, 200);
    late.send(Ok(true)).unwrap();
    scene.ann.answer(&call).await.unwrap();
    let ended = tokio::time::timeout(PATIENCE, reported(&mut scene.ann, "topic:ended")).await;
    assert_eq!(ended.expect("the subscription ends")["topic"], topics["topics"][0]);
}

#[tokio::test]
async fn the_answer_to_a_cancelled_graphql_subscription_does_not_end_the_next_one() {
    let mut scene = Scene::start(false).await;
    let mut socket = graphql_socket(&scene.server).await;
    let query = r#"subscription { topic(name: "private:a") { data } }"#;
    socket.send_text(operation(1, query)).await;
    let first = scene.question(None).await;
    socket.send_text(r#"{"type":"complete","id":"1"}"#).await;
    socket.send_text(operation(2, query)).await;
    for verdict in [first, scene.question(None).await] {
        verdict.send(Ok(true)).unwrap();
    }
    until("it is subscribed", || scene.present().len() == 2).await;
    scene.publish(7).await;
    let mut event = receive(&mut socket).await;
    while event["id"] != "2" {
        event = receive(&mut socket).await;
    }
    assert_eq!(event["payload"]["data"]["topic"]["data"], 7, "{event}");
}

#[tokio::test]
async fn a_member_whose_removal_commits_after_its_timeout_is_unsubscribed() {
    let server = server_with(|config| config.methods.timeout = "3s".parse().unwrap());
    let user = async |name| peer_of(&server, &text(&logged_in(&server, name).await["accessToken"])).await;
    let (mut ann, mut bob) = (user("ann").await, user("bob").await);
    let project = text(&ask(&mut ann, "research:createProject", json!({ "name": "Tours" })).await["id"]);
    ask(&mut ann, "research:setMember", json!({ "id": project, "userId": "bob", "role": "viewer" })).await;
    ask(&mut bob, "topic:subscribe", json!({ "topic": format!("research:{}", project.replace('_', "")) }))
        .await;
    let (disk, member) = (slow_disk(&server).await, json!({ "id": project, "userId": "bob" }));
    assert_eq!(refused(&mut ann, "research:removeMember", member).await.0, "REQUEST_TIMEOUT");
    drop(disk);
    tokio::time::timeout(PATIENCE, reported(&mut bob, "topic:ended")).await.expect("it ends");
}

#[tokio::test]
async fn topics_that_a_client_has_left_make_room_for_those_of_others() {
    let server = server_with(|config| config.topics.topics_max = 10);
    let (mut ann, mut bob) = (server.peer().await, server.peer().await);
    for method in ["topic:subscribe", "topic:unsubscribe", "topic:subscribe"] {
        ask(&mut bob, method, json!({ "topic": "demo:kept" })).await;
    }
    for round in 0..3 {
        let topics = Vec::from_iter((0..9).map(|it| format!("demo:r{round}t{it}")));
        ask(&mut ann, "topic:subscribe", json!({ "topics": topics })).await;
        ask(&mut ann, "topic:unsubscribe", json!({ "topics": topics })).await;
    }
    subscribe(&mut bob, "demo:new").await;
    for topic in ["demo:kept", "demo:new"] {
        ask(&mut ann, "topic:publish", json!({ "topic": topic, "data": 1 })).await;
    }
    expect_data(&mut bob, &[1, 1]).await;
    assert_eq!(server.hub().totals().topics, 10);
}
