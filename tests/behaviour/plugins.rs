//! Plugins as an administrator and an application meet them: by every way that leads to a key,
//! compiled in and in WebAssembly.

use std::path::{Path, PathBuf};
use std::process::Command;

use helios::base::DurationOption;
use helios::config::Config;
use helios::identity::Principal;
use helios::plugins::{Manifest, Permission, Plugin, PluginError, PluginFinding, StoreCommand, Verdict};
use helios::testing::TestServer;
use serde_json::{Value, json};

use crate::accounts::{admin, logged_in, peer_of, refused, server_with, text};
use crate::atlas_doors::send;
use crate::rest::{call, with};
use crate::wait::found;

/// Keeps secrets out, shouts, and knows one weakness and one format.
#[derive(Debug)]
struct House(Manifest);

impl House {
    fn new() -> Self {
        let all = [Permission::Commands, Permission::Values, Permission::Hypotheses];
        // A panic takes a moment where its backtrace is written.
        Self(Manifest { decision_timeout_ms: 5_000, ..Manifest::new("house", "A test.", all) })
    }
}

impl Plugin for House {
    fn manifest(&self) -> &Manifest {
        &self.0
    }

    fn configure(&self, _: &Value) -> Result<(), String> {
        Ok(())
    }

    fn check(&self, _: &Value) -> Result<(), String> {
        Ok(())
    }

