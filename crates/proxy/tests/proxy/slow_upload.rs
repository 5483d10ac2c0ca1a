//! Clients that send their requests slowly cannot make a backend look unhealthy.

use std::io::Write;
use std::net::TcpStream;
use std::thread;
use std::time::Duration;

use base::DurationOption;
use proxy::Route;

use super::backend::Backend;
use super::setup::{Answer, Server, config, eventually, options, start, start_with};

/// Runs a test with a backend that is spoken to in HTTP/1.1, and again in HTTP/2.
fn with_both_versions(route: &Route, test: impl Fn(&Server)) {
    for http2 in [false, true] {
        let backend = Backend::start("one");
        let (inner, outer) = (start(&[&backend]), start(&[]));
        let mut config = config(&[&backend], route.clone());
        let record = config.backends.get_mut("b0").unwrap();
        if http2 {
            (record.address, record.http2) = (inner.address.to_string(), true);
        }
        outer.apply(config);
        test(&outer);
    }
}

/// Sends a request except for its last byte, and keeps the backend waiting for that.
fn stalled_upload(server: &Server, path: &str, delay: Duration) -> TcpStream {
    let mut client = server.connect();
    write!(client, "POST {path} HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\nConnection: close\r\n\r\n1")
        .unwrap();
    eventually("it is forwarded", || server.backend("b0").active_connections == 1);
    thread::sleep(delay);
    client
}

#[test]
fn an_upload_that_leaves_little_of_the_timeout_is_no_failure() {
    with_both_versions(&Route { timeout: DurationOption::secs(2), ..Route::default() }, |server| {
        let mut client = stalled_upload(server, "/slow/5000", Duration::from_millis(1_100));
        client.write_all(b"2").unwrap();
        let answer = Answer::read(&mut client);
        assert!(answer.body().contains("has exceeded the timeout of its route (2s)"), "{answer:?}");
        assert_eq!((answer.status(), server.backend("b0").failure_count), (504, 0));
    });
}

#[test]
fn a_backend_that_hangs_after_a_short_upload_has_failed() {
    let backend = Backend::start("one");
    let route = Route { timeout: DurationOption::secs(3), ..Route::default() };
    let server = start_with(&options(), &[&backend], route);
    let mut client = stalled_upload(&server, "/slow/5000", Duration::from_millis(400));
    client.write_all(b"2").unwrap();
    assert_eq!((Answer::read(&mut client).status(), server.backend("b0").failure_count), (504, 1));
}

#[test]
fn the_latency_of_a_backend_leaves_out_the_upload() {
    with_both_versions(&Route::default(), |server| {
        let mut client = stalled_upload(server, "/", Duration::from_millis(1_100));
        client.write_all(b"2").unwrap();
        assert_eq!(Answer::read(&mut client).status(), 200);
        let metrics = server.metrics();
        assert!(metrics.contains(r#"latency_seconds_bucket{backend_id="b0",le="1"} 1"#), "{metrics}");
    });
}

#[test]
fn a_backend_may_give_up_on_a_stalled_upload() {
    let backend = Backend::start("one");
    let server = start(&[&backend]);
    let mut client = stalled_upload(&server, "/", Duration::from_millis(1_500));
    backend.cut();
    assert_eq!(Answer::read(&mut client).status(), 502);
    assert!(server.metrics().contains(r#"proxy_backend_errors_total{backend_id="b0"} 0"#));
}
