//! A route: which requests it matches, where they go, and what is changed on the way.

use std::collections::BTreeMap;

use http::{HeaderName, HeaderValue, Method};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use base::{ByteSize, Cidr, DurationOption};

/// Which requests go to which backends. Of the routes that match a request, the one with the
/// highest priority is taken; then the one with the most specific host, path and headers.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Route {
    /// The host: exact, `*.example.com` for all names below it, or "" for any.
    pub host_match: String,
    /// The path: exact, `/api/*` for /api and everything below it, or "" for any.
    pub path_match: String,
    /// Methods such as "GET"; an empty list allows any.
    pub methods: Vec<String>,
    /// Headers that the request must have, with their values.
    pub headers: BTreeMap<String, String>,
    /// Routes with a higher priority are tried first.
    pub priority: i32,
    /// The ids of the backends.
    pub backend_pool: Vec<String>,
    /// How a backend is chosen.
    pub algorithm: BalancingAlgorithm,
    /// What "consistent-hash" goes by: "address", "path", "header:NAME" or "cookie:NAME".
    pub hash_by: String,
    /// Session affinity: the name of a cookie that keeps a client on its backend; "" is none.
    pub sticky_cookie: String,
    /// What replaces the matched prefix of the path, such as "/" or "/v2"; without it, the path
    /// stays.
    pub replace_prefix: Option<String>,
    /// Changes to the headers of requests.
    pub request_headers: HeaderEdits,
    /// Changes to the headers of responses.
    pub response_headers: HeaderEdits,
    /// Whether requests without TLS are redirected to https.
    pub redirect_to_https: bool,
    /// Whether text responses are compressed with gzip if the backend has not done it.
    pub compress: bool,
    /// How long a backend may take until its response begins; without it, `proxy.response_timeout`.
    pub response_timeout: Option<DurationOption>,
    /// How long a request may take in all; 0s is no limit.
    pub timeout: DurationOption,
    /// The largest request body; without it, `proxy.body_bytes_max`.
    pub body_bytes_max: Option<ByteSize>,
    /// Rate limit for each client.
    pub rate_limit: Option<RouteLimit>,
    /// Address blocks that are allowed; an empty list allows all.
    pub allow: Vec<String>,
    /// Address blocks that are denied, also if they are allowed.
    pub deny: Vec<String>,
}

/// Headers to set and to remove.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct HeaderEdits {
    /// Headers and their values. They replace those with the same name.
    pub set: BTreeMap<String, String>,
    /// Headers that are removed.
    pub remove: Vec<String>,
}

/// A rate limit for each client (token bucket).
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RouteLimit {
    /// Requests in each window. As many may come at once.
    pub requests: u64,
    /// The window.
    #[serde(default = "second")]
    pub window: DurationOption,
    /// What identifies a client: "address" or "header:NAME".
    #[serde(default = "address")]
    pub by: String,
}

/// How a backend is chosen for a request (load balancing).
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Algorithm")]
pub enum BalancingAlgorithm {
    /// One after the other.
    #[default]
    RoundRobin,
    /// One after the other, each as often as its weight says, evenly spread.
    Weighted,
    /// The one with the fewest running requests for its weight.
    LeastConn,
    /// Of two random ones, the one with fewer running requests.
    PowerOfTwo,
    /// Of two random ones, the one with the lower expected latency.
    PeakEwma,
    /// Always the same one for the same client or path, unless it has far more than its share.
    ConsistentHash,
}

/// What a request is hashed by.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum HashKey {
    Address,
    Path,
    Header(HeaderName),
    Cookie(String),
}

/// A parsed `path_match`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum PathPattern {
    Exact(String),
    /// Without the final slash; empty for all paths.
    Prefix(String),
}

const fn second() -> DurationOption {
    DurationOption::secs(1)
}

fn address() -> String {
    "address".into()
}

impl Default for Route {
    fn default() -> Self {
        Self {
            host_match: String::new(),
            path_match: String::new(),
            methods: Vec::new(),
            headers: BTreeMap::new(),
            priority: 0,
            backend_pool: Vec::new(),
            algorithm: BalancingAlgorithm::default(),
            hash_by: address(),
            sticky_cookie: String::new(),
            replace_prefix: None,
            request_headers: HeaderEdits::default(),
            response_headers: HeaderEdits::default(),
            redirect_to_https: false,
            compress: false,
            response_timeout: None,
            timeout: DurationOption::secs(0),
            body_bytes_max: None,
            rate_limit: None,
            allow: Vec::new(),
            deny: Vec::new(),
        }
    }
}

impl PathPattern {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let printable = text.bytes().all(|byte| (b'!'..=b'~').contains(&byte) && !b"?#".contains(&byte));
        match text.strip_suffix("/*") {
            _ if text.is_empty() => Some(Self::Prefix(String::new())),
            _ if !text.starts_with('/') || !printable => None,
            Some(prefix) if !prefix.contains('*') => Some(Self::Prefix(prefix.to_owned())),
            None if !text.contains('*') => Some(Self::Exact(text.to_owned())),
            _ => None,
        }
    }

    pub(crate) fn matches(&self, path: &str) -> bool {
        match self {
            Self::Exact(exact) => path == exact,
            Self::Prefix(prefix) => path
                .strip_prefix(prefix.as_str())
                .is_some_and(|rest| rest.is_empty() || rest.starts_with('/')),
        }
    }
}

