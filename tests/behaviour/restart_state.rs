//! A restart, and so a fail-over, neither starts timeouts and limits again nor brings back what had
//! ended.

use std::fmt::Display;
use std::path::Path;
use std::time::{Duration, Instant};

use helios::base::{Clock, DurationOption};
use helios::client::{ClientOptions, Credential, Received};
use helios::config::Config;
use helios::dispatch::Context;
use helios::hub::{Access, NamespaceOptions};
use helios::jobs::TypeOptions;
use helios::protocol::{Outgoing, RequestId};
use helios::testing::{MockStarling, TestServer};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::accounts::{PASSWORD, logged_in, text};
use crate::embedding::cart;
use crate::jobs::{ask, enqueue, refused};
use crate::rest::{call, with};
use crate::wait::{PATIENCE, found, until};

const HOUR_MS: u64 = 3_600_000;

/// Servers that follow each other, with a clock that only the test moves.
pub(crate) struct Machine {
    pub(crate) server: TestServer,
    directory: TempDir,
    clock: Clock,
    configure: fn(&mut Config),
}

impl Machine {
    pub(crate) fn start(configure: fn(&mut Config)) -> Self {
        Self::start_on(tempfile::tempdir().unwrap(), Clock::manual(1_795_000_000_000), configure)
    }

    fn start_on(directory: TempDir, clock: Clock, configure: fn(&mut Config)) -> Self {
        let set = |config: &mut Config| {
            config.store.data_dir = directory.path().to_owned();
            config.auth.bcrypt_cost = 4;
            configure(config);
        };
        let its = clock.clone();
        // An access rule that needs its client.
        let may = async |ctx: Context, _: Value| Ok(ctx.starling().is_connected());
        // One that allows users, and never answers about anybody else.
        let slow = async |ctx: Context, _: Value| match ctx.principal().name() {
            Some(_) => Ok(true),
            None => std::future::pending().await,
        };
        let server = TestServer::start_with(set, move |builder| {
            builder.clock(its).method("app:may", may).method("app:slow", slow)
        });
        Self { server, directory, clock, configure }
    }

    /// Starts the next server on what is on the disk now, `down_ms` later.
    pub(crate) fn crash(self, down_ms: u64) -> Self {
        let next = tempfile::tempdir().unwrap();
        copy_files(self.directory.path(), next.path());
        drop(self.server);
        // With a new lock file, the store would recognise a copy and end all sessions.
        std::fs::rename(self.directory.path().join("LOCK"), next.path().join("LOCK")).unwrap();
        self.clock.advance_ms(down_ms);
        Self::start_on(next, self.clock, self.configure)
    }

    fn stored(&self, key: &str) -> Value {
        let view = self.server.store().view();
        view.value(key.as_bytes())
            .map(|it| serde_json::from_slice(it.as_bytes()).unwrap())
            .unwrap_or_default()
    }

    /// For how long the store knows a session to be disconnected.
    fn away_ms(&self, session: impl Display) -> Option<u64> {
        let record = self.stored(&format!("session:id:{session}"));
        self.stored("session:uptime").as_u64()?.checked_sub(record["disconnected"]["uptimeMs"].as_u64()?)
    }

    pub(crate) async fn resume(&self, client: &mut MockStarling) -> bool {
        client.cut();
        client.set_url(self.server.ws_url());
        client.resume().await.recovered
    }
}

fn copy_files(from: &Path, to: &Path) {
    for file in std::fs::read_dir(from).unwrap().map(Result::unwrap).filter(|file| file.path().is_file()) {
        std::fs::copy(file.path(), to.join(file.file_name())).unwrap();
    }
}

fn open_room(config: &mut Config) {
    config.topics.namespaces.insert("room".into(), NamespaceOptions::open());
}

