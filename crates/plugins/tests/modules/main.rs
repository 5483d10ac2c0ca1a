//! Plugins in WebAssembly, by what they can and cannot do to their server.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a test ends where something is not as it must be")]

use std::fs;
use std::path::Path;

use helios_plugins::{CommandKey, PluginOptions, PluginState, Plugins, StoreCommand};
use serde_json::{Map, Value as Json, json};
use store::{Store, StoreDeps, StoreOptions, Value};

/// A module whose function `before_command` has this body, and whose answers are in its memory from
/// 0 on.
fn module(body: &str, data: &str) -> String {
    format!(
        r#"(module
            (import "extism:host/env" "alloc" (func $alloc (param i64) (result i64)))
            (import "extism:host/env" "store_u8" (func $store (param i64 i32)))
            (import "extism:host/env" "output_set" (func $output (param i64 i64)))
            (memory (export "memory") 1)
            (data (i32.const 0) "{data}")
            (func $answer (param $length i32) (local $at i64) (local $i i32)
              (local.set $at (call $alloc (i64.extend_i32_u (local.get $length))))
              (loop $next
                (call $store (i64.add (local.get $at) (i64.extend_i32_u (local.get $i))) (i32.load8_u (local.get $i)))
                (local.set $i (i32.add (local.get $i) (i32.const 1)))
                (br_if $next (i32.lt_u (local.get $i) (local.get $length))))
              (call $output (local.get $at) (i64.extend_i32_u (local.get $length))))
            (func (export "before_command") (result i32) {body}))"#
    )
}

/// Writes a plugin that decides about commands.
fn install(dir: &Path, name: &str, module: &str, more: Json) {
    let mut manifest = json!({
        "name": name, "version": "1.0.0", "description": "A test.", "permissions": ["commands"],
        "decision_timeout_ms": 100,
    });
    manifest.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    let folder = dir.join(name);
    fs::create_dir_all(&folder).unwrap();
    fs::write(folder.join("plugin.json"), manifest.to_string()).unwrap();
    fs::write(folder.join("plugin.wasm"), wat::parse_str(module).unwrap()).unwrap();
}

fn open(dir: &Path) -> Plugins {
    let data = dir.join("data");
    let options = StoreOptions { data_dir: data, ..StoreOptions::default() };
    let store = Store::open(&options, StoreDeps::default()).unwrap();
    let plugins = dir.join("plugins");
    Plugins::open(&store, &PluginOptions { dir: plugins, ..PluginOptions::default() }, Vec::new())
}

fn set(value: &str) -> StoreCommand {
    let key = CommandKey { value: Some(Value::bytes(value.as_bytes())), ..CommandKey::named(b"key") };
    StoreCommand { name: "SET".to_owned(), writes: true, keys: vec![key], ..StoreCommand::default() }
}

async fn enable(plugins: &Plugins, name: &str) {
    plugins.change(name, Some(true), Map::new()).await.unwrap();
}

async fn decide(plugins: &Plugins) -> Result<String, String> {
    let mut command = set("old");
    let decided = plugins.before_command(&mut command).await;
    let value = command.only_value().unwrap().as_bytes().to_vec();
    decided.map(|_| String::from_utf8(value).unwrap()).map_err(|refusal| refusal.to_string())
}

fn state(plugins: &Plugins, name: &str) -> (PluginState, String) {
    let found = plugins.list().into_iter().find(|plugin| plugin.name == name).unwrap();
    (found.state, found.problem.unwrap_or_default())
}

const REFUSES: &str = r#"{\"refuse\":\"no\"}"#;

