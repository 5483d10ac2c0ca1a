//! Who is there: joins, leaves, reloads, breaks and restarts.

use std::path::Path;

use helios::app::HeliosBuilder;
use helios::base::{Clock, DurationOption};
use helios::client::{Client, ClientOptions, Received};
use helios::dispatch::{Context, MethodError};
use helios::hub::NamespaceOptions;
use helios::identity::Principal;
use helios::testing::{MockStarling, MockWebSocket, TestServer};
use serde_json::{Value, json};

use crate::cluster_handover::{message, receive};
use crate::wait::until;

fn server(grace: DurationOption) -> TestServer {
    TestServer::start_with(
        move |config| {
            let rules = NamespaceOptions { presence_grace: grace, ..NamespaceOptions::open() };
            config.topics.namespaces.insert("room".into(), rules);
            let rules = NamespaceOptions { presence: false, join_leave: false, ..NamespaceOptions::open() };
            config.topics.namespaces.insert("dark".into(), rules);
        },
        named_by_query,
    )
}

fn named_by_query(builder: HeliosBuilder) -> HeliosBuilder {
    builder.identify(|handshake| match handshake.query("user") {
        Some(user) => Principal::named(user, []),
        None => Principal::anonymous(),
    })
}

fn url(server: &TestServer, user: &str) -> String {
    format!("{}?user={user}", server.ws_url())
}

async fn user(server: &TestServer, name: &str) -> Client {
    let mut peer = Client::connect(&url(server, name), &ClientOptions::default()).await.unwrap();
    peer.receive().await.unwrap();
    peer
}

async fn enter(peer: &mut Client, topic: &str) -> Value {
    peer.request("topic:subscribe", &json!({ "topic": topic, "presence": true })).await.unwrap()
}

/// Who has come and who has left, by the next difference.
async fn difference(peer: &mut Client) -> (Vec<String>, Vec<String>, Value) {
    let fits =
        |it: &Received| matches!(it, Received::Notification { topic, .. } if topic == "topic:presence");
    let Received::Notification { data, .. } = peer.expect(fits).await.unwrap() else { unreachable!() };
    let names = |key: &str| {
        let all = data[key].as_array().unwrap().iter();
        all.map(|it| it["user"].as_str().or(it["session"].as_str()).unwrap().to_owned()).collect::<Vec<_>>()
    };
    (names("joined"), names("left"), data.clone())
}

async fn here(peer: &mut Client, by: &str) -> Value {
    peer.request("topic:presence", &json!({ "topic": "room:a", "by": by })).await.unwrap()
}

#[tokio::test]
async fn who_comes_and_leaves_is_reported_once_for_each_user() {
    let server = server(DurationOption::millis(100));
    let mut ann = user(&server, "ann").await;
    let reported = enter(&mut ann, "room:a").await;
    assert_eq!(reported["presence"]["users"], 1);
    assert_eq!(difference(&mut ann).await.0, ["ann"]);
    let (mut bob, mut again) = (user(&server, "bob").await, user(&server, "bob").await);
    enter(&mut bob, "room:a").await;
    enter(&mut again, "room:a").await;
    let (joined, left, reported) = difference(&mut ann).await;
    assert_eq!((joined, left.len()), (vec!["bob".to_owned()], 0));
    assert_eq!((&reported["users"], &reported["topic"]), (&json!(2), &json!("room:a")));
    let page = here(&mut ann, "user").await;
    assert_eq!(
        (&page["users"], &page["sessions"], &page["members"][1]["sessions"]),
        (&json!(2), &json!(3), &json!(2))
    );
    let page = here(&mut ann, "session").await;
    assert_eq!(page["members"].as_array().unwrap().len(), 3);
    drop(again);
    bob.request("topic:unsubscribe", &json!({ "topic": "room:a" })).await.unwrap();
    let (joined, left, _) = difference(&mut ann).await;
    assert_eq!((joined.len(), left), (0, vec!["bob".to_owned()]));
}

