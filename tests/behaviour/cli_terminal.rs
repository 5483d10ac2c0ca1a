//! Commands on a terminal end when they are told to, and leave it as it was.

use std::cell::RefCell;
use std::io::Write;
use std::process::{Child, Command, Stdio};

use helios::testing::TestServer;

use crate::wait::until;

const HELIOS: &str = env!("CARGO_BIN_EXE_helios");

/// A shell command that waits until the terminal has no echo.
const UNTIL_NO_ECHO: &str = "until stty -a < /dev/tty | grep -qw -- -echo; do sleep 0.02; done";

/// Starts a shell command on a terminal of its own.
fn on_terminal(server: &TestServer, shell: &str) -> Child {
    let mut script = Command::new("script");
    script.args(["-qc", shell, "/dev/null"]).env("HELIOS_URL", server.http_url()).env("SHELL", "/bin/sh");
    script.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap()
}

/// Waits for the end of the command, and returns what was written to its terminal.
async fn output_of(child: Child) -> String {
    let child = RefCell::new(child);
    until("it has ended", || child.borrow_mut().try_wait().unwrap().is_some()).await;
    String::from_utf8_lossy(&child.into_inner().wait_with_output().unwrap().stdout).into_owned()
}

#[tokio::test]
async fn a_signal_leaves_the_terminal_as_it_was() {
    let server = TestServer::start();
    let interrupted = |arguments: &str, signal: &str| {
        let command = format!("({UNTIL_NO_ECHO}; kill -{signal} $$) & exec {HELIOS} {arguments}");
        output_of(on_terminal(&server, &format!("sh -c '{command}'; echo status $?; stty -a")))
    };
    let prompt = interrupted("auth login ann", "INT").await;
    assert!([" echo ", " icanon ", "status 130"].iter().all(|it| prompt.contains(it)), "{prompt}");
    let top = interrupted("top", "TERM").await;
    assert!([" echo ", "\x1b[?1049l", "status 143"].iter().all(|it| top.contains(it)), "{top}");
}

#[tokio::test]
async fn ctrl_c_at_a_prompt_is_an_interrupt_and_no_error() {
    let (server, home) = (TestServer::start(), tempfile::tempdir().unwrap());
    let asking = home.path().join("asking");
    let mark = format!("({UNTIL_NO_ECHO}; touch {})", asking.display());
    let mut child =
        on_terminal(&server, &format!("{mark} & {HELIOS} auth login ann; echo status $?; stty -a"));
    until("it asks for the password", || asking.exists()).await;
    child.stdin.as_mut().unwrap().write_all(b"\x03").unwrap();
    let output = output_of(child).await;
    assert!(output.contains("status 130") && output.contains(" echo "), "{output}");
    assert!(!output.contains("error"), "{output}");
}

#[tokio::test]
async fn a_prompt_in_the_background_can_be_killed() {
    let server = TestServer::start();
    let stopped = "until ps -o stat= -p $! | grep -q T; do sleep 0.02; done";
    let gone = "while ps -o stat= -p $! | grep -qv Z; do sleep 0.02; done";
    let shell =
        format!("set -m; {HELIOS} auth login ann & {stopped}; kill $!; kill -CONT $!; {gone}; echo gone");
    let output = output_of(on_terminal(&server, &shell)).await;
    assert!(output.contains("gone"), "{output}");
}