#[tokio::test]
async fn a_module_decides_only_once_it_is_enabled_and_after_a_restart_too() {
    let dir = tempfile::tempdir().unwrap();
    let refuses = module("(call $answer (i32.const 15)) (i32.const 0)", REFUSES);
    install(&dir.path().join("plugins"), "strict", &refuses, json!({}));
    let plugins = open(dir.path());
    assert_eq!(decide(&plugins).await, Ok("old".to_owned()));
    assert!(!plugins.see_commands());
    enable(&plugins, "strict").await;
    assert!(plugins.see_commands());
    assert_eq!(decide(&plugins).await, Err("refused by the plugin strict: no".to_owned()));
    plugins.change("strict", Some(false), Map::new()).await.unwrap();
    assert_eq!(decide(&plugins).await, Ok("old".to_owned()));
    enable(&plugins, "strict").await;
    drop(plugins);
    assert!(decide(&open(dir.path())).await.is_err(), "it is enabled in the store");
}

#[tokio::test]
async fn a_module_replaces_a_value_only_with_the_permission() {
    let dir = tempfile::tempdir().unwrap();
    let replaces = module("(call $answer (i32.const 15)) (i32.const 0)", r#"{\"value\":\"new\"}"#);
    let folder = dir.path().join("plugins");
    install(&folder, "writer", &replaces, json!({}));
    let plugins = open(dir.path());
    enable(&plugins, "writer").await;
    assert!(decide(&plugins).await.unwrap_err().contains("lacks the permission values"));
    install(&folder, "writer", &replaces, json!({ "permissions": ["commands", "values"] }));
    plugins.reload().await;
    let (now, problem) = state(&plugins, "writer");
    assert!(now == PluginState::Failed && problem.contains("new permissions: values"), "{problem}");
    enable(&plugins, "writer").await;
    assert_eq!(decide(&plugins).await, Ok("new".to_owned()));
}

#[tokio::test]
async fn a_module_that_never_ends_is_interrupted_and_then_left_alone() {
    let dir = tempfile::tempdir().unwrap();
    let endless = module("(loop $again (br $again)) (i32.const 0)", "");
    install(&dir.path().join("plugins"), "endless", &endless, json!({}));
    install(&dir.path().join("plugins"), "open", &endless, json!({ "fail_open": true }));
    let plugins = open(dir.path());
    enable(&plugins, "open").await;
    assert_eq!(decide(&plugins).await, Ok("old".to_owned()), "it fails open");
    enable(&plugins, "endless").await;
    for _ in 0..5 {
        assert!(decide(&plugins).await.unwrap_err().contains("did not answer within 100 ms"));
    }
    assert!(decide(&plugins).await.unwrap_err().contains("suspended"));
    assert_eq!(state(&plugins, "endless").0, PluginState::Suspended);
}

#[tokio::test]
async fn a_module_gets_no_more_memory_than_its_limit_and_a_trap_ends_only_its_call() {
    let dir = tempfile::tempdir().unwrap();
    let grows =
        "(if (i32.eq (memory.grow (i32.const 2000)) (i32.const -1)) (then (unreachable))) (i32.const 0)";
    install(&dir.path().join("plugins"), "greedy", &module(grows, ""), json!({}));
    let asks = "(drop (call $alloc (i64.const 1000000000000))) (i32.const 0)";
    install(&dir.path().join("plugins"), "hungry", &module(asks, ""), json!({}));
    let plugins = open(dir.path());
    enable(&plugins, "greedy").await;
    assert!(decide(&plugins).await.unwrap_err().contains("unreachable"));
    plugins.change("greedy", Some(false), Map::new()).await.unwrap();
    enable(&plugins, "hungry").await;
    assert!(decide(&plugins).await.unwrap_err().contains("needs more than"));
}

#[tokio::test]
async fn what_cannot_be_loaded_is_listed_with_its_problem() {
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().join("plugins");
    let wants_files = r#"(module (import "wasi_snapshot_preview1" "fd_write"
        (func (param i32 i32 i32 i32) (result i32))) (func (export "before_command") (result i32) (i32.const 0)))"#;
    install(&folder, "files", wants_files, json!({}));
    install(&folder, "empty", "(module)", json!({}));
    install(&folder, "future", "(module)", json!({ "min_helios_version": "99.0.0" }));
    install(&folder, "audit", &module("(i32.const 0)", ""), json!({}));
    fs::create_dir(folder.join("nothing")).unwrap();
    let plugins = open(dir.path());
    let problem = |name: &str| {
        let found = plugins.list().into_iter().rfind(|plugin| plugin.name == name).unwrap();
        found.problem.unwrap()
    };
    assert!(problem("files").contains("no access to files"));
    assert!(problem("empty").contains("needs a function \"before_command\""));
    assert!(problem("future").contains("needs Helios 99.0.0"));
    assert!(problem("audit").contains("another plugin with the name"));
    assert!(problem("nothing").contains("plugin.json"));
}