    fn before_command(&self, command: &StoreCommand) -> Result<Verdict, PluginError> {
        let mut command = command.clone();
        let value = command.only_value().map(|value| value.as_bytes().to_vec()).unwrap_or_default();
        Ok(match String::from_utf8_lossy(&value).to_lowercase() {
            text if text.contains("secret") => Verdict::Refuse("no secrets here".to_owned()),
            text if text.contains("loud") => Verdict::Replace(text.to_uppercase().into_bytes()),
            text if text.contains("reserved") => {
                Verdict::Replace(br#"{"$serde_json::private::RawValue":"1"}"#.into())
            }
            text if text.contains("panic") => panic!("a plugin must not end the server"),
            _ => Verdict::Allow,
        })
    }

    fn validate(&self, _: &Value) -> Result<Vec<PluginFinding>, PluginError> {
        let problem = "Nobody has asked the neighbours".to_owned();
        Ok(vec![PluginFinding { problem, quotes: Vec::new(), remedy: "Ask them".to_owned(), refutes: true }])
    }
}

/// A server whose callers may do everything.
fn administrated(configure: impl FnOnce(&mut Config), house: bool) -> TestServer {
    TestServer::start_with(configure, move |builder| {
        let builder = builder.identify(|_| Principal::named("root", ["*".to_owned()]));
        if house { builder.plugin(House::new()) } else { builder }
    })
}

pub(crate) fn house() -> TestServer {
    administrated(|config| config.atlas.listen = "127.0.0.1:0".into(), true)
}

#[tokio::test]
async fn a_plugin_decides_about_a_key_whichever_way_leads_there() {
    let server = house();
    let mut peer = server.peer().await;
    // Methods, commits and the effects of jobs.
    let (code, _) = refused(&mut peer, "kv:set", json!({ "key": "a", "value": "a secret" })).await;
    assert_eq!(code, "PERMISSION_DENIED");
    let commit = json!({ "operations": [{ "op": "set", "key": "b", "value": 1 }, { "op": "set", "key": "a", "value": "secret" }] });
    assert_eq!(refused(&mut peer, "kv:commit", commit).await.0, "PERMISSION_DENIED");
    assert_eq!(peer.request("kv:get", &json!({ "key": "b" })).await.unwrap(), Value::Null, "all or nothing");
    peer.request("jobs:enqueue", &json!({ "type": "t", "payload": 1 })).await.unwrap();
    let leased = peer.request("jobs:lease", &json!({ "types": ["t"], "worker": "w" })).await.unwrap();
    let job = &leased["jobs"][0];
    let effects = json!([{ "op": "set", "key": "a", "value": "secret" }]);
    let ack = json!({ "id": job["id"], "leaseToken": job["leaseToken"], "effects": effects });
    assert_eq!(refused(&mut peer, "jobs:ack", ack).await.0, "PERMISSION_DENIED", "{leased}");
    // HTTP.
    let http = with(&server, "");
    let body = json!({ "value": "secret" });
    assert_eq!(call(&server, "PUT", "/api/v1/kv/a", "", Some(&body), &[]).await.status, 403);
    // The Redis protocol, in a transaction too, and JSON lines.
    let said = send(&server, b"SET a secret\r\nSET a 1\r\nAPPEND a secret\r\nGET a\r\nQUIT\r\n").await;
    assert!(
        said.starts_with("-NOPERM refused by the plugin house: no secrets here\r\n+OK\r\n-NOPERM"),
        "{said}"
    );
    let said = send(&server, b"MULTI\r\nSET a 2\r\nSET a secret\r\nEXEC\r\nGET a\r\nQUIT\r\n").await;
    assert!(said.contains("-EXECABORT") && said.ends_with("$1\r\n1\r\n+OK\r\n"), "{said}");
    let lines = "{\"cmd\":\"SET\",\"key\":\"a\",\"value\":\"secret\"}\n{\"cmd\":\"MULTI\",\"ops\":[{\"cmd\":\"SET\",\"key\":\"a\",\"value\":\"secret\"}]}\n{\"cmd\":\"GET\",\"key\":\"a\",\"enc\":\"utf8\"}\n";
    let said = send(&server, lines.as_bytes()).await;
    assert_eq!(said.matches("no secrets here").count(), 2, "{said}");
    assert!(said.lines().last().unwrap().contains("\"value\":\"1\""), "{said}");
    assert!(send(&server, b"MSETNX fresh secret\r\nQUIT\r\n").await.starts_with("-NOPERM"));
    // It can replace values on each of them.
    peer.request("kv:set", &json!({ "key": "m", "value": "loud" })).await.unwrap();
    send(&server, b"SET r loud\r\nSETEX s 10 loud\r\nQUIT\r\n").await;
    send(&server, b"{\"cmd\":\"SET\",\"key\":\"l\",\"value\":\"loud\"}\n").await;
    send(&server, b"{\"cmd\":\"SET\",\"key\":\"o\",\"value\":\"loud\",\"ops\":[{}]}\n").await;
    let said = send(&server, b"MGET kv:m r s l o\r\nQUIT\r\n").await;
    assert_eq!(said, format!("*5\r\n$6\r\n\"LOUD\"\r\n{}+OK\r\n", "$4\r\nLOUD\r\n".repeat(4)));
    assert_eq!(http.get("/api/v1/kv/m").await.0, 200);
    // But not by JSON that no client could write.
    refused(&mut peer, "kv:set", json!({ "key": "m", "value": "reserved" })).await;
}

#[tokio::test]
async fn a_plugin_that_panics_refuses_and_is_disabled_live() {
    let server = house();
    let mut peer = server.peer().await;
    let set = json!({ "key": "a", "value": "panic" });
    let (_, details) = refused(&mut peer, "kv:set", set.clone()).await;
    assert_eq!(details, Value::Null);
    let plugins = peer.request("plugins:list", &json!({})).await.unwrap();
    let found =
        plugins["plugins"].as_array().unwrap().iter().find(|it| it["name"] == "house").unwrap().clone();
    assert_eq!(
        (&found["state"], &found["stats"]["lastError"]),
        (&json!("running"), &json!("it has panicked"))
    );
    peer.request("plugins:set", &json!({ "name": "house", "enabled": false })).await.unwrap();
    peer.request("kv:set", &set).await.unwrap();
}

#[tokio::test]
async fn a_plugin_examines_hypotheses() {
    let server = house();
    let claim = json!({ "text": "Fences make good neighbours, mostly", "domain": "ml" });
    let (_, stated) = with(&server, "").post("/api/v1/hypotheses/validate", claim).await;
    let result = &stated["data"]["validation_result"];
    assert_eq!((&result["refuted"], &result["verdict"]), (&json!(true), &json!("reject")), "{result}");
    assert_eq!(result["plugins"][0]["findings"][0]["remedy"], "Ask them");
}

#[tokio::test]
async fn administrators_enable_built_in_plugins_and_nobody_else_does() {
    let server = server_with(|config| config.atlas.listen = "127.0.0.1:0".into());
    let (ann, root) = (text(&logged_in(&server, "ann").await["accessToken"]), admin(&server).await);
    assert_eq!(with(&server, &ann).get("/api/v1/plugins").await.0, 403);
    let http = with(&server, &root);
    let (status, listed) = http.get("/api/v1/plugins").await;
    let names: Vec<&Value> = listed["data"].as_array().unwrap().iter().map(|it| &it["name"]).collect();
    assert_eq!(
        (status, names),
        (200, vec![&json!("keyguard"), &json!("traffic_guard"), &json!("audit"), &json!("http_access")])
    );
    let change = |name: &str, body: Value| {
        let (server, root, path) = (&server, &root, format!("/api/v1/plugins/{name}"));
        async move { call(server, "PATCH", &path, root, Some(&body), &[]).await }
    };
    let set = json!({ "enabled": true, "settings": { "denied_prefixes": ["tmp:"] } });
    assert_eq!(change("keyguard", set).await.status, 200);
    assert_eq!(change("keyguard", json!({ "settings": { "denied": [] } })).await.status, 400);
    assert_eq!(change("nothing", json!({ "enabled": true })).await.status, 404);
    // Several at once: all, or none.
    let both = |more: Value| json!({ "changes": [{ "name": "audit", "enabled": true }, more] });
    let each = async |body: Value| call(&server, "PATCH", "/api/v1/plugins", &root, Some(&body), &[]).await;
    let wrong = each(both(json!({ "name": "http_access", "settings": { "methods": 5 } }))).await;
    assert!(wrong.status == 400 && String::from_utf8_lossy(&wrong.body).contains("/changes/1"), "{wrong:?}");
    assert_eq!(http.get("/api/v1/plugins/audit").await.1["data"]["state"], "disabled");
    assert_eq!(each(both(json!({ "name": "http_access", "enabled": true }))).await.status, 200);
    assert_eq!(http.get("/api/v1/plugins/audit").await.1["data"]["state"], "running");
    assert_eq!(http.get("/api/v1/plugins/nothing").await.0, 404);
    let said =
        send(&server, b"SET tmp:a 1\r\nSET a 1\r\nMULTI\r\nSET b 1\r\nEXEC\r\nGET a\r\nQUIT\r\n").await;
    assert!(said.starts_with("-NOPERM refused by the plugin keyguard"), "{said}");
    let mut peer = peer_of(&server, &root).await;
    peer.request("kv:set", &json!({ "key": "c", "value": 1 })).await.unwrap();
    let commands = found("all commands are recorded", async || {
        let (_, recorded) = http.get("/api/v1/plugins/audit/recorded").await;
        let entries = recorded["data"].as_array().unwrap().clone();
        let commands = entries.iter().filter(|it| it["type"] == "atlas.command.executed");
        let commands: Vec<String> = commands
            .map(|it| format!("{} {}", it["data"]["command"], it["data"]["keys"][0]["key"]))
            .collect();
        (commands.len() == 4).then_some(commands)
    });
    assert_eq!(commands.await, ["\"SET\" \"a\"", "\"SET\" \"b\"", "\"GET\" \"a\"", "\"SET\" \"kv:c\""]);
    let (_, requests) = http.get("/api/v1/plugins/http_access/recorded?limit=1").await;
    assert!(text(&requests["data"][0]["request"]["path"]).starts_with("/api/v1/plugins/"), "{requests}");
    // The audit log of the server has who has done it.
    let (_, log) = http.get("/admin/audit?action=plugin.set").await;
    assert_eq!(log["records"][0]["caller"]["name"], "root", "{log}");
}

/// Whether a module can be built for WebAssembly here.
fn can_build_modules() -> bool {
    let target = ["--print", "target-libdir", "--target", "wasm32-unknown-unknown"];
    let found = Command::new("rustc").args(target).output().map(|found| found.stdout).unwrap_or_default();
    let is_there = Path::new(String::from_utf8_lossy(&found).trim()).is_dir();
    if !is_there {
        eprintln!("skipped: rustup target add wasm32-unknown-unknown");
    }
    is_there
}

/// Builds the example as its own words say, and returns the directory of plugins.
fn build_example() -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let (source, target) = (root.join("examples/plugin"), root.join("target/plugin"));
    let mut command = Command::new("cargo");
    command.current_dir(&source).args([
        "build",
        "--release",
        "--target",
        "wasm32-unknown-unknown",
        "--target-dir",
    ]);
    command.arg(&target).env_remove("RUSTFLAGS");
    let built = command.output().unwrap();
    assert!(built.status.success(), "{}", String::from_utf8_lossy(&built.stderr));
    let plugins = target.join("plugins");
    std::fs::create_dir_all(plugins.join("lab")).unwrap();
    let mut manifest: Value =
        serde_json::from_slice(&std::fs::read(source.join("plugin.json")).unwrap()).unwrap();
    // The interpreter is slow without optimization.
    manifest["decision_timeout_ms"] = json!(5_000);
    std::fs::write(plugins.join("lab/plugin.json"), manifest.to_string()).unwrap();
    let module = target.join("wasm32-unknown-unknown/release/lab.wasm");
    std::fs::copy(module, plugins.join("lab/plugin.wasm")).unwrap();
    plugins
}

