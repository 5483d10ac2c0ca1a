//! Backups on schedule, encrypted ones, and the way back to a moment before a mistake.

use std::path::Path;
use std::process::{Child, Command, Stdio};

use helios::base::{ByteSize, DurationOption};
use helios::client::{Client, ClientOptions};
use helios::testing::TestServer;
use serde_json::{Value, json};

use crate::cli::{Process, helios};
use crate::cluster_nodes::wait_for;
use crate::signals::send_signal;
use crate::wait::found;

/// Runs a command of `helios`.
pub(crate) fn run(arguments: &[&str], key: &str) -> (bool, String) {
    let output = helios(arguments).env("HELIOS__BACKUP__KEY", key).output().unwrap();
    (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

/// The backups in a place. There are none while the place does not exist.
fn list(place: &str, key: &str) -> Vec<String> {
    match run(&["backup", "list", place], key) {
        (true, text) => text.lines().map(str::to_owned).collect(),
        (false, _) => Vec::new(),
    }
}

pub(crate) fn start(data: &Path) -> TestServer {
    let data = data.to_owned();
    TestServer::start_with(|config| config.store.data_dir = data, |builder| builder)
}

pub(crate) async fn get(server: &TestServer, key: &str) -> Value {
    server.peer().await.request("kv:get", &json!({ "key": key })).await.unwrap()["value"].clone()
}

#[tokio::test]
async fn a_server_makes_backups_on_schedule_and_keeps_the_newest() {
    for key in ["", "a long secret of mine"] {
        let home = tempfile::tempdir().unwrap();
        let backups = home.path().join("backups").to_str().unwrap().to_owned();
        let (data, to) = (home.path().join("data"), backups.clone());
        let server = TestServer::start_with(
            |config| {
                config.store.data_dir = data;
                (config.backup.every, config.backup.keep) = (DurationOption::secs(1), 2);
                (config.backup.to, config.backup.key) = (to, key.into());
            },
            |builder| builder,
        );
        server.peer().await.request("kv:set", &json!({ "key": "a", "value": 1 })).await.unwrap();
        let list = || list(&backups, key);
        let first = found("there is one", async || list().first().cloned()).await;
        let last = found("the first is gone", async || {
            let listed = list();
            (!listed.contains(&first) && matches!(listed.len(), 1..=2))
                .then(|| listed.last().cloned())
                .flatten()
        })
        .await;
        drop(server);
        let last = last.split_whitespace().next().unwrap();
        assert!(run(&["backup", "verify", last], key).0, "{last}");
        if !key.is_empty() {
            let (done, text) = run(&["backup", "verify", last], "another secret of mine");
            assert!(!done && text.contains("cannot be decrypted"), "{text}");
        }
        let restored = home.path().join("restored");
        let (done, text) = run(&["backup", "restore", last, "--data-dir", restored.to_str().unwrap()], key);
        assert!(done, "{text}");
        assert_eq!(get(&start(&restored), "a").await, 1);
    }
}

#[test]
fn a_backup_that_is_still_being_made_is_not_listed() {
    let home = tempfile::tempdir().unwrap();
    let path = |name: &str| home.path().join(name).to_str().unwrap().to_owned();
    drop(start(&home.path().join("data")));
    for to in ["backups/done", "backups/.backup-20261226T080000Z"] {
        let (done, text) = run(&["backup", "create", "--data-dir", &path("data"), &path(to)], "");
        assert!(done, "{text}");
    }
    let listed = list(&path("backups"), "");
    assert!(listed.len() == 1 && listed[0].starts_with(&path("backups/done")), "{listed:?}");
}

/// `helios atlas` with a file that is read again.
#[test]
fn the_store_alone_makes_backups_too_and_its_log_follows_a_signal() {
    let home = tempfile::tempdir().unwrap();
    let path = |name: &str| home.path().join(name).to_str().unwrap().to_owned();
    let config = |level: &str| {
        let text = format!(
            "telemetry.log_level = \"{level}\"\nbackup.every = \"1s\"\nbackup.to = \"{}\"\n",
            path("backups")
        );
        std::fs::write(path("helios.toml"), text).unwrap();
    };
    config("info");
    let log = std::fs::File::create(path("log")).unwrap();
    let mut command = helios(&[
        "atlas",
        "--listen",
        "127.0.0.1:0",
        "--data-dir",
        &path("data"),
        "--config",
        &path("helios.toml"),
    ]);
    let mut atlas = Ended(command.stdout(log).stderr(Stdio::null()).spawn().unwrap());
    let newest = || list(&path("backups"), "").pop();
    wait_for("there is a backup", newest);
    config("error");
    send_signal(&atlas.0, "-HUP");
    assert!(atlas.0.try_wait().unwrap().is_none());
    let lines = || std::fs::read_to_string(path("log")).unwrap().matches("a backup was made").count();
    wait_for("it says nothing more about backups", || {
        let (before, made) = (lines(), newest());
        wait_for("there is another one", || newest().filter(|newest| Some(newest) != made.as_ref()));
        (lines() == before).then_some(())
    });
}

/// A process that ends with the test.
struct Ended(Child);

impl Drop for Ended {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[tokio::test]
async fn a_backup_leads_back_to_the_moment_before_a_mistake() {
    let home = tempfile::tempdir().unwrap();
    let path = |name: &str| home.path().join(name).to_str().unwrap().to_owned();
    let server = start(&home.path().join("data"));
    let mut peer = server.peer().await;
    peer.request("kv:set", &json!({ "key": "a", "value": "right" })).await.unwrap();
    let before = server.store().now_ms();
    found("time has passed", async || (server.store().now_ms() > before).then_some(())).await;
    peer.request("kv:set", &json!({ "key": "a", "value": "wrong" })).await.unwrap();
    assert!(run(&["backup", "create", "--data-dir", &path("data"), &path("backup")], "").0);
    let until = jiff::Timestamp::from_millisecond(before as i64).unwrap().to_string();
    let restore = |to: &str, until: &str| {
        run(&["backup", "restore", &path("backup"), "--data-dir", &path(to), "--until", until], "")
    };
    let (done, text) = restore("earlier", &until);
    assert!(done, "{text}");
    assert_eq!(get(&start(&home.path().join("earlier")), "a").await, "right");

    server.store().snapshot().await.unwrap();
    std::fs::remove_dir_all(path("backup")).unwrap();
    assert!(run(&["backup", "create", "--data-dir", &path("data"), &path("backup")], "").0);
    let (done, text) = restore("too-early", &until);
    assert!(!done && text.contains("restore an earlier backup"), "{text}");
}

#[tokio::test]
async fn a_full_disk_for_backups_stops_nothing_and_leaves_nothing_behind() {
    let home = tempfile::tempdir().unwrap();
    let small = home.path().join("small");
    std::fs::create_dir(&small).unwrap();
    let mount = std::process::Command::new("mount")
        .args(["-t", "tmpfs", "-o", "size=256k", "tmpfs", small.to_str().unwrap()])
        .output();
    if !mount.is_ok_and(|mount| mount.status.success()) {
        return eprintln!("skipped: only root can mount a small disk");
    }
    let (data, to) = (home.path().join("data"), small.join("backups"));
    let server = TestServer::start_with(
        |config| {
            config.store.data_dir = data;
            (config.backup.every, config.backup.to) =
                (DurationOption::secs(1), to.to_str().unwrap().to_owned());
        },
        |builder| builder,
    );
    let mut peer = server.peer().await;
    for number in 0..8 {
        let value = json!({ "key": format!("k{number}"), "value": "x".repeat(100_000) });
        peer.request("kv:set", &value).await.unwrap();
    }
    let failures = || {
        let text = server.metrics().render();
        text.lines().find_map(|line| line.strip_prefix("helios_backup_failures_total ")?.parse::<u64>().ok())
    };
    found("a backup has failed", async || (failures() > Some(0)).then_some(())).await;
    peer.request("kv:set", &json!({ "key": "after", "value": 1 })).await.unwrap();
    // Whole ones stay: an early backup may have fitted.
    let is_partial = |entry: &std::fs::DirEntry| entry.file_name().to_string_lossy().starts_with('.');
    found("the rest of it is removed", async || {
        let left = std::fs::read_dir(small.join("backups")).into_iter().flatten().flatten();
        (!left.into_iter().any(|entry| is_partial(&entry))).then_some(())
    })
    .await;
    drop(server);
    // Its last files may still be open.
    assert!(std::process::Command::new("umount").arg("-l").arg(&small).status().unwrap().success());
}

#[tokio::test]
async fn a_bucket_that_never_answers_holds_up_neither_writes_nor_the_end() {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", silent.local_addr().unwrap());
    let variables = [
        ("HELIOS__BACKUP__EVERY", "1s"),
        ("HELIOS__BACKUP__TO", "s3://bucket/here"),
        ("AWS_ENDPOINT_URL", &*endpoint),
        ("AWS_ACCESS_KEY_ID", "id"),
        ("AWS_SECRET_ACCESS_KEY", "key"),
    ];
    let mut server = Process::with_variables("silent-bucket", &variables);
    let asked = tokio::task::spawn_blocking(move || silent.accept().unwrap());
    let _held = asked.await.unwrap();
    let mut peer = Client::connect(&server.url, &ClientOptions::default()).await.unwrap();
    peer.request("kv:set", &json!({ "key": "a", "value": 1 })).await.unwrap();
    let began = std::time::Instant::now();
    server.signal("-INT");
    assert_eq!(server.exit_code().await, 0);
    assert!(began.elapsed() < std::time::Duration::from_secs(10), "{:?}", began.elapsed());
}

#[tokio::test]
async fn a_log_with_more_segments_than_file_descriptors_is_backed_up() {
    let home = tempfile::tempdir().unwrap();
    let (data, to) = (home.path().join("data"), home.path().join("backup"));
    let server = TestServer::start_with(
        |config| (config.store.data_dir, config.store.segment_bytes) = (data.clone(), ByteSize::kib(4)),
        |builder| builder,
    );
    let mut peer = server.peer().await;
    for _ in 0..100 {
        peer.request("kv:set", &json!({ "key": "a", "value": "x".repeat(5_000) })).await.unwrap();
    }
    let script = r#"ulimit -n 80 && exec "$0" backup create --data-dir "$1" "$2""#;
    let shell =
        Command::new("sh").args(["-c", script, env!("CARGO_BIN_EXE_helios")]).args([data, to]).output();
    assert!(shell.as_ref().unwrap().status.success(), "{shell:?}");
}

#[tokio::test]
async fn the_backups_of_a_server_that_always_starts_empty_are_counted_as_unmanaged() {
    let place = tempfile::tempdir().unwrap();
    for earlier in 0..3 {
        let data = tempfile::tempdir().unwrap();
        let configure = |config: &mut helios::config::Config| {
            config.store.data_dir = data.path().to_owned();
            (config.backup.every, config.backup.to) =
                (DurationOption::secs(3_600), place.path().display().to_string());
        };
        let server = TestServer::start_with(configure, |builder| builder);
        let has = |line: &str| server.metrics().render().lines().any(|one| one == line);
        found("a backup is made", async || has("helios_backups_total 1").then_some(())).await;
        assert!(has(&format!("helios_backups_unmanaged {earlier}")));
    }
}
