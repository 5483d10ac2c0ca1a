//! A command that cannot write, or is interrupted, loses no file and leaves none behind.

use std::fs;
use std::io::Write;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::{Command, Stdio};

use helios::testing::TestServer;
use serde_json::json;

use crate::backups::{get, run, start};
use crate::cli::helios;
use crate::jobs::ask;
use crate::outside::Killed;
use crate::signals::send_signal;
use crate::wait::{found, until};

/// Runs a command that can write no file longer than so many blocks of 512 bytes, and must fail.
fn fails_for_room(blocks: u32, arguments: &[&str]) {
    let script = format!("trap '' XFSZ; ulimit -f {blocks}; exec \"$0\" \"$@\"");
    let output =
        Command::new("sh").args(["-c", &script, env!("CARGO_BIN_EXE_helios")]).args(arguments).output();
    let error = String::from_utf8(output.unwrap().stderr).unwrap();
    assert!(error.contains("File too large"), "{error}");
}

fn succeeds(arguments: &[&str]) {
    let (is_done, text) = run(arguments, "");
    assert!(is_done, "{text}");
}

fn names_in(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).into_iter().flatten();
    let mut names: Vec<_> = entries.map(|it| it.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

#[test]
fn keys_of_a_cluster_are_never_cut_short_and_that_of_its_authority_is_never_replaced() {
    let home = tempfile::tempdir().unwrap();
    let certs = ["cluster", "certs", "--nodes", "a", "--out", home.path().to_str().unwrap()];
    let read = |name: &str| fs::read_to_string(home.path().join(name)).unwrap();
    fails_for_room(0, &certs);
    assert_eq!(names_in(home.path()), [""; 0]);
    succeeds(&certs);
    let keys = (read("ca-key.pem"), read("a-key.pem"));
    fails_for_room(0, &certs);
    assert_eq!((read("ca-key.pem"), read("a-key.pem")), keys);
    fs::remove_file(home.path().join("ca.pem")).unwrap();
    succeeds(&certs);
    assert_eq!(read("ca-key.pem"), keys.0);
    assert_eq!(names_in(home.path()), ["a-key.pem", "a.pem", "ca-key.pem", "ca.pem"]);
}

#[test]
fn a_migrated_configuration_is_whole_and_its_copy_is_as_private() {
    let home = tempfile::tempdir().unwrap();
    let [file, link, copy] = ["real.toml", "helios.toml", "helios.toml.old"].map(|it| home.path().join(it));
    let old = "[observability]\nlog_level = \"warn\"\n";
    fs::write(&file, old).unwrap();
    fs::set_permissions(&file, fs::Permissions::from_mode(0o640)).unwrap();
    symlink(&file, &link).unwrap();
    let migrate = ["config", "migrate", "--write", link.to_str().unwrap()];
    fails_for_room(0, &migrate);
    assert_eq!(names_in(home.path()), ["helios.toml", "real.toml"]);
    succeeds(&migrate);
    assert!(fs::read_to_string(&file).unwrap().contains("[telemetry]"));
    assert_eq!(fs::read_to_string(&copy).unwrap(), old);
    assert_eq!([file, copy].map(|it| it.metadata().unwrap().permissions().mode() & 0o777), [0o640, 0o600]);
}

/// A store with one value of 100 kB.
async fn store_in(data: &Path) -> &str {
    let server = start(data);
    ask(&mut server.peer().await, "kv:set", json!({ "key": "a", "value": "x".repeat(100_000) })).await;
    data.to_str().unwrap()
}

#[tokio::test]
async fn a_restore_that_has_failed_can_be_repeated() {
    let home = tempfile::tempdir().unwrap();
    let [data, backup, new] = ["data", "backup", "new"].map(|name| home.path().join(name));
    succeeds(&["backup", "create", "--data-dir", store_in(&data).await, backup.to_str().unwrap()]);
    let restore = ["backup", "restore", backup.to_str().unwrap(), "--data-dir", new.to_str().unwrap()];
    fails_for_room(16, &restore);
    assert!(!new.exists());
    succeeds(&restore);
    assert_eq!(get(&start(&new), "a").await, "x".repeat(100_000));
}

#[tokio::test]
async fn a_restore_that_was_killed_is_not_taken_for_a_store() {
    let home = tempfile::tempdir().unwrap();
    let [data, backup, new] = ["data", "backup", "new"].map(|name| home.path().join(name));
    let (backup, new) = (backup.to_str().unwrap(), new.to_str().unwrap());
    succeeds(&["backup", "create", "--data-dir", store_in(&data).await, backup]);
    // SIGXFSZ kills it in the first record of the log.
    let script = ["-c", "ulimit -c 0; ulimit -f 1; exec \"$0\" \"$@\"", env!("CARGO_BIN_EXE_helios")];
    let killed =
        Command::new("sh").args(script).args(["backup", "restore", backup, "--data-dir", new]).status();
    assert_eq!(killed.unwrap().code(), None);
    for command in [&["aof", "check", new][..], &["aof", "repair", new, "--write"]] {
        let (is_done, text) = run(command, "");
        assert!(!is_done && text.contains("restore the backup again"), "{text}");
    }
}

/// Runs a command whose output nobody reads, and returns its exit code.
fn with_closed_output(arguments: &[&str], input: &str) -> Option<i32> {
    let (_, output) = std::io::pipe().unwrap();
    let mut child = helios(arguments).stdin(Stdio::piped()).stdout(output).spawn().unwrap();
    child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    child.wait().unwrap().code()
}

#[tokio::test]
async fn a_closed_output_neither_hides_a_failure_nor_cuts_work_short() {
    let home = tempfile::tempdir().unwrap();
    assert_eq!(with_closed_output(&["aof", "check", home.path().to_str().unwrap()], ""), Some(1));
    let server = TestServer::start();
    assert_eq!(with_closed_output(&["pub", "demo:a", "--url", server.ws_url()], "1\n2\n3\n"), Some(0));
    let history = ask(&mut server.peer().await, "topic:history", json!({ "topic": "demo:a" })).await;
    assert_eq!(history["publications"].as_array().unwrap().len(), 3);
    // What only prints does end.
    assert_eq!(with_closed_output(&["top", "--url", server.ws_url()], ""), Some(0));
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_hangup_stops_a_server_gracefully_unless_it_is_ignored() {
    for (launcher, signal) in [("--default-signal=HUP", "SIGHUP"), ("--ignore-signal=HUP", "SIGTERM")] {
        let home = tempfile::tempdir().unwrap();
        let log = home.path().join("log");
        let mut serve = Command::new("env");
        serve.args([launcher, env!("CARGO_BIN_EXE_helios"), "serve", "--listen", ":0", "--in-memory"]);
        let mut child = serve.current_dir(&home).stdout(fs::File::create(&log).unwrap()).spawn().unwrap();
        let logged = |text: &str| fs::read_to_string(&log).unwrap().contains(text);
        until("it listens", || logged("listening")).await;
        send_signal(&child, "-HUP");
        if signal == "SIGTERM" {
            send_signal(&child, "-TERM");
        }
        assert!(child.wait().unwrap().success());
        assert!(logged(signal));
    }
}

const BACKUP_KEY: &str = "a passphrase that is long enough for a key";

async fn encrypted_backup_in(place: &Path) -> std::path::PathBuf {
    let data = tempfile::tempdir().unwrap();
    let create = ["backup", "create", "--data-dir", store_in(data.path()).await, place.to_str().unwrap()];
    let (is_done, text) = run(&create, BACKUP_KEY);
    assert!(is_done, "{text}");
    place.join(&names_in(place)[0])
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn an_encrypted_backup_is_restored_into_a_new_volume_of_a_read_only_system() {
    let [place, volume] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let backup = encrypted_backup_in(place.path()).await;
    fs::create_dir(volume.path().join("lost+found")).unwrap();
    // Not even root can write beside this path.
    let mut restore =
        helios(&["backup", "restore", backup.to_str().unwrap(), "--data-dir", "/proc/self/cwd"]);
    assert!(restore.env("HELIOS__BACKUP__KEY", BACKUP_KEY).current_dir(&volume).status().unwrap().success());
    assert!(names_in(volume.path()).iter().all(|name| !name.starts_with(".helios")));
    assert!(String::from_utf8_lossy(&restore.output().unwrap().stderr).contains("is not empty"));
}

/// Starts to verify a backup whose last part never comes. Returns when its copy has begun.
async fn endless_verification(temporary: &Path) -> (Killed, tempfile::TempDir) {
    let (place, before) = (tempfile::tempdir().unwrap(), names_in(temporary));
    let backup = encrypted_backup_in(place.path()).await;
    fs::create_dir(backup.join("z")).unwrap();
    assert!(Command::new("mkfifo").arg(backup.join("z/00000")).status().unwrap().success());
    let mut verify = helios(&["backup", "verify", backup.to_str().unwrap()]);
    let child =
        Killed(verify.env("HELIOS__BACKUP__KEY", BACKUP_KEY).env("TMPDIR", temporary).spawn().unwrap());
    let is_new = |name: &String| !before.contains(name) && temporary.join(name).join("files").exists();
    until("the copy is there", || names_in(temporary).iter().any(is_new)).await;
    (child, place)
}

#[tokio::test]
async fn the_decrypted_copy_of_a_killed_command_is_removed_by_the_next_command_or_server() {
    let temporary = tempfile::tempdir().unwrap();
    let copies = || names_in(temporary.path()).iter().filter(|name| name.starts_with(".helios")).count();
    let _running = endless_verification(temporary.path()).await;
    for _ in 0..2 {
        drop(endless_verification(temporary.path()).await);
        assert_eq!(copies(), 2);
    }
    store_in(temporary.path()).await;
    assert_eq!(copies(), 1);
}

#[tokio::test]
async fn an_interrupted_command_leaves_no_decrypted_copy_of_a_backup() {
    let temporary = tempfile::tempdir().unwrap();
    let (mut child, _place) = endless_verification(temporary.path()).await;
    send_signal(&child.0, "-INT");
    assert!(!child.0.wait().unwrap().success());
    assert_eq!(names_in(temporary.path()), [""; 0]);
}

#[test]
fn a_failed_encrypted_backup_or_restore_does_not_create_its_data_directory() {
    let [place, home] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (backup, data) = (place.path().join("none"), home.path().join("a/b"));
    for command in ["create", "restore"] {
        let arguments = ["backup", command, "--data-dir", data.to_str().unwrap(), backup.to_str().unwrap()];
        assert!(!run(&arguments, BACKUP_KEY).0);
        assert_eq!(names_in(home.path()), [""; 0], "{command}");
    }
}

#[tokio::test]
async fn a_second_signal_ends_a_server_that_is_stuck_in_its_start() {
    for program in ["atlas", "serve"] {
        let home = tempfile::tempdir().unwrap();
        let pipe = home.path().join("pipe.pem");
        assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
        let mut command = helios(&[program]);
        command.envs(["GATEWAY", "ATLAS"].map(|port| (format!("HELIOS__{port}__LISTEN"), "127.0.0.1:0")));
        command.envs(["CERT", "KEY"].map(|file| (format!("HELIOS__ATLAS__TLS__{file}"), &pipe)));
        let mut server = Killed(command.current_dir(&home).stdout(Stdio::piped()).spawn().unwrap());
        // Opening the pipe blocks until the server reads it.
        let _writer = fs::OpenOptions::new().write(true).open(&pipe).unwrap();
        let status = found("it has ended", async || {
            send_signal(&server.0, "-TERM");
            server.0.try_wait().unwrap()
        });
        assert_eq!(status.await.code(), Some(1), "{program}");
        let log = std::io::read_to_string(server.0.stdout.take().unwrap()).unwrap();
        assert!(log.contains("a second signal"), "{program}: {log}");
    }
}
