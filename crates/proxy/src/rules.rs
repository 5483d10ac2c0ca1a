//! Which requests a route accepts: address lists, rate limits, https only.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

use http::HeaderValue;
use http::request::Parts;
use parking_lot::Mutex;

use base::{BoundedTable, Cidr, TokenBucket, network};

use crate::balance::hash;
use crate::client::ClientPeer;
use crate::config::{HashKey, Route};
use crate::forward::ProxyRefusal;

#[derive(Debug)]
pub(crate) struct RouteRules {
    allow: Vec<Cidr>,
    deny: Vec<Cidr>,
    https_only: bool,
    limit: Option<Arc<Limit>>,
}

/// A rate limit with a token bucket for each client.
#[derive(Debug)]
struct Limit {
    requests: u64,
    window_ms: u64,
    by: HashKey,
    buckets: Mutex<BoundedTable<u64, TokenBucket>>,
    started: Instant,
}

/// Clients that are counted separately; more share buckets.
const CLIENTS_MAX: usize = 100_000;

impl RouteRules {
    /// The rules of a valid route.
    pub(crate) fn new(route: &Route) -> Self {
        let blocks = |texts: &[String]| texts.iter().filter_map(|block| block.parse().ok()).collect();
        let limit = route.rate_limit.as_ref().map(|limit| Limit {
            requests: limit.requests,
            window_ms: limit.window.as_ms(),
            by: HashKey::parse(&limit.by).unwrap_or(HashKey::Address),
            buckets: Mutex::new(BoundedTable::new(CLIENTS_MAX)),
            started: Instant::now(),
        });
        Self {
            allow: blocks(&route.allow),
            deny: blocks(&route.deny),
            https_only: route.redirect_to_https,
            limit: limit.map(Arc::new),
        }
    }

    /// Continues the buckets of earlier rules that have the same rate limit.
    pub(crate) fn inherit_limit(&mut self, from: &Self) {
        self.limit.clone_from(&from.limit);
    }

    /// # Errors
    /// With the response to a request that is not accepted.
    pub(crate) fn check(
        &self,
        peer: &ClientPeer,
        client: IpAddr,
        host: &str,
        parts: &Parts,
    ) -> Result<(), ProxyRefusal> {
        let listed = |blocks: &[Cidr]| blocks.iter().any(|block| block.contains(client));
        if listed(&self.deny) || !self.allow.is_empty() && !listed(&self.allow) {
            return Err(ProxyRefusal::new(403, "requests from this address are not allowed"));
        }
        let behind_tls =
            peer.trusted && parts.headers.get("x-forwarded-proto").is_some_and(|it| it == "https");
        if self.https_only && !peer.tls && !behind_tls && !host.is_empty() {
            let host = base::split_port(host).map_or(host, |(host, _)| host);
            let path = parts.uri.path_and_query().map_or("/", |path| path.as_str());
            return Err(ProxyRefusal::redirect(&format!("https://{host}{path}")));
        }
        match &self.limit {
            Some(limit) => limit.take(client, parts),
            None => Ok(()),
        }
    }
}

impl Limit {
    fn take(&self, client: IpAddr, parts: &Parts) -> Result<(), ProxyRefusal> {
        let named = match &self.by {
            HashKey::Header(name) => parts.headers.get(name).map(HeaderValue::as_bytes),
            _ => None,
        };
        // Requests without the header are counted by their address.
        let key = match named {
            Some(value) => hash([b"header".as_slice(), value]),
            None => hash([network(client).to_string().as_bytes()]),
        };
        let now_ms = self.started.elapsed().as_millis() as u64;
        let fresh = || TokenBucket::with_interval(self.requests, self.window_ms, self.requests, now_ms);
        let full = |bucket: &mut TokenBucket| bucket.full_in_ms(now_ms) == 0;
        let taken = self.buckets.lock().entry(&key, fresh, full).take(now_ms);
        taken.map_err(|wait_ms| ProxyRefusal::limited(wait_ms.div_ceil(1_000).max(1)))
    }
}