#[tokio::test]
async fn a_subscription_does_not_return_once_its_end_was_answered() {
    let mut machine = Machine::start(|config| {
        open_room(config);
        (config.topics.stats, config.universes.everyone) = (Access::Everyone, true);
    });
    let mut client = MockStarling::connect(machine.server.ws_url()).await;
    for (kind, params) in
        [("topic", json!({ "topic": "room:a" })), ("metrics", json!({})), ("universes", json!({}))]
    {
        client.request(&format!("{kind}:subscribe"), params.clone()).await.unwrap();
        client.request(&format!("{kind}:unsubscribe"), params).await.unwrap();
        machine = machine.crash(0);
        assert_eq!(machine.server.store().view().count(b"session:topic:"), 0, "{kind}");
        assert!(machine.resume(&mut client).await);
    }
}

#[tokio::test]
async fn an_existing_client_is_told_to_list_the_members_again() {
    let machine = Machine::start(open_room);
    let options = ClientOptions { plain: true, ..ClientOptions::default() };
    let mut client = MockStarling::connect_with(machine.server.ws_url(), options.clone()).await;
    client.request("topic:subscribe", json!({ "topic": "room:a", "presence": true })).await.unwrap();
    let mut without_token = machine.server.peer().await;
    ask(&mut without_token, "topic:subscribe", json!({ "topic": "room:a" })).await;
    while client.expect_notification("topic:presence").await["sessions"] != 2 {}
    let machine = machine.crash(0);
    let url = format!("{}?recover={}", machine.server.ws_url(), client.token());
    let mut client = MockStarling::connect_with(&url, options).await;
    // Earlier diffs may be replayed.
    let mut diff = Value::Null;
    while diff["truncated"] != true {
        diff = client.expect_notification("topic:presence").await;
    }
    assert_eq!((&diff["topic"], &diff["sessions"]), (&json!("room:a"), &json!(1)));
}

#[tokio::test]
async fn members_keep_what_is_left_of_their_grace_period() {
    let mut machine = Machine::start(|config| {
        let room = NamespaceOptions { presence_grace: DurationOption::secs(60), ..NamespaceOptions::open() };
        config.topics.namespaces.insert("room".into(), room);
    });
    let mut clients = Vec::new();
    for plain in [false, false, true] {
        let options = ClientOptions { plain, ..ClientOptions::default() };
        let mut client = MockStarling::connect_with(machine.server.ws_url(), options).await;
        client.request("topic:subscribe", json!({ "topic": "room:a" })).await.unwrap();
        client.cut();
        clients.push(client);
    }
    let sessions = || machine.server.starlings().filter(|_| true);
    until("all are recorded", || sessions().iter().all(|session| machine.away_ms(session.id()).is_some()))
        .await;
    assert!(machine.resume(&mut clients[0]).await);
    until("the resume is recorded", || machine.away_ms(clients[0].session()).is_none()).await;
    let present = async |machine: &Machine| {
        let page =
            ask(&mut machine.server.peer().await, "topic:presence", json!({ "topic": "room:a" })).await;
        page["sessions"].as_u64().unwrap()
    };
    machine = machine.crash(20_000);
    assert_eq!(present(&machine).await, 3);
    machine = machine.crash(37_000);
    found("two have left", async || (present(&machine).await == 1).then_some(())).await;
    machine = machine.crash(3_000);
    assert_eq!(present(&machine).await, 1, "they are not back");
    assert!(machine.resume(&mut clients[1]).await);
    assert_eq!(present(&machine).await, 2);
}

#[tokio::test]
async fn a_session_expires_although_no_server_runs_for_its_ttl() {
    let mut machine = Machine::start(|config| config.sessions.disconnection_ttl = DurationOption::secs(6));
    let ann = MockStarling::connect(machine.server.ws_url()).await;
    let began = Instant::now();
    let uptime =
        |machine: &Machine| machine.away_ms(ann.session()).and(machine.stored("session:uptime").as_u64());
    let has_ended = |machine: &Machine| machine.server.starlings().filter(|_| true).is_empty();
    for round in 0.. {
        assert!(round < 10, "it still waits");
        machine = machine.crash(HOUR_MS);
        let before = uptime(&machine);
        until("there is a checkpoint", || uptime(&machine) > before || has_ended(&machine)).await;
        if has_ended(&machine) {
            break;
        }
    }
    assert!(began.elapsed() >= Duration::from_secs(6), "the hours without a server do not count");
    until("nothing is left", || machine.server.store().view().count(b"session:") == 0).await;
}