#[tokio::test]
async fn the_example_in_webassembly_does_what_it_says() {
    if !can_build_modules() {
        return;
    }
    let dir = build_example();
    let settings = |config: &mut Config| {
        config.plugins.dir = dir;
        config.research.budget = DurationOption::millis(5);
    };
    let server = administrated(settings, false);
    let mut peer = server.peer().await;
    let card = json!({ "key": "a", "value": "4111 1111 1111 1111" });
    peer.request("kv:set", &card).await.unwrap();
    let enabled = peer.request("plugins:set", &json!({ "name": "lab", "enabled": true })).await.unwrap();
    assert_eq!(enabled["state"], "running", "{enabled}");
    assert_eq!(refused(&mut peer, "kv:set", card).await.0, "PERMISSION_DENIED");
    peer.request("kv:set", &json!({ "key": "a", "value": "4111 1111 1111 1112" })).await.unwrap();
    let http = with(&server, "");
    let claim = json!({ "text": "The new cache is faster", "domain": "ml" });
    let (_, stated) = http.post("/api/v1/hypotheses/validate", claim).await;
    let review = &stated["data"]["validation_result"]["plugins"][0];
    assert_eq!(
        (&review["plugin"], &review["findings"][0]["quotes"]),
        (&json!("lab"), &json!(["faster"])),
        "{review}"
    );
    let formats = http.get("/api/v1/export/status").await.1["data"]["supported_formats"].clone();
    assert!(formats.as_array().unwrap().contains(&json!("latex")), "{formats}");
    let body = json!({ "format": "latex" });
    let table = call(&server, "POST", "/api/v1/export/algorithms", "", Some(&body), &[]).await;
    let written = String::from_utf8(table.body).unwrap();
    assert!(
        table.headers["content-disposition"].ends_with(".tex\"") && written.starts_with("\\begin{tabular}"),
        "{written}"
    );
    // Events reach it, and its variables last.
    let mut calls = async || {
        let listed = peer.request("plugins:list", &json!({})).await.unwrap();
        let lab =
            listed["plugins"].as_array().unwrap().iter().find(|it| it["name"] == "lab").unwrap().clone();
        assert_eq!(lab["stats"]["failures"], 0, "{lab}");
        lab["stats"]["calls"].as_u64().unwrap()
    };
    let before = calls().await;
    let ask = json!({ "algorithm": "pagerank", "instance": "ranking-500", "runs": 2 });
    assert_eq!(http.post("/api/v1/runs", ask).await.0, 202);
    found("it has learned of the runs", async || (calls().await > before).then_some(())).await;
}

