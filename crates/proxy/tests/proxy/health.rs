//! E010–E015, E022–E025: checks, the circuit breaker, retries.

use std::io::Write;
use std::net::TcpListener;
use std::time::{Duration, Instant};

use base::DurationOption;
use proxy::{BackendState, CircuitState, FailureOptions, ProxyConfig, ProxyOptions, Route, UpstreamTls};

use super::backend::Backend;
use super::setup::{Answer, config, eventually, options, start, start_with};

/// Checks every 100 ms, so that tests are short.
fn quick(mut config: ProxyConfig) -> ProxyConfig {
    for backend in config.backends.values_mut() {
        backend.health.interval = DurationOption::millis(100);
        backend.health.timeout = DurationOption::millis(500);
    }
    config
}

#[test]
fn a_sick_backend_gets_no_requests_until_it_is_well() {
    let backend = Backend::start("one");
    let server = start(&[&backend]);
    assert_eq!(server.get("/").status(), 200, "healthy before its first check");
    server.apply(quick(config(&[&backend], Route::default())));
    backend.set_sick(true);
    eventually("it is down", || server.backend("b0").state == BackendState::Down);
    let status = server.backend("b0");
    assert!(!status.healthy && status.last_checked.is_some());
    assert_eq!(status.last_failure.as_deref(), Some("GET /health was answered with 500"));
    assert!(server.metrics().contains(r#"proxy_backend_healthy{backend_id="b0"} 0"#));
    let answer = server.get("/");
    assert_eq!(answer.status(), 503);
    assert_eq!(answer.body(), "no backend is available: of 1 backends, 1 failing health checks\n");
    backend.set_sick(false);
    eventually("it is back", || server.backend("b0").state == BackendState::Ready);
    assert_eq!(server.get("/").status(), 200);
    assert!(server.metrics().contains(r#"proxy_backend_healthy{backend_id="b0"} 1"#));
}

#[test]
fn a_dead_backend_does_not_delay_the_checks_of_others() {
    let (hung, well) = (Backend::start("hung"), Backend::start("well"));
    hung.set_hung(true);
    let mut slow = quick(config(&[&hung, &well], Route::default()));
    slow.backends.get_mut("b0").unwrap().health.timeout = DurationOption::secs(30);
    let server = start(&[]);
    server.apply(slow);
    let started = Instant::now();
    eventually("the other one is checked", || well.checks() >= 5);
    assert!(started.elapsed() < Duration::from_secs(3), "{:?}", started.elapsed());
}

#[test]
fn a_killed_backend_costs_no_idempotent_request() {
    let backends = ["one", "two", "three"].map(Backend::start);
    let [one, two, three] = &backends;
    let server = start_with(&options(), &[], Route::default());
    server.apply(quick(config(&[one, two, three], Route::default())));
    for round in 0..60 {
        if round == 20 {
            two.kill();
        }
        let request = "PUT /echo HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: 4\r\n\r\nwiki";
        let answer = if round % 2 == 0 { server.get("/") } else { server.ask(request) };
        assert_eq!(answer.status(), 200, "request {round}: {answer:?}");
    }
    assert!(server.metrics().contains("proxy_retries_total"));
    eventually("it is known", || server.backend("b1").state == BackendState::Down);
    let again = Backend::at(two.address, "two");
    eventually("it is back", || server.backend("b1").state == BackendState::Ready);
    eventually("it gets requests again", || !again.seen().is_empty() || server.get("/").status() != 200);
}

#[test]
fn what_was_not_sent_goes_on_to_further_backends() {
    let backends = ["one", "two", "three"].map(Backend::start);
    let server = start(&backends.each_ref());
    backends[..2].iter().for_each(Backend::kill);
    for _ in 0..6 {
        let post = server.ask("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
        assert_eq!((post.status(), post.body()), (200, "three"));
    }
}

#[test]
fn no_backend_gets_a_request_after_the_timeout_of_its_route() {
    let (silent, good) = (TcpListener::bind("127.0.0.1:0").unwrap(), Backend::start("good"));
    let route = Route { timeout: DurationOption::millis(300), ..Route::default() };
    let mut config = config(&[&good, &good], route);
    // The handshake with it never ends.
    let first = config.backends.get_mut("b0").unwrap();
    (first.address, first.tls) = (silent.local_addr().unwrap().to_string(), Some(UpstreamTls::default()));
    first.health.timeout = DurationOption::secs(60);
    let server = start_with(
        &ProxyOptions { connect_timeout: DurationOption::secs(60), ..options() },
        &[],
        Route::default(),
    );
    server.apply(config);
    let mut statuses = [0; 2].map(|_| server.get("/").status());
    statuses.sort_unstable();
    assert_eq!((statuses, good.requests()), ([200, 504], 1));
}

#[test]
fn the_connection_of_a_check_carries_no_request() {
    let backend = Backend::start("one");
    let server = start_with(&ProxyOptions { workers: 1, ..options() }, &[], Route::default());
    let mut records = quick(config(&[&backend], Route::default()));
    records.backends.get_mut("b0").unwrap().health.body = "ok".into();
    server.apply(records);
    eventually("it was checked", || backend.checks() > 1);
    let answer = server.ask("POST / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
    assert_eq!(answer.status(), 200);
}

#[test]
fn a_retry_with_little_time_left_does_not_count_against_its_backend() {
    let backends = ["one", "two"].map(Backend::start);
    let (response_timeout, timeout) = (Some(DurationOption::millis(800)), DurationOption::secs(1));
    let server =
        start_with(&options(), &backends.each_ref(), Route { response_timeout, timeout, ..Route::default() });
    assert_eq!(server.get("/slow/5000").status(), 504);
    assert_eq!(server.backend("b0").failure_count + server.backend("b1").failure_count, 1);
}

#[test]
fn a_request_that_kills_its_backends_reaches_two_of_them() {
    let backends = ["one", "two", "three"].map(Backend::start);
    let server =
        start_with(&ProxyOptions { workers: 1, ..options() }, &backends.each_ref(), Route::default());
    // Each has an idle connection then.
    assert!((0..3).all(|_| server.get("/").status() == 200));
    let mut client = server.connect();
    client.write_all(b"GET /slow/20000 HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n").unwrap();
    let mut alive = Vec::from_iter(&backends);
    for _ in 0..2 {
        eventually("another one has it", || alive.iter().any(|it| it.requests() == 2));
        let at = alive.iter().position(|it| it.requests() == 2).unwrap();
        alive.remove(at).kill();
    }
    assert_eq!((Answer::read(&mut client).status(), alive[0].requests()), (502, 1));
}

#[test]
fn a_backend_that_passes_its_checks_again_is_the_last_resort() {
    let (back, last) = (Backend::start("back"), Backend::start("last"));
    let mut config = quick(config(&[&back, &last], Route::default()));
    config.backends.get_mut("b0").unwrap().health.up = 100;
    let server = start(&[]);
    server.apply(config);
    back.set_sick(true);
    eventually("it is down", || server.backend("b0").state == BackendState::Down);
    back.set_sick(false);
    eventually("a check has passed", || server.backend("b0").last_failure.is_none());
    assert!((0..4).all(|_| server.get("/").body() == "last"));
    last.kill();
    assert!((0..4).all(|_| server.get("/").body() == "back"));
}

#[test]
fn errors_from_before_a_backend_was_down_do_not_count_against_it() {
    let backend = Backend::start("one");
    let server = start(&[]);
    server.apply(quick(config(&[&backend], Route::default())));
    assert!((0..8).all(|_| server.get("/status/503").status() == 503));
    assert!(server.backend("b0").recent_errors > 0);
    for (is_sick, state) in [(true, BackendState::Down), (false, BackendState::Ready)] {
        backend.set_sick(is_sick);
        eventually("its state has changed", || server.backend("b0").state == state);
    }
    assert_eq!(server.backend("b0").recent_errors, 0);
}

#[test]
fn what_may_have_had_an_effect_is_not_repeated() {
    let backends = ["one", "two"].map(Backend::start);
    let server = start(&[&backends[0], &backends[1]]);
    let post =
        server.ask("POST /reset HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
    assert_eq!(post.status(), 502, "{post:?}");
    assert_eq!(backends[0].seen().len() + backends[1].seen().len(), 1);
    assert_eq!(server.get("/reset").status(), 502);
    assert_eq!(backends[0].seen().len() + backends[1].seen().len(), 3, "a GET is tried on both");
}

/// The second backend gets a whole body or nothing.
#[test]
fn a_body_that_was_sent_in_part_is_not_continued_elsewhere() {
    let backends = ["one", "two"].map(Backend::start);
    let server = start(&[&backends[0], &backends[1]]);
    let cut = |length: usize| {
        let body = "x".repeat(length);
        let head =
            "PUT /reset HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n";
        server.ask(&format!("{head}{length:x}\r\n{body}\r\n0\r\n\r\n")).status()
    };
    let received = || {
        let seen = backends.iter().flat_map(Backend::seen);
        seen.map(|request| request.split_once("\r\n\r\n").unwrap().1.len()).collect::<Vec<_>>()
    };
    assert_eq!((cut(1_000), received()), (502, vec![1_000, 1_000]), "short ones are kept and sent again");
    assert_eq!((cut(200_000), received().len()), (502, 3), "long ones are not");
    let mut limited = server.proxy.config();
    limited.routes.get_mut("all").unwrap().body_bytes_max = Some(base::ByteSize(8));
    server.apply(limited);
    let large = "PUT /echo HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n9\r\n123456789\r\n3\r\nabc\r\n0\r\n\r\n";
    assert_eq!((server.ask(large).status(), received().len()), (413, 3));
}

#[test]
fn requests_that_fail_open_the_circuit_for_a_while() {
    let (one, two) = (Backend::start("one"), Backend::start("two"));
    let failures = FailureOptions { cooldown: DurationOption::secs(1), ..FailureOptions::default() };
    let limits = ProxyOptions { failures, response_timeout: DurationOption::millis(50), ..options() };
    let server = start_with(&limits, &[&one, &two], Route::default());
    let post = || {
        let text = "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
        server.ask(text).status()
    };
    two.set_delay(200);
    assert_eq!((0..10).filter(|_| post() == 504).count(), 5, "every second one");
    assert_eq!(server.backend("b1").circuit, CircuitState::Open);
    assert!(server.metrics().contains(r#"proxy_circuit_state{backend="b1"} 2"#));
    assert!((0..6).all(|_| post() == 200), "its health checks pass, but nobody waits for it");
    two.set_delay(0);
    eventually("it is tried", || server.backend("b1").circuit == CircuitState::HalfOpen);
    eventually("two successes close it", || {
        post() == 200 && server.backend("b1").circuit == CircuitState::Closed
    });
}

#[test]
fn requests_that_are_cut_off_together_do_not_open_the_circuit() {
    let backend = Backend::start("one");
    let server = start(&[&backend]);
    let mut clients = [(); 8].map(|()| server.connect());
    for client in &mut clients {
        client.write_all(b"POST /slow/20000 HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n").unwrap();
    }
    eventually("all are running", || backend.requests() == clients.len());
    backend.cut();
    assert!(clients.iter_mut().all(|client| Answer::read(client).status() == 502));
    assert_eq!(server.backend("b0").circuit, CircuitState::Closed);
}

#[test]
fn the_only_backend_is_tried_as_long_as_its_checks_pass() {
    let backend = Backend::start("one");
    let limits = ProxyOptions { response_timeout: DurationOption::millis(400), ..options() };
    let server = start_with(&limits, &[&backend], Route::default());
    backend.set_delay(2_000);
    assert!((0..6).all(|_| server.get("/").status() == 504));
    assert_eq!(server.backend("b0").circuit, CircuitState::Open);
    backend.set_delay(0);
    assert!((0..3).all(|_| server.get("/").status() == 200), "a minute's wait would help nobody");
    assert_eq!(server.backend("b0").circuit, CircuitState::Closed);
}

#[test]
fn an_outlier_is_ejected_and_comes_back() {
    let backends = ["one", "two", "three"].map(Backend::start);
    let [one, two, three] = &backends;
    let failures = FailureOptions {
        ejection: DurationOption::secs(1),
        slow_start: DurationOption::millis(1),
        ..FailureOptions::default()
    };
    let server = start_with(&ProxyOptions { failures, ..options() }, &[one, two, three], Route::default());
    two.set_delay(150);
    eventually("it is ejected", || {
        server.get("/");
        server.backend("b1").state == BackendState::Ejected
    });
    two.set_delay(0);
    let before = two.requests();
    eventually("it gets requests again", || {
        server.get("/");
        two.requests() > before + 3
    });
}

#[test]
fn statistics_are_reported_for_each_backend() {
    let backend = Backend::start("one");
    let server = start(&[&backend]);
    for path in ["/slow/20", "/slow/20", "/status/503"] {
        server.get(path);
    }
    let status = server.backend("b0");
    assert_eq!((status.recent_responses, status.recent_errors, status.active_connections), (3, 1, 0));
    assert!((20.0..200.0).contains(&status.latency_p50_ms), "{status:?}");
    let metrics = server.metrics();
    for line in [
        r#"proxy_requests_total{backend="b0",route="all",status="2xx"} 2"#,
        r#"proxy_requests_total{backend="b0",route="all",status="5xx"} 1"#,
        r#"proxy_backend_latency_seconds_count{backend_id="b0"} 3"#,
        r#"proxy_active_connections{backend="b0"} 0"#,
    ] {
        assert!(metrics.contains(line), "{line} is not in {metrics}");
    }
    server.get("/reset");
    assert!(!server.metrics().contains(r#"proxy_backend_errors_total{backend_id="b0"} 0"#));
}