async fn provide(client: &mut MockStarling, name: &str) {
    client.request("services:provide", json!({ "methods": [{ "name": name }] })).await.unwrap();
}

async fn send_call(client: &mut MockStarling, id: &RequestId, method: &str) {
    client
        .peer()
        .send(&Outgoing::Request { id, method, payload: None, peer: None, trace: None })
        .await
        .unwrap();
}

fn is_request(message: &Received) -> bool {
    matches!(message, Received::Request { .. })
}

#[tokio::test]
async fn a_provided_method_is_stored_before_the_answer_and_so_is_its_withdrawal() {
    let machine = Machine::start(|config| config.services.everyone = true);
    let mut provider = MockStarling::connect(machine.server.ws_url()).await;
    for _ in 0..20 {
        provide(&mut provider, "pay:back").await;
        assert!(machine.stored("session:service:pay:back").is_object());
        provider.request("services:withdraw", json!({ "methods": ["pay:back"] })).await.unwrap();
        assert!(machine.stored("session:service:pay:back").is_null());
    }
}

/// A server that stops lets no provider in, and a cluster answers nobody until it has stopped.
#[tokio::test]
async fn a_call_that_waits_for_its_provider_to_return_does_not_hold_up_a_stop() {
    let machine = Machine::start(|config| config.services.everyone = true);
    let mut provider = MockStarling::connect(machine.server.ws_url()).await;
    provide(&mut provider, "pay:back").await;
    let mut machine = machine.crash(0);
    let mut caller = machine.server.peer().await;
    let waiting = caller.send_request("pay:back", Some(&json!(1))).await.unwrap();
    ask(&mut caller, "system:ping", json!({})).await;
    let _drained = machine.server.drain();
    let refusal = caller.answer(&waiting).await.unwrap_err().to_string();
    assert!(refusal.contains("METHOD_BUSY"), "{refusal}");
}

#[tokio::test]
async fn the_stored_signing_key_expires_once_the_configuration_has_one() {
    let mut machine = Machine::start(|_| {});
    let ends = |machine: &Machine| {
        let keys = machine.stored("auth:token-keys")["keys"].take();
        Vec::from_iter(keys.as_array().unwrap().iter().map(|key| key.get("endsAt").is_some()))
    };
    assert_eq!(ends(&machine), [false]);
    machine.configure = |config| config.tokens.key = "a secret that all servers have been given".into();
    machine = machine.crash(0);
    assert_eq!(ends(&machine), [true]);
    machine.configure = |_| {};
    assert_eq!(ends(&machine.crash(0)), [false, true], "a server without it makes a new one");
}

#[tokio::test]
async fn the_states_in_a_token_do_not_return_after_its_owner_has_logged_out() {
    let machine = Machine::start(|_| {});
    let token = text(&logged_in(&machine.server, "ann").await["accessToken"]);
    let mut ann = MockStarling::connect(machine.server.ws_url()).await;
    ann.request("auth:authenticate", json!({ "accessToken": token })).await.unwrap();
    ann.request("starling:set", json!({ "name": "cart", "value": 3 })).await.unwrap();
    let has_cart = |machine: &Machine| machine.server.starlings().filter(|_| true)[0].register_state(cart());
    has_cart(&machine).unwrap();
    ann.refresh().await;
    ann.request("auth:logout", json!({})).await.unwrap();
    let machine = machine.crash(0);
    has_cart(&machine).unwrap();
    assert!(machine.resume(&mut ann).await);
    assert_eq!(ann.request("starling:get", json!({ "name": "cart" })).await.unwrap()["value"], Value::Null);
}

