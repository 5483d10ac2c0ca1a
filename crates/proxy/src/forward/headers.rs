//! Headers that a proxy must remove, and those that it adds.

use base::list_elements;
use http::header::{self, HeaderMap, HeaderName, HeaderValue};
use http::request::Parts;
use http::uri::{InvalidUri, PathAndQuery};
use uuid::{NoContext, Timestamp, Uuid};

use crate::balance::sticky_tag;
use crate::client::ClientPeer;
use crate::config::{HeaderEdits, Route};
use crate::http1::BodyLength;
use crate::path::single_slashes;

const FORWARDED: HeaderName = HeaderName::from_static("forwarded");
const X_FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
const X_FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");
const X_FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");

/// What clients that are no proxies must not say about themselves. Applications often trust these.
const CLAIMS: [HeaderName; 6] = [
    X_FORWARDED_PROTO,
    X_FORWARDED_HOST,
    HeaderName::from_static("x-forwarded-port"),
    HeaderName::from_static("x-forwarded-prefix"),
    HeaderName::from_static("x-forwarded-ssl"),
    HeaderName::from_static("x-real-ip"),
];
const X_REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
pub(super) const TRACEPARENT: HeaderName = HeaderName::from_static("traceparent");
const KEEP_ALIVE: HeaderName = HeaderName::from_static("keep-alive");
const PROXY_CONNECTION: HeaderName = HeaderName::from_static("proxy-connection");
const HTTP2_SETTINGS: HeaderName = HeaderName::from_static("http2-settings");

/// Headers for one connection only (hop-by-hop, RFC 9110, 7.6.1), and those that frame the body,
/// which are written anew.
const OF_THE_CONNECTION: [HeaderName; 10] = [
    header::CONNECTION,
    KEEP_ALIVE,
    PROXY_CONNECTION,
    header::PROXY_AUTHORIZATION,
    header::PROXY_AUTHENTICATE,
    header::TE,
    header::TRANSFER_ENCODING,
    header::UPGRADE,
    header::CONTENT_LENGTH,
    HTTP2_SETTINGS,
];

/// Headers that `Connection` cannot declare to be for one connection: without them, the request
/// would mean something else.
const NEVER_REMOVED: [HeaderName; 6] =
    [header::HOST, header::AUTHORIZATION, header::COOKIE, header::CONTENT_TYPE, X_FORWARDED_FOR, FORWARDED];

/// Removes headers with underscores, as nginx does: CGI, WSGI and PHP read `X_Forwarded_For` as
/// `X-Forwarded-For`, so a client could pretend to be somebody else.
fn remove_underscores(headers: &mut HeaderMap) {
    let names = headers.keys().filter(|name| name.as_str().contains('_'));
    for name in names.cloned().collect::<Vec<_>>() {
        headers.remove(name);
    }
}

/// Removes headers that are only meant for the next hop.
pub(super) fn remove_hop_by_hop(headers: &mut HeaderMap) {
    if !headers.contains_key(header::CONNECTION) {
        return remove_all(headers, &OF_THE_CONNECTION);
    }
    let lines = headers.get_all(header::CONNECTION).into_iter();
    let names = lines.flat_map(|line| list_elements(line.as_bytes())).map(HeaderName::from_bytes);
    let listed: Vec<HeaderName> =
        names.filter_map(Result::ok).filter(|name| !NEVER_REMOVED.contains(name)).collect();
    for name in listed {
        headers.remove(name);
    }
    remove_all(headers, &OF_THE_CONNECTION);
}

fn remove_all(headers: &mut HeaderMap, names: &[HeaderName]) {
    // There are few headers and rarely one of these, so looking at all is quicker than removing
    // each.
    if headers.keys().any(|name| names.contains(name)) {
        for name in names {
            headers.remove(name);
        }
    }
}