impl HashKey {
    /// Parses "address", "path", "header:NAME" or "cookie:NAME".
    pub(crate) fn parse(text: &str) -> Option<Self> {
        match text.split_once(':') {
            None if text == "address" => Some(Self::Address),
            None if text == "path" => Some(Self::Path),
            Some(("header", name)) => HeaderName::from_bytes(name.as_bytes()).ok().map(Self::Header),
            Some(("cookie", name)) if is_token(name) => Some(Self::Cookie(name.to_owned())),
            _ => None,
        }
    }
}

/// Whether it can be the name of a cookie or a method.
fn is_token(text: &str) -> bool {
    HeaderName::from_bytes(text.as_bytes()).is_ok()
}

impl HeaderEdits {
    fn problem(&self) -> Option<String> {
        let fixed = ["connection", "content-length", "transfer-encoding", "upgrade"];
        let names = self.set.keys().chain(&self.remove);
        let fixed = names.into_iter().find(|name| fixed.iter().any(|it| name.eq_ignore_ascii_case(it)));
        let removed = self.remove.iter().map(|name| (name, ""));
        headers_problem(self.set.iter().map(|(name, value)| (name, &**value)).chain(removed))
            .or_else(|| fixed.map(|name| format!("\"{name}\" is set by the proxy itself")))
    }
}

/// What is wrong with the first invalid name or value.
fn headers_problem<'a>(mut headers: impl Iterator<Item = (&'a String, &'a str)>) -> Option<String> {
    headers.find_map(|(name, value)| match HeaderValue::from_str(value) {
        _ if !is_token(name) => Some(format!("\"{name}\" is not the name of a header")),
        parsed => parsed.err().map(|_| format!("the value of \"{name}\" has invalid characters")),
    })
}

impl Route {
    pub(super) fn problems(&self) -> Vec<(&'static str, String)> {
        let mut problems = Vec::new();
        let mut add = |field, problem: Option<String>| problems.extend(problem.map(|text| (field, text)));
        let host = self.host_match.strip_prefix("*.").unwrap_or(&self.host_match);
        let named = host.bytes().all(|it| it.is_ascii_alphanumeric() || b".-_[]:".contains(&it));
        let port = host.contains(':') && !host.ends_with(']');
        add(
            "host_match",
            (!named || port).then(|| {
                format!(
                    "\"{}\" is not a host such as example.com or *.example.com, without a port",
                    self.host_match
                )
            }),
        );
        add(
            "path_match",
            PathPattern::parse(&self.path_match).is_none().then(|| {
                format!("\"{}\" is not a path such as /about, or a prefix such as /api/*", self.path_match)
            }),
        );
        let method = self.methods.iter().find(|method| {
            Method::from_bytes(method.as_bytes()).is_err() || method.bytes().any(|it| it.is_ascii_lowercase())
        });
        add("methods", method.map(|method| format!("\"{method}\" is not a method such as GET")));
        add("headers", headers_problem(self.headers.iter().map(|(name, value)| (name, &**value))));
        add("backend_pool", self.backend_pool.is_empty().then(|| "must name at least one backend".into()));
        add(
            "hash_by",
            HashKey::parse(&self.hash_by).is_none().then(|| {
                format!(
                    "\"{}\" is not \"address\", \"path\", \"header:NAME\" or \"cookie:NAME\"",
                    self.hash_by
                )
            }),
        );
        let cookie = !self.sticky_cookie.is_empty() && !is_token(&self.sticky_cookie);
        add("sticky_cookie", cookie.then(|| "is not the name of a cookie".into()));
        let prefix = self.replace_prefix.as_deref();
        let wrong = prefix.filter(|to| !matches!(PathPattern::parse(to), Some(PathPattern::Exact(_))));
        add("replace_prefix", wrong.map(|to| format!("\"{to}\" is not a path such as / or /v2")));
        let exact =
            prefix.is_some() && matches!(PathPattern::parse(&self.path_match), Some(PathPattern::Exact(_)));
        add("replace_prefix", exact.then(|| "needs a path_match that ends with /*".into()));
        add("request_headers", self.request_headers.problem());
        add("response_headers", self.response_headers.problem());
        if let Some(limit) = &self.rate_limit {
            let by = matches!(HashKey::parse(&limit.by), Some(HashKey::Address | HashKey::Header(_)));
            add("rate_limit.by", (!by).then(|| "must be \"address\" or \"header:NAME\"".into()));
            let empty = limit.requests == 0 || limit.window.is_zero();
            add("rate_limit", empty.then(|| "requests and window must be more than 0".into()));
        }
        for (field, blocks) in [("allow", &self.allow), ("deny", &self.deny)] {
            add(field, blocks.iter().find_map(|block| block.parse::<Cidr>().err()));
        }
        problems
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefixes_end_at_a_segment() {
        for (pattern, path, matches) in [
            ("/api/*", "/api", true),
            ("/api/*", "/api/users", true),
            ("/api/*", "/apis", false),
            ("/*", "/", true),
            ("", "/anything", true),
            ("/about", "/about", true),
            ("/about", "/about/", false),
        ] {
            assert_eq!(PathPattern::parse(pattern).unwrap().matches(path), matches, "{pattern} {path}");
        }
        for wrong in ["api", "/a*", "/*/b", "/a b", "*"] {
            assert_eq!(PathPattern::parse(wrong), None, "{wrong}");
        }
    }
}