#[tokio::test]
async fn calls_wait_for_their_provider_to_return_but_not_for_ever() {
    let machine = Machine::start(|config| {
        (config.services.everyone, config.sessions.disconnection_ttl) = (true, DurationOption::secs(22));
    });
    let mut provider = MockStarling::connect(machine.server.ws_url()).await;
    for name in ["pay:back", "pay:gone", "pay:stricter", "pay:moved"] {
        provide(&mut provider, name).await;
    }
    let machine = machine.crash(0);
    let methods = machine.server.starlings().filter(|_| true)[0].server().registry.dynamic().clone();
    methods.method("pay:moved", Default::default(), async |_, _: Value| Ok(7)).unwrap();
    let mut caller = machine.server.peer().await;
    caller.send_request("pay:back", Some(&json!(1))).await.unwrap();
    let unanswered = caller.send_request("pay:gone", Some(&json!(1))).await.unwrap();
    let unchecked = caller.send_request("pay:stricter", Some(&json!(1))).await.unwrap();
    ask(&mut caller, "system:ping", json!({})).await;
    assert!(machine.resume(&mut provider).await);
    let again = json!([{ "name": "pay:back" }, { "name": "pay:stricter", "permission": "pay:use" }]);
    provider.request("services:provide", json!({ "methods": again })).await.unwrap();
    provider.peer().expect(is_request).await.unwrap();
    assert!(caller.answer(&unchecked).await.unwrap_err().to_string().contains("has changed"));
    caller.start_heartbeat(PATIENCE);
    let late = caller.answer(&unanswered).await.unwrap_err().to_string();
    assert!(late.contains("METHOD_BUSY"), "its provider can still resume: {late}");
    until("the other one is removed", || machine.stored("session:service:pay:gone").is_null()).await;
    assert_eq!(refused(&mut caller, "pay:gone", json!({})).await.0, "METHOD_NOT_FOUND");
    assert!(machine.stored("session:service:pay:back").is_object());
    assert_eq!(ask(&mut caller, "pay:moved", json!({})).await, 7, "the program has taken it");
}

#[tokio::test]
async fn only_who_may_provide_a_restored_method_can_withdraw_it() {
    let mut machine = Machine::start(|config| config.services.everyone = true);
    let mut provider = MockStarling::connect(machine.server.ws_url()).await;
    for name in ["bank:send", "pay:send"] {
        provide(&mut provider, name).await;
    }
    machine.configure = |config| config.auth.anonymous = vec!["service:provide:pay".into()];
    let machine = machine.crash(0);
    let both = json!({ "methods": ["bank:send", "pay:send"] });
    ask(&mut machine.server.peer().await, "services:withdraw", both).await;
    until("one is removed", || machine.stored("session:service:pay:send").is_null()).await;
    assert!(machine.stored("session:service:bank:send").is_object());
}

#[tokio::test]
async fn thousands_of_provided_methods_are_known_after_a_restart() {
    let machine = Machine::start(|config| config.services.everyone = true);
    let mut providers = Vec::new();
    for provider in 0..20 {
        let methods =
            Vec::from_iter((0..100).map(|it| json!({ "name": format!("device{provider}:do{it}") })));
        let mut client = MockStarling::connect(machine.server.ws_url()).await;
        client.request("services:provide", json!({ "methods": methods })).await.unwrap();
        providers.push(client);
    }
    let machine = machine.crash(0);
    let methods = machine.server.starlings().filter(|_| true)[0].server().registry.dynamic().describe();
    assert_eq!(methods.iter().filter(|method| method.name.starts_with("device")).count(), 2_000);
}

#[tokio::test]
async fn a_call_that_may_have_run_is_not_told_that_its_method_is_unknown() {
    let machine = Machine::start(|config| config.services.everyone = true);
    let mut provider = MockStarling::connect(machine.server.ws_url()).await;
    provide(&mut provider, "pay:charge").await;
    let (mut caller, id) = (MockStarling::connect(machine.server.ws_url()).await, RequestId::generate());
    send_call(&mut caller, &id, "pay:charge").await;
    provider.peer().expect(is_request).await.unwrap();
    provider.request("services:withdraw", json!({ "methods": ["pay:charge"] })).await.unwrap();
    until("it is deleted", || machine.stored("session:service:pay:charge").is_null()).await;
    let machine = machine.crash(0);
    assert!(machine.resume(&mut caller).await);
    send_call(&mut caller, &id, "pay:charge").await;
    let answer = caller.peer().expect(|it| matches!(it, Received::Response { .. })).await.unwrap();
    assert!(format!("{answer:?}").contains("REQUEST_INTERRUPTED"), "{answer:?}");
}

