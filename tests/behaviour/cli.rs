//! The command line, as a real process.

use std::io::{BufRead, BufReader};
use std::os::unix::net::UnixDatagram;
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use helios::client::{Client, ClientError, ClientOptions};
use helios::testing::TestServer;
use serde_json::{Value, json};

use crate::signals::send_signal;
use crate::wait::{PATIENCE, found};

pub(crate) fn helios(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_helios"));
    command.args(arguments).env_remove("PORT").env_remove("CORS_ORIGIN").env("NO_COLOR", "1");
    command
}

fn run(arguments: &[&str]) -> Output {
    helios(arguments).output().unwrap()
}

fn out(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

fn err(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

fn directory(name: &str) -> PathBuf {
    std::env::temp_dir().join(format!("helios-cli-{name}-{}", std::process::id()))
}

/// A server process that is killed with the test.
pub(crate) struct Process {
    child: Child,
    pub(crate) url: String,
    dir: PathBuf,
}

impl Process {
    fn start(name: &str, arguments: &[&str]) -> Self {
        Self::logging_to(name, arguments, Stdio::null())
    }

    pub(crate) fn with_variables(name: &str, variables: &[(&str, &str)]) -> Self {
        Self::with(name, &[], variables)
    }

    pub(crate) fn with(name: &str, arguments: &[&str], variables: &[(&str, &str)]) -> Self {
        let mut command = helios(arguments);
        command.envs(variables.iter().copied());
        Self::spawn(name, command, Stdio::null())
    }

    fn logging_to(name: &str, arguments: &[&str], log: Stdio) -> Self {
        Self::spawn(name, helios(arguments), log)
    }

    fn spawn(name: &str, mut command: Command, log: Stdio) -> Self {
        let dir = directory(name);
        command.env("HELIOS__GATEWAY__ACCESS_LOG", "true");
        command.args(["--listen", ":0", "--data-dir", dir.to_str().unwrap()]);
        let mut child = command.stderr(Stdio::piped()).stdout(log).spawn().unwrap();
        let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
        let line = lines
            .find_map(|line| line.ok().filter(|line| line.contains("WebSocket")))
            .expect("it tells its address");
        std::thread::spawn(move || lines.for_each(drop));
        let url = line.split_whitespace().last().unwrap().to_owned();
        assert!(dir.is_dir(), "the data directory is made");
        Self { child, url, dir }
    }

    pub(crate) fn signal(&self, name: &str) {
        send_signal(&self.child, name);
    }

    pub(crate) async fn exit_code(&mut self) -> i32 {
        let begin = Instant::now();
        loop {
            if let Some(status) = self.child.try_wait().unwrap() {
                return status.code().expect("it ends by itself");
            }
            assert!(begin.elapsed() < PATIENCE, "it does not end");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
        let _ = std::fs::remove_dir_all(&self.dir);
    }
}

#[cfg(feature = "nats")]
#[tokio::test]
async fn options_that_need_another_one_are_not_ignored_silently() {
    let (log, mut command) = (tempfile::NamedTempFile::new().unwrap(), helios(&[]));
    command.env("HELIOS_ADMIN_PASSWORD", "root password").env("HELIOS__TOPICS__NATS__EXPORT", "chat");
    command.env("HELIOS__TOPICS__NAMESPACES__CHAT__PUBLISH", "everyone");
    let _server = Process::spawn("ignored", command, log.reopen().unwrap().into());
    for advice in ["set auth.admin_user", "set topics.nats.servers"] {
        crate::wait::until(advice, || std::fs::read_to_string(&log).unwrap().contains(advice)).await;
    }
}

#[tokio::test]
async fn without_a_subcommand_it_is_the_playground() {
    let mut process = Process::start("playground", &[]);
    let mut peer = Client::connect(&process.url, &ClientOptions::default()).await.unwrap();
    assert_eq!(peer.request("demo:echo", &json!(1)).await.unwrap(), json!(1));
    process.signal("-INT");
    assert_eq!(process.exit_code().await, 0);
}

#[tokio::test]
async fn a_service_manager_learns_when_the_server_is_ready() {
    let place = tempfile::tempdir().unwrap();
    let manager = UnixDatagram::bind(place.path().join("notify")).unwrap();
    manager.set_read_timeout(Some(PATIENCE)).unwrap();
    let path = place.path().join("notify").to_str().unwrap().to_owned();
    let server = Process::with_variables("notify", &[("NOTIFY_SOCKET", &path)]);
    let mut reported = [0; 64];
    let length = manager.recv(&mut reported).unwrap();
    assert_eq!(&reported[..length], b"READY=1");
    assert_eq!(status(&server, "GET /ready", "").await, 200);
}

#[test]
fn the_doctor_names_what_has_to_change() {
    let place = tempfile::tempdir().unwrap();
    let file = place.path().join("helios.toml");
    std::fs::write(&file, "store.data_dir = \"/proc/nowhere\"\n").unwrap();
    let checked =
        run(&["doctor", "--json", "--config", file.to_str().unwrap(), "--url", "http://127.0.0.1:1"]);
    let findings: Value = serde_json::from_slice(&checked.stdout).unwrap();
    let of = |check: &str| {
        findings.as_array().unwrap().iter().find(|it| it["check"] == check).unwrap()["result"].clone()
    };
    assert_eq!((checked.status.code(), of("flush"), of("server")), (Some(1), json!("error"), json!("error")));
    assert_eq!(of("configuration"), "ok");
}

#[tokio::test]
async fn production_has_demo_methods_only_if_asked() {
    let without = Process::start("production", &["serve"]);
    let mut peer = Client::connect(&without.url, &ClientOptions::default()).await.unwrap();
    let error = peer.request("demo:echo", &json!(1)).await.unwrap_err();
    assert!(matches!(error, ClientError::Failed(failure) if failure.code == "METHOD_NOT_FOUND"));
    let with = Process::start("demo", &["serve", "--demo"]);
    let mut peer = Client::connect(&with.url, &ClientOptions::default()).await.unwrap();
    assert_eq!(peer.request("demo:echo", &json!(1)).await.unwrap(), json!(1));
}

/// The status of an answer over HTTP.
async fn status(process: &Process, request: &str, body: &str) -> u16 {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    let address = process.url.trim_start_matches("ws://").split('/').next().unwrap();
    let mut socket = tokio::net::TcpStream::connect(address).await.unwrap();
    let head = format!("{request} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n");
    let length = format!("Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    socket.write_all(format!("{head}{length}").as_bytes()).await.unwrap();
    let mut answer = Vec::new();
    socket.read_to_end(&mut answer).await.unwrap();
    String::from_utf8_lossy(&answer).split(' ').nth(1).unwrap().parse().unwrap()
}

#[tokio::test]
async fn the_demo_opens_what_its_examples_need_and_nothing_else() {
    let examples = [
        ("GET /api/metrics", ""),
        ("GET /api/stats", ""),
        ("GET /api/universes", ""),
        ("POST /api/universes/create", "{\"count\":2}"),
        ("POST /api/universes/batch", "{\"operations\":[]}"),
    ];
    let demo = Process::start("examples", &["serve", "--demo"]);
    let shut = Process::start("shut", &["serve"]);
    for (request, body) in examples {
        let given = status(&demo, request, body).await;
        assert!(given < 400 || (given == 400 && request.ends_with("batch")), "{request}: {given}");
        assert_eq!(status(&shut, request, body).await, 403, "{request}");
    }
    // Keys and jobs are nobody's without a word.
    for request in ["GET /api/v1/kv/a", "GET /api/v1/jobs"] {
        assert_eq!(status(&demo, request, "").await, 401, "{request}");
    }
}

#[tokio::test]
async fn sigterm_finishes_requests_and_a_second_signal_ends_at_once() {
    let mut process = Process::start("sigterm", &["serve", "--demo"]);
    let mut peer = Client::connect(&process.url, &ClientOptions::default()).await.unwrap();
    let slow = peer.send_request("demo:slow", Some(&json!({"ms": 2_000, "value": "kept"}))).await.unwrap();
    peer.request("demo:echo", &json!(1)).await.unwrap();
    // Signals that arrive together count as one.
    for signal in ["-STOP", "-TERM", "-INT", "-CONT"] {
        process.signal(signal);
    }
    assert_eq!(peer.answer(&slow).await.unwrap(), json!("kept"));
    let end = loop {
        if let Err(error) = peer.receive().await {
            break error;
        }
    };
    assert!(matches!(end, ClientError::Closed(Some(1012))), "{end:?}");
    assert_eq!(process.exit_code().await, 0);

    let mut process = Process::start("twice", &["serve", "--demo"]);
    let mut peer = Client::connect(&process.url, &ClientOptions::default()).await.unwrap();
    peer.send_request("demo:slow", Some(&json!({"ms": 30_000}))).await.unwrap();
    peer.request("demo:echo", &json!(1)).await.unwrap();
    let begin = Instant::now();
    process.signal("-TERM");
    peer.expect(
        |it| matches!(it, helios::client::Received::Notification { topic, .. } if topic == "system:draining"),
    )
    .await
    .unwrap();
    // One that follows the first too closely does not count.
    let status = found("it has ended", async || {
        process.signal("-TERM");
        process.child.try_wait().unwrap()
    });
    assert_eq!(status.await.code(), Some(1));
    assert!(begin.elapsed() < Duration::from_secs(5));
}

#[test]
fn the_playground_keeps_to_loopback() {
    let output = run(&["--listen", "0.0.0.0:0"]);
    assert_eq!(output.status.code(), Some(1));
    assert!(err(&output).contains("loopback only"), "{}", err(&output));
}

#[test]
fn a_taken_address_is_named() {
    let server = TestServer::start();
    let dir = directory("taken");
    let output = run(&["serve", "--listen", server.address(), "--data-dir", dir.to_str().unwrap()]);
    assert_eq!(output.status.code(), Some(1));
    let text = err(&output);
    assert!(
        text.contains(&format!("cannot listen on {}", server.address())) && text.contains("in use"),
        "{text}"
    );
    assert!(!text.contains("panic") && !dir.exists(), "it has touched nothing: {text}");
    for (name, arguments) in [
        ("taken-port", ["serve", "--listen", ":0"]),
        ("taken-atlas", ["atlas", "--listen", server.address()]),
    ] {
        let dir = directory(name);
        let mut command = helios(&arguments);
        command.args(["--data-dir", dir.to_str().unwrap()]);
        if arguments[0] == "serve" {
            command.env("HELIOS__ATLAS__LISTEN", server.address());
        }
        let text = err(&command.output().unwrap());
        assert!(
            text.contains("cannot listen on") && !text.contains("panic") && !dir.exists(),
            "{name}: {text}"
        );
    }
}

#[test]
fn methods_are_called_from_the_shell() {
    let server = TestServer::start();
    let call = |arguments: &[&str]| run(&[&["call", "--url", server.ws_url()], arguments].concat());
    for extra in [&[][..], &["--msgpack"]] {
        let output = call(&[&["demo:echo", r#"{"a":[1,null]}"#], extra].concat());
        assert_eq!(
            serde_json::from_str::<Value>(&out(&output)).unwrap(),
            json!({"a": [1, null]}),
            "{}",
            err(&output)
        );
    }
    let output = call(&["demo:progress"]);
    assert_eq!(err(&output).matches("progress {").count(), 5, "{}", err(&output));
    let output = call(&["demo:fail"]);
    assert_eq!(output.status.code(), Some(1));
    assert_eq!(err(&output), "error: APP_DEMO: This method always fails {\"demo\":true}\n");
    assert!(err(&call(&["demo:echo", "{"])).contains("the payload is not JSON"));
    assert!(err(&call(&["echo"])).contains("write namespace:action"));
    let output = run(&["call", "a:b", "--url", "ws://127.0.0.1:1/"]);
    assert!(err(&output).contains("cannot connect to ws://127.0.0.1:1/"), "{}", err(&output));
}

#[test]
fn topics_are_published_on_and_followed_from_the_shell() {
    let server = TestServer::start();
    let url = ["--url", server.ws_url()];
    let publish = |arguments: &[&str]| run(&[&["pub"], arguments, &url].concat());
    let first: Value = serde_json::from_str(&out(&publish(&["demo:cli", "1", "--tag", "a=b"]))).unwrap();
    assert_eq!(first["delivered"], 0);
    publish(&["demo:cli", r#"{"x":[2]}"#, "--tag", "a=c"]);
    publish(&["demo:cli", "3"]);
    let begin = format!("{}-0", first["position"].as_str().unwrap().split('-').next().unwrap());
    let sub = |arguments: &[&str]| {
        let output = run(&[&["sub", "demo:cli", "--since", &begin], arguments, &url].concat());
        let lines: Vec<Value> =
            out(&output).lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        lines
    };
    let all = sub(&["--count", "3"]);
    assert_eq!(
        all[0],
        json!({"topic": "demo:cli", "position": first["position"], "data": 1, "tags": {"a": "b"}})
    );
    assert_eq!((&all[1]["data"], &all[2]["data"]), (&json!({"x": [2]}), &json!(3)));
    assert_eq!(sub(&["--count", "1", "--tag", "a=c", "--tag", "a=d"])[0]["data"], json!({"x": [2]}));
    assert!(err(&publish(&["demo:cli", "{"])).contains("not JSON"));
    assert!(err(&publish(&["demo:*", "1"])).contains("is a pattern"));
    assert!(err(&publish(&["other:a", "1"])).contains("PERMISSION_DENIED"));
    assert!(err(&run(&[&["sub", "other:a"], &url[..]].concat())).contains("PERMISSION_DENIED"));
}

#[test]
fn configurations_are_checked_and_printed() {
    let sample = run(&["default-config"]);
    let path = directory("sample.toml");
    std::fs::write(&path, &sample.stdout).unwrap();
    let file = path.to_str().unwrap();
    assert_eq!(out(&run(&["check-config", "--config", file])), "the configuration is fine\n");
    std::fs::write(&path, "[gateway]\nlisten = \"x\"\nworkrs = 1\n").unwrap();
    let output =
        helios(&["check-config", "--config", file]).env("HELIOS__METHODS__TIMEOUT", "soon").output().unwrap();
    let text = err(&output);
    assert_eq!(output.status.code(), Some(1));
    assert!(text.contains("3 problems"), "{text}");
    assert!(text.contains("did you mean gateway.workers?"), "{text}");
    assert!(text.contains("environment variable HELIOS__METHODS__TIMEOUT: methods.timeout"), "{text}");
    std::fs::write(&path, "hooks = { url = 'http://127.0.0.1:1', methods = ['kv:get'] }").unwrap();
    assert!(err(&run(&["check-config", "--config", file])).contains("registered twice"));
    std::fs::remove_file(path).unwrap();
    assert_eq!(run(&["serve", "--no-such-flag"]).status.code(), Some(2));
}

#[test]
fn version_and_completions_are_printed() {
    assert_eq!(
        out(&run(&["version"])),
        format!("helios {} (helios-starling 1.0.0)\n", env!("CARGO_PKG_VERSION"))
    );
    for shell in ["bash", "zsh", "fish"] {
        let text = out(&run(&["completions", shell]));
        assert!(text.contains("check-config"), "{shell}");
    }
}

#[tokio::test]
async fn a_log_that_nobody_takes_stops_nothing() {
    let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
    for (name, log) in [("full", full.into()), ("gone", Stdio::piped()), ("unread", Stdio::piped())] {
        let mut process = Process::logging_to(name, &["serve"], log);
        if name == "gone" {
            drop(process.child.stdout.take());
        }
        // More than a pipe holds.
        for number in 0..600 {
            assert_eq!(status(&process, "GET /health", "").await, 200, "{name}, request {number}");
        }
        process.signal("-TERM");
        assert_eq!(process.exit_code().await, 0, "{name}");
    }
}

#[tokio::test]
async fn a_page_under_development_is_let_in_beside_those_of_the_server() {
    let process = Process::start("origin", &["--allow-origin", "http://localhost:5173"]);
    let own = process.url.replace("ws://", "http://").replace("/ws", "");
    for (origin, may) in
        [("http://localhost:5173", true), (own.as_str(), true), ("http://localhost:5174", false)]
    {
        let options = ClientOptions { origin: Some(origin.to_owned()), ..ClientOptions::default() };
        assert_eq!(Client::connect(&process.url, &options).await.is_ok(), may, "{origin}");
    }
}

#[test]
fn a_server_that_is_not_there_is_reported_with_what_can_be_done() {
    let reported = err(&run(&["kv", "get", "a", "--url", "ws://127.0.0.1:1/ws"]));
    assert!(reported.contains("cannot connect") && reported.contains("`helios` starts one"), "{reported}");
}

#[test]
fn a_caller_that_wants_to_read_no_more_is_no_failure() {
    for arguments in [&["completions", "bash"][..], &["default-config"], &["version"], &["--help"]] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let output = helios(arguments).stdout(writer).stderr(Stdio::piped()).spawn().unwrap();
        let output = output.wait_with_output().unwrap();
        assert_eq!((output.status.code(), err(&output)), (Some(0), String::new()), "{arguments:?}");
    }
}

#[test]
fn a_new_application_is_written_once_and_has_a_valid_configuration() {
    let parent = tempfile::tempdir().unwrap();
    let directory = parent.path().join("chat");
    let name = directory.to_str().unwrap();
    let created = run(&["new", name]);
    assert!(created.status.success() && out(&created).contains("helios serve --config helios.toml"));
    let check = helios(&["check-config", "--config", "helios.toml"]).current_dir(&directory).output();
    assert!(check.as_ref().unwrap().status.success(), "{check:?}");
    let again = run(&["new", name]);
    assert!(!again.status.success() && err(&again).contains("is not empty"), "{again:?}");
}

#[test]
fn manual_pages_are_written_for_all_subcommands() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("man1");
    assert!(run(&["man", path.to_str().unwrap()]).status.success());
    let page = std::fs::read_to_string(path.join("helios-serve.1")).unwrap();
    assert!(page.contains("data\\-dir") && page.contains("Starts the server"), "{page}");
}

#[test]
fn an_error_names_its_cause_once() {
    let text = err(&run(&["call", "demo:echo", "--url", "ws://127.0.0.1:1/ws"]));
    assert_eq!(text.matches("Connection refused").count(), 1, "{text}");
}

#[tokio::test]
async fn a_server_without_descriptors_for_its_threads_does_not_start() {
    for port in ["GATEWAY", "ATLAS"] {
        let home = tempfile::tempdir().unwrap();
        let script = r#"ulimit -n 200 && exec "$0" serve --listen :0 --in-memory"#;
        let mut command = Command::new("sh");
        command.args(["-c", script, env!("CARGO_BIN_EXE_helios")]).current_dir(&home).stderr(Stdio::piped());
        command.env("HELIOS__ATLAS__LISTEN", "127.0.0.1:0").env(format!("HELIOS__{port}__WORKERS"), "128");
        let mut server = crate::outside::Killed(command.spawn().unwrap());
        crate::wait::found("it ends", async || server.0.try_wait().unwrap()).await;
        let text = std::io::read_to_string(server.0.stderr.take().unwrap()).unwrap();
        assert!(text.contains("the worker threads cannot be started"), "{port}: {text}");
    }
}
