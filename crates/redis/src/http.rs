//! Detects HTTP on the port of the store.
//!
//! A web page can make a browser send HTTP to any port of its machine. The lines of such a request,
//! including its body, would be read as inline commands. So a connection that speaks HTTP is closed
//! before more is read, as in Redis.

use std::net::SocketAddr;
use std::sync::atomic::Ordering;

use super::port::PortState;
use super::request::Args;

/// HTTP methods that are no commands here, or not with these arguments.
const METHODS: [&[u8]; 8] = [b"get", b"head", b"put", b"delete", b"options", b"patch", b"trace", b"connect"];

/// Whether this is the first line of an HTTP request, or its `Host` header. `POST` and `Host:` are
/// never commands; other methods are recognized by the HTTP version that follows.
pub(super) fn is_http(args: Args<'_>) -> bool {
    let name = args.get(0);
    match name.len() {
        4 if name.eq_ignore_ascii_case(b"post") => true,
        5.. if name[..5].eq_ignore_ascii_case(b"host:") => true,
        3..=7 if args.len() == 3 && args.get(2).starts_with(b"HTTP/") => {
            METHODS.iter().any(|method| name.eq_ignore_ascii_case(method))
        }
        _ => false,
    }
}

/// Whether a line on a connection with JSON lines is HTTP.
pub(super) fn is_http_line(line: &[u8]) -> bool {
    let mut words = line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
    let name = words.next().unwrap_or_default();
    let rest = words.next_back().unwrap_or_default();
    name.eq_ignore_ascii_case(b"post")
        || name.len() >= 5 && name[..5].eq_ignore_ascii_case(b"host:")
        || rest.starts_with(b"HTTP/") && METHODS.iter().any(|method| name.eq_ignore_ascii_case(method))
}

/// Counts an HTTP connection, and logs the first one only, because such clients try again.
pub(super) fn report(port: &PortState, address: SocketAddr, args: Args<'_>) {
    port.store.atlas_metrics().connections_refused.with_label_values(&["http"]).inc();
    if !port.http_logged.swap(true, Ordering::Relaxed) {
        let line = String::from_utf8_lossy(args.get(0)).into_owned();
        tracing::warn!(
            %address,
            line,
            "HTTP request on the port of the store, perhaps from a web page: connection closed; further ones are only counted"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn http(words: &[&str]) -> bool {
        let (mut bytes, mut ranges) = (Vec::new(), Vec::new());
        for word in words {
            let start = bytes.len();
            bytes.extend_from_slice(word.as_bytes());
            ranges.push(start..bytes.len());
        }
        is_http(Args::new(&bytes, &ranges))
    }

    #[test]
    fn http_is_distinguished_from_commands() {
        for line in [
            &["POST", "/", "HTTP/1.1"][..],
            &["post"],
            &["Host:", "127.0.0.1:6379"],
            &["host:127.0.0.1"],
            &["GET", "/x", "HTTP/1.1"],
            &["OPTIONS", "*", "HTTP/1.0"],
        ] {
            assert!(http(line), "{line:?}");
        }
        for line in
            [&["GET", "a"][..], &["SET", "a", "HTTP/1.1"], &["DEL", "a", "b"], &["GET", "a", "b"], &[""]]
        {
            assert!(!http(line), "{line:?}");
        }
        assert!(
            is_http_line(b"GET /a HTTP/1.1\r")
                && is_http_line(b"Host: a")
                && is_http_line(b"POST / HTTP/1.1")
        );
        assert!(!is_http_line(b"{\"cmd\":\"GET\"}") && !is_http_line(b""));
    }
}
