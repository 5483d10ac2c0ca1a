//! Upgrades: other protocols through the proxy.

use std::io::{Read, Write};
use std::net::Shutdown;

use proxy::Route;

use super::backend::Backend;
use super::setup::{Answer, eventually, options, start, start_with};

pub(super) const UPGRADE: &str =
    "GET /upgrade HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: shout\r\n\r\n";

#[test]
fn an_upgraded_connection_carries_bytes_in_both_directions() {
    let backend = Backend::start("one");
    let server = start(&[&backend]);
    let mut stream = server.connect();
    stream.write_all(UPGRADE.as_bytes()).unwrap();
    let mut head = vec![0; "HTTP/1.1 101 Switching Protocols\r\n".len()];
    stream.read_exact(&mut head).unwrap();
    assert_eq!(head, b"HTTP/1.1 101 Switching Protocols\r\n");
    eventually("it counts as running", || server.backend("b0").active_connections == 1);
    // More than fits into the buffers of the sockets: neither side may block the other.
    let text = "quiet ".repeat(200_000);
    let mut writer = stream.try_clone().unwrap();
    let sent = text.clone();
    let writing = std::thread::spawn(move || {
        writer.write_all(sent.as_bytes()).unwrap();
        writer.shutdown(Shutdown::Write).unwrap();
    });
    let answer = Answer::read(&mut stream);
    writing.join().unwrap();
    assert!(answer.text.contains("upgrade: shout\r\n"));
    assert!(answer.body() == format!("HELLO {}", text.to_uppercase()), "{} bytes", answer.body().len());
    eventually("it has ended", || server.backend("b0").active_connections == 0);
}

#[test]
fn a_backend_may_decline_an_upgrade() {
    let backend = Backend::start("one");
    let server = start(&[&backend]);
    let answer =
        server.ask("GET /x HTTP/1.1\r\nHost: a\r\nConnection: close, Upgrade\r\nUpgrade: shout\r\n\r\n");
    assert_eq!((answer.status(), answer.body()), (200, "one"));
    assert!(backend.seen()[0].contains("connection: upgrade\r\nupgrade: shout"), "{:?}", backend.seen());
}

#[test]
fn an_upgrade_gets_the_sticky_cookie_and_the_headers_of_its_route() {
    let backend = Backend::start("one");
    let mut route = Route { sticky_cookie: "backend".into(), ..Route::default() };
    route.response_headers.set.insert("x-team".into(), "blue".into());
    let server = start_with(&options(), &[&backend], route);
    let mut stream = server.connect();
    stream.write_all(UPGRADE.as_bytes()).unwrap();
    stream.read_exact(&mut [0]).unwrap();
    stream.shutdown(Shutdown::Write).unwrap();
    let answer = Answer::read(&mut stream);
    assert_eq!((answer.status(), answer.header("x-team")), (101, Some("blue")));
    assert!(answer.header("set-cookie").unwrap().starts_with("backend="));
}
