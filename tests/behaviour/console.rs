//! What the console is made of: its page, and the methods that it needs.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

use helios::client::Received;
use helios::testing::TestServer;
use serde_json::{Value, json};

use crate::accounts::{PASSWORD, admin, logged_in, peer_of, refused, server_with, text};
use crate::cli::helios;
use crate::rest::{call, with};
use crate::wait::found;

#[tokio::test]
async fn the_page_is_served_with_relative_links_unless_it_is_disabled() {
    let server = TestServer::start();
    let page = call(&server, "GET", "/console", "", None, &[]).await;
    assert_eq!((page.status, page.headers["content-type"].as_str()), (200, "text/html; charset=utf-8"));
    let text = String::from_utf8_lossy(&page.body);
    assert!(text.contains("src=\"console/console.js\"") && !text.contains("=\"/"), "{text}");
    let policy = &page.headers["content-security-policy"];
    let host = server.address();
    assert!(policy.contains(&format!("connect-src 'self' ws://{host} wss://{host};")), "{policy}");
    let script = call(&server, "GET", "/console/console.js", "", None, &[]).await;
    assert_eq!(
        (script.status, script.headers["content-type"].as_str()),
        (200, "text/javascript; charset=utf-8")
    );
    let slash = call(&server, "GET", "/console/", "", None, &[]).await;
    assert!(slash.status == 200 && slash.body == page.body, "the redirect is relative, too");
    assert_eq!(with(&server, "").get("/console/../Cargo.toml").await.0, 404);
    let off = TestServer::start_with(|config| config.console.enabled = false, |builder| builder);
    assert_eq!(with(&off, "").get("/console").await.0, 404);
}

#[tokio::test]
async fn an_operator_sees_how_the_server_is() {
    let server = server_with(|_| {});
    let mut root = peer_of(&server, &admin(&server).await).await;
    let status = root.request("system:status", &Value::Null).await.unwrap();
    assert_eq!((&status["writable"], &status["problem"]), (&json!(true), &Value::Null), "{status}");
    assert!(status["connections"].as_u64() >= Some(1) && status["keys"].as_u64() > Some(1), "{status}");
    let history = root.request("metrics:history", &json!({ "period": "1h" })).await.unwrap();
    assert_eq!((&history["step"], history["samples"].is_array()), (&json!(30_000), true));
    assert!(root.request("metrics:history", &json!({ "period": "1y" })).await.is_err());
    let first = found("the first sample is there", async || {
        let history = root.request("metrics:history", &Value::Null).await.unwrap();
        history["samples"].get(0).cloned()
    });
    assert!(first.await["requests"].as_f64() > Some(0.0));
    let options = root.request("config:options", &Value::Null).await.unwrap();
    let options = options["options"].as_array().unwrap();
    let of = |key: &str| options.iter().find(|it| it["key"] == key).unwrap();
    assert_eq!(
        (&of("telemetry.log_level")["live"], &of("auth.admin_password")["value"]),
        (&json!(true), &json!("***"))
    );
    assert_eq!(
        refused(&mut server.peer().await, "logs:list", Value::Null).await.1["permission"],
        "admin:logs"
    );
}

#[tokio::test]
async fn a_session_is_found_by_what_it_does_and_told_something() {
    let server = server_with(|_| {});
    let token = text(&logged_in(&server, "ann").await["accessToken"]);
    let (mut ann, mut root) = (peer_of(&server, &token).await, peer_of(&server, &admin(&server).await).await);
    ann.request("topic:subscribe", &json!({ "topic": "demo:lobby" })).await.unwrap();
    let ids = async |root: &mut helios::client::Client, wanted: Value| -> Vec<Value> {
        let list = root.request("sessions:list", &wanted).await.unwrap();
        list["sessions"].as_array().unwrap().iter().map(|it| it["id"].clone()).collect()
    };
    let found = ids(&mut root, json!({ "topic": "demo:lobby" })).await;
    assert_eq!(found.len(), 1);
    assert_eq!(found, ids(&mut root, json!({ "user": "ann", "connected": true, "address": "127." })).await);
    assert_eq!(ids(&mut root, json!({ "user": "ann", "address": "10." })).await, [Value::Null; 0]);
    let details = root.request("sessions:get", &json!({ "session": found[0] })).await.unwrap();
    assert_eq!(
        (&details["subscriptions"], &details["session"]["username"]),
        (&json!(["demo:lobby"]), &json!("ann"))
    );
    assert_eq!(details["running"], json!([]));
    // Patterns count, and requests that wait for something are named.
    ann.request("topic:subscribe", &json!({ "topic": "demo:hall:*" })).await.unwrap();
    assert_eq!(ids(&mut root, json!({ "topic": "demo:hall:east" })).await, found);
    let asked = ann.send_request("demo:callme", Some(&json!({ "method": "client:think" }))).await.unwrap();
    let call = ann.expect(|it| matches!(it, Received::Request { .. })).await.unwrap();
    let details = root.request("sessions:get", &json!({ "session": found[0] })).await.unwrap();
    assert_eq!(details["running"][0]["method"], "demo:callme", "{details}");
    let Received::Request { id, .. } = call else { panic!("{call:?}") };
    ann.respond(&id, &json!(42)).await.unwrap();
    ann.answer(&asked).await.unwrap();
    let notice = json!({ "session": found[0], "topic": "server:notice", "data": { "text": "lunch" } });
    root.request("sessions:notify", &notice).await.unwrap();
    let heard = ann.expect(|it| format!("{it:?}").contains("lunch")).await;
    assert!(heard.is_ok());
}

