//! Responses on connections that no HTTP server serves: while the store is read, while the cluster
//! has no leader, and without a free slot.

use actix_web::http::StatusCode;
use actix_web::http::header::{HeaderMap, HeaderValue};
use serde_json::Value as Json;

use super::cors;
use super::event_source::{EMPTY_STREAM, EVENTS, is_event_source};
use super::problems::error_body;
use base::AllowedOrigins;

/// The parts of a request that decide about its response. Each response closes the connection.
pub(crate) struct RawRequest<'a> {
    method: &'a str,
    pub(super) path: &'a str,
    accept: Option<&'a str>,
    origin: Option<&'a str>,
    /// The CORS headers of the response: none, unless the origin is allowed.
    cors: HeaderMap,
}

impl<'a> RawRequest<'a> {
    /// Parses the first bytes of a connection, as far as they are HTTP.
    pub(crate) fn parse(head: &'a [u8], allowed: &AllowedOrigins) -> Self {
        let mut headers = [httparse::EMPTY_HEADER; 96];
        let mut request = httparse::Request::new(&mut headers);
        let _ = request.parse(head);
        let header = |name| {
            let found = request.headers.iter().find(|header| header.name.eq_ignore_ascii_case(name));
            str::from_utf8(found?.value).ok()
        };
        let (method, origin) = (request.method.unwrap_or_default(), header("origin"));
        let mut cors = HeaderMap::new();
        if let Some(Ok(origin)) = origin.map(HeaderValue::from_str) {
            cors::allow(&mut cors, &origin, (allowed, header("host")), method == "OPTIONS");
        }
        let path = request.path.and_then(|target| target.split('?').next()).unwrap_or_default();
        Self { method, path, accept: header("accept"), origin, cors }
    }

    /// A 503 with an error envelope, or the empty stream for an `EventSource`.
    pub(crate) fn unavailable(&self, code: &str, text: &str) -> String {
        if !is_event_source(self.method, self.path, self.accept) {
            return self.json(StatusCode::SERVICE_UNAVAILABLE, &error_body(code, text));
        }
        // The stream has no data, so a page of any origin may read it.
        let (origin, length) = (self.origin.unwrap_or("*"), EMPTY_STREAM.len());
        format!(
            "HTTP/1.1 200 OK\r\ncontent-type: {EVENTS}\r\ncontent-length: {length}\r\n\
             access-control-allow-origin: {origin}\r\naccess-control-allow-credentials: true\r\n\
             {CLOSE}{EMPTY_STREAM}"
        )
    }

    /// A response that asks to try again in a second. A CORS preflight succeeds, or its page would
    /// see a network error. Other `OPTIONS` requests get `status`: HAProxy checks health with them.
    pub(super) fn json(&self, status: StatusCode, body: &Json) -> String {
        let lines = self
            .cors
            .iter()
            .filter_map(|(name, value)| Some(format!("{name}: {}\r\n", value.to_str().ok()?)));
        let cors = String::from_iter(lines);
        if self.method == "OPTIONS" && !cors.is_empty() {
            return format!("HTTP/1.1 204 No Content\r\n{cors}{CLOSE}");
        }
        let body = body.to_string();
        format!(
            "HTTP/1.1 {status}\r\ncontent-type: application/json\r\ncontent-length: {}\r\nretry-after: 1\r\n\
             {cors}{CLOSE}{}",
            body.len(),
            if self.method == "HEAD" { "" } else { &body }
        )
    }
}

/// The end of the head of each response.
const CLOSE: &str = "cache-control: no-store\r\nconnection: close\r\n\r\n";

#[cfg(test)]
mod tests {
    use super::*;

    const APP: &str = "https://app.example";

    fn answer(head: &str) -> String {
        let allowed = AllowedOrigins::parse([APP]).unwrap();
        RawRequest::parse(head.as_bytes(), &allowed).unavailable("BUSY", "try again")
    }

    fn of_page(method: &str, origin: &str) -> String {
        answer(&format!("{method} /api/v1/kv/a HTTP/1.1\r\nHost: api.example\r\nOrigin: {origin}\r\n\r\n"))
    }

    #[test]
    fn only_pages_of_allowed_origins_can_read_a_refusal() {
        for (method, status) in [("OPTIONS", "204"), ("PUT", "503")] {
            let allowed = of_page(method, APP);
            assert!(allowed.starts_with(&format!("HTTP/1.1 {status} ")), "{allowed}");
            assert!(allowed.contains(&format!("access-control-allow-origin: {APP}\r\n")), "{allowed}");
            assert_eq!(allowed.contains("authorization"), method == "OPTIONS", "{allowed}");
            let foreign = of_page(method, "https://other.example");
            assert!(foreign.starts_with("HTTP/1.1 503 ") && !foreign.contains("access-control"), "{foreign}");
        }
    }

    #[test]
    fn health_checks_and_what_is_not_http_get_a_503() {
        for head in ["OPTIONS / HTTP/1.0\r\n\r\n", "", "GET /a HT", "\0\x16\x03"] {
            let answer = answer(head);
            assert!(answer.starts_with("HTTP/1.1 503 ") && answer.ends_with('}'), "{head:?}: {answer}");
        }
        assert!(of_page("HEAD", APP).ends_with("\r\n\r\n"), "a response to HEAD has no body");
    }
}
