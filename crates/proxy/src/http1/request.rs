//! The head of a request: read from a client, written to a backend.

use std::mem::MaybeUninit;

use bytes::{BufMut, Bytes, BytesMut};
use http::request::Parts;
use http::uri::{Authority, PathAndQuery, Scheme};
use http::{HeaderMap, Method, Request, Uri, Version, header};

use super::decoder::HeaderLines;
use super::framing::write_header;
use super::head::{HeadScanner, body_length, headers, lists, syntax};
use super::{BadMessage, BodyLength};

/// A request without its body.
#[derive(Debug)]
pub(crate) struct RequestHead {
    /// Its target is only a path and a query, or `*`.
    pub(crate) parts: Parts,
    pub(crate) length: BodyLength,
    /// Whether another request may follow on the connection.
    pub(crate) keep_alive: bool,
    /// Whether it asks for another protocol, such as a WebSocket.
    pub(crate) upgrade: bool,
}

/// Takes the head of a request out of the input, once it is complete.
///
/// # Errors
/// If it is malformed, ambiguous or longer than `max` bytes.
pub(crate) fn read_request(
    input: &mut BytesMut,
    scanner: &mut HeadScanner,
    max: usize,
) -> Result<Option<RequestHead>, BadMessage> {
    let Some(length) = scanner.scan(input, max)? else { return Ok(None) };
    *scanner = HeadScanner::default();
    let head = input.split_to(length).freeze();
    let mut lines: HeaderLines<'_> = [const { MaybeUninit::uninit() }; _];
    let mut parsed = httparse::Request::new(&mut []);
    let complete = parsed.parse_with_uninit_headers(&head, &mut lines).map_err(syntax)?;
    let (Some(method), Some(target), Some(version), true) =
        (parsed.method, parsed.path, parsed.version, complete.is_complete())
    else {
        return Err(BadMessage::new("the request line is invalid"));
    };
    let headers = headers(&head, parsed.headers)?;
    let mut parts = Request::new(()).into_parts().0;
    parts.method =
        Method::from_bytes(method.as_bytes()).map_err(|_| BadMessage::new("the method is invalid"))?;
    parts.version = if version == 0 { Version::HTTP_10 } else { Version::HTTP_11 };
    let host = read_host(&headers, version)?;
    parts.uri = target_of(&parts.method, head.slice_ref(target.as_bytes()), host.as_ref())?;
    let length = body_length(&headers, version)?.unwrap_or(BodyLength::Empty);
    // HTTP/2 without TLS would be a tunnel past all routes (h2c smuggling).
    let protocol = headers.contains_key(header::UPGRADE) && !lists(&headers, header::UPGRADE, "h2c");
    let upgrade = version == 1 && protocol && lists(&headers, header::CONNECTION, "upgrade");
    if upgrade && length != BodyLength::Empty {
        return Err(BadMessage::new("a request for an upgrade has a body"));
    }
    if upgrade && !input.is_empty() {
        return Err(BadMessage::new("data follows a request for an upgrade before its answer"));
    }
    let keep_alive = match version {
        0 => lists(&headers, header::CONNECTION, "keep-alive"),
        _ => !lists(&headers, header::CONNECTION, "close"),
    };
    parts.headers = headers;
    Ok(Some(RequestHead { parts, length, keep_alive, upgrade }))
}

/// The host that a request names. From HTTP/1.1 on there must be exactly one.
///
/// # Errors
/// If it is missing, repeated, or more than a name and a port.
pub(crate) fn read_host(headers: &HeaderMap, version: u8) -> Result<Option<Authority>, BadMessage> {
    let mut hosts = headers.get_all(header::HOST).iter();
    let (first, second) = (hosts.next(), hosts.next());
    match (first, second) {
        (None, _) if version == 0 => Ok(None),
        (None, _) => Err(BadMessage::new("there is no Host")),
        (_, Some(_)) => Err(BadMessage::new("there are two Host")),
        (Some(host), None) if host.is_empty() => Ok(None),
        (Some(host), None) => match Authority::try_from(host.as_bytes()) {
            Ok(host) if is_plain(&host) => Ok(Some(host)),
            _ => Err(BadMessage::new("Host is invalid")),
        },
    }
}

/// Whether it is a name with or without a port, and nothing else: no user, no empty port.
fn is_plain(host: &Authority) -> bool {
    let port = host.as_str().len() > host.host().len();
    !host.as_str().contains('@') && port == host.port_u16().is_some()
}

/// The path and query of a request target.
fn target_of(method: &Method, target: Bytes, host: Option<&Authority>) -> Result<Uri, BadMessage> {
    const WRONG: BadMessage = BadMessage::new("the request target is invalid");
    if method == Method::CONNECT {
        return Err(BadMessage::with_status(405, "CONNECT is not supported"));
    }
    let fits = |byte: &u8| (b'!'..=b'~').contains(byte) && !matches!(byte, b'#' | b'\\');
    if !target.iter().all(fits) || (target == "*" && method != Method::OPTIONS) {
        return Err(WRONG);
    }
    let uri = Uri::from_maybe_shared(target).map_err(|_| WRONG)?;
    if let Some(authority) = uri.authority() {
        if uri.scheme() != Some(&Scheme::HTTP) && uri.scheme() != Some(&Scheme::HTTPS) {
            return Err(WRONG);
        }
        let same = host.is_none_or(|host| host.as_str().eq_ignore_ascii_case(authority.as_str()));
        if !same || !is_plain(authority) {
            return Err(BadMessage::new("the request target names another host than Host"));
        }
    }
    check_path(uri)
}

