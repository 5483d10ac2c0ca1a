//! The configuration of a running server changes: completely, or not at all.

use std::path::PathBuf;

use helios::client::{Client, ClientError, ClientOptions};
use helios::testing::TestServer;
use serde_json::{Value, json};

use crate::accounts::{admin, server_with};
use crate::cli::{Process, helios};
use crate::rest::with;
use crate::wait::found;

pub(crate) fn administrated() -> TestServer {
    let administrator = |builder: helios::app::HeliosBuilder| {
        builder.identify(|_| helios::identity::Principal::named("root", ["*".to_owned()]))
    };
    TestServer::start_with(
        |config| {
            let policy = json!({ "methods": ["demo:echo"], "capacity": 2, "refill": 1, "per": "1h" });
            config.limits.policies.insert("echo".into(), serde_json::from_value(policy).unwrap());
        },
        administrator,
    )
}

async fn refused(peer: &mut Client, method: &str, payload: Value) -> (String, Value) {
    match peer.request(method, &payload).await {
        Err(ClientError::Failed(failure)) => (failure.code, failure.details),
        other => panic!("{method} was not refused: {other:?}"),
    }
}

#[tokio::test]
async fn live_options_take_effect_at_once_and_earlier_versions_come_back() {
    let server = administrated();
    let mut peer = server.peer().await;
    for _ in 0..2 {
        peer.request("demo:echo", &json!(1)).await.unwrap();
    }
    assert_eq!(refused(&mut peer, "demo:echo", json!(1)).await.0, "RATE_LIMIT_EXCEEDED");
    let values = json!({ "values": { "limits.policies.echo.capacity": 5, "connections.max": 1 } });
    let applied = peer.request("config:apply", &values).await.unwrap();
    assert_eq!((&applied["version"], &applied["changes"][0]["before"]), (&json!(2), &json!(100_000)));
    for _ in 0..5 {
        peer.request("demo:echo", &json!(1)).await.unwrap();
    }
    assert!(
        Client::connect(server.ws_url(), &ClientOptions::default()).await.is_err(),
        "there is one already"
    );
    assert_eq!(peer.request("config:apply", &values).await.unwrap()["version"], Value::Null);

    peer.request("config:rollback", &json!({ "version": 1 })).await.unwrap();
    Client::connect(server.ws_url(), &ClientOptions::default()).await.unwrap();
    let history = peer.request("config:history", &json!({})).await.unwrap();
    let sources: Vec<_> = history["versions"].as_array().unwrap().iter().map(|it| &it["source"]).collect();
    assert_eq!(sources, ["rollback", "apply", "start"]);
    assert_eq!(history["versions"][0]["user"], "root");

    let compare = async |peer: &mut Client, between: Value| {
        let answer = peer.request("config:compare", &between).await.unwrap();
        answer["changes"].as_array().unwrap().iter().map(|it| it["key"].clone()).collect::<Vec<_>>()
    };
    assert_eq!(compare(&mut peer, json!({ "from": 1 })).await, Vec::<Value>::new(), "it came back");
    let changed = ["connections.max", "limits.policies.echo.capacity"];
    assert_eq!(compare(&mut peer, json!({ "from": 3, "to": 2 })).await, changed);
    assert_eq!(peer.request("config:purge", &json!({ "keep": 1 })).await.unwrap()["deleted"], 2);
    assert_eq!(refused(&mut peer, "config:compare", json!({ "from": 1 })).await.0, "NOT_FOUND");
    assert_eq!(refused(&mut peer, "config:purge", json!({ "keep": 0 })).await.0, "VALIDATION_ERROR");
}

#[tokio::test]
async fn limits_end_and_snapshots_begin_without_a_restart() {
    let server = administrated();
    let mut peer = server.peer().await;
    let apply = async |peer: &mut Client, values: Value| {
        peer.request("config:apply", &json!({ "values": values })).await.unwrap()
    };
    let values = json!({ "limits.enabled": false, "gateway.write_timeout": "7s",
        "store.snapshot_pause": "0s", "store.snapshot_interval_cmds": 1 });
    assert_eq!(apply(&mut peer, values).await["changes"].as_array().unwrap().len(), 4);
    for _ in 0..3 {
        peer.request("demo:echo", &json!(1)).await.unwrap();
    }
    let snapshots = |dir: PathBuf| {
        let files = std::fs::read_dir(dir).unwrap().filter_map(Result::ok);
        files.filter(|file| file.file_name().to_string_lossy().starts_with("dump-")).count()
    };
    let dir = server.store().options().data_dir.clone();
    found("a snapshot after one commit", async || (snapshots(dir.clone()) > 0).then_some(())).await;
    apply(&mut peer, json!({ "limits.enabled": true })).await;
    let codes = [peer.request("demo:echo", &json!(1)).await, peer.request("demo:echo", &json!(1)).await];
    assert!(codes.iter().all(Result::is_ok), "nothing was taken while there were no limits");
    assert_eq!(refused(&mut peer, "demo:echo", json!(1)).await.0, "RATE_LIMIT_EXCEEDED");
}