#[tokio::test]
async fn an_enabled_plugin_that_is_missing_fails_closed_until_it_is_disabled() {
    for fail_open in [false, true] {
        let home = tempfile::tempdir().unwrap();
        let configure = |config: &mut Config| {
            (config.store.data_dir, config.auth.anonymous) =
                (home.path().to_owned(), vec!["admin:plugins".into()]);
        };
        let plugin = House(Manifest { fail_open, ..House::new().0 });
        let installed = TestServer::start_with(configure, |builder| builder.plugin(plugin));
        let switch = |enabled: bool| json!({ "name": "house", "enabled": enabled });
        installed.peer().await.request("plugins:set", &switch(true)).await.unwrap();
        drop(installed);

        let server = TestServer::start_with(configure, |builder| builder);
        let (mut peer, write) = (server.peer().await, json!({ "key": "a", "value": 1 }));
        match fail_open {
            true => drop(peer.request("kv:set", &write).await.unwrap()),
            false => assert_eq!(refused(&mut peer, "kv:set", write.clone()).await.0, "METHOD_BUSY"),
        }
        let claim = json!({ "text": "Fences make good neighbours, mostly", "domain": "ml" });
        let stated = with(&server, "").post("/api/v1/hypotheses/validate", claim).await.1;
        assert!(text(&stated["data"]["validation_result"]["plugins"][0]["error"]).contains("cannot start"));
        let status = with(&server, "").get("/api/v1/plugins/house").await.1["data"].take();
        assert!(
            status["state"] == "failed" && text(&status["problem"]).contains("not installed"),
            "{status}"
        );
        peer.request("plugins:set", &switch(false)).await.unwrap();
        peer.request("kv:set", &write).await.unwrap();
    }
}
