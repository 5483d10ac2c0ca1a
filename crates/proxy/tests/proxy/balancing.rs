//! E006–E009: which backend gets a request.

use std::collections::BTreeMap;
use std::io::Write;

use base::DurationOption;
use proxy::{BalancingAlgorithm, CircuitState, FailureOptions, ProxyOptions, Route};

use super::backend::Backend;
use super::setup::{Server, config, eventually, options, start, start_with};

/// The names of the backends that answer a number of requests.
fn answers(server: &Server, count: usize, request: impl Fn(usize) -> String) -> Vec<String> {
    (0..count).map(|turn| server.ask(&request(turn)).body().to_owned()).collect()
}

fn plain(_: usize) -> String {
    "GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n".into()
}

fn counts(names: &[String]) -> BTreeMap<&str, usize> {
    names.iter().fold(BTreeMap::new(), |mut counts, name| {
        *counts.entry(&**name).or_default() += 1;
        counts
    })
}

#[test]
fn backends_take_turns_as_their_weights_say() {
    let backends = ["one", "two", "three"].map(Backend::start);
    let [one, two, three] = &backends;
    let server = start(&[one, two, three]);
    assert_eq!(counts(&answers(&server, 9, plain)), [("one", 3), ("three", 3), ("two", 3)].into());
    let mut weighted =
        config(&[one, two, three], Route { algorithm: BalancingAlgorithm::Weighted, ..Route::default() });
    weighted.backends.get_mut("b0").unwrap().weight = 5;
    server.apply(weighted);
    assert_eq!(answers(&server, 7, plain), ["one", "one", "two", "one", "three", "one", "one"]);
}

#[test]
fn busy_backends_get_less() {
    let backends = ["one", "two"].map(Backend::start);
    for algorithm in
        [BalancingAlgorithm::LeastConn, BalancingAlgorithm::PowerOfTwo, BalancingAlgorithm::PeakEwma]
    {
        let server =
            start_with(&options(), &[&backends[0], &backends[1]], Route { algorithm, ..Route::default() });
        let address = server.address;
        // Long enough that a moment without the processor is not taken for a slow backend.
        let delay = if algorithm == BalancingAlgorithm::PeakEwma { 100 } else { 0 };
        backends.iter().for_each(|backend| backend.set_delay(delay));
        // Both have been measured, then one of them is busy.
        answers(&server, 4, plain);
        let busy = std::thread::spawn(move || {
            let mut stream = std::net::TcpStream::connect(address).unwrap();
            stream.write_all(b"GET /slow/3000 HTTP/1.0\r\n\r\n").unwrap();
            super::setup::Answer::read(&mut stream).body().to_owned()
        });
        eventually("it is running", || {
            server.proxy.status().backends.iter().any(|backend| backend.active_connections == 1)
        });
        let names = answers(&server, 20, plain);
        let busy = busy.join().unwrap();
        let share = names.iter().filter(|name| **name == busy).count();
        assert!(share < 8, "{algorithm:?}: {busy} was busy, but: {names:?}");
    }
}

#[test]
fn new_backends_share_the_requests_if_all_are_new() {
    let backends = ["one", "two"].map(Backend::start);
    let route = || Route { algorithm: BalancingAlgorithm::LeastConn, ..Route::default() };
    let server = start_with(&options(), &[&backends[0], &backends[1]], route());
    let mut changed = server.proxy.config();
    changed.backends.values_mut().for_each(|backend| backend.health.up = 1);
    server.apply(changed);
    assert!(server.proxy.status().backends.iter().all(|backend| backend.share < 100), "slow start");
    assert_eq!(counts(&answers(&server, 20, plain)), [("one", 20)].into(), "the first of equals, as always");
}

#[test]
fn the_same_key_leads_to_the_same_backend() {
    let backends = ["one", "two", "three"].map(Backend::start);
    let [one, two, three] = &backends;
    let route = Route {
        algorithm: BalancingAlgorithm::ConsistentHash,
        hash_by: "header:x-user".into(),
        ..Route::default()
    };
    let server = start_with(&options(), &[one, two, three], route);
    let of =
        |user: usize| format!("GET / HTTP/1.1\r\nHost: a\r\nX-User: {user}\r\nConnection: close\r\n\r\n");
    let first = answers(&server, 30, of);
    assert_eq!(answers(&server, 30, of), first);
    assert_eq!(counts(&first).len(), 3, "{first:?}");
    two.kill();
    eventually("it gets no requests", || {
        answers(&server, 10, of);
        server.backend("b1").state != proxy::BackendState::Ready
    });
    let moved = answers(&server, 30, of);
    assert!(
        first.iter().zip(&moved).all(|(before, after)| before == "two" || before == after),
        "{first:?} {moved:?}"
    );
}