#[tokio::test]
async fn a_reload_is_no_leave() {
    let server = server(DurationOption::secs(20));
    let mut ann = user(&server, "ann").await;
    enter(&mut ann, "room:a").await;
    difference(&mut ann).await;
    let mut bob = user(&server, "bob").await;
    enter(&mut bob, "room:a").await;
    assert_eq!(difference(&mut ann).await.0, ["bob"]);
    drop(bob);
    until("bob is away", || server.starlings().count() == 1).await;
    assert_eq!(here(&mut ann, "user").await["users"], 2);
    let mut bob = user(&server, "bob").await;
    enter(&mut bob, "room:a").await;
    let mut cat = user(&server, "cat").await;
    enter(&mut cat, "room:a").await;
    let (joined, left, _) = difference(&mut ann).await;
    assert_eq!((joined, left.len()), (vec!["cat".to_owned()], 0), "bob has not come anew, and has not left");
}

#[tokio::test]
async fn a_reload_is_no_leave_while_the_old_connection_looks_open() {
    let server = server(DurationOption::secs(20));
    let mut bob = MockStarling::connect(&url(&server, "bob")).await;
    bob.subscribe("room:a").await;
    let protocols = "helios-starling.v1, helios-starling.resume";
    let mut page = MockWebSocket::connect_with(&url(&server, "bob"), protocols).await;
    let data = json!({ "token": bob.token(), "topics": {}, "only": true });
    let resume = json!({ "topic": "starling:resume", "data": data });
    page.send_text(message(json!({ "type": "notification", "notification": resume }))).await;
    receive(&mut page).await;
    let member = here(&mut server.peer().await, "session").await["members"][0].clone();
    assert_eq!([&member["session"], &member["away"]], [&json!(bob.session()), &json!(true)]);
}

#[tokio::test]
async fn who_was_cut_and_comes_back_was_there_all_the_time() {
    let server = server(DurationOption::secs(2));
    let mut ann = user(&server, "ann").await;
    enter(&mut ann, "room:a").await;
    difference(&mut ann).await;
    let mut bob = MockStarling::connect(&url(&server, "bob")).await;
    bob.subscribe("room:a").await;
    assert_eq!(difference(&mut ann).await.0, ["bob"]);
    for _ in 0..3 {
        bob.cut();
        until("bob is away", || server.starlings().count() == 1).await;
        assert!(bob.resume().await.recovered);
    }
    let page = here(&mut ann, "session").await;
    assert_eq!(page["members"][1]["away"], false);
    bob.cut();
    until("bob is away", || server.starlings().count() == 1).await;
    assert_eq!(here(&mut ann, "session").await["members"][1]["away"], true);
    let (joined, left, _) = difference(&mut ann).await;
    assert_eq!((joined.len(), left), (0, vec!["bob".to_owned()]), "nothing was told of the breaks before");
    assert!(bob.resume().await.recovered);
    assert_eq!(difference(&mut ann).await.0, ["bob"], "who has left and comes back has come");
}

#[tokio::test]
async fn sessions_without_a_name_count_by_themselves() {
    let server = server(DurationOption::millis(50));
    let mut ann = server.peer().await;
    enter(&mut ann, "room:a").await;
    let (joined, _, reported) = difference(&mut ann).await;
    assert_eq!((joined.len(), &reported["users"], &reported["anonymous"]), (1, &json!(0), &json!(1)));
    let mut dan = server.plain_peer().await;
    dan.request("topic:subscribe", &json!({ "topic": "room:a" })).await.unwrap();
    let (joined, _, _) = difference(&mut ann).await;
    drop(dan);
    assert_eq!(difference(&mut ann).await.1, joined);
}

