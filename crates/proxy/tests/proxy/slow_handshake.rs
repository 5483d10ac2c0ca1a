//! HTTP/2 backends whose handshake outlasts the timeout of a route.

use std::io::{self, Read};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::thread;
use std::time::Duration;

use base::DurationOption;
use proxy::{Backend as Record, ProxyConfig, ProxyOptions, Route, UpstreamTls};

use super::backend::Backend;
use super::http2::certificate;
use super::setup::{Server, eventually, options, start_with};

/// A proxy whose backend is at a listener that accepts nothing unless the test does.
fn waiting_for(listener: &TcpListener, tls: UpstreamTls, connect_timeout: DurationOption) -> Server {
    let address = listener.local_addr().unwrap().to_string();
    let mut record = Record { http2: true, tls: Some(tls), ..Record::new(address) };
    record.health.timeout = DurationOption::secs(600);
    let timeout = DurationOption::millis(500);
    let route = Route { backend_pool: vec!["slow".into()], timeout, ..Route::default() };
    let server =
        start_with(&ProxyOptions { workers: 1, connect_timeout, ..options() }, &[], Route::default());
    server.apply(ProxyConfig {
        backends: [("slow".to_owned(), record)].into(),
        routes: [("all".to_owned(), route)].into(),
    });
    server
}

/// A proxy that offers a backend over HTTP/2 with TLS, and the settings that trust it.
fn with_tls(directory: &Path, backend: &Backend) -> (Server, UpstreamTls) {
    let certificate = certificate(directory, "inner.test");
    let tls = UpstreamTls { ca: certificate.cert.clone(), name: "inner.test".into() };
    let secure =
        ProxyOptions { listen_tls: "127.0.0.1:0".into(), certificates: vec![certificate], ..options() };
    (start_with(&secure, &[backend], Route::default()), tls)
}

/// Forwards the connections that wait at a listener, and no later ones.
fn forward_waiting(listener: &TcpListener, to: SocketAddr) {
    listener.set_nonblocking(true).unwrap();
    while let Ok((near, _)) = listener.accept() {
        near.set_nonblocking(false).unwrap();
        let far = TcpStream::connect(to).unwrap();
        for (mut from, mut into) in [(near.try_clone().unwrap(), far.try_clone().unwrap()), (far, near)] {
            thread::spawn(move || io::copy(&mut from, &mut into));
        }
    }
}

#[test]
fn a_late_connection_serves_the_next_request_and_is_no_failure() {
    let (directory, backend) = (tempfile::tempdir().unwrap(), Backend::start("one"));
    let (inner, tls) = with_tls(directory.path(), &backend);
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let outer = waiting_for(&listener, tls, DurationOption::secs(600));
    assert_eq!(outer.get("/late").status(), 504);
    assert_eq!(outer.backend("slow").failure_count, 0);
    forward_waiting(&listener, inner.proxy.addresses()[1]);
    eventually("a request is answered", || outer.get("/").status() == 200);
    assert!(backend.seen().iter().all(|request| !request.contains("/late")));
}

#[test]
fn a_timeout_counts_against_a_backend_only_without_the_handshake() {
    let (directory, backend) = (tempfile::tempdir().unwrap(), Backend::start("one"));
    let (inner, tls) = with_tls(directory.path(), &backend);
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let outer = waiting_for(&listener, tls, DurationOption::secs(600));
    thread::scope(|scope| {
        scope.spawn(|| assert_eq!(outer.get("/slow/5000").status(), 504));
        eventually("it is connecting", || outer.backend("slow").active_connections == 1);
        // The length of the handshake.
        thread::sleep(Duration::from_millis(200));
        forward_waiting(&listener, inner.proxy.addresses()[1]);
    });
    assert_eq!(outer.backend("slow").failure_count, 0);
    eventually("one counts", || {
        outer.get("/slow/5000").status() == 504 && outer.backend("slow").failure_count == 1
    });
}

#[test]
fn a_connection_that_fails_after_its_request_counts_against_the_backend() {
    let directory = tempfile::tempdir().unwrap();
    let tls = UpstreamTls { ca: certificate(directory.path(), "inner.test").cert, name: "inner.test".into() };
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let server = waiting_for(&listener, tls, DurationOption::secs(1));
    assert_eq!(server.get("/").status(), 504);
    eventually("it has failed", || server.backend("slow").failure_count == 1);
}

#[test]
fn few_connection_attempts_outlive_their_requests() {
    let directory = tempfile::tempdir().unwrap();
    let tls = UpstreamTls { ca: certificate(directory.path(), "inner.test").cert, name: "inner.test".into() };
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let server = waiting_for(&listener, tls, DurationOption::secs(600));
    thread::scope(|scope| {
        for _ in 0..40 {
            scope.spawn(|| assert_eq!(server.get("/").status(), 504));
        }
    });
    listener.set_nonblocking(true).unwrap();
    let mut open: Vec<_> = listener.incoming().map_while(Result::ok).collect();
    assert!(open.len() > 20, "{} connections", open.len());
    eventually("eight and that of the health check are left", || {
        open.retain_mut(|it| {
            it.set_nonblocking(true).and_then(|()| it.read_to_end(&mut Vec::new())).is_err()
        });
        open.len() <= 9
    });
}