#[test]
fn a_key_leaves_its_backend_only_if_that_has_far_more_than_its_share() {
    let backends = ["one", "two", "three"].map(Backend::start);
    let route = Route { algorithm: BalancingAlgorithm::ConsistentHash, ..Route::default() };
    let server = start_with(&options(), &backends.each_ref(), route);
    let own = server.get("/").body().to_owned();
    let mut streams = Vec::new();
    for (running, stays) in [(1, true), (100, true), (200, false)] {
        while streams.len() < running {
            let mut stream = server.connect();
            stream
                .write_all(
                    b"GET /upgrade HTTP/1.1\r\nHost: a\r\nConnection: upgrade\r\nUpgrade: shout\r\n\r\n",
                )
                .unwrap();
            stream.peek(&mut [0]).unwrap();
            streams.push(stream);
        }
        let most = server.proxy.status().backends.iter().map(|backend| backend.active_connections).max();
        assert_eq!(most >= Some(running as _), stays, "{most:?} of {running}");
        assert!(!stays || server.get("/").body() == own, "beside {running}");
    }
}

#[test]
fn a_cookie_keeps_a_client_on_its_backend() {
    let backends = ["one", "two"].map(Backend::start);
    let server = start_with(
        &options(),
        &[&backends[0], &backends[1]],
        Route { sticky_cookie: "server".into(), ..Route::default() },
    );
    let first = server.get("/");
    let cookie = first.header("set-cookie").unwrap().split(';').next().unwrap().to_owned();
    assert!(cookie.starts_with("server=") && !cookie.contains("b0") && !cookie.contains("b1"), "{cookie}");
    let with = |_| format!("GET / HTTP/1.1\r\nHost: a\r\nCookie: x=y; {cookie}\r\nConnection: close\r\n\r\n");
    assert_eq!(counts(&answers(&server, 10, with)), [(first.body(), 10)].into());
    assert_eq!(server.ask(&with(0)).header("set-cookie"), None);
}

/// A proxy in the zone of the first backend.
fn zoned() -> (Server, [Backend; 2]) {
    let backends = ["near", "far"].map(Backend::start);
    let failures = FailureOptions { cooldown: DurationOption::millis(100), ..FailureOptions::default() };
    let server = start_with(&ProxyOptions { zone: "a".into(), failures, ..options() }, &[], Route::default());
    let mut records = config(&[&backends[0], &backends[1]], Route::default());
    records.backends.get_mut("b0").unwrap().zone = "a".into();
    server.apply(records);
    (server, backends)
}

#[test]
fn the_own_zone_comes_first_and_a_retry_may_leave_it() {
    let (server, [near, _far]) = zoned();
    assert_eq!(counts(&answers(&server, 6, plain)), [("near", 6)].into());
    near.kill();
    assert_eq!(server.get("/").body(), "far");
}

#[test]
fn another_zone_takes_the_requests_during_a_trial() {
    let (server, [near, _far]) = zoned();
    for _ in 0..5 {
        server.ask("POST /reset HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
    }
    eventually("it is tried", || server.backend("b0").circuit == CircuitState::HalfOpen);
    let mut trial = server.connect();
    trial.write_all(b"GET /slow/20000 HTTP/1.1\r\nHost: a\r\n\r\n").unwrap();
    eventually("the trial runs", || near.requests() == 6);
    assert_eq!(server.get("/").body(), "far");
}

#[test]
fn a_cookie_may_name_a_backend_of_another_zone() {
    let (server, [_near, far]) = zoned();
    let mut records = server.proxy.config();
    records.routes.get_mut("all").unwrap().sticky_cookie = "server".into();
    server.apply(records.clone());
    let of_far_zone = start_with(&options(), &[], Route::default());
    records.backends.get_mut("b0").unwrap().draining = true;
    of_far_zone.apply(records);
    let cookie = of_far_zone.get("/").header("set-cookie").unwrap().split(';').next().unwrap().to_owned();
    let with = format!("GET / HTTP/1.1\r\nHost: a\r\nCookie: {cookie}\r\nConnection: close\r\n\r\n");
    let answer = server.ask(&with);
    assert_eq!((answer.body(), answer.header("set-cookie")), ("far", None));
    far.kill();
    assert_eq!(server.ask(&with).body(), "near");
}

#[test]
fn a_backend_that_gets_all_requests_and_fails_them_is_ejected() {
    let (server, _backends) = zoned();
    eventually("another one is asked", || server.get("/status/500").body() == "far");
    assert_eq!(server.backend("b0").state, proxy::BackendState::Ejected);
}