#[tokio::test]
async fn who_logs_in_and_out_is_there_as_who_the_session_belongs_to() {
    let server = TestServer::start_with(
        |config| {
            config.topics.namespaces.insert("room".into(), NamespaceOptions::open());
        },
        |builder| {
            builder.method("app:become", |ctx: Context, name: Option<String>| async move {
                let to = name.map_or_else(Principal::anonymous, |name| Principal::named(name, []));
                Ok::<_, MethodError>(ctx.starling().replace_principal(&ctx.starling().principal(), to))
            })
        },
    );
    let (mut eve, mut ann) = (server.peer().await, server.peer().await);
    enter(&mut eve, "room:a").await;
    difference(&mut eve).await;
    ann.request("topic:subscribe", &json!({ "topic": "room:a" })).await.unwrap();
    let (mut before, _, _) = difference(&mut eve).await;
    for name in [Some("ann"), Some("bob"), None] {
        assert_eq!(ann.request("app:become", &json!(name)).await.unwrap(), true);
        let (joined, left, _) = difference(&mut eve).await;
        assert_eq!(left, before);
        before = joined;
        let page = here(&mut eve, "user").await;
        assert_eq!((&page["users"], &page["sessions"]), (&json!(u8::from(name.is_some())), &json!(2)));
    }
}

#[tokio::test]
async fn an_existing_client_that_comes_back_late_is_there_again() {
    let server = server(DurationOption::millis(50));
    let mut ann = user(&server, "ann").await;
    enter(&mut ann, "room:a").await;
    difference(&mut ann).await;
    let plain = ClientOptions { plain: true, ..ClientOptions::default() };
    let mut bob = MockStarling::connect_with(&url(&server, "bob"), plain.clone()).await;
    bob.request("topic:subscribe", json!({ "topic": "room:a" })).await.unwrap();
    assert_eq!(difference(&mut ann).await.0, ["bob"]);
    let token = bob.token().to_owned();
    bob.cut();
    assert_eq!(difference(&mut ann).await.1, ["bob"], "the grace is over");
    let back = format!("{}?recover={token}", server.ws_url());
    let _bob = Client::connect(&back, &plain).await.unwrap();
    assert_eq!(difference(&mut ann).await.0, ["bob"]);
}

#[tokio::test]
async fn pages_and_namespaces_without_presence() {
    let server = server(DurationOption::millis(50));
    let mut peers = Vec::new();
    for number in 0..5 {
        let mut peer = user(&server, &format!("u{number}")).await;
        peer.request("topic:subscribe", &json!({ "topics": ["room:a", "dark:a"] })).await.unwrap();
        peers.push(peer);
    }
    let mut ann = user(&server, "ann").await;
    let (mut cursor, mut names) = (Value::Null, Vec::new());
    loop {
        let query = json!({ "topic": "room:a", "limit": 2, "cursor": cursor });
        let page = ann.request("topic:presence", &query).await.unwrap();
        names.extend(
            page["members"].as_array().unwrap().iter().map(|it| it["user"].as_str().unwrap().to_owned()),
        );
        cursor = page["cursor"].clone();
        if cursor.is_null() {
            break;
        }
    }
    assert_eq!(names, ["u0", "u1", "u2", "u3", "u4"]);
    assert!(ann.request("topic:presence", &json!({ "topic": "dark:a" })).await.is_err());
    assert!(ann.request("topic:presence", &json!({ "topic": "room:a", "cursor": "x" })).await.is_err());
    let counts = ann.request("topic:presence", &json!({ "topic": "room:a", "limit": 0 })).await.unwrap();
    assert_eq!((&counts["sessions"], &counts["members"]), (&json!(5), &json!([])));
}

/// A server on a directory that outlives it.
fn server_on(directory: &Path, grace: DurationOption) -> TestServer {
    let directory = directory.to_owned();
    TestServer::start_with(
        move |config| {
            config.store.data_dir = directory;
            config.topics.namespaces.insert(
                "room".into(),
                NamespaceOptions { presence_grace: grace, durable: true, ..NamespaceOptions::open() },
            );
        },
        named_by_query,
    )
}

