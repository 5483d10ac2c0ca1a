//! Timeouts that apply to the same request.

use std::io::{Read, Write};
use std::process::{Command, Stdio};
use std::time::Duration;

use base::DurationOption;
use proxy::{ProxyOptions, Route};

use super::backend::Backend;
use super::http2::curl;
use super::setup::{eventually, options, start_with};

#[test]
fn without_a_response_timeout_that_of_the_route_applies() {
    let (response_timeout, timeout) = (Some(DurationOption::secs(0)), DurationOption::secs(3));
    let backend = Backend::start("one");
    let server = start_with(&options(), &[&backend], Route { response_timeout, timeout, ..Route::default() });
    assert_eq!(["/slow/50", "/slow/15000"].map(|path| server.get(path).status()), [200, 504]);
}

#[test]
fn an_http2_request_that_waits_for_its_response_is_not_idle() {
    let backend = Backend::start("one");
    let hasty = ProxyOptions { idle_timeout: DurationOption::secs(1), ..options() };
    let server = start_with(&hasty, &[&backend], Route::default());
    assert_eq!(curl(&["--http2-prior-knowledge", &format!("http://{}/slow/3500", server.address)]), "one");
}

#[test]
fn the_timeout_of_a_route_ends_a_download_that_is_read_slowly_or_not_at_all() {
    let backend = Backend::start("one");
    let route = Route { timeout: DurationOption::secs(1), ..Route::default() };
    let server = start_with(&options(), &[&backend], route);
    for bytes in [0, 16 * 1_024] {
        let mut client = server.connect();
        client.write_all(b"GET /big/100000000 HTTP/1.1\r\nHost: a\r\n\r\n").unwrap();
        client.peek(&mut [0]).unwrap();
        client.set_read_timeout(Some(Duration::from_millis(1))).unwrap();
        eventually("its backend is free", || {
            drop(client.read(&mut vec![0; bytes]));
            server.backend("b0").active_connections == 0
        });
    }
}

#[test]
fn the_timeout_of_a_route_ends_a_slow_download_over_http2() {
    let backend = Backend::start("one");
    let route = Route { timeout: DurationOption::secs(2), ..Route::default() };
    let server = start_with(&options(), &[&backend], route);
    let mut curl = Command::new("curl");
    curl.args(["-s", "--noproxy", "*", "--http2-prior-knowledge", "--limit-rate", "2M", "--max-time", "40"]);
    let url = format!("http://{}/big/100000000", server.address);
    let mut curl = curl.arg(url).stdout(Stdio::null()).spawn().unwrap();
    eventually("it has begun", || backend.requests() > 0);
    eventually("its backend is free", || server.backend("b0").active_connections == 0);
    curl.kill().and_then(|()| curl.wait()).unwrap();
}
