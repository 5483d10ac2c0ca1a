//! `helios universe` as people use it.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::{Command, Output};
use std::time::Duration;

use helios::testing::{MockStarling, TestProxy, TestServer};
use serde_json::{Value, json};
use tokio::task::{JoinHandle, spawn_blocking};

use crate::universes::{ask, create};
use crate::wait::found;

fn helios(server: &TestServer, args: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_helios"));
    command.arg("universe").args(args).env("HELIOS_URL", server.ws_url()).output().unwrap()
}

fn reported(output: &Output) -> String {
    assert!(output.stderr.is_empty(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout.clone()).unwrap().trim().to_owned()
}

fn json_of(output: &Output) -> Value {
    serde_json::from_str(&reported(output)).unwrap()
}

fn write(folder: &Path, name: &str, text: &str) {
    let path = folder.join(name);
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(path, text).unwrap();
}

#[test]
fn a_folder_is_committed_changed_compared_and_written_out() {
    let server = TestServer::start();
    let folder = tempfile::tempdir().unwrap();
    let work = folder.path().to_str().unwrap();
    for (name, text) in
        [("a.txt", "hello"), ("src/b.txt", "world"), (".git/config", "no"), (".helios/x", "no")]
    {
        write(folder.path(), name, text);
    }
    std::fs::write(folder.path().join("large"), vec![7; 1_500_000]).unwrap();
    #[cfg(unix)]
    std::os::unix::fs::symlink("/etc/passwd", folder.path().join("link")).unwrap();
    let id = reported(&helios(&server, &["create", r#"{"title": "project"}"#, "--name", "mine"]));
    let first = json_of(&helios(&server, &["commit", &id, "--work", work, "-m", "first", "--tag", "v1"]));
    assert!(first["snapshot_id"].as_str().unwrap().starts_with("blake3:"), "{first}");
    assert_eq!(first["insight"]["changed"], 3);
    write(folder.path(), "a.txt", "changed");
    std::fs::remove_dir_all(folder.path().join("src")).unwrap();
    write(folder.path(), "src", "a file now");
    let second = json_of(&helios(&server, &["commit", &id, "--work", work, "-m", "second"]));
    assert_eq!(second["insight"]["changed"], 3, "what is the same is not written again");
    let diff = helios(&server, &["diff", "v1", second["commit_id"].as_str().unwrap()]);
    assert_eq!(diff.status.code(), Some(1));
    assert_eq!(
        json_of(&diff)["stats"],
        json!({ "added": 1, "changed": 1, "deleted": 1, "truncated": false })
    );
    assert_eq!(helios(&server, &["diff", &id, &id]).status.code(), Some(0));

    let out = tempfile::tempdir().unwrap();
    let target = out.path().join("old");
    let written =
        json_of(&helios(&server, &["materialize", &id, "--at", "v1", "--out", target.to_str().unwrap()]));
    assert_eq!((&written["files"], &written["bytes"]), (&json!(4), &json!(1_500_010)));
    assert_eq!(std::fs::read_to_string(target.join("src/b.txt")).unwrap(), "world");
    assert_eq!(std::fs::read(target.join("large")).unwrap(), vec![7; 1_500_000]);
    assert!(!target.join("link").exists() && !target.join(".git").exists());
    let state: Value =
        serde_json::from_str(&std::fs::read_to_string(target.join("state.json")).unwrap()).unwrap();
    assert_eq!(state, json!({ "title": "project" }));
    helios(&server, &["restore", &id, "v1"]);
    assert_eq!(helios(&server, &["diff", &id, "v1"]).status.code(), Some(0));
    let log = reported(&helios(&server, &["log", &id]));
    let messages: Vec<Value> =
        log.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()["message"].clone()).collect();
    assert_eq!(messages, ["second", "first", "created"]);
    std::fs::write(folder.path().join("huge"), vec![7; 9 << 20]).unwrap();
    let refused = helios(&server, &["commit", &id, "--work", work]);
    assert_eq!(refused.status.code(), Some(2));
    assert!(
        String::from_utf8_lossy(&refused.stderr).contains("a file has at most 8388608 bytes"),
        "{refused:?}"
    );
    assert_eq!(helios(&server, &["diff", &id, "v1"]).status.code(), Some(0), "nothing has changed");
    assert_eq!(reported(&helios(&server, &["list"])).lines().count(), 1, "the fork on the way is gone");
}

#[test]
fn forks_are_merged_and_conflicts_reported_by_the_exit_code() {
    let server = TestServer::start();
    let base = reported(&helios(&server, &["create", r#"{"x": 1, "y": 1}"#]));
    let forks = reported(&helios(&server, &["fork", &base, "--count", "2"]));
    let forks: Vec<&str> = forks.lines().collect();
    reported(&helios(&server, &["update", forks[0], r#"{"x": 2}"#]));
    reported(&helios(&server, &["update", forks[1], r#"{"x": 3, "y": 3}"#]));
    reported(&helios(&server, &["merge", &base, forks[0]]));
    let conflict = helios(&server, &["merge", &base, forks[1]]);
    assert_eq!(conflict.status.code(), Some(1));
    let line: Value = serde_json::from_slice(&conflict.stdout).unwrap();
    assert_eq!(line, json!({ "path": "/x", "base": 1, "ours": 2, "theirs": 3 }));
    assert!(String::from_utf8_lossy(&conflict.stderr).contains("nothing was merged"));
    reported(&helios(&server, &["merge", &base, forks[1], "--on-conflict", "theirs"]));
    assert_eq!(json_of(&helios(&server, &["get", &base])), json!({ "x": 3, "y": 3 }));
    assert_eq!(reported(&helios(&server, &["get", &base, "/y"])), "3");
    assert_eq!(reported(&helios(&server, &["list"])).lines().count(), 3);
    assert_eq!(json_of(&helios(&server, &["delete", &base]))["removedCount"], 3);
    assert_eq!(json_of(&helios(&server, &["stats"]))["universes"], 0);
    let wrong = helios(&server, &["get", &base]);
    assert_eq!(wrong.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&wrong.stderr).contains("UNIVERSE_NOT_FOUND"), "{wrong:?}");
    let wrong = helios(&server, &["create", "[1]"]);
    assert!(String::from_utf8_lossy(&wrong.stderr).contains("the state is not a JSON object"), "{wrong:?}");
}

#[tokio::test]
async fn nothing_of_a_universe_is_written_into_a_git_directory() {
    let server = TestServer::start();
    let id = reported(&helios(&server, &["create", "{}"]));
    let files = ["a.txt", ".git/config", "lib/.GIT/hooks/pre-commit"]
        .map(|path| json!({ "path": path, "text": "x" }));
    server.peer().await.request("universe:write", &json!({ "universe": id, "files": files })).await.unwrap();
    let out = tempfile::tempdir().unwrap();
    let written = helios(&server, &["materialize", &id, "--out", out.path().to_str().unwrap()]);
    assert!(String::from_utf8_lossy(&written.stderr).contains(".git/config is left out"), "{written:?}");
    let names = Vec::from_iter(std::fs::read_dir(out.path()).unwrap().map(|it| it.unwrap().file_name()));
    assert_eq!(names, ["a.txt"]);
}

/// Begins to commit a folder over a slow connection.
async fn begin_slow_import(server: &TestServer, universe: &str) -> (TestProxy, JoinHandle<Output>) {
    let (proxy, folder) = (TestProxy::to(server.address()).await, tempfile::tempdir().unwrap());
    proxy.delay(Duration::from_millis(300));
    write(folder.path(), "a.txt", "hello");
    let mut command =
        crate::cli::helios(&["universe", "--url", &proxy.ws_url(), "commit", universe, "--work"]);
    (proxy, spawn_blocking(move || command.arg(folder.path()).output().unwrap()))
}

/// The same, and returns when the operation `until` has run.
async fn slow_import(server: &TestServer, universe: &str, until: &str) -> (TestProxy, JoinHandle<Output>) {
    let mut watcher = MockStarling::connect(server.ws_url()).await;
    watcher.request("universes:subscribe", json!(null)).await.unwrap();
    let import = begin_slow_import(server, universe).await;
    while watcher.expect_publication("universe:operation").await["operation"] != until {}
    import
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_keeps_what_others_change_meanwhile() {
    let server = TestServer::start();
    let mut peer = server.peer().await;
    let id = create(&mut peer, json!({ "gone": { "a": 1 }, "kept": 1 })).await;
    let (proxy, import) = slow_import(&server, &id, "write").await;
    ask(&mut peer, "universe:update", json!({ "universe": id, "updates": { "gone": null, "new": 2 } })).await;
    proxy.delay(Duration::ZERO);
    reported(&import.await.unwrap());
    assert_eq!(json_of(&helios(&server, &["get", &id])), json!({ "kept": 1, "new": 2 }));
    assert_eq!(
        ask(&mut peer, "universe:read", json!({ "universe": id, "path": "a.txt" })).await["text"],
        "hello"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_that_loses_its_connection_begins_again_and_leaves_no_fork() {
    let server = TestServer::start();
    let mut peer = server.peer().await;
    let id = create(&mut peer, json!({})).await;
    let (proxy, import) = slow_import(&server, &id, "write").await;
    proxy.cut();
    proxy.delay(Duration::ZERO);
    let output = import.await.unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_eq!(json_of(&helios(&server, &["list"]))["id"], id);
    let commit = serde_json::from_slice::<Value>(&output.stdout).unwrap()["commit_id"].take();
    let file =
        ask(&mut peer, "universe:read", json!({ "universe": id, "path": "a.txt", "at": commit })).await;
    assert_eq!(file["text"], "hello");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_begins_again_if_the_answer_with_its_fork_is_lost() {
    let server = TestServer::start();
    let mut peer = server.peer().await;
    let (proxy, import) = begin_slow_import(&server, &create(&mut peer, json!({})).await).await;
    let mut fork = async || ask(&mut peer, "universe:list", json!({})).await["universes"].get(1).cloned();
    found("the fork exists", &mut fork).await;
    proxy.cut();
    proxy.delay(Duration::ZERO);
    let output = import.await.unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_that_fails_after_its_upload_says_what_has_changed() {
    let server = TestServer::start();
    for step in ["restore", "delete"] {
        let id = create(&mut server.peer().await, json!({})).await;
        let (proxy, import) = slow_import(&server, &id, step).await;
        proxy.cut();
        proxy.delay(Duration::ZERO);
        let output = import.await.unwrap();
        let said = String::from_utf8_lossy(&output.stderr);
        // On a slow machine, the cut may come after the commit.
        let is_explained = step == "restore" && said.contains("replaced, but");
        assert!(output.status.success() || is_explained, "{step}: {said}");
        assert!(!said.contains("may be left"), "{step}: {said}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_goes_on_over_a_new_connection() {
    let (server, out) = (TestServer::start(), tempfile::tempdir().unwrap());
    let (mut peer, proxy) = (server.peer().await, TestProxy::to(server.address()).await);
    let (id, text) = (create(&mut peer, json!({})).await, "x".repeat(700_000));
    ask(&mut peer, "universe:write", json!({ "universe": id, "files": [{ "path": "a", "text": text }] }))
        .await;
    proxy.cut_after_sent_to_client(600_000);
    let mut command =
        crate::cli::helios(&["universe", "--url", &proxy.ws_url(), "materialize", &id, "--out"]);
    let output = command.arg(out.path()).output().unwrap();
    assert!(output.status.success() && !output.stderr.is_empty(), "{output:?}");
    assert!(std::fs::read_to_string(out.path().join("a")).unwrap() == text);
}

#[test]
fn an_export_writes_nothing_if_a_folder_is_in_the_way_of_a_file() {
    let (server, work, out) =
        (TestServer::start(), tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let id = reported(&helios(&server, &["create", "{}"]));
    for (folder, name) in [(&work, "a"), (&work, "z"), (&out, "z/old")] {
        write(folder.path(), name, "text");
    }
    reported(&helios(&server, &["commit", &id, "--work", work.path().to_str().unwrap()]));
    let export = helios(&server, &["materialize", &id, "--out", out.path().to_str().unwrap()]);
    assert!(String::from_utf8_lossy(&export.stderr).contains("z is in the way"), "{export:?}");
    assert!(!out.path().join("a").exists());
}

#[tokio::test]
async fn an_export_that_cannot_be_written_keeps_the_previous_file() {
    let (server, out) = (TestServer::start(), tempfile::tempdir().unwrap());
    let id = create(&mut server.peer().await, json!({ "text": "x".repeat(10_000) })).await;
    let export = |setup: &str| {
        let script = format!("{setup}; exec \"$0\" universe materialize {id} --out .");
        let mut command = Command::new("sh");
        command.args(["-c", &script, env!("CARGO_BIN_EXE_helios")]).current_dir(&out);
        let code = command.env("HELIOS_URL", server.ws_url()).output().unwrap().status.code();
        let file = out.path().join("state.json").metadata().unwrap();
        (code, file.len(), file.mode() & 0o777)
    };
    assert_eq!(export("umask 027"), (Some(0), 10_017, 0o640));
    assert_eq!(export("trap '' XFSZ; ulimit -f 1"), (Some(2), 10_017, 0o640));
    assert_eq!(std::fs::read_dir(&out).unwrap().count(), 1);
    assert_eq!(export("chmod a-w state.json"), (Some(2), 10_017, 0o440));
    // A killed export leaves its temporary file, which is not imported.
    assert_eq!(export("chmod u+w state.json; ulimit -c 0; ulimit -f 1"), (None, 10_017, 0o640));
    let import = helios(&server, &["commit", &id, "--work", out.path().to_str().unwrap()]);
    assert!(String::from_utf8_lossy(&import.stderr).contains("an interrupted export"), "{import:?}");
    assert_eq!(
        ask(&mut server.peer().await, "universe:files", json!({ "universe": id })).await["files"],
        json!([])
    );
}

#[tokio::test]
async fn files_are_exported_although_the_json_state_is_too_large() {
    let (server, out) = (TestServer::start(), tempfile::tempdir().unwrap());
    let mut peer = server.peer().await;
    let id = create(&mut peer, json!({ "a": "x".repeat(600_000) })).await;
    ask(&mut peer, "universe:update", json!({ "universe": id, "updates": { "b": "x".repeat(600_000) } }))
        .await;
    for (path, code) in [("a.txt", 2), ("state.json", 0)] {
        ask(&mut peer, "universe:write", json!({ "universe": id, "files": [{ "path": path, "text": "a" }] }))
            .await;
        let output = helios(&server, &["materialize", &id, "--out", out.path().to_str().unwrap()]);
        assert!(String::from_utf8_lossy(&output.stderr).contains("the JSON state is"), "{output:?}");
        assert_eq!((output.status.code(), out.path().join(path).exists()), (Some(code), true));
    }
}

#[test]
fn an_exported_state_is_imported_with_a_warning_once_the_json_state_is_empty() {
    let (server, folder) = (TestServer::start(), tempfile::tempdir().unwrap());
    let id = reported(&helios(&server, &["create", "{}"]));
    write(folder.path(), "state.json", r#"{"n": 1}"#);
    let output = helios(&server, &["commit", &id, "--work", folder.path().to_str().unwrap()]);
    assert!(String::from_utf8_lossy(&output.stderr).contains("stored as a file"), "{output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_never_mixes_versions_of_files() {
    let (server, out) = (TestServer::start(), tempfile::tempdir().unwrap());
    let (mut peer, proxy) = (server.peer().await, TestProxy::to(server.address()).await);
    let id = create(&mut peer, json!({})).await;
    proxy.delay(Duration::from_millis(50));
    let mut export_during = async |method: &str, change: &dyn Fn(u32) -> Value| {
        ask(&mut peer, method, change(0)).await;
        let mut command = crate::cli::helios(&["universe", "--url", &proxy.ws_url(), "materialize", &id]);
        command.arg("--out").arg(out.path());
        let export = spawn_blocking(move || command.output().unwrap());
        for version in (1..).take_while(|_| !export.is_finished()) {
            ask(&mut peer, method, change(version)).await;
        }
        let [a, b] = ["a", "b"].map(|name| std::fs::read_to_string(out.path().join(name)).ok());
        let output = export.await.unwrap();
        assert_eq!((&a, a.is_some()), (&b, output.status.success()), "{output:?}");
        output
    };
    let files = |version: u32| ["a", "b"].map(|path| json!({ "path": path, "text": version.to_string() }));
    export_during("universe:write", &|n| json!({ "universe": id, "files": files(n) })).await;
    reported(&export_during("universe:update", &|n| json!({ "universe": id, "updates": { "n": n } })).await);
}

#[test]
fn an_exported_state_does_not_come_back_as_a_file_that_hides_the_state() {
    let (server, folder) = (TestServer::start(), tempfile::tempdir().unwrap());
    let (id, work) =
        (reported(&helios(&server, &["create", r#"{"n": 1}"#])), folder.path().to_str().unwrap());
    let (export, import) = (["materialize", &id, "--out", work], ["commit", &id, "--work", work]);
    for args in [&export[..], &import, &["update", &id, r#"{"n": 2}"#], &export] {
        reported(&helios(&server, args));
    }
    assert_eq!(std::fs::read_to_string(folder.path().join("state.json")).unwrap(), "{\n  \"n\": 2\n}\n");
    write(folder.path(), "state.json", "edited");
    for (args, warning) in [(import, "stored as a file"), (export, "the JSON state is left out")] {
        let output = helios(&server, &args);
        assert!(String::from_utf8_lossy(&output.stderr).contains(warning), "{output:?}");
    }
}
