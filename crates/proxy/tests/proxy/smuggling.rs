//! Request smuggling: forms that two parsers could read differently. Each is sent raw, and both
//! sides are checked: what the client gets, and what the backend saw.

use std::io::Write;

use super::backend::Backend;
use super::setup::{Answer, Server, start};

/// A second request that must never reach the backend.
const HIDDEN: &str = "GET /hidden HTTP/1.1\r\nHost: a\r\n\r\n";

/// Heads (the empty line is added) and bodies that are refused.
const REFUSED: &[(&str, &str)] = &[
    // Both lengths, in all orders and disguises.
    ("Content-Length: 4\r\nTransfer-Encoding: chunked", "0\r\n\r\n"),
    ("Transfer-Encoding: chunked\r\nContent-Length: 4", "0\r\n\r\n"),
    ("Content-Length: 0\r\nTransfer-Encoding: chunked", "0\r\n\r\n"),
    ("content-length: 4\r\nTRANSFER-ENCODING: chunked", "0\r\n\r\n"),
    ("Content-Length: 4\r\nTransfer-Encoding: identity", "wiki"),
    // More than one length.
    ("Content-Length: 4\r\nContent-Length: 5", "wiki5"),
    ("Content-Length: 4\r\nContent-Length: 4", "wiki"),
    ("Content-Length: 4, 4", "wiki"),
    ("Content-Length: 4,5", "wiki5"),
    // Numbers that some parsers accept.
    ("Content-Length: +4", "wiki"),
    ("Content-Length: -1", "wiki"),
    ("Content-Length: 0x4", "wiki"),
    ("Content-Length: 4 0", "wiki"),
    ("Content-Length: 4.0", "wiki"),
    ("Content-Length: 4e0", "wiki"),
    ("Content-Length: ", "wiki"),
    ("Content-Length: four", "wiki"),
    ("Content-Length: 18446744073709551620", "wiki"),
    ("Content-Length: 99999999999999999999999999", "wiki"),
    ("Content-Length: \u{664}", "wiki"),
    // Odd Transfer-Encoding.
    ("Transfer-Encoding: xchunked", "0\r\n\r\n"),
    ("Transfer-Encoding: chunked, identity", "0\r\n\r\n"),
    ("Transfer-Encoding: identity, chunked", "0\r\n\r\n"),
    ("Transfer-Encoding: gzip, chunked", "0\r\n\r\n"),
    ("Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked", "0\r\n\r\n"),
    ("Transfer-Encoding: chunked\r\nTransfer-Encoding: identity", "0\r\n\r\n"),
    ("Transfer-Encoding: \"chunked\"", "0\r\n\r\n"),
    ("Transfer-Encoding: chunked;q=1", "0\r\n\r\n"),
    ("Transfer-Encoding: \u{b}chunked", "0\r\n\r\n"),
    ("Transfer-Encoding:", "0\r\n\r\n"),
    // Spaces, folds, control characters.
    ("Transfer-Encoding : chunked", "0\r\n\r\n"),
    ("Content-Length : 4", "wiki"),
    (" Content-Length: 4", "wiki"),
    ("\tTransfer-Encoding: chunked", "0\r\n\r\n"),
    ("X: y\r\n Transfer-Encoding: chunked", "0\r\n\r\n"),
    ("X: y\r\n\tfolded", ""),
    ("Content-\u{0}Length: 4", "wiki"),
    ("X: a\u{0}b", ""),
    ("X: a\u{7f}b", ""),
    ("X: a\rContent-Length: 4", "wiki"),
    ("X\rY: z", ""),
    ("X: y\nTransfer-Encoding: chunked", "0\r\n\r\n"),
    ("X: y\n", ""),
    ("X: y\r\r\nContent-Length: 4", "wiki"),
    ("No colon at all", ""),
    (": no name", ""),
    ("Transfer Encoding: chunked", "0\r\n\r\n"),
    ("Content_Length\u{a0}: 4", "wiki"),
    // Chunks.
    ("Transfer-Encoding: chunked", "4\nwiki\n0\n\n"),
    ("Transfer-Encoding: chunked", "0x4\r\nwiki\r\n0\r\n\r\n"),
    ("Transfer-Encoding: chunked", "+4\r\nwiki\r\n0\r\n\r\n"),
    ("Transfer-Encoding: chunked", "-4\r\nwiki\r\n0\r\n\r\n"),
    ("Transfer-Encoding: chunked", " 4\r\nwiki\r\n0\r\n\r\n"),
    ("Transfer-Encoding: chunked", "4 \r\nwiki\r\n0\r\n\r\n"),
    ("Transfer-Encoding: chunked", "4\r\nwikis\r\n0\r\n\r\n"),
    ("Transfer-Encoding: chunked", "4\r\nwiki0\r\n\r\n"),
    ("Transfer-Encoding: chunked", "4;x\ny\r\nwiki\r\n0\r\n\r\n"),
    ("Transfer-Encoding: chunked", "10000000000000004\r\nwiki\r\n0\r\n\r\n"),
    ("Transfer-Encoding: chunked", "\r\n4\r\nwiki\r\n0\r\n\r\n"),
    ("Transfer-Encoding: chunked", "0\r\nX : y\r\n\r\n"),
    // Hosts.
    ("Host: b", ""),
    ("Host: a", ""),
    // Upgrades.
    ("Connection: upgrade\r\nUpgrade: websocket\r\nContent-Length: 4", "wiki"),
    ("Connection: upgrade\r\nUpgrade: websocket\r\nTransfer-Encoding: chunked", "0\r\n\r\n"),
    ("Connection: upgrade\r\nUpgrade: websocket", "GET /hidden HTTP/1.1\r\nHost: a\r\n\r\n"),
];

