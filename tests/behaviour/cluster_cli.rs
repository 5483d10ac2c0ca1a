//! Commands that outlast a node or a connection.

use std::io::Write;
use std::net::TcpListener;
use std::process::{Child, Stdio};

use helios::base::DurationOption;
use helios::testing::TestServer;
use serde_json::json;

use crate::accounts::server_with;
use crate::cli::helios;
use crate::jobs::ask;
use crate::wait::{found, until};

/// A command that is killed with the test.
struct Running(Child);

impl Running {
    fn start(url: &str, arguments: &[&str]) -> Self {
        Self(helios(arguments).env("HELIOS_URL", url).stdin(Stdio::piped()).spawn().unwrap())
    }

    async fn succeeds(&mut self) -> bool {
        found("it ends", async || self.0.try_wait().unwrap()).await.success()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = (self.0.kill(), self.0.wait());
    }
}

#[test]
fn nodes_that_are_down_or_silent_are_passed_over() {
    let (server, silent) = (TestServer::start(), TcpListener::bind("127.0.0.1:0").unwrap());
    let urls = format!("ws://127.0.0.1:1/ws,ws://{}/ws,{}", silent.local_addr().unwrap(), server.ws_url());
    let output = helios(&["call", "demo:echo", "7"]).env("HELIOS_URL", urls).output().unwrap();
    assert_eq!(output.stdout, b"7\n", "{output:?}");
}

#[tokio::test]
async fn a_subscriber_reconnects_with_a_renewed_login() {
    let server = server_with(|config| {
        (config.auth.access_lifetime, config.auth.grace) = (DurationOption::secs(4), DurationOption::secs(0));
    });
    let file = tempfile::NamedTempFile::new().unwrap();
    let path = file.path().to_str().unwrap();
    let mut login = Running::start(server.ws_url(), &["auth", "login", "root", "--save", path]);
    login.0.stdin.take().unwrap().write_all(b"root password\n").unwrap();
    assert!(login.succeeds().await);
    let mut subscriber = Running::start(server.ws_url(), &["sub", "demo:a", "--count", "1", "--login", path]);
    for (what, count) in [("it subscribes", 1), ("its token expires", 0)] {
        until(what, || server.hub().subscribers("demo:a") == count).await;
    }
    ask(&mut server.peer().await, "topic:publish", json!({ "topic": "demo:a", "data": 1 })).await;
    assert!(subscriber.succeeds().await);
}
