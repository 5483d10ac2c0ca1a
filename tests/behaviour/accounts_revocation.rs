//! What a client has begun gives it nothing new, and writes nothing, once it has lost its access.

use std::sync::Arc;

use helios::client::{Client, ClientOptions, Credential, Received};
use helios::config::Config;
use helios::dispatch::Context;
use helios::hub::{NamespaceOptions, PublishRequest};
use helios::protocol::{CloseCode, Dialect, Payload, RequestId};
use helios::session::{ConnectionSession, VirtualConnection};
use helios::testing::TestServer;
use serde_json::{Value, json};
use tokio::sync::watch;

use crate::accounts::{admin, logged_in, peer_of, server, server_of, text};
use crate::accounts_sockets::{closed, reported};
use crate::drain_waiting::occupy;
use crate::jobs::ask;
use crate::topics::{expect_data, subscribe};
use crate::wait::until;

/// A server whose application decides about the namespace `private`, and Ann on it.
struct Scene {
    server: TestServer,
    ann: Client,
    token: String,
    /// The answer of the application. It waits while there is none, and for an anonymous caller
    /// also while that is yes.
    verdict: Arc<watch::Sender<Option<bool>>>,
}

impl Scene {
    async fn start() -> Self {
        let verdict = Arc::new(watch::Sender::new(Some(true)));
        let (of_rule, of_stream) = (Arc::clone(&verdict), Arc::clone(&verdict));
        let may = move |ctx: Context, _: Value| {
            let (mut verdict, is_user) = (of_rule.subscribe(), ctx.principal().name().is_some());
            let is_for_caller = move |it: &Option<bool>| it.is_some_and(|may| is_user || !may);
            async move { Ok(*verdict.wait_for(is_for_caller).await.unwrap() == Some(true)) }
        };
        let stream = move |ctx: Context, _: Value| {
            let mut verdict = of_stream.subscribe();
            async move {
                verdict.wait_for(Option::is_some).await.unwrap();
                Ok(ctx.notify("news", &1).is_ok())
            }
        };
        let rule = || "method app:may".parse().unwrap();
        let rules = NamespaceOptions {
            subscribe: rule(),
            publish: rule(),
            durable: true,
            ..NamespaceOptions::open()
        };
        let configure = |config: &mut Config| drop(config.topics.namespaces.insert("private".into(), rules));
        let server =
            server_of(configure, |builder| builder.method("app:may", may).method("app:stream", stream));
        let token = text(&logged_in(&server, "ann").await["accessToken"]);
        Self { ann: peer_of(&server, &token).await, server, token, verdict }
    }

    /// Sends a call of Ann, and returns once it waits for the application.
    async fn begin(&mut self, method: &str, payload: Value) -> RequestId {
        self.verdict.send_replace(None);
        until("nothing waits", || self.verdict.receiver_count() == 0).await;
        let call = self.ann.send_request(method, Some(&payload)).await.unwrap();
        until("it waits", || self.verdict.receiver_count() == 1).await;
        call
    }

    async fn publish(&self, number: u64) {
        let request = PublishRequest::new("private:a", Payload::json(&number).unwrap());
        self.server.hub().publish(request).await.unwrap();
    }

    async fn assert_nothing_published(&mut self) {
        ask(&mut self.ann, "system:ping", json!({})).await;
        let waiting = self.ann.take_waiting();
        let is_publication = |it: &Received| matches!(it, Received::Notification { published: Some(_), .. });
        assert!(!waiting.iter().any(is_publication), "{waiting:?}");
        self.ann.put_back(waiting);
    }

    async fn take_role(&self) {
        let mut root = peer_of(&self.server, &admin(&self.server).await).await;
        ask(&mut root, "users:unassignRole", json!({ "user": "ann", "role": "user" })).await;
    }
}

#[tokio::test]
async fn a_subscription_delivers_nothing_after_a_logout_while_the_application_decides() {
    let mut scene = Scene::start().await;
    subscribe(&mut scene.ann, "private:a").await;
    scene.verdict.send_replace(None);
    // A new token takes nothing away.
    ask(&mut scene.ann, "auth:authenticate", json!({ "accessToken": scene.token })).await;
    scene.publish(1).await;
    expect_data(&mut scene.ann, &[1]).await;
    ask(&mut scene.ann, "auth:logout", json!({})).await;
    scene.publish(2).await;
    scene.assert_nothing_published().await;
    scene.verdict.send_replace(Some(false));
    assert_eq!(reported(&mut scene.ann, "topic:ended").await["reason"], "permission");
    scene.assert_nothing_published().await;
}

#[tokio::test]
async fn a_subscription_that_the_application_allows_again_has_no_gap() {
    let mut scene = Scene::start().await;
    subscribe(&mut scene.ann, "private:a").await;
    scene.verdict.send_replace(None);
    scene.take_role().await;
    reported(&mut scene.ann, "auth:changed").await;
    scene.publish(1).await;
    scene.assert_nothing_published().await;
    scene.verdict.send_replace(Some(true));
    scene.publish(2).await;
    expect_data(&mut scene.ann, &[1, 2]).await;
}