#[tokio::test]
async fn what_needs_a_restart_or_is_wrong_changes_nothing() {
    let server = administrated();
    let mut peer = server.peer().await;
    let values = |values: Value| json!({ "values": values });
    let both = values(json!({ "telemetry.log_level": "debug", "gateway.workers": 7 }));
    let (code, details) = refused(&mut peer, "config:apply", both.clone()).await;
    assert_eq!((&*code, &details["restart"]), ("CONFLICT", &json!(["gateway.workers"])));
    let planned = peer.request("config:diff", &both).await.unwrap();
    let restart: Vec<_> = planned["changes"].as_array().unwrap().iter().map(|it| &it["restart"]).collect();
    assert_eq!(restart, [true, false]);
    for (wrong, text) in [
        (json!({ "connections.max": "many" }), "connections.max"),
        (json!({ "connections.mux": 1 }), "did you mean connections.max"),
        (json!({ "telemetry.log_level": "loud" }), "neither a level"),
    ] {
        let (code, details) = refused(&mut peer, "config:apply", values(wrong)).await;
        assert!(code == "VALIDATION_ERROR" && details.to_string().contains(text), "{code} {details}");
    }
    assert_eq!(refused(&mut peer, "config:apply", json!({})).await.0, "CONFLICT", "the program has built it");
    assert_eq!(peer.request("config:get", &json!({})).await.unwrap()["telemetry"]["log_level"], "info");
}

#[tokio::test]
async fn a_saved_file_and_a_signal_make_the_server_read_its_configuration_again() {
    for (name, arguments) in [("signal", &[][..]), ("watch", &["--watch"][..])] {
        let file: PathBuf = std::env::temp_dir().join(format!("helios-{name}-{}.toml", std::process::id()));
        let write =
            |max: usize| std::fs::write(&file, format!("connections.max_per_address = {max}\n")).unwrap();
        write(10);
        let all = [&["serve", "--demo", "--config", file.to_str().unwrap()], arguments].concat();
        let server = Process::with(name, &all, &[]);
        let mut peer = Client::connect(&server.url, &ClientOptions::default()).await.unwrap();
        write(1);
        if name == "signal" {
            server.signal("-HUP");
        }
        found("the limit holds", async || {
            Client::connect(&server.url, &ClientOptions::default()).await.err().map(drop)
        })
        .await;
        peer.request("demo:echo", &json!(1)).await.unwrap();
        std::fs::remove_file(&file).unwrap();
    }
}

#[tokio::test]
async fn the_log_follows_a_new_level_of_one_part_at_once() {
    let server = Process::with(
        "level",
        &["serve", "--demo"],
        &[("HELIOS__AUTH__ANONYMOUS", "admin:config,admin:logs")],
    );
    let mut peer = Client::connect(&server.url, &ClientOptions::default()).await.unwrap();
    let wanted = json!({ "contains": "http request", "limit": 10 });
    let http = server.url.replace("ws://", "http://").replace("/ws", "/ready");
    let asked = async || {
        let http = http.clone();
        tokio::task::spawn_blocking(move || drop(ureq::get(http).call().unwrap())).await.unwrap();
    };
    let level = |level: &str| json!({ "values": { "telemetry.log_level": level } });
    asked().await;
    peer.request("config:apply", &level("info,helios_session=debug")).await.unwrap();
    asked().await;
    assert_eq!(peer.request("logs:list", &wanted).await.unwrap()["lines"], json!([]), "another part");
    peer.request("config:apply", &level("info,helios::gateway=debug")).await.unwrap();
    asked().await;
    found("the log has more", async || {
        let lines = peer.request("logs:list", &wanted).await.unwrap();
        (lines["lines"] != json!([])).then_some(())
    })
    .await;
}

#[tokio::test]
async fn it_is_compared_changed_and_taken_back_over_http() {
    let server = server_with(|_| {});
    let token = admin(&server).await;
    let root = with(&server, &token);
    let values = json!({ "values": { "connections.max": 77 } });
    let limit = async || root.get("/admin/config").await.1["connections"]["max"].clone();
    assert_eq!(with(&server, "").post("/admin/config", values.clone()).await.0, 401);
    let (_, planned) = root.post("/admin/config/diff", values.clone()).await;
    assert_eq!((&planned["changes"][0]["after"], limit().await), (&json!(77), json!(100_000)), "{planned}");
    assert_eq!((root.post("/admin/config", values).await.0, limit().await), (200, json!(77)));
    assert_eq!(root.get("/admin/config/history").await.1["versions"][0]["version"], 2);
    let (status, _) = root.post("/admin/config/rollback", json!({ "version": 1 })).await;
    assert_eq!((status, limit().await), (200, json!(100_000)));
}

#[tokio::test]
async fn the_command_line_shows_and_changes_it() {
    let server = administrated();
    let run = |arguments: &'static [&'static str]| {
        let mut command = helios(arguments);
        command.env("HELIOS_URL", server.ws_url());
        async move {
            let output = tokio::task::spawn_blocking(move || command.output().unwrap()).await.unwrap();
            let text = [output.stdout, output.stderr].concat();
            (output.status.success(), String::from_utf8(text).unwrap())
        }
    };
    let (_, text) = run(&["config", "diff", "--set", "gateway.workers=3"]).await;
    assert!(text.trim().ends_with("-> 3  (needs a restart)"), "{text}");
    let (done, text) = run(&["config", "apply", "--set", "telemetry.log_level=warn"]).await;
    assert!(
        done && text.contains("\"info\" -> \"warn\"") && text.contains("version 2 is in effect"),
        "{text}"
    );
    assert!(run(&["config", "rollback", "1"]).await.1.contains("\"warn\" -> \"info\""));
    assert!(run(&["config", "history"]).await.1.contains("rollback by root"));
    assert!(run(&["config", "show"]).await.1.contains("\"log_level\": \"info\""));
    let (done, text) = run(&["config", "apply", "--set", "gateway.workers=3"]).await;
    assert!(!done && text.contains("cannot change while the server runs"), "{text}");
    assert!(run(&["health"]).await.0);
}