/// Reduces a target to its path and query, in the one form that means the same to everybody:
/// percent-encoding only where it is needed.
///
/// # Errors
/// If the path has `.` or `..` segments. Clients resolve them before they send; what is left of
/// them would lead a backend past the route that was matched.
pub(crate) fn check_path(uri: Uri) -> Result<Uri, BadMessage> {
    const WRONG: BadMessage = BadMessage::new("the path is invalid");
    let path = uri.path();
    if path == "*" {
        return Ok(uri);
    }
    let decoded = if path.contains('%') { Some(decode_unreserved(path).ok_or(WRONG)?) } else { None };
    let plain = decoded.as_deref().unwrap_or(path);
    if !plain.starts_with('/') && !plain.is_empty() {
        return Err(WRONG);
    }
    if plain.contains('\\') {
        return Err(WRONG);
    }
    if plain.contains('.') {
        // Some servers read an encoded slash or semicolon as the plain one.
        let slashes = plain.to_ascii_lowercase().replace("%2f", "/").replace("%5c", "/").replace("%3b", ";");
        if slashes.split('/').any(|segment| matches!(segment.split(';').next(), Some("." | ".."))) {
            return Err(BadMessage::new("the path has . or .. segments"));
        }
    }
    match decoded.filter(|decoded| decoded != path) {
        Some(decoded) => {
            let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
            PathAndQuery::try_from(format!("{decoded}{query}")).map(Uri::from).map_err(|_| WRONG)
        }
        None => Ok(uri.into_parts().path_and_query.map_or_else(|| Uri::from_static("/"), Uri::from)),
    }
}

/// Decodes letters, digits and `-._~`, which mean the same in both forms (RFC 3986, 6.2.2.2).
/// `None` for an incomplete code or a NUL.
fn decode_unreserved(path: &str) -> Option<String> {
    let mut text = String::with_capacity(path.len());
    let mut rest = path;
    while let Some((before, after)) = rest.split_once('%') {
        let code = after.get(..2).filter(|code| code.bytes().all(|digit| digit.is_ascii_hexdigit()))?;
        let byte = u8::from_str_radix(code, 16).ok().filter(|byte| *byte != 0)?;
        text.push_str(before);
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            text.push(char::from(byte));
        } else {
            text.push('%');
            text.push_str(code);
        }
        rest = &after[2..];
    }
    text.push_str(rest);
    Some(text)
}

/// Writes the head of a request to a backend. Headers that frame the body are added here.
///
/// `address` is the host for clients that have not named one.
pub(crate) fn write_request(text: &mut BytesMut, parts: &Parts, length: BodyLength, address: &str) {
    text.reserve(1_024);
    text.put_slice(parts.method.as_str().as_bytes());
    text.put_u8(b' ');
    text.put_slice(parts.uri.path().as_bytes());
    if let Some(query) = parts.uri.query() {
        text.put_u8(b'?');
        text.put_slice(query.as_bytes());
    }
    text.put_slice(b" HTTP/1.1\r\n");
    if !parts.headers.contains_key(header::HOST) {
        write_header(text, b"host", address.as_bytes());
    }
    for (name, value) in &parts.headers {
        write_header(text, name.as_str().as_bytes(), value.as_bytes());
    }
    write_length(text, length, matches!(parts.method, Method::POST | Method::PUT | Method::PATCH));
    text.put_slice(b"\r\n");
}

/// Writes the header that frames a body.
pub(super) fn write_length(text: &mut BytesMut, length: BodyLength, even_if_empty: bool) {
    match length {
        BodyLength::Known(length) => {
            let mut digits = [0; 20];
            write_header(text, b"content-length", decimal(length, &mut digits));
        }
        BodyLength::Empty if even_if_empty => text.put_slice(b"content-length: 0\r\n"),
        BodyLength::Chunked => text.put_slice(b"transfer-encoding: chunked\r\n"),
        BodyLength::Empty | BodyLength::UntilClose => {}
    }
}

fn decimal(mut number: u64, digits: &mut [u8; 20]) -> &[u8] {
    let mut first = digits.len();
    loop {
        first -= 1;
        digits[first] = b'0' + (number % 10) as u8;
        number /= 10;
        if number == 0 {
            return &digits[first..];
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<RequestHead, BadMessage> {
        let mut input = BytesMut::from(text);
        read_request(&mut input, &mut HeadScanner::default(), 8_192).map(|head| head.expect("it is complete"))
    }

    #[test]
    fn targets_are_reduced_to_one_form() {
        for (target, expected) in [
            ("/a/b?c=%2e", "/a/b?c=%2e"),
            ("/%61dmin/%2F%7e", "/admin/%2F~"),
            ("http://a.example/x?y", "/x?y"),
            ("http://a.example", "/"),
        ] {
            let head = read(&format!("GET {target} HTTP/1.1\r\nHost: a.example\r\n\r\n")).unwrap();
            assert_eq!(head.parts.uri, expected, "{target}");
        }
        for wrong in [
            "/a/../b",
            "/%2e%2E/b",
            "/a/.",
            "/a/..;x/b",
            "/a/..%3Bx/b",
            "/a/..%2fb",
            "/a%5C../b",
            "/%",
            "/%0",
            "/%00",
            "a",
            "/a#b",
            "/a\\b",
            "*",
        ] {
            assert!(read(&format!("GET {wrong} HTTP/1.1\r\nHost: a.example\r\n\r\n")).is_err(), "{wrong}");
        }
    }
}