#[tokio::test]
async fn who_was_there_before_a_restart_is_until_the_grace_is_over() {
    let outer = tempfile::tempdir().unwrap();
    let directory = outer.path().join("data");
    let mut before = server_on(&directory, DurationOption::secs(60));
    let mut bob = MockStarling::connect(before.ws_url()).await;
    bob.subscribe("room:a").await;
    let kept = outer.path().join("kept");
    let copy = |from: &Path, to: &Path| {
        for file in std::fs::read_dir(from).unwrap().map(Result::unwrap) {
            // A younger lock is that of another store.
            if file.file_name() != "LOCK" {
                std::fs::copy(file.path(), to.join(file.file_name())).unwrap();
            }
        }
    };
    let _ = before.drain().recv();
    bob.cut();
    // As it is before the server says good-bye to anybody.
    std::fs::create_dir(&kept).unwrap();
    copy(&directory, &kept);
    drop(before);
    copy(&kept, &directory);
    let after = server_on(&directory, DurationOption::secs(60));
    let mut ann = after.peer().await;
    assert_eq!(here(&mut ann, "session").await["members"][0]["away"], true);
    bob.set_url(after.ws_url());
    let resumed = bob.resume().await;
    assert!(resumed.recovered && resumed.restarted, "{resumed:?}");
    assert_eq!(resumed.topics["room:a"]["recovered"], true, "{resumed:?}");
    assert_eq!(here(&mut ann, "session").await["members"][0]["away"], false);
    ann.request("topic:publish", &json!({ "topic": "room:a", "data": 1 })).await.unwrap();
    assert_eq!(bob.expect_publication("room:a").await, 1);
}

#[tokio::test]
async fn members_say_something_about_themselves() {
    let server = server(DurationOption::secs(20));
    let mut ann = user(&server, "ann").await;
    enter(&mut ann, "room:a").await;
    difference(&mut ann).await;
    let mut bob = MockStarling::connect(&url(&server, "bob")).await;
    let say = |about: Value| json!({ "topic": "room:a", "about": about });
    // It is sent within other messages, which must stay readable.
    let nested = (0..40).fold(json!(1), |inner, _| json!([inner]));
    let refused = bob.request("topic:subscribe", say(nested)).await.unwrap_err();
    assert!(refused.to_string().contains("/about: has more than 32 levels"), "{refused}");
    for about in [json!({ "name": "Bob" }), json!({ "name": "Bob", "typing": true })] {
        bob.request("topic:subscribe", say(about.clone())).await.unwrap();
        assert_eq!(difference(&mut ann).await.2["joined"], json!([{ "user": "bob", "about": about }]));
    }
    // It stays over a lost connection.
    bob.cut();
    until("bob is away", || server.starlings().count() == 1).await;
    bob.resume().await;
    for by in ["user", "session"] {
        let page = here(&mut ann, by).await;
        let about: Vec<_> =
            page["members"].as_array().unwrap().iter().map(|it| &it["about"]["typing"]).collect();
        assert_eq!(about, [&Value::Null, &json!(true)], "{by}: {page}");
    }
    // A description and a leave at the same time are a leave.
    bob.request("topic:subscribe", say(json!("bye"))).await.unwrap();
    bob.request("topic:unsubscribe", json!({ "topic": "room:a" })).await.unwrap();
    while difference(&mut ann).await.1 != ["bob"] {}
    let long = bob.request("topic:subscribe", say(json!("x".repeat(2_000)))).await.unwrap_err();
    assert!(long.to_string().contains("payload"), "{long}");
}

#[tokio::test]
async fn a_user_with_two_sessions_has_the_same_description_after_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let before = server_on(directory.path(), DurationOption::secs(60));
    let url = url(&before, "ann");
    let mut tabs = [MockStarling::connect(&url).await, MockStarling::connect(&url).await];
    let busy: Value = serde_json::from_str(r#"["busy", 100000000000000000000]"#).unwrap();
    for (tab, about) in [(1, &json!("online")), (0, &busy)] {
        tabs[tab].request("topic:subscribe", json!({ "topic": "room:a", "about": about })).await.unwrap();
        let said_ms = Clock::default().now_ms();
        until("it is later", || Clock::default().now_ms() > said_ms).await;
    }
    drop((tabs, before));
    let after = server_on(directory.path(), DurationOption::secs(60));
    let members = here(&mut after.peer().await, "user").await["members"].take();
    assert_eq!(members, json!([{ "user": "ann", "sessions": 2, "about": busy }]));
}
