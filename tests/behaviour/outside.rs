//! With programs that others use: nginx before the server, containers, a clock that is changed
//! under a running process.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};

use helios::client::{Client, ClientOptions};
use helios::testing::TestServer;
use serde_json::json;

use crate::cluster_nodes::{addresses, wait_for};
use crate::http::agent;
use crate::jobs::{ask, workers};
use crate::restarts::Server;
use crate::wait::found;

pub(crate) struct Killed(pub(crate) Child);

impl Drop for Killed {
    fn drop(&mut self) {
        let _ = (self.0.kill(), self.0.wait());
    }
}

pub(crate) fn is_there(program: &str, arguments: &[&str]) -> bool {
    let there =
        Command::new(program).args(arguments).stderr(Stdio::null()).status().is_ok_and(|it| it.success());
    if !there {
        println!("not run: there is no {program}, or it may not do that");
    }
    there
}

#[tokio::test]
async fn workers_of_two_containers_have_a_seat_each() {
    if !is_there("unshare", &["-r", "--pid", "--fork", "true"]) {
        return;
    }
    let server = TestServer::start();
    let work = || {
        let mut command = Command::new("unshare");
        command.args(["-r", "--pid", "--fork", "--kill-child", env!("CARGO_BIN_EXE_helios"), "worker"]);
        Killed(command.env("HELIOS_URL", server.ws_url()).stderr(Stdio::null()).spawn().unwrap())
    };
    let (_both, mut boss) = ([work(), work()], server.peer().await);
    let registered = async || {
        let reported = workers(&ask(&mut boss, "jobs:stats", json!({})).await).as_array().unwrap().clone();
        (reported.len() == 2).then_some(reported)
    };
    for worker in found("both work", registered).await {
        assert!(worker["worker"].as_str().unwrap().starts_with("worker-1-"), "each is process 1: {worker}");
    }
}

/// Runs nginx with the content of an `http` block, which listens on `address`.
pub(crate) fn nginx(http: &str, address: &str) -> (Killed, tempfile::TempDir) {
    let directory = tempfile::tempdir().unwrap();
    let at = directory.path().display();
    let text = format!(
        "daemon off; master_process off; pid {at}/pid; error_log stderr; events {{}}\n\
         http {{ access_log off; client_body_temp_path {at}/b; proxy_temp_path {at}/p; fastcgi_temp_path {at}/f;\n\
         uwsgi_temp_path {at}/u; scgi_temp_path {at}/s;\n{http} }}"
    );
    let file = directory.path().join("nginx.conf");
    std::fs::write(&file, text).unwrap();
    let nginx = Killed(Command::new("nginx").arg("-c").arg(&file).spawn().unwrap());
    wait_for("it listens", || std::net::TcpStream::connect(address).ok());
    (nginx, directory)
}

#[tokio::test]
async fn tags_and_event_streams_go_through_nginx() {
    if !is_there("nginx", &["-v"]) {
        return;
    }
    let (server, [address]) = (TestServer::start(), addresses());
    let http = format!(
        "gzip on; gzip_types text/javascript; gzip_proxied any;\n\
         server {{ listen {address}; location / {{ proxy_pass {}; proxy_http_version 1.1;\n\
         proxy_set_header Accept-Encoding \"\"; }} }}",
        server.http_url()
    );
    let (_nginx, url) = (nginx(&http, &address), format!("http://{address}"));
    let done = tokio::task::spawn_blocking(move || {
        let get = |tag: &str| {
            agent()
                .get(format!("{url}/helios.js"))
                .header("accept-encoding", "gzip")
                .header("if-none-match", tag)
                .call()
                .unwrap()
        };
        let tag = get("\"none\"").headers()["etag"].to_str().unwrap().to_owned();
        assert!(tag.starts_with("W/"), "what nginx compresses has a weak tag: {tag}");
        assert_eq!(get(&tag).status(), 304);
        let stream =
            agent().post(format!("{url}/api/v1/rpc/demo:progress")).header("accept", "text/event-stream");
        let answer =
            stream.header("content-type", "application/json").send("{\"steps\":10,\"stepMs\":200}").unwrap();
        let mut lines = BufReader::new(answer.into_body().into_reader()).lines();
        lines
            .find(|line| line.as_ref().is_ok_and(|line| line.starts_with("event: progress")))
            .unwrap()
            .unwrap();
        let first = std::time::Instant::now();
        assert!(lines.any(|line| line.unwrap().starts_with("event: result")));
        assert!(first.elapsed().as_millis() > 500, "events come when they happen, and not all at the end");
    });
    done.await.unwrap();
}

/// Where Debian has the library that changes what the clock says.
fn faketime() -> Option<std::path::PathBuf> {
    let below = std::fs::read_dir("/usr/lib").ok()?.filter_map(Result::ok);
    let found = below.map(|it| it.path().join("faketime/libfaketimeMT.so.1")).find(|it| it.exists());
    if found.is_none() {
        println!("not run: there is no libfaketime");
    }
    found
}

#[tokio::test]
async fn a_clock_that_was_an_hour_ahead_holds_nothing_up() {
    let Some(library) = faketime() else { return };
    let directory = tempfile::tempdir().unwrap();
    let clock = directory.path().join("clock");
    let put = |text: &str| {
        std::fs::write(clock.with_extension("new"), text).unwrap();
        std::fs::rename(clock.with_extension("new"), &clock).unwrap();
    };
    put("+1h\n");
    let environment = [
        ("LD_PRELOAD", library.to_str().unwrap()),
        ("FAKETIME_TIMESTAMP_FILE", clock.to_str().unwrap()),
        ("FAKETIME_NO_CACHE", "1"),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
    ];
    let server = Server::start_with(&directory.path().join("data"), &environment);
    let mut peer = Client::connect(&server.url, &ClientOptions::default()).await.unwrap();
    ask(&mut peer, "kv:set", json!({ "key": "ahead", "value": 1 })).await;
    put("+0\n");
    ask(&mut peer, "kv:set", json!({ "key": "a", "value": 1, "ttlMs": 500 })).await;
    let gone = async || ask(&mut peer, "kv:get", json!({ "key": "a" })).await.is_null().then_some(());
    found("its time is over", gone).await;
}