#[tokio::test]
async fn a_subscription_that_a_logout_has_overtaken_delivers_nothing() {
    let mut scene = Scene::start().await;
    let call = scene.begin("topic:subscribe", json!({ "topic": "private:a" })).await;
    ask(&mut scene.ann, "auth:logout", json!({})).await;
    scene.verdict.send_replace(Some(true));
    scene.ann.answer(&call).await.unwrap();
    scene.publish(1).await;
    scene.assert_nothing_published().await;
}

#[tokio::test]
async fn a_call_that_the_application_has_allowed_too_late_neither_writes_nor_reads() {
    let publication = json!({ "op": "publish", "topic": "private:a", "data": 1 });
    for (method, payload) in [
        ("topic:publish", json!({ "topic": "private:a", "data": 1 })),
        ("kv:commit", json!({ "operations": [publication] })),
        ("topic:history", json!({ "topic": "private:a" })),
    ] {
        let mut scene = Scene::start().await;
        let call = scene.begin(method, payload).await;
        scene.take_role().await;
        reported(&mut scene.ann, "auth:changed").await;
        scene.verdict.send_replace(Some(true));
        let refusal = scene.ann.answer(&call).await.expect_err(method).to_string();
        assert!(refusal.contains("PERMISSION_DENIED"), "{method}: {refusal}");
        let history = ask(&mut scene.ann, "topic:history", json!({ "topic": "private:a" })).await;
        assert_eq!(history["publications"], json!([]), "{method}");
    }
}

#[tokio::test]
async fn a_running_call_sends_no_notifications_after_a_logout() {
    let mut scene = Scene::start().await;
    let call = scene.begin("app:stream", json!({})).await;
    ask(&mut scene.ann, "auth:logout", json!({})).await;
    scene.verdict.send_replace(Some(true));
    assert_eq!(scene.ann.answer(&call).await.unwrap(), false);
}

#[tokio::test]
async fn a_queued_call_ends_with_its_login_although_the_client_ignores_the_close_frame() {
    let server = crate::accounts::server_with(|config| {
        config.connections.close_timeout = helios::base::DurationOption::secs(3_600);
    });
    let mut root = peer_of(&server, &admin(&server).await).await;
    let mut ann = peer_of(&server, &text(&logged_in(&server, "ann").await["accessToken"])).await;
    occupy(&mut root, &mut ann).await;
    ann.send_request("shop:buy", Some(&json!(2))).await.unwrap();
    let in_flight = || server.connection_metrics().in_flight.get();
    until("it is queued", || in_flight() == 2).await;
    ask(&mut root, "users:logout", json!({ "user": "ann" })).await;
    until("only the running one is left", || in_flight() == 1).await;
}

#[tokio::test]
async fn the_frames_of_another_session_end_with_the_login_of_their_watcher() {
    let server = server();
    let mut watched = helios::testing::MockStarling::connect(server.ws_url()).await;
    let mut root = peer_of(&server, &admin(&server).await).await;
    ask(&mut root, "sessions:frames", json!({ "session": watched.session() })).await;
    ask(&mut root, "auth:logout", json!({})).await;
    watched.request("demo:echo", json!("private")).await.unwrap();
    assert_eq!(reported(&mut root, "sessions:frame").await["ended"], true);
}

/// GraphQL sockets and polling clients have such a connection.
#[test]
fn a_virtual_connection_takes_no_call_once_the_server_has_closed_it() {
    let server = server();
    actix_rt::System::new().block_on(async {
        let starlings = server.starlings();
        let opened = starlings.new_session(Dialect::LEGACY, helios::identity::Principal::anonymous());
        let starling = starlings.filter(|_| true).remove(0);
        let session = ConnectionSession::new(opened, starlings.clone(), None);
        let mut connection = VirtualConnection::open(session, None, starling.server());
        let mut set = |value: u64| {
            let payload = json!({ "name": "a", "value": value });
            connection.call(&RequestId::generate(), "starling:set", Some(&payload)).unwrap();
        };
        set(1);
        starling.close(CloseCode::CredentialsRevoked, "revoked");
        set(2);
        assert_eq!(starling.get::<u64>("a"), Some(1));
    });
}

#[tokio::test]
async fn an_existing_client_is_closed_if_more_was_held_back_than_is_kept() {
    let mut scene = Scene::start().await;
    let credential = Some(Credential(scene.token.clone()));
    scene.ann =
        scene.server.connect(&ClientOptions { plain: true, credential, ..ClientOptions::default() }).await;
    subscribe(&mut scene.ann, "private:a").await;
    scene.verdict.send_replace(None);
    scene.take_role().await;
    until("the application is asked", || scene.verdict.receiver_count() == 1).await;
    futures_util::future::join_all((0..1_001).map(|number| scene.publish(number))).await;
    scene.verdict.send_replace(Some(true));
    assert_eq!(closed(&mut scene.ann).await, CloseCode::SlowConsumer.code());
}