/// Prepares the headers of a request for a backend.
pub(super) fn prepare_request(parts: &mut Parts, peer: &ClientPeer, upgrade: bool) {
    let headers = &mut parts.headers;
    let protocol = headers.get(header::UPGRADE).filter(|_| upgrade).cloned();
    remove_hop_by_hop(headers);
    remove_underscores(headers);
    if let Some(protocol) = protocol {
        headers.insert(header::CONNECTION, HeaderValue::from_static("upgrade"));
        headers.insert(header::UPGRADE, protocol);
    }
    let host = headers.get(header::HOST).cloned();
    if peer.trusted {
        // A header that the trusted proxy has not sent would name that proxy as the client.
        let has_none = !headers.contains_key(X_FORWARDED_FOR) && !headers.contains_key(FORWARDED);
        for (name, value) in [(X_FORWARDED_FOR, &peer.forwarded_for), (FORWARDED, &peer.forwarded)] {
            if has_none || headers.contains_key(&name) {
                headers.append(name, value.clone());
            }
        }
    } else {
        headers.insert(X_FORWARDED_FOR, peer.forwarded_for.clone());
        headers.insert(FORWARDED, peer.forwarded.clone());
        remove_all(headers, &CLAIMS);
    }
    if !headers.contains_key(X_FORWARDED_PROTO) {
        let scheme = if peer.tls { "https" } else { "http" };
        headers.insert(X_FORWARDED_PROTO, HeaderValue::from_static(scheme));
    }
    if let Some(host) = host.filter(|_| !headers.contains_key(X_FORWARDED_HOST)) {
        headers.insert(X_FORWARDED_HOST, host);
    }
    headers.append(header::VIA, HeaderValue::from_static("1.1 helios"));
    identify(headers);
}

/// Gives the request an id, and with it a trace, unless it has them.
fn identify(headers: &mut HeaderMap) {
    let (has_id, has_trace) = (headers.contains_key(X_REQUEST_ID), headers.contains_key(TRACEPARENT));
    if has_id && has_trace {
        return;
    }
    // Without a context: that of the library is shared by all threads under a lock.
    let id = Uuid::new_v7(Timestamp::now(NoContext));
    let mut text = [0; 55];
    if !has_id && let Ok(value) = HeaderValue::from_str(id.hyphenated().encode_lower(&mut text)) {
        headers.insert(X_REQUEST_ID, value);
    }
    if !has_trace {
        // Version 00, the id, a span with its last half, not sampled.
        text.copy_from_slice(b"00-00000000000000000000000000000000-0000000000000000-00");
        id.simple().encode_lower(&mut text[3..35]);
        text.copy_within(19..35, 36);
        if let Ok(value) = HeaderValue::from_bytes(&text) {
            headers.insert(TRACEPARENT, value);
        }
    }
}

/// Prepares the headers of a response for a client. The length of a body is sent where it is
/// written; without a body it stays, as in the answer to HEAD.
pub(super) fn prepare_response(headers: &mut HeaderMap, length: BodyLength) {
    let declared = headers.get(header::CONTENT_LENGTH).filter(|_| length == BodyLength::Empty).cloned();
    remove_hop_by_hop(headers);
    if let Some(declared) = declared {
        headers.insert(header::CONTENT_LENGTH, declared);
    }
    headers.append(header::VIA, HeaderValue::from_static("1.1 helios"));
}

/// Prepares the headers of a response 101.
pub(super) fn prepare_upgrade(headers: &mut HeaderMap) {
    let protocol = headers.get(header::UPGRADE).cloned();
    remove_hop_by_hop(headers);
    if let Some(protocol) = protocol {
        headers.insert(header::CONNECTION, HeaderValue::from_static("upgrade"));
        headers.insert(header::UPGRADE, protocol);
    }
}

/// Keeps the client on this backend.
pub(super) fn set_sticky_cookie(headers: &mut HeaderMap, name: &str, backend: &str) {
    let cookie = format!("{name}={}; Path=/; HttpOnly; SameSite=Lax", sticky_tag(backend));
    if let Ok(cookie) = HeaderValue::try_from(cookie) {
        headers.append(header::SET_COOKIE, cookie);
    }
}

/// The changes that a route makes to requests and responses.
#[derive(Debug)]
pub(crate) struct Edits {
    request: Compiled,
    response: Compiled,
    /// The length of the matched prefix, and what replaces it.
    prefix: Option<(usize, String)>,
}

#[derive(Debug)]
struct Compiled {
    set: Vec<(HeaderName, HeaderValue)>,
    remove: Vec<HeaderName>,
}

impl Compiled {
    /// Names and values were validated with the configuration.
    fn new(edits: &HeaderEdits) -> Self {
        let name = |name: &String| HeaderName::from_bytes(name.as_bytes()).ok();
        let set = edits
            .set
            .iter()
            .filter_map(|(key, value)| Some((name(key)?, HeaderValue::from_str(value).ok()?)));
        Self { set: set.collect(), remove: edits.remove.iter().filter_map(name).collect() }
    }

    fn apply(&self, headers: &mut HeaderMap) {
        for name in &self.remove {
            headers.remove(name);
        }
        for (name, value) in &self.set {
            headers.insert(name, value.clone());
        }
    }
}

