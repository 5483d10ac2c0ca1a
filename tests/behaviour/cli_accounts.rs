//! Accounts from the command line, and on the port of the store, as people use them.

use std::io::Write;
use std::process::{Command, Output, Stdio};

use helios::testing::TestServer;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::accounts::{admin, logged_in, server, server_with, text};
use crate::rest::with;

fn run(args: &[&str], environment: &[(&str, &str)], input: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_helios"));
    command.args(args).envs(environment.iter().copied());
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    child.wait_with_output().unwrap()
}

fn reported(output: &Output) -> String {
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout.clone()).unwrap().trim().to_owned()
}

async fn asked(server: &TestServer, key: &str, args: &[&str], input: &str) -> Output {
    let (url, key, input) = (server.ws_url().to_owned(), key.to_owned(), input.to_owned());
    let args: Vec<String> = args.iter().map(|arg| (*arg).to_owned()).collect();
    let work = move || {
        let args: Vec<&str> = args.iter().map(String::as_str).collect();
        let environment = [("HELIOS_URL", url.as_str()), ("HELIOS_KEY", key.as_str())];
        run(&args, &environment[..if key.is_empty() { 1 } else { 2 }], &input)
    };
    tokio::task::spawn_blocking(work).await.unwrap()
}

#[tokio::test]
async fn accounts_are_looked_after_from_the_command_line() {
    let server = server();
    let root =
        reported(&asked(&server, "", &["auth", "login", "root", "--print-token"], "root password\n").await);
    let wrong = asked(&server, "", &["auth", "login", "root"], "no\n").await;
    assert!(
        String::from_utf8_lossy(&wrong.stderr).contains("INVALID_CREDENTIALS") && !wrong.status.success()
    );
    let short = asked(&server, "", &["auth", "register", "ann"], "short\n").await;
    assert!(String::from_utf8_lossy(&short.stderr).contains("/password: must have 8 to 72 bytes"));
    reported(&asked(&server, "", &["auth", "register", "ann"], "correct horse\n").await);
    reported(&asked(&server, &root, &["role", "set", "keeper", "kv:*", "--description", "keeps"], "").await);
    reported(&asked(&server, &root, &["role", "assign", "ann", "keeper"], "").await);
    let listed = reported(&asked(&server, &root, &["user", "list"], "").await);
    assert!(listed.lines().any(|line| line.contains("ann") && line.contains("user, keeper")), "{listed}");
    assert!(reported(&asked(&server, &root, &["role", "list"], "").await).contains("keeper"));
    let explained = asked(&server, &root, &["auth", "explain", "ann", "kv:set"], "").await;
    assert!(reported(&explained).starts_with("ann may call kv:set: user grants it"));
    let denied = asked(&server, &root, &["auth", "explain", "ann", "users:list"], "").await;
    assert_eq!(denied.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&denied.stdout).contains("none of its roles grants admin:users"));
    let ann =
        reported(&asked(&server, "", &["auth", "login", "ann", "--print-token"], "correct horse\n").await);
    let key: Value =
        serde_json::from_str(&reported(&asked(&server, &ann, &["key", "create", "ci", "kv:get"], "").await))
            .unwrap();
    let by_key = text(&key["key"]);
    assert_eq!(reported(&asked(&server, &by_key, &["call", "kv:get", r#"{"key":"a"}"#], "").await), "null");
    reported(&asked(&server, &ann, &["kv", "set", "a", "1"], "").await);
    assert!(!asked(&server, &by_key, &["kv", "set", "a", "2"], "").await.status.success());
    reported(&asked(&server, &root, &["user", "disable", "ann"], "").await);
    assert!(!asked(&server, &by_key, &["auth", "me"], "").await.status.success());
    let records = reported(&asked(&server, &root, &["audit", "list", "--target", "user:ann"], "").await);
    assert!(records.lines().next().unwrap().contains("user.disable"), "{records}");
    assert!(reported(&asked(&server, &root, &["audit", "verify"], "").await).contains("\"intact\": true"));
}

#[tokio::test]
async fn the_audit_log_is_listed_beyond_one_page() {
    let server = server();
    let root = crate::accounts::admin(&server).await;
    let mut peer = server.peer().await;
    peer.request("auth:authenticate", &serde_json::json!({ "accessToken": root })).await.unwrap();
    for number in 0..1_100 {
        let role = serde_json::json!({ "name": "keeper", "permissions": [format!("app:p{number}")] });
        peer.request("roles:set", &role).await.unwrap();
    }
    let listed = reported(&asked(&server, &root, &["audit", "list", "--limit", "1050"], "").await);
    assert_eq!(listed.lines().collect::<std::collections::HashSet<_>>().len(), 1_050);
}

#[tokio::test]
async fn a_login_is_saved_for_its_server_until_the_logout() {
    let (server, other) = (server(), server());
    let home = tempfile::tempdir().unwrap();
    let home = home.path().to_str().unwrap().to_owned();
    let helios = async |server: &TestServer, args: &'static [&str], input: &'static str| {
        let (url, home) = (server.ws_url().to_owned(), home.clone());
        let work = move || {
            let environment =
                [("HELIOS_URL", url.as_str()), ("XDG_CONFIG_HOME", home.as_str()), ("HELIOS_KEY", "")];
            run(args, &environment, input)
        };
        tokio::task::spawn_blocking(work).await.unwrap()
    };
    let errors = |output: &Output| String::from_utf8_lossy(&output.stderr).into_owned();
    let nobody = helios(&server, &["kv", "get", "a"], "").await;
    assert!(errors(&nobody).contains("helios auth login NAME"), "{}", errors(&nobody));
    let said = reported(&helios(&server, &["auth", "login", "root"], "root password\n").await);
    assert_eq!(said, format!("Logged in as root at {}.", server.ws_url()));
    assert!(reported(&helios(&server, &["auth", "whoami"], "").await).contains(r#""username": "root""#));
    reported(&helios(&server, &["kv", "set", "a", "1"], "").await);
    assert!(!helios(&other, &["kv", "set", "a", "1"], "").await.status.success(), "it is another server");
    reported(&helios(&server, &["auth", "logout"], "").await);
    assert!(!helios(&server, &["kv", "set", "a", "2"], "").await.status.success());
    let again = helios(&server, &["auth", "logout"], "").await;
    assert!(errors(&again).contains("not logged in at ws://"), "{}", errors(&again));

    // Another server at the same address, as after a new data directory.
    reported(&helios(&server, &["auth", "login", "root"], "root password\n").await);
    let logins = std::path::Path::new(&home).join("helios/logins");
    let file = |server: &TestServer| logins.join(format!("ws_{}.json", server.address().replace(':', "_")));
    std::fs::rename(file(&server), file(&other)).unwrap();
    let stale = helios(&other, &["kv", "get", "a"], "").await;
    assert!(errors(&stale).contains("`helios auth logout` forgets a saved login"), "{}", errors(&stale));
    reported(&helios(&other, &["auth", "logout"], "").await);
}

#[tokio::test]
async fn a_logout_that_loses_its_connection_still_revokes_the_login() {
    logout_with_lost_connections("").await;
}

#[tokio::test]
async fn a_logout_is_retried_although_the_last_node_of_the_list_is_down() {
    logout_with_lost_connections(",ws://127.0.0.1:1/ws").await;
}

async fn logout_with_lost_connections(other_urls: &str) {
    let (server, home) = (server(), tempfile::tempdir().unwrap());
    let file = home.path().join("login").display().to_string();
    reported(&asked(&server, "", &["auth", "login", "root", "--save", &file], "root password\n").await);
    let saved: Value = serde_json::from_slice(&std::fs::read(&file).unwrap()).unwrap();
    let failing = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (url, address) =
        (format!("ws://{}/ws{other_urls}", failing.local_addr().unwrap()), server.address().to_owned());
    tokio::spawn(async move {
        for _ in 0..2 {
            drop(failing.accept().await);
        }
        let (mut client, mut node) = (failing.accept().await?.0, TcpStream::connect(address).await?);
        tokio::io::copy_bidirectional(&mut client, &mut node).await
    });
    reported(&asked(&server, "", &["auth", "logout", "--login", &file, "--url", &url], "").await);
    assert_eq!(with(&server, &text(&saved["accessToken"])).get("/api/v1/auth/me").await.0, 401);
}

#[tokio::test]
async fn an_error_says_what_is_wrong_with_the_credential_or_the_url() {
    let server = server();
    let expired = asked(&server, "hk_nothing", &["kv", "get", "a"], "").await;
    let text = String::from_utf8_lossy(&expired.stderr).into_owned();
    assert!(text.contains("the API key is unknown, revoked or expired"), "{text}");
    let url = server.ws_url().replace("ws://", "http://").replace("/ws", "");
    let http = run(&["call", "system:ping", "--url", &url], &[], "");
    let text = String::from_utf8_lossy(&http.stderr).into_owned();
    assert!(text.contains(&format!("use a WebSocket URL: {}", server.ws_url())), "{text}");
}

#[test]
fn an_administrator_is_made_before_the_first_start_and_the_log_is_verified_after_the_last() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    let data = data.to_str().unwrap();
    let make = |input: &str| run(&["admin", "create", "root", "--data-dir", data], &[], input);
    assert!(!make("short\n").status.success());
    assert_eq!(reported(&make("a long password\n")), "root is an administrator.");
    let again = make("another password\n");
    assert!(String::from_utf8_lossy(&again.stderr).contains("there is a user root already"));
    let verified: Value =
        serde_json::from_str(&reported(&run(&["audit", "verify", "--data-dir", data], &[], ""))).unwrap();
    assert_eq!((&verified["intact"], &verified["log"]["last"]), (&json!(true), &json!(4)), "{verified}");
    let nowhere = run(&["audit", "verify", "--data-dir", "/nowhere/at/all"], &[], "");
    assert!(String::from_utf8_lossy(&nowhere.stderr).contains("there is no data directory"));
}

#[test]
fn offline_commands_do_not_succeed_in_a_directory_without_a_store() {
    let directory = tempfile::tempdir().unwrap();
    for command in [&["audit", "verify"][..], &["token", "key", "revoke"]] {
        let output = run(&[command, &["--data-dir", directory.path().to_str().unwrap()]].concat(), &[], "");
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && error.contains("there is no store here"), "{error}");
    }
    assert_eq!(std::fs::read_dir(&directory).unwrap().count(), 0);
}

/// Sends lines to the port of the store and reads what comes back.
async fn port(stream: &mut tokio::net::TcpStream, command: &str) -> String {
    stream.write_all(format!("{command}\r\n").as_bytes()).await.unwrap();
    let mut answer = [0; 512];
    let length = stream.read(&mut answer).await.unwrap();
    String::from_utf8_lossy(&answer[..length]).trim_end().to_owned()
}

#[tokio::test]
async fn the_port_of_the_store_knows_accounts() {
    let server = server_with(|config| {
        config.atlas.listen = "127.0.0.1:0".into();
        config.atlas.accounts = true;
    });
    let root = with(&server, &admin(&server).await);
    let ann = with(&server, &text(&logged_in(&server, "ann").await["accessToken"]));
    let params = |scope: &str| json!({ "name": "port", "scopes": [scope] });
    let mine = root.post("/api/v1/auth/keys", params("atlas:access")).await.1;
    let narrow = root.post("/api/v1/auth/keys", params("kv:get")).await.1;
    let hers = ann.post("/api/v1/auth/keys", params("*")).await.1;
    let mut stream = TcpStream::connect(server.atlas_address().unwrap()).await.unwrap();
    assert!(port(&mut stream, "GET a").await.starts_with("-NOAUTH"));
    for (name, key) in [
        ("root", "x"),
        ("ann", &text(&hers["key"])),
        ("root", &text(&narrow["key"])),
        ("ann", &text(&mine["key"])),
    ] {
        assert!(port(&mut stream, &format!("AUTH {name} {key}")).await.starts_with("-WRONGPASS"), "{name}");
    }
    assert!(
        port(&mut stream, &format!("AUTH root {}", admin(&server).await)).await.starts_with("-WRONGPASS")
    );
    assert_eq!(port(&mut stream, &format!("AUTH root {}", text(&mine["key"]))).await, "+OK");
    assert_eq!(port(&mut stream, "SET a 1").await, "+OK");
    // Whoever loses the key is out within a second.
    root.delete(&format!("/api/v1/auth/keys/{}", text(&mine["id"]))).await;
    let began = std::time::Instant::now();
    while !port(&mut stream, "GET a").await.starts_with("-NOAUTH") {
        assert!(began.elapsed().as_secs_f64() < 1.0);
        tokio::time::sleep(std::time::Duration::from_millis(10)).await;
    }
}

#[tokio::test]
async fn a_command_that_has_waited_for_a_pause_does_not_run_with_a_revoked_key() {
    let server =
        server_with(|config| (config.atlas.listen, config.atlas.accounts) = ("127.0.0.1:0".into(), true));
    let root = with(&server, &admin(&server).await);
    let params = json!({ "name": "port", "scopes": ["atlas:access"] });
    let (revoked, kept) = (
        root.post("/api/v1/auth/keys", params.clone()).await.1,
        root.post("/api/v1/auth/keys", params).await.1,
    );
    let connect = async |key: &serde_json::Value| {
        let mut stream = TcpStream::connect(server.atlas_address().unwrap()).await.unwrap();
        assert_eq!(port(&mut stream, &format!("AUTH root {}", text(&key["key"]))).await, "+OK");
        stream
    };
    let mut thief = connect(&revoked).await;
    assert_eq!(port(&mut thief, "CLIENT PAUSE 600000 WRITE").await, "+OK");
    let revoke = async {
        let mut witness = connect(&revoked).await;
        root.delete(&format!("/api/v1/auth/keys/{}", text(&revoked["id"]))).await;
        let is_out = async || port(&mut witness, "GET a").await.starts_with("-NOAUTH").then_some(());
        crate::wait::found("the revocation is felt", is_out).await;
        assert_eq!(port(&mut connect(&kept).await, "CLIENT UNPAUSE").await, "+OK");
    };
    let (answer, ()) = tokio::join!(port(&mut thief, "SET a 1"), revoke);
    assert!(answer.starts_with("-NOAUTH"), "{answer}");
}

#[tokio::test]
async fn no_name_commands_a_terminal() {
    let server = server();
    let evil = json!({ "username": "\u{1b}]0;owned\u{7}eve", "password": "not hers!!" });
    with(&server, "").post("/api/v1/auth/login", evil).await;
    let (url, key) = (server.ws_url().to_owned(), admin(&server).await);
    let command = format!("{} audit list --action auth.login", env!("CARGO_BIN_EXE_helios"));
    let listed = move || {
        let mut terminal = Command::new("script");
        terminal.args(["-qec", &command, "/dev/null"]).env("HELIOS_URL", url).env("HELIOS_KEY", key);
        terminal.stdin(Stdio::null()).output().unwrap()
    };
    let shown = tokio::task::spawn_blocking(listed).await.unwrap().stdout;
    let shown = String::from_utf8_lossy(&shown);
    assert!(shown.contains("\\u{1b}]0;owned") && !shown.contains('\u{1b}'), "{shown:?}");
}