#[tokio::test]
async fn the_rate_limit_of_a_job_type_goes_on() {
    let mut machine = Machine::start(|config| {
        let hourly = TypeOptions { rate: 3, per: DurationOption::secs(3_600), ..TypeOptions::default() };
        config.jobs.types.insert("mail".into(), hourly);
    });
    let mut peer = machine.server.peer().await;
    for _ in 0..9 {
        enqueue(&mut peer, "mail", json!({})).await;
    }
    for (down_ms, max, expected) in [(0, 2, 2), (0, 9, 1), (HOUR_MS / 2, 9, 0), (HOUR_MS, 9, 3)] {
        machine = machine.crash(down_ms);
        let params = json!({ "worker": "w", "types": ["mail"], "max": max, "waitMs": 0 });
        let leased = ask(&mut machine.server.peer().await, "jobs:lease", params).await;
        assert_eq!(leased["jobs"].as_array().unwrap().len(), expected, "after {down_ms} ms");
    }
}

/// Sessions are only written when somebody waits for that.
fn delay_writes(config: &mut Config) {
    config.sessions.write_delay = DurationOption::secs(10);
    config.auth.anonymous.push("admin:sessions".into());
}

#[tokio::test]
async fn a_session_that_an_administrator_has_ended_stays_ended() {
    let machine = Machine::start(delay_writes);
    let mut ann = MockStarling::connect(machine.server.ws_url()).await;
    let end = json!({ "session": ann.session(), "end": true });
    ask(&mut machine.server.peer().await, "sessions:disconnect", end).await;
    assert!(!machine.crash(0).resume(&mut ann).await);
}

#[tokio::test]
async fn answered_changes_of_a_session_by_idempotent_methods_or_by_others_are_kept() {
    let mut machine = Machine::start(delay_writes);
    let token = logged_in(&machine.server, "ann").await["accessToken"].take();
    let mut ann = MockStarling::connect(machine.server.ws_url()).await;
    ann.request("auth:authenticate", json!({ "accessToken": token })).await.unwrap();
    machine = machine.crash(0);
    assert_eq!(machine.server.starlings().filter(|it| it.principal().name() == Some("ann")).len(), 1);

    let mut ann = MockStarling::connect(machine.server.ws_url()).await;
    ann.request("metrics:subscribe", json!({})).await.unwrap();
    machine = machine.crash(0);
    assert_eq!(subscriptions(&machine, &ann).len(), 1);

    let note = json!({ "session": ann.session(), "topic": "note", "data": 7 });
    ask(&mut machine.server.peer().await, "sessions:notify", note).await;
    machine = machine.crash(0);
    assert!(machine.resume(&mut ann).await);
    assert_eq!(ann.expect_notification("note").await, 7);
}

fn subscriptions(machine: &Machine, client: &MockStarling) -> Vec<String> {
    machine.server.starlings().get(client.session().parse().unwrap()).unwrap().subscriptions()
}

#[tokio::test]
async fn a_subscription_is_not_restored_if_its_rule_was_still_being_asked_after_a_logout() {
    let machine = Machine::start(|config| set_rule(config, "private", "method app:slow"));
    let mut clients = Vec::new();
    for name in ["ann", "bob"] {
        let login = logged_in(&machine.server, name).await;
        let mut client = MockStarling::connect(machine.server.ws_url()).await;
        client.request("auth:authenticate", json!({ "accessToken": login["accessToken"] })).await.unwrap();
        client.subscribe("private:a").await;
        client.request("auth:refresh", json!({ "refreshToken": login["refreshToken"] })).await.unwrap();
        clients.push(client);
    }
    clients[0].request("auth:logout", json!({})).await.unwrap();
    let machine = machine.crash(0);
    assert_eq!(subscriptions(&machine, &clients[0]), [""; 0]);
    assert_eq!(subscriptions(&machine, &clients[1]), ["private:a"], "the rule has admitted it again");
}