impl Edits {
    pub(crate) fn new(route: &Route) -> Self {
        let matched = route.path_match.strip_suffix("/*").unwrap_or_default().len();
        Self {
            request: Compiled::new(&route.request_headers),
            response: Compiled::new(&route.response_headers),
            prefix: route.replace_prefix.as_ref().map(|to| (matched, to.trim_end_matches('/').to_owned())),
        }
    }

    /// Edits the headers of a request, and replaces the prefix of its path.
    ///
    /// # Errors
    /// If the target becomes too long. The original target would lead outside of the new prefix.
    pub(super) fn request(&self, parts: &mut Parts) -> Result<(), InvalidUri> {
        self.request.apply(&mut parts.headers);
        let Some((matched, replacement)) = &self.prefix else { return Ok(()) };
        // As it was matched.
        let path = single_slashes(parts.uri.path());
        let rest = path.get(*matched..).unwrap_or_default();
        let slash = if rest.starts_with('/') || !replacement.is_empty() { "" } else { "/" };
        let query = parts.uri.query().map(|query| format!("?{query}")).unwrap_or_default();
        parts.uri = PathAndQuery::try_from(format!("{replacement}{slash}{rest}{query}"))?.into();
        Ok(())
    }

    pub(super) fn response(&self, headers: &mut HeaderMap) {
        self.response.apply(headers);
    }
}

#[cfg(test)]
mod tests {
    use http::Request;

    use super::*;

    #[test]
    fn headers_of_the_connection_go_and_those_of_the_request_stay() {
        let request = Request::get("/")
            .header("host", "a.example")
            .header("connection", "close, x-internal, authorization")
            .header("x-internal", "1")
            .header("authorization", "Bearer x")
            .header("te", "trailers")
            .header("x-forwarded-for", "6.6.6.6")
            .header("x_forwarded_for", "6.6.6.6")
            .header("x-forwarded-proto", "https");
        let mut parts = request.body(()).unwrap().into_parts().0;
        let peer = ClientPeer::new("192.0.2.1:5".parse().unwrap(), false, &[]);
        prepare_request(&mut parts, &peer, false);
        for gone in ["connection", "x-internal", "te", "x_forwarded_for"] {
            assert!(!parts.headers.contains_key(gone), "{gone}");
        }
        assert_eq!(parts.headers["authorization"], "Bearer x");
        assert_eq!(parts.headers["x-forwarded-for"], "192.0.2.1", "nobody trusts this client");
        assert_eq!(parts.headers["x-forwarded-proto"], "http");
        assert_eq!(parts.headers["x-forwarded-host"], "a.example");
        assert_eq!(parts.headers["forwarded"], "for=192.0.2.1;proto=http");
        let (id, trace) = (&parts.headers["x-request-id"], &parts.headers["traceparent"]);
        let id = id.to_str().unwrap().replace('-', "");
        assert_eq!(trace.to_str().unwrap(), format!("00-{id}-{}-00", &id[16..]));
    }

    #[test]
    fn a_trusted_proxy_is_added_only_to_the_header_that_it_uses() {
        let request =
            Request::get("/").header("x-forwarded-for", "1.1.1.1").header("connection", "x-forwarded-for");
        let mut parts = request.body(()).unwrap().into_parts().0;
        let peer = ClientPeer::new("10.0.0.1:5".parse().unwrap(), false, &["10.0.0.0/8".parse().unwrap()]);
        prepare_request(&mut parts, &peer, false);
        assert_eq!(Vec::from_iter(parts.headers.get_all("x-forwarded-for")), ["1.1.1.1", "10.0.0.1"]);
        assert!(!parts.headers.contains_key("forwarded"));
    }

    #[test]
    fn a_prefix_is_replaced() {
        for (matched, to, path, expected) in [
            ("/api/*", "/", "/api/users?x=1", "/users?x=1"),
            ("/api/*", "/", "/api", "/"),
            ("/api/*", "/", "/api?x=1", "/?x=1"),
            ("/api/*", "/v2", "/api/users", "/v2/users"),
            ("/api/*", "/", "//api//users?x=//1", "/users?x=//1"),
            ("/*", "/v2", "/users", "/v2/users"),
        ] {
            let route =
                Route { path_match: matched.into(), replace_prefix: Some(to.into()), ..Route::default() };
            let mut parts = Request::get(path).body(()).unwrap().into_parts().0;
            Edits::new(&route).request(&mut parts).unwrap();
            assert_eq!(parts.uri, expected, "{matched} {to} {path}");
        }
        let route = Route { replace_prefix: Some("/public".into()), ..Route::default() };
        let mut parts = Request::get(format!("/{}", "a".repeat(65_530))).body(()).unwrap().into_parts().0;
        assert!(Edits::new(&route).request(&mut parts).is_err());
    }
}