/// Request lines, with the rest of the head, that are refused.
const LINES: &[&str] = &[
    "POST / HTTP/1.0\r\nTransfer-Encoding: chunked",
    "GET / HTTP/1.1",
    "GET http://b/ HTTP/1.1\r\nHost: a",
    "GET http://a@b/ HTTP/1.1\r\nHost: b",
    "GET ftp://a/ HTTP/1.1\r\nHost: a",
    "GET / HTTP/1.1\r\nHost: a b",
    "GET / HTTP/1.1\r\nHost: a/b",
    "GET / HTTP/1.1\r\nHost: x@a",
    "GET / HTTP/1.1\r\nHost: a:",
    "GET / HTTP/1.1\r\nHost: a:99999",
    "GET / HTTP/1.1\r\nHost: a:b",
    "GET /public/..%2fadmin HTTP/1.1\r\nHost: a",
    "GET /a b HTTP/1.1\r\nHost: a",
    "GET  / HTTP/1.1\r\nHost: a",
    "GET\t/ HTTP/1.1\r\nHost: a",
    "GET / HTTP/1.1 \r\nHost: a",
    "GET / HTTP/1.2\r\nHost: a",
    "GET / HTTP/2.0\r\nHost: a",
    "GET / http/1.1\r\nHost: a",
    "GET /\r\nHost: a",
    " GET / HTTP/1.1\r\nHost: a",
    "GE(T / HTTP/1.1\r\nHost: a",
    "GET a HTTP/1.1\r\nHost: a",
    "GET /../a HTTP/1.1\r\nHost: a",
    "GET /b/%2e%2e/a HTTP/1.1\r\nHost: a",
    "GET /#a HTTP/1.1\r\nHost: a",
    "GET /\\a HTTP/1.1\r\nHost: a",
    "GET * HTTP/1.1\r\nHost: a",
    "CONNECT a:443 HTTP/1.1\r\nHost: a:443",
];

fn refused(server: &Server, backend: &Backend, request: &str) {
    let mut stream = server.connect();
    // The proxy may have answered and closed before everything is written.
    let _ = stream.write_all(format!("{request}{HIDDEN}").as_bytes());
    let _ = stream.shutdown(std::net::Shutdown::Write);
    let answer = Answer::read(&mut stream);
    assert!((400..=505).contains(&answer.status()), "{request:?}: {answer:?}");
    assert_eq!(answer.text.matches("HTTP/1.1 ").count(), 1, "the connection ends: {request:?}: {answer:?}");
    assert_eq!(answer.header("connection"), Some("close"), "{request:?}");
    assert_eq!(backend.seen(), [""; 0], "{request:?}");
}

#[test]
fn ambiguous_requests_are_refused_and_never_forwarded() {
    let backend = Backend::start("one");
    let server = start(&[&backend]);
    for (headers, body) in REFUSED {
        refused(&server, &backend, &format!("POST / HTTP/1.1\r\nHost: a\r\n{headers}\r\n\r\n{body}"));
    }
    for head in LINES {
        refused(&server, &backend, &format!("{head}\r\n\r\n"));
    }
    assert_eq!(server.get("/").body(), "one", "everybody else is served");
}

#[test]
fn what_is_forwarded_is_written_anew() {
    let backend = Backend::start("one");
    let server = start(&[&backend]);
    let odd = "POST /echo HTTP/1.1\r\nhOsT:a\r\ntRaNsFeR-eNcOdInG:\t CHUNKED \r\nX-List: a ,b\t\r\n\
               Connection: x-secret\r\nX-Secret: 1\r\nUpgrade: h2c\r\n\r\n00004;ext=\"1\"\r\nwiki\r\n000\r\nDigest: x\r\nHost: b\r\n\r\n";
    let answer = server.ask(&format!("{odd}GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"));
    assert_eq!(answer.text.matches("HTTP/1.1 200").count(), 2, "{answer:?}");
    let seen = backend.seen();
    assert_eq!(seen.len(), 2);
    assert!(
        seen[0].contains("transfer-encoding: chunked\r\n") && seen[0].contains("x-list: a ,b\r\n"),
        "{seen:?}"
    );
    assert!(
        seen[0].ends_with("\r\n\r\nwikidigest: x\r\n"),
        "trailers are kept, but not those that route: {seen:?}"
    );
    for gone in ["secret", "h2c", "ext="] {
        assert!(!seen[0].contains(gone), "{gone}: {seen:?}");
    }
}