#[tokio::test]
async fn a_member_that_was_removed_from_a_project_is_not_subscribed_again() {
    let machine = Machine::start(|config| {
        delay_writes(config);
        config.research.everyone = false;
    });
    let (ann, bob) = (logged_in(&machine.server, "ann").await, logged_in(&machine.server, "bob").await);
    let owner = with(&machine.server, &text(&ann["accessToken"]));
    let id = text(&owner.post("/api/v1/projects", json!({ "name": "Tours" })).await.1["data"]["id"]);
    let members = format!("/api/v1/projects/{id}/collaborators");
    owner.post(&members, json!({ "user_id": bob["userId"], "role": "viewer" })).await;
    let mut clients = Vec::new();
    for login in [ann, bob] {
        let mut client = MockStarling::connect(machine.server.ws_url()).await;
        client.request("auth:authenticate", json!({ "accessToken": login["accessToken"] })).await.unwrap();
        client.subscribe(&format!("research:{}", id.replace('_', ""))).await;
        clients.push(client);
    }
    assert_eq!(owner.delete(&format!("{members}/bob")).await.0, 200);
    let machine = machine.crash(0);
    let session = |client: &MockStarling| machine.server.starlings().get(client.session().parse().unwrap());
    assert_eq!(Vec::from_iter(clients.iter().map(|it| session(it).unwrap().subscriptions().len())), [1, 0]);
}

#[tokio::test]
async fn guessing_from_elsewhere_still_does_not_lock_a_user_out() {
    let machine = Machine::start(|config| {
        config.auth.attempts = 1;
        config.gateway.trusted_proxies = vec!["127.0.0.1".into()];
    });
    logged_in(&machine.server, "ann").await;
    let machine = machine.crash(0);
    let login = async |address: &str, password: &str| {
        let (body, from) = (json!({ "username": "ann", "password": password }), ("x-forwarded-for", address));
        call(&machine.server, "POST", "/api/v1/auth/login", "", Some(&body), &[from]).await.status
    };
    for last in 0..10 {
        assert_eq!(login(&format!("192.0.2.{last}"), "a wrong one").await, 401);
    }
    assert_eq!((login("192.0.2.99", PASSWORD).await, login("127.0.0.1", PASSWORD).await), (429, 200));
}

async fn add_webhook(server: &TestServer, token: &str) -> String {
    let (_, hook) =
        with(server, token).post("/api/v1/webhooks", json!({ "url": "http://localhost:1/" })).await;
    text(&hook["data"]["id"])
}

/// The events of the deliveries of a webhook, oldest first, once the outbox is empty.
async fn delivered_events(server: &TestServer, webhook: &str) -> Vec<String> {
    until("the outbox is empty", || server.store().view().count(b"research:outbox:") == 0).await;
    let (view, prefix) = (server.store().view(), webhook.split_once('_').unwrap().1);
    let prefix = format!("research:delivery:{prefix}:");
    let read = |bytes: &[u8]| text(&serde_json::from_slice::<Value>(bytes).unwrap()["event"]);
    view.prefix(prefix.as_bytes()).map(|(_, entry)| read(entry.value.as_bytes())).collect()
}

#[tokio::test]
async fn each_webhook_gets_each_event_once() {
    let mut machine = Machine::start(|config| config.research.everyone = true);
    // So many that a crash comes between their deliveries.
    let mut webhooks = Vec::new();
    for _ in 0..20 {
        webhooks.push(add_webhook(&machine.server, "").await);
    }
    let stated = json!({ "text": "Webhooks arrive", "domain": "ml" });
    with(&machine.server, "").post("/api/v1/hypotheses/validate", stated).await;
    machine = machine.crash(0);
    let run = json!({ "algorithm": "greedy", "instance": "qap-grid-25", "runs": 1 });
    with(&machine.server, "").post("/api/v1/runs", run).await;
    until("it has run", || machine.server.store().view().count(b"research:run:") == 1).await;
    machine = machine.crash(0);
    let study = json!({ "topic": "better tables", "domain": "nas", "numHypotheses": 1 });
    ask(&mut machine.server.peer().await, "research:startStudy", study).await;
    machine = machine.crash(0);
    let expected = [
        "hypothesis.created",
        "validation.completed",
        "run.completed",
        "leaderboard.updated",
        "study.updated",
    ];
    for webhook in webhooks {
        assert_eq!(delivered_events(&machine.server, &webhook).await[..5], expected);
    }
}

