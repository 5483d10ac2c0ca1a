//! The limit of connections.

use std::io::{ErrorKind, Write};
use std::time::Duration;

use proxy::{ProxyOptions, Route};
use tokio::net::TcpSocket;

use super::backend::Backend;
use super::setup::{block_on, eventually, options, start_with};
use super::upgrades::UPGRADE;

#[test]
#[cfg(target_os = "linux")]
fn the_idle_connections_of_one_address_leave_room_for_others() {
    let options = ProxyOptions { connections_max: 32, workers: 1, ..options() };
    let server = start_with(&options, &[], Route::default());
    let idle = |_| {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.2:0".parse().unwrap()).unwrap();
        block_on(async { socket.connect(server.address).await?.into_std() }).unwrap()
    };
    let _idle: Vec<_> = (0..50).map(idle).collect();
    assert_eq!(server.get("/").status(), 404);
}

#[test]
fn parallel_requests_over_http2_count_as_connections() {
    let backend = Backend::start("one");
    let options = ProxyOptions { connections_max: 32, workers: 1, ..options() };
    let server = start_with(&options, &[&backend], Route::default());
    let frame = |kind: u8, flags: u8, stream: u8, payload: &[u8]| {
        [&[0, 0, payload.len() as u8, kind, flags, 0, 0, 0, stream], payload].concat()
    };
    // SETTINGS with a window of zero, and 100 times HEADERS for GET http://x/big/9000000.
    let mut sent = [b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", &frame(4, 0, 0, &[0, 4, 0, 0, 0, 0])[..]].concat();
    (0..100).for_each(|number| {
        sent.extend(frame(1, 5, 2 * number + 1, b"\x82\x86\x04\x0c/big/9000000\x01\x01x"))
    });
    let mut stream = server.connect();
    stream.write_all(&sent).unwrap();
    // 28 places, and one of the reserve.
    eventually("71 are refused", || server.metrics().contains("refused_total 71\n"));
    eventually("29 reach the backend", || backend.requests() == 29);
}

/// Sends the same bytes until the proxy ends the connection, and reads nothing.
fn is_closed_although_deaf(first: &[u8], repeated: &[u8]) {
    let backend = Backend::start("one");
    let limit = base::DurationOption::secs(1);
    let options = ProxyOptions { keep_alive_timeout: limit, idle_timeout: limit, ..options() };
    let server = start_with(&options, &[&backend], Route::default());
    let mut stream = server.connect();
    stream.set_write_timeout(Some(Duration::from_secs(30))).unwrap();
    stream.write_all(first).unwrap();
    // Nobody may speak another protocol before the answer.
    stream.peek(&mut [0]).unwrap();
    let repeated = repeated.repeat(10_000);
    let error = std::iter::repeat_with(|| stream.write_all(&repeated)).find_map(Result::err).unwrap();
    assert!(matches!(error.kind(), ErrorKind::ConnectionReset | ErrorKind::BrokenPipe), "{error}");
}

#[test]
fn a_client_of_http2_that_reads_no_answers_to_its_pings_loses_its_place() {
    let settings = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
    is_closed_although_deaf(settings, b"\0\0\x08\x06\0\0\0\0\x0012345678");
}

#[test]
fn an_upgraded_client_that_reads_nothing_loses_its_place_before_a_silent_one_would() {
    is_closed_although_deaf(UPGRADE.as_bytes(), b"quiet ");
}
