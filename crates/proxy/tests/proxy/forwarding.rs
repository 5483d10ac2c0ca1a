//! E002–E005, E019: requests and responses on their way.

use std::io::{Read, Write};

use base::DurationOption;
use proxy::{FailureOptions, HeaderEdits, ProxyOptions, Route};

use super::backend::Backend;
use super::setup::{options, start, start_with};

#[test]
fn a_request_reaches_a_backend_with_who_sent_it() {
    let backend = Backend::start("one");
    let server = start(&[&backend]);
    let answer = server.ask(
        "GET /head?a=b HTTP/1.1\r\nHost: a.example\r\nConnection: close\r\nX-Forwarded-For: 6.6.6.6\r\nX-Own: 1\r\n\r\n",
    );
    assert_eq!(answer.status(), 200, "{answer:?}");
    let seen = answer.body();
    assert!(seen.starts_with("GET /head?a=b HTTP/1.1\r\n"), "{seen}");
    for line in [
        "host: a.example",
        "x-own: 1",
        "x-forwarded-for: 127.0.0.1",
        "x-forwarded-proto: http",
        "x-forwarded-host: a.example",
        "forwarded: for=127.0.0.1;proto=http",
        "via: 1.1 helios",
    ] {
        assert!(seen.contains(&format!("\r\n{line}\r\n")), "{line} is not in {seen}");
    }
    assert!(seen.contains("\r\nx-request-id: ") && seen.contains("\r\ntraceparent: 00-"), "{seen}");
    assert!(!seen.contains("connection:") && !seen.contains("6.6.6.6"), "{seen}");
    assert_eq!(answer.header("via"), Some("1.1 helios"));
}