#[tokio::test]
async fn an_anonymous_webhook_gets_nothing_once_research_is_closed() {
    let mut machine = Machine::start(|config| config.research.everyone = true);
    let ann = text(&logged_in(&machine.server, "ann").await["accessToken"]);
    let webhooks =
        [(add_webhook(&machine.server, "").await, 0), (add_webhook(&machine.server, &ann).await, 1)];
    machine.configure = |config| (config.research.everyone, config.auth.anonymous) = (false, Vec::new());
    let server = &machine.crash(0).server;
    with(server, &ann)
        .post("/api/v1/hypotheses", json!({ "text": "Nobody reads this", "domain": "ml" }))
        .await;
    for (webhook, count) in webhooks {
        assert_eq!(delivered_events(server, &webhook).await.len(), count);
    }
}

fn set_rule(config: &mut Config, namespace: &str, rule: &str) {
    let rules = NamespaceOptions { subscribe: rule.parse().unwrap(), ..NamespaceOptions::open() };
    config.topics.namespaces.insert(namespace.into(), rules);
}

#[tokio::test]
async fn stricter_rules_end_restored_subscriptions() {
    let mut machine = Machine::start(|config| {
        ["open", "users", "asks", "gone"].iter().for_each(|name| set_rule(config, name, "everyone"));
        set_rule(config, "needs", "permission");
        config.auth.anonymous.push("topic:subscribe:needs".into());
        config.jobs.everyone = true;
    });
    let mut clients = Vec::new();
    for plain in [false, true] {
        let options = ClientOptions { plain, ..ClientOptions::default() };
        clients.push(MockStarling::connect_with(machine.server.ws_url(), options).await);
    }
    let (kept, ended) = (["open:a"], ["asks:a", "gone:a", "jobs:events", "needs:a", "users:a"]);
    for client in &mut clients {
        let topics = [&kept[..], &ended].concat();
        client.request("topic:subscribe", json!({ "topics": topics })).await.unwrap();
    }
    machine.configure = |config| {
        let rules =
            [("open", "everyone"), ("users", "users"), ("needs", "permission"), ("asks", "method app:may")];
        rules.iter().for_each(|(name, rule)| set_rule(config, name, rule));
        (config.jobs.everyone, config.auth.anonymous) = (false, Vec::new());
    };
    machine = machine.crash(0);
    let starlings = machine.server.starlings();
    let sessions = starlings.filter(|_| true).into_iter().filter_map(|it| starlings.get(it.id()));
    assert_eq!(Vec::from_iter(sessions.map(|session| session.subscriptions())), [kept, kept]);
    assert!(machine.resume(&mut clients[0]).await);
    let url = format!("{}?recover={}", machine.server.ws_url(), clients[1].token());
    clients[1] =
        MockStarling::connect_with(&url, ClientOptions { plain: true, ..ClientOptions::default() }).await;
    for (client, ended) in clients.iter_mut().zip([&ended[1..], &ended]) {
        for topic in ended {
            assert_eq!(client.expect_notification("topic:ended").await["topic"], *topic);
        }
    }
}

#[tokio::test]
async fn the_application_is_not_asked_again_if_rule_and_owner_are_the_same() {
    let mut machine = Machine::start(|config| set_rule(config, "same", "method app:may"));
    let mut ann = MockStarling::connect(machine.server.ws_url()).await;
    ann.subscribe("same:a").await;
    machine = machine.crash(0);
    // The rule would refuse her now, because she is away.
    machine
        .server
        .peer()
        .await
        .request("topic:publish", &json!({ "topic": "same:a", "data": 1 }))
        .await
        .unwrap();
    assert_eq!(subscriptions(&machine, &ann), ["same:a"]);
}

#[tokio::test]
async fn restored_sessions_lose_what_accounts_granted_if_those_are_disabled() {
    let mut machine = Machine::start(|config| config.auth.anonymous.push("admin:sessions".into()));
    let token = text(&logged_in(&machine.server, "ann").await["accessToken"]);
    let options = ClientOptions { credential: Some(Credential(token)), ..Default::default() };
    let _ann = MockStarling::connect_with(machine.server.ws_url(), options).await;
    let mut stranger = MockStarling::connect(machine.server.ws_url()).await;
    machine.configure = |config| config.auth.enabled = false;
    machine = machine.crash(0);
    assert!(machine.resume(&mut stranger).await);
    stranger.request("sessions:list", json!({})).await.unwrap_err();
    assert!(machine.server.starlings().filter(|it| it.principal().name().is_some()).is_empty());
}