#[tokio::test]
async fn settings_are_checked_and_null_gives_the_default_back() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir_all(dir.path().join("plugins")).unwrap();
    let plugins = open(dir.path());
    let settings = |text: Json| text.as_object().unwrap().clone();
    let change = |enabled, text| plugins.change("keyguard", enabled, settings(text));
    change(Some(true), json!({ "max_value_bytes": 2 })).await.unwrap();
    assert!(decide(&plugins).await.unwrap_err().contains("more than 2 bytes"));
    let unknown = change(None, json!({ "max_value": 2 })).await.unwrap_err().to_string();
    assert!(unknown.contains("max_value"), "{unknown}");
    assert!(decide(&plugins).await.is_err(), "the settings before are in force");
    change(None, json!({ "max_value_bytes": null })).await.unwrap();
    assert!(decide(&plugins).await.is_ok());
}

#[tokio::test]
async fn a_missing_module_fails_closed_if_its_last_version_did() {
    let dir = tempfile::tempdir().unwrap();
    let (folder, allows) = (dir.path().join("plugins"), module("(i32.const 0)", ""));
    install(&folder, "guard", &allows, json!({ "fail_open": true }));
    let plugins = open(dir.path());
    enable(&plugins, "guard").await;
    install(&folder, "guard", &allows, json!({}));
    plugins.reload().await;
    fs::remove_dir_all(folder.join("guard")).unwrap();
    plugins.reload().await;
    assert!(decide(&plugins).await.unwrap_err().contains("cannot start"));
}

#[tokio::test]
async fn large_commands_that_fail_do_not_suspend_a_module_for_small_ones() {
    let dir = tempfile::tempdir().unwrap();
    let allows = module("(call $answer (i32.const 2)) (i32.const 0)", "{}");
    let patient = json!({ "permissions": ["commands", "values"], "decision_timeout_ms": 5_000 });
    install(&dir.path().join("plugins"), "reader", &allows, patient);
    let store =
        Store::open(&StoreOptions { in_memory: true, ..StoreOptions::default() }, StoreDeps::default())
            .unwrap();
    let options = PluginOptions { dir: dir.path().join("plugins"), memory_max: base::ByteSize::mib(1) };
    let plugins = Plugins::open(&store, &options, Vec::new());
    enable(&plugins, "reader").await;
    for is_suspended in [false, false, false, false, false, true] {
        let refusal = plugins.before_command(&mut set(&"x".repeat(2 << 20))).await.unwrap_err();
        assert_eq!(refusal.unavailable, is_suspended, "{refusal}");
    }
    assert_eq!(decide(&plugins).await, Ok("old".to_owned()));
}

#[tokio::test]
async fn the_events_that_wait_for_a_plugin_are_limited_by_their_bytes() {
    let dir = tempfile::tempdir().unwrap();
    let plugins = open(dir.path());
    enable(&plugins, "audit").await;
    // Nothing is delivered meanwhile: the test has one thread.
    let command = set(&"x".repeat(10 << 20));
    (0..10).for_each(|_| plugins.command_executed(&command, true));
    let audit = plugins.list().into_iter().find(|plugin| plugin.name == "audit").unwrap();
    assert_eq!(audit.stats.dropped_events, 4);
}