#[tokio::test]
async fn nobody_becomes_an_administrator_without_the_code() {
    let new = json!({ "code": "guess", "username": "eve", "password": PASSWORD });
    for config in [|config: &mut helios::config::Config| config.auth.admin_user.clear(), |_: &mut _| {}] {
        let server = server_with(config);
        assert_eq!(
            refused(&mut server.peer().await, "auth:setup", new.clone()).await.0,
            "INVALID_CREDENTIALS"
        );
    }
}

#[tokio::test]
async fn the_pages_of_the_playground_lead_to_their_views() {
    let server = TestServer::start();
    let agent: ureq::Agent = ureq::Agent::config_builder().max_redirects(0).build().into();
    for (path, view) in
        [("/", "overview"), ("/live", "topics"), ("/universes", "universes"), ("/jobs", "jobs")]
    {
        let answer = agent.get(format!("{}{path}", server.http_url())).call().unwrap();
        assert_eq!(answer.headers()["location"], format!("console#/{view}"), "{path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_methods_behind_the_views_have_verbs_on_the_command_line() {
    let server = server_with(|config| config.proxy.listen = "127.0.0.1:0".into());
    let token = admin(&server).await;
    let command = |line: &str| {
        let mut command = helios(&line.split(' ').collect::<Vec<_>>());
        command.env("HELIOS_URL", server.ws_url()).env("HELIOS_KEY", &token);
        command
    };
    let run = |line: &str| {
        let output = command(line).output().unwrap();
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    };
    let mut root = peer_of(&server, &token).await;
    root.request("kv:set", &json!({ "key": "user:ann", "value": 1 })).await.unwrap();
    assert!(run("kv folders").contains("user:"));
    run("jobs pause mail");
    assert_eq!(root.request("jobs:stats", &json!({})).await.unwrap()["paused"], json!(["mail"]));
    run(&format!("proxy backends set own {}", server.address()));
    run("proxy routes set all --to own --path /*");
    assert!(run("proxy try localhost /livez").contains("200"));

    let mut ann = peer_of(&server, &text(&logged_in(&server, "ann").await["accessToken"])).await;
    let listed = root.request("sessions:list", &json!({ "user": "ann" })).await.unwrap();
    let id = text(&listed["sessions"][0]["id"]);
    assert!(run(&format!("sessions get {id}")).contains("\"ann\""));
    let mut watching = command(&format!("sessions frames {id}")).stdout(Stdio::piped()).spawn().unwrap();
    let (lines, (printed, frames)) =
        (BufReader::new(watching.stdout.take().unwrap()).lines(), std::sync::mpsc::channel());
    std::thread::spawn(move || lines.map_while(Result::ok).try_for_each(|line| printed.send(line)));
    found("the frames are watched", async || {
        ann.request("system:ping", &json!({})).await.unwrap();
        frames.try_recv().ok()
    })
    .await;
    run(&format!("sessions notify {id} server:notice [\"lunch\"]"));
    ann.expect(
        |it| matches!(it, helios::client::Received::Notification { data, .. } if *data == json!(["lunch"])),
    )
    .await
    .unwrap();
    run(&format!("sessions disconnect {id} --end"));
    assert_eq!(crate::accounts_sockets::closed(&mut ann).await, 1008);
    assert!(watching.wait().unwrap().success() && frames.iter().any(|frame| frame.contains("lunch")));
}