#[tokio::test]
async fn a_deleted_administrator_of_the_configuration_does_not_return() {
    let machine = Machine::start(|config| {
        (config.auth.admin_user, config.auth.admin_password) = ("first".into(), PASSWORD.into());
    });
    let login = async |server: &TestServer| {
        with(server, "")
            .post("/api/v1/auth/login", json!({ "username": "first", "password": PASSWORD }))
            .await
    };
    let first = with(&machine.server, &text(&login(&machine.server).await.1["token"]));
    let ann = with(&machine.server, &text(&logged_in(&machine.server, "ann").await["accessToken"]));
    assert!(first.post("/admin/users/ann/roles", json!({ "role": "admin" })).await.0 < 300);
    assert_eq!(ann.post("/api/v1/rpc/users:delete", json!({ "user": "first" })).await.0, 200);
    assert_eq!(login(&machine.crash(0).server).await.0, 401);
}

#[tokio::test]
async fn a_built_in_role_keeps_what_was_set_although_an_older_version_had_the_same() {
    let machine = Machine::start(|config| config.auth.anonymous.push("*".into()));
    let without_research = json!(["kv:get", "job:view"]);
    let role = json!({ "name": "readonly", "permissions": without_research });
    ask(&mut machine.server.peer().await, "roles:set", role).await;
    let machine = machine.crash(0);
    let listed = ask(&mut machine.server.peer().await, "roles:list", json!({})).await;
    let role = listed["roles"].as_array().unwrap().iter().find(|role| role["name"] == "readonly").unwrap();
    assert_eq!(role["permissions"], without_research);
}

#[tokio::test]
async fn the_number_of_a_watch_from_before_a_restart_ends_no_other() {
    let machine = Machine::start(|config| config.kv.everyone = true);
    let mut ann = MockStarling::connect(machine.server.ws_url()).await;
    let old = ann.request("kv:watch", json!({ "prefix": "a" })).await.unwrap();
    ann.cut();
    let machine = machine.crash(0);
    ann.set_url(machine.server.ws_url());
    assert!(ann.resume().await.same_session);
    ann.request("kv:watch", json!({ "prefix": "b" })).await.unwrap();
    assert_eq!(ann.request("kv:unwatch", json!({ "watch": old["watch"] })).await.unwrap()["ended"], false);
}

#[tokio::test]
async fn the_application_is_asked_about_a_restored_subscription_whose_owner_has_lost_rights() {
    let mut machine = Machine::start(|config| set_rule(config, "private", "method app:may"));
    let token = text(&logged_in(&machine.server, "ann").await["accessToken"]);
    let options = ClientOptions { credential: Some(Credential(token)), ..ClientOptions::default() };
    let mut ann = MockStarling::connect_with(machine.server.ws_url(), options).await;
    ann.request("topic:subscribe", json!({ "topic": "private:a" })).await.unwrap();
    machine.configure = |config| {
        set_rule(config, "private", "method app:may");
        config.auth.enabled = false;
    };
    machine = machine.crash(0);
    until("it has ended", || subscriptions(&machine, &ann).is_empty()).await;
}

#[tokio::test]
async fn sessions_end_for_good_with_a_server_that_does_not_store_them() {
    let machine = Machine::start(|_| {});
    let mut ann = MockStarling::connect(machine.server.ws_url()).await;
    ann.request("starling:set", json!({ "name": "cart", "value": 1 })).await.unwrap();
    let machine = Machine { configure: |config| config.sessions.durable = false, ..machine }.crash(0);
    assert_eq!(machine.server.store().view().prefix(b"session:").count(), 0);
    let machine = Machine { configure: |_| {}, ..machine }.crash(0);
    ann.set_url(machine.server.ws_url());
    assert!(!ann.resume().await.recovered);
}
