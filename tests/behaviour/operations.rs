//! What operators do: every command of docs/operations.md, and the methods behind them.

use std::io::{Read, Write};
use std::path::Path;
use std::process::{Command, Stdio};

use helios::testing::TestServer;
use serde_json::{Value, json};

use crate::backups::{get, start};
use crate::cli::Process;
use crate::cluster_nodes::addresses;
use crate::config_changes::administrated;

/// The commands of a page: its blocks in the language `sh`.
fn commands(page: &str) -> String {
    let blocks = page.split("```sh\n").skip(1);
    blocks.map(|block| block.split("```").next().unwrap()).collect()
}

/// Runs a script in a directory, with `helios` on its path.
fn run(script: &str, directory: &Path, input: &str) -> String {
    let programs = Path::new(env!("CARGO_BIN_EXE_helios")).parent().unwrap().display();
    let [address] = addresses();
    // A server that it has begun ends with it, also if a command fails.
    let script = format!("trap 'kill $! 2>/dev/null || true' EXIT\n{script}");
    let mut shell = Command::new("sh")
        .args(["-ec", &script])
        .current_dir(directory)
        .env_clear()
        .env("PATH", format!("{programs}:{}", std::env::var("PATH").unwrap()))
        .env("HOME", directory)
        .env("HELIOS_URL", format!("ws://{address}/ws"))
        .env("HELIOS__GATEWAY__LISTEN", &address)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    shell.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    let output = shell.wait_with_output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(output.status.success(), "{text}");
    text
}

#[tokio::test]
async fn every_command_of_the_page_works() {
    let home = tempfile::tempdir().unwrap();
    let script = commands(include_str!("../../docs/operations.md"));
    // Without a number it goes on until Ctrl-C. The server ends the job that the page began.
    let script = script.replace("helios top ", "helios top --count 1 ") + "kill $!; wait $!\n";
    let text = run(&script, home.path(), "correct horse battery\n");
    for reported in
        ["requests/s", "version 2 is in effect", "ok       configuration  helios.toml is valid", "intact"]
    {
        assert!(text.contains(reported), "no {reported} in {text}");
    }
    assert_eq!(get(&start(&home.path().join("restored")), "greeting").await, "hello");

    let bundle = std::fs::File::open(home.path().join("helios-debug.json.gz")).unwrap();
    let mut text = String::new();
    flate2::read::GzDecoder::new(bundle).read_to_string(&mut text).unwrap();
    let bundle: Value = serde_json::from_str(&text).unwrap();
    assert!(bundle["memory"]["resident"].as_u64() > Some(1 << 20), "{bundle}");
    assert!(bundle["metrics"]["text"].as_str().unwrap().contains("atlas_writable 1"));
    for secret in ["correct horse", "greeting", "\"root\""] {
        assert!(!text.contains(secret), "{secret} in {text}");
    }
}

#[tokio::test]
async fn the_processor_is_watched_for_administrators_alone() {
    let server = administrated();
    let (mut watching, mut busy) = (server.peer().await, server.peer().await);
    let profile = watching.send_request("system:profile", Some(&json!({ "seconds": 1 }))).await.unwrap();
    let work = async { while busy.request("system:ping", &json!({})).await.is_ok() {} };
    let answer = tokio::select! {
        answer = watching.answer(&profile) => answer.unwrap(),
        () = work => panic!("the server is gone"),
    };
    let stacks = answer["stacks"].as_str().unwrap();
    let (stack, samples) = stacks.lines().next().unwrap().rsplit_once(' ').unwrap();
    assert!(stack.contains(';') && samples.parse::<u32>().unwrap() > 0, "{stacks}");
    assert!(stacks.contains("helios"), "{stacks}");

    let other = TestServer::start();
    let mut stranger = other.peer().await;
    let refused = stranger.request("system:profile", &json!({})).await.unwrap_err();
    assert!(refused.to_string().contains("PERMISSION_DENIED"), "{refused}");
}

#[test]
fn a_file_of_a_compatible_server_is_translated_as_the_page_says() {
    let command = "helios config migrate old.yaml > helios.toml";
    assert!(include_str!("../../docs/operations.md").contains(command));
    let home = tempfile::tempdir().unwrap();
    std::fs::write(home.path().join("old.yaml"), "atlas: {aof_fsync: everysec}\n").unwrap();
    let reported = run(&format!("{command}\nhelios check-config --config helios.toml"), home.path(), "");
    assert_eq!(reported.matches("atlas.aof_fsync is read as store.sync_mode").count(), 1, "{reported}");
    let written = std::fs::read_to_string(home.path().join("helios.toml")).unwrap();
    assert!(written.contains("sync_mode") && !written.contains("aof_fsync"), "{written}");
}

#[tokio::test]
async fn the_log_goes_to_a_file_that_is_rotated() {
    let directory = tempfile::tempdir().unwrap();
    let file = |name: &str| directory.path().join(name);
    let log = file("helios.log");
    let variables = [
        ("HELIOS__TELEMETRY__LOG_FILE", log.to_str().unwrap()),
        ("HELIOS__TELEMETRY__LOG_FILE_BYTES_MAX", "4KiB"),
        ("HELIOS__TELEMETRY__LOG_FILES_MAX", "1"),
    ];
    let mut server = Process::with_variables("log-file", &variables);
    let page = server.url.replace("ws://", "http://").replace("/ws", "/console");
    (0..100).for_each(|_| drop(ureq::get(&page).call().unwrap()));
    server.signal("-TERM");
    assert_eq!(server.exit_code().await, 0);
    let older = std::fs::read_to_string(file("helios.log.1")).unwrap();
    assert!(older.len() <= 4_096 && older.contains("/console"), "{older}");
    assert!(older.lines().all(|line| serde_json::from_str::<Value>(line).is_ok()), "{older}");
    assert!(log.exists() && !file("helios.log.2").exists());
}