#[test]
fn what_no_route_or_backend_takes_is_answered_briefly() {
    let backend = Backend::start("one");
    let route = Route { path_match: "/api/*".into(), ..Route::default() };
    let server = start_with(&options(), &[&backend], route);
    let answer = server.get("/other");
    assert_eq!((answer.status(), answer.header("content-type")), (404, Some("text/plain; charset=utf-8")));
    let page = server.ask("GET / HTTP/1.1\r\nHost: a\r\nAccept: text/html\r\nConnection: close\r\n\r\n");
    assert!(page.body().starts_with("<!doctype html>"), "{page:?}");
    let json =
        server.ask("GET / HTTP/1.1\r\nHost: a\r\nAccept: application/json\r\nConnection: close\r\n\r\n");
    assert!(json.body().contains(r#""code":"NOT_FOUND""#), "{json:?}");
    backend.kill();
    let failed = server.get("/api");
    assert_eq!(failed.status(), 502);
    assert!(
        failed.body().contains("cannot be connected to") && !failed.text.contains("127.0.0.1"),
        "{failed:?}"
    );
}

#[test]
fn one_connection_carries_many_requests_also_sent_ahead() {
    let backend = Backend::start("one");
    let server = start(&[&backend]);
    let mut stream = server.connect();
    let post = "POST /echo HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\n\r\nwiki";
    let chunked = "POST /echo HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n";
    let last = "GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";
    stream.write_all(format!("{post}\r\n{chunked}{post}{last}").as_bytes()).unwrap();
    let mut text = String::new();
    stream.read_to_string(&mut text).unwrap();
    let bodies: Vec<&str> =
        text.split("\r\n\r\n").skip(1).map(|part| part.split("HTTP/").next().unwrap()).collect();
    assert_eq!(bodies, ["wiki", "abc", "wiki", "one"]);
    assert_eq!(backend.connections(), 1, "the connection to the backend is used again");
}

#[test]
fn old_clients_get_what_they_understand() {
    let backend = Backend::start("one");
    let server = start(&[&backend]);
    let answer = server.ask("GET /drip/2 HTTP/1.0\r\n\r\n");
    assert_eq!((answer.header("transfer-encoding"), answer.header("connection")), (None, Some("close")));
    assert_eq!(answer.body(), "data: 0\ndata: 1\n");
}

#[test]
fn heads_and_empty_answers_have_no_body() {
    let backend = Backend::start("one");
    let server = start(&[&backend]);
    let head = server.ask("HEAD /big/5000 HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
    assert_eq!((head.header("content-length"), head.body()), (Some("5000"), ""));
    let raw = |text: &str| {
        format!(
            "POST /raw HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{text}",
            text.len()
        )
    };
    let empty = server.ask(&raw("HTTP/1.1 204 No Content\r\nx: y\r\n\r\n"));
    assert_eq!((empty.status(), empty.header("x"), empty.header("content-length")), (204, Some("y"), None));
}

#[test]
fn the_length_of_an_empty_response_is_reported_once() {
    let backend = Backend::start("one");
    let server = start(&[&backend]);
    let raw = "HTTP/1.1 302 Found\r\nlocation: /x\r\ncontent-length: 0\r\n\r\n";
    let length = raw.len();
    let moved = server.ask(&format!(
        "POST /raw HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{raw}"
    ));
    assert_eq!(moved.text.matches("content-length: 0").count(), 1, "{moved:?}");
}

#[test]
fn a_backend_that_answers_nonsense_is_not_passed_on() {
    let backend = Backend::start("one");
    let failures = FailureOptions { failures: 100, ..FailureOptions::default() };
    let server = start_with(&ProxyOptions { failures, ..options() }, &[&backend], Route::default());
    for response in [
        "HTTP/1.1 200 OK\nx: y\n\n",
        "HTTP/1.1 200 OK\r\ncontent-length: 2\r\ncontent-length: 3\r\n\r\nabc",
        "HTTP/1.1 200 OK\r\ncontent-length: 2\r\ntransfer-encoding: chunked\r\n\r\nabc",
        "HTTP/1.1 200 OK\r\nx : y\r\n\r\n",
        "HTTP/1.1 2000 OK\r\n\r\n",
        "HTTP/1.1 101 Switching\r\nupgrade: x\r\n\r\n",
        "nonsense\r\n\r\n",
    ] {
        let length = response.len();
        let answer = server.ask(&format!(
            "POST /raw/close HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{response}"
        ));
        assert_eq!(answer.status(), 502, "{response:?}: {answer:?}");
    }
    assert_eq!(server.get("/many-headers/100000").status(), 502);
}

#[test]
fn a_cut_response_is_cut_for_the_client_too() {
    let backend = Backend::start("one");
    let server = start(&[&backend]);
    let answer = server.get("/half");
    assert_eq!((answer.status(), answer.header("content-length"), answer.body()), (200, Some("10"), "half."));
}

#[test]
fn informational_responses_arrive_first() {
    let backend = Backend::start("one");
    let server = start(&[&backend]);
    let answer = server.get("/hints");
    assert!(
        answer
            .text
            .starts_with("HTTP/1.1 103 Early Hints\r\nlink: </a.css>; rel=preload\r\n\r\nHTTP/1.1 200"),
        "{answer:?}"
    );
    assert_eq!(server.ask("GET /hints HTTP/1.0\r\n\r\n").status(), 200, "HTTP/1.0 does not have them");
}

#[test]
fn headers_and_prefixes_are_changed() {
    let backend = Backend::start("one");
    let route = Route {
        path_match: "/api/*".into(),
        replace_prefix: Some("/".into()),
        request_headers: HeaderEdits {
            set: [("x-team".into(), "blue".into())].into(),
            remove: vec!["cookie".into()],
        },
        response_headers: HeaderEdits {
            set: [("x-frame-options".into(), "deny".into())].into(),
            remove: vec![],
        },
        ..Route::default()
    };
    let server = start_with(&options(), &[&backend], route);
    let answer = server.ask("GET /api/head HTTP/1.1\r\nHost: a\r\nCookie: a=b\r\nConnection: close\r\n\r\n");
    assert!(
        answer.body().starts_with("GET /head HTTP/1.1") && answer.body().contains("x-team: blue"),
        "{answer:?}"
    );
    assert!(!answer.body().contains("cookie:"), "{answer:?}");
    assert_eq!(answer.header("x-frame-options"), Some("deny"));
}

#[test]
fn time_limits_have_their_own_status() {
    let backend = Backend::start("one");
    let limits = ProxyOptions {
        response_timeout: DurationOption::millis(100),
        head_timeout: DurationOption::millis(100),
        ..options()
    };
    let server = start_with(&limits, &[&backend], Route::default());
    let late = server.get("/slow/2000");
    assert_eq!(late.status(), 504, "{late:?}");
    assert_eq!(server.ask("GET / HTTP/1.1\r\nHost:").status(), 408);
    let body = server.ask("POST /echo HTTP/1.1\r\nHost: a\r\nContent-Length: 10\r\n\r\nhalf");
    assert_eq!(body.status(), 408, "{body:?}");
    let patient = Route {
        response_timeout: Some(DurationOption::secs(5)),
        timeout: DurationOption::millis(800),
        ..Route::default()
    };
    server.apply(super::setup::config(&[&backend], patient));
    assert_eq!(server.get("/slow/150").status(), 200);
    let events = server.get("/drip/100").text;
    assert!(events.contains("data: 0") && !events.contains("data: 50"), "the whole request is limited");
    assert_eq!(server.get("/slow/2000").status(), 504);
}

#[test]
fn limits_of_size_are_kept() {
    let backend = Backend::start("one");
    let server = start_with(
        &options(),
        &[&backend],
        Route { body_bytes_max: Some(base::ByteSize(8)), ..Route::default() },
    );
    let known = server
        .ask("POST /echo HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: 9\r\n\r\n123456789");
    assert_eq!(known.status(), 413);
    let chunked = server.ask(
        "POST /echo HTTP/1.1\r\nHost: a\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n9\r\n123456789\r\n0\r\n\r\n",
    );
    assert_eq!(chunked.status(), 413, "{chunked:?}");
    let long = server.ask(&format!("GET / HTTP/1.1\r\nHost: a\r\nx: {}\r\n\r\n", "y".repeat(70_000)));
    assert_eq!(long.status(), 431);
    let many: String = (0..200).map(|line| format!("x{line}: y\r\n")).collect();
    assert_eq!(server.ask(&format!("GET / HTTP/1.1\r\nHost: a\r\n{many}\r\n")).status(), 431);
    let exact = server
        .ask("POST /echo HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: 8\r\n\r\n12345678");
    assert_eq!(exact.body(), "12345678");
}

#[test]
fn expectations_are_the_backends_decision() {
    let backend = Backend::start("one");
    let server = start(&[&backend]);
    let head = |path: &str| {
        format!(
            "POST {path} HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 4\r\nConnection: close\r\n\r\n"
        )
    };
    let mut stream = server.connect();
    stream.write_all(head("/echo").as_bytes()).unwrap();
    let mut interim = [0; 25];
    stream.read_exact(&mut interim).unwrap();
    assert_eq!(&interim, b"HTTP/1.1 100 Continue\r\n\r\n");
    stream.write_all(b"wiki").unwrap();
    assert_eq!(super::setup::Answer::read(&mut stream).body(), "wiki");
    let refused = server.ask(&head("/refuse-body"));
    assert_eq!((refused.status(), refused.body()), (417, "no"));
}

#[test]
fn text_is_compressed_for_who_accepts_it() {
    let backend = Backend::start("one");
    let server = start_with(&options(), &[&backend], Route { compress: true, ..Route::default() });
    let text = "HTTP/1.1 200 OK\r\ncontent-type: text/html\r\netag: \"1\"\r\ncontent-length: 5000\r\n\r\n"
        .to_owned()
        + &"z".repeat(5_000);
    let ask = |accept: &str| {
        let length = text.len();
        server.ask(&format!("POST /raw HTTP/1.1\r\nHost: a\r\n{accept}Connection: close\r\nContent-Length: {length}\r\n\r\n{text}"))
    };
    assert_eq!(ask("").body().len(), 5_000);
    let packed = ask("Accept-Encoding: br, gzip\r\n");
    assert_eq!((packed.header("content-encoding"), packed.header("etag")), (Some("gzip"), Some("W/\"1\"")));
    assert!(packed.body().len() < 300, "{}", packed.body().len());
}

#[test]
fn rules_decide_who_may_ask() {
    let backend = Backend::start("one");
    let denied = Route { deny: vec!["127.0.0.0/8".into()], ..Route::default() };
    let server = start_with(&options(), &[&backend], denied);
    assert_eq!(server.get("/").status(), 403);
    server.apply(super::setup::config(
        &[&backend],
        Route { allow: vec!["10.0.0.0/8".into()], ..Route::default() },
    ));
    assert_eq!(server.get("/").status(), 403);
    server.apply(super::setup::config(&[&backend], Route { redirect_to_https: true, ..Route::default() }));
    let moved = server.get("/a?b=c");
    assert_eq!((moved.status(), moved.header("location")), (308, Some("https://a.example/a?b=c")));
    let limit = serde_json::from_str(r#"{"requests": 3, "window": "1m"}"#).unwrap();
    server.apply(super::setup::config(&[&backend], Route { rate_limit: Some(limit), ..Route::default() }));
    let statuses: Vec<u16> = (0..5).map(|_| server.get("/").status()).collect();
    assert_eq!(statuses, [200, 200, 200, 429, 429]);
    assert_eq!(server.get("/").header("retry-after"), Some("20"));
    // A configuration that does not change this limit does not reset it.
    let mut config = server.proxy.config();
    config.backends.get_mut("b0").unwrap().weight += 1;
    config.routes.insert("more".into(), Route { path_match: "/x".into(), ..config.routes["all"].clone() });
    server.apply(config);
    assert_eq!(server.get("/").status(), 429);
}
