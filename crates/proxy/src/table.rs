//! The routing table: an immutable snapshot of the configuration, made for look-ups. It is replaced
//! as a whole; requests keep the one that they began with.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use http::request::Parts;
use http::{HeaderName, HeaderValue, Method};

use crate::balance::{Pool, PoolMember};
use crate::config::{BalancingAlgorithm, HashKey, PathPattern, ProxyConfig, Route};
use crate::endpoint::{BackendEndpoint, Generation};
use crate::forward::{Edits, ProxyRefusal, RetryBudget};
use crate::metrics::{ProxyMetrics, RequestCounters};
use crate::path::{decoded, other_readings, single_slashes};
use crate::rules::RouteRules;

/// The endpoints by the ids of their backends.
pub(crate) type Endpoints = HashMap<String, Arc<BackendEndpoint>>;

#[derive(Default, Debug)]
pub(crate) struct RoutingTable {
    pub(crate) config: ProxyConfig,
    pub(crate) endpoints: Endpoints,
    /// Routes in the order in which they are tried.
    pub(crate) routes: Vec<Arc<RouteEntry>>,
    /// For each host that a route names exactly, the routes that may match it.
    by_host: HashMap<String, Vec<usize>>,
    /// The routes that may match any other host.
    others: Vec<usize>,
    /// Whether the path of a route has percent-encoding.
    has_encoded_paths: bool,
}

/// A route, ready to be used.
#[derive(Debug)]
pub(crate) struct RouteEntry {
    pub(crate) id: String,
    route: Route,
    path: PathPattern,
    decoded_path: PathPattern,
    methods: Vec<Method>,
    headers: Vec<(HeaderName, HeaderValue)>,
    pub(crate) pool: Pool,
    pub(crate) hash_by: Option<HashKey>,
    pub(crate) sticky_cookie: Option<String>,
    pub(crate) rules: RouteRules,
    pub(crate) edits: Edits,
    pub(crate) budget: RetryBudget,
    pub(crate) compress: bool,
    pub(crate) response_timeout: Option<Duration>,
    pub(crate) timeout: Duration,
    pub(crate) body_bytes_max: Option<u64>,
    /// Requests by backend, then those that none has answered.
    counters: Vec<RequestCounters>,
}

impl RoutingTable {
    /// Builds the table of a valid configuration. What has not changed is taken from the one
    /// before.
    pub(crate) fn new(
        config: ProxyConfig,
        endpoints: Endpoints,
        before: &Self,
        (zone, generation, metrics): (&str, &Generation, &ProxyMetrics),
    ) -> Self {
        let known: HashMap<&str, &Arc<RouteEntry>> = before.routes.iter().map(|it| (&*it.id, it)).collect();
        let mut routes: Vec<Arc<RouteEntry>> = Vec::new();
        for (id, route) in &config.routes {
            let unchanged = route.backend_pool.iter().all(|id| {
                let same =
                    endpoints.get(id).zip(before.endpoints.get(id)).is_some_and(|(a, b)| Arc::ptr_eq(a, b));
                same && config.backends.get(id) == before.config.backends.get(id)
            });
            let kept = known.get(&**id).filter(|entry| unchanged && entry.route == *route);
            routes.push(kept.map_or_else(
                || {
                    let pool =
                        Pool::new(members(route, &config, &endpoints, zone), route.algorithm, generation);
                    let mut entry = RouteEntry::new(id, route, pool, metrics);
                    if let Some(former) =
                        known.get(&**id).filter(|it| it.route.rate_limit == route.rate_limit)
                    {
                        entry.rules.inherit_limit(&former.rules);
                    }
                    Arc::new(entry)
                },
                |entry| Arc::clone(entry),
            ));
        }
        routes.sort_by_cached_key(|entry| entry.order());
        let all = 0..routes.len();
        let hosts = routes.iter().map(|entry| entry.route.host_match.to_ascii_lowercase());
        let exact = hosts.filter(|host| !host.is_empty() && !host.starts_with("*."));
        let by_host = exact.map(|host| {
            let fitting = all.clone().filter(|index| routes[*index].matches_host(&host)).collect();
            (host, fitting)
        });
        let by_host = by_host.collect();
        let open = |index: &usize| matches!(&*routes[*index].route.host_match, host if host.is_empty() || host.starts_with("*."));
        let others = all.filter(open).collect();
        let has_encoded_paths = routes.iter().any(|entry| entry.route.path_match.contains('%'));
        Self { config, endpoints, by_host, others, has_encoded_paths, routes }
    }

    /// The route for a request.
    ///
    /// # Errors
    /// If there is none, or if the path leads to another one in the eyes of some servers: the rules
    /// of that route could be passed by.
    pub(crate) fn find(&self, host: &str, parts: &Parts) -> Result<Arc<RouteEntry>, ProxyRefusal> {
        let host = base::split_port(host).map_or(host, |(host, _)| host);
        let host = host.strip_suffix('.').unwrap_or(host);
        let lower;
        let host = match host.bytes().any(|byte| byte.is_ascii_uppercase()) {
            true => {
                lower = host.to_ascii_lowercase();
                &*lower
            }
            false => host,
        };
        let (candidates, exact) = match self.by_host.get(host) {
            Some(candidates) => (candidates, true),
            None => (&self.others, false),
        };
        let fitting = || {
            let entries = candidates.iter().map(|index| &self.routes[*index]);
            entries.filter(|entry| (exact || entry.matches_host(host)) && entry.matches_head(parts))
        };
        let path = single_slashes(parts.uri.path());
        let found = fitting().find(|entry| entry.path.matches(&path));
        let found = found.ok_or_else(|| ProxyRefusal::new(404, "no route matches this host and path"))?;
        let leads_elsewhere = |reading: &str| {
            let other = fitting().find(|entry| entry.decoded_path.matches(reading));
            other.is_none_or(|other| other.decoded_path != found.decoded_path)
        };
        let is_ambiguous = match path.contains(['%', ';']) {
            true => other_readings(&path).iter().any(|reading| leads_elsewhere(reading)),
            false => self.has_encoded_paths && leads_elsewhere(&path),
        };
        if is_ambiguous {
            let text = "the path has percent-encoding or semicolons that could lead to another route";
            return Err(ProxyRefusal::new(400, text));
        }
        Ok(Arc::clone(found))
    }
}

fn members(route: &Route, config: &ProxyConfig, endpoints: &Endpoints, zone: &str) -> Vec<PoolMember> {
    let member = |id: &String| {
        let (backend, endpoint) = (config.backends.get(id)?, endpoints.get(id)?);
        Some(PoolMember {
            endpoint: Arc::clone(endpoint),
            weight: backend.weight,
            local: !zone.is_empty() && backend.zone == zone,
            draining: backend.draining,
        })
    };
    route.backend_pool.iter().filter_map(member).collect()
}

impl RouteEntry {
    fn new(id: &str, route: &Route, pool: Pool, metrics: &ProxyMetrics) -> Self {
        // Everything was validated with the configuration.
        let headers = route.headers.iter().filter_map(|(name, value)| {
            Some((HeaderName::from_bytes(name.as_bytes()).ok()?, HeaderValue::from_str(value).ok()?))
        });
        let path = PathPattern::parse(&route.path_match).unwrap_or(PathPattern::Prefix(String::new()));
        let hashed = route.algorithm == BalancingAlgorithm::ConsistentHash;
        let backends = pool.members().iter().map(|member| &*member.endpoint.id).chain([""]);
        Self {
            id: id.to_owned(),
            decoded_path: match &path {
                PathPattern::Exact(text) => PathPattern::Exact(decoded(text)),
                PathPattern::Prefix(text) => PathPattern::Prefix(decoded(text)),
            },
            path,
            methods: route.methods.iter().filter_map(|method| method.parse().ok()).collect(),
            headers: headers.collect(),
            hash_by: HashKey::parse(&route.hash_by).filter(|_| hashed),
            sticky_cookie: Some(route.sticky_cookie.clone()).filter(|name| !name.is_empty()),
            rules: RouteRules::new(route),
            edits: Edits::new(route),
            budget: RetryBudget::default(),
            compress: route.compress,
            response_timeout: route.response_timeout.map(base::DurationOption::get),
            timeout: route.timeout.get(),
            body_bytes_max: route.body_bytes_max.map(|bytes| bytes.0 as u64),
            counters: backends.map(|backend| metrics.requests(id, backend)).collect(),
            pool,
            route: route.clone(),
        }
    }

    /// Sorts the most specific first.
    fn order(&self) -> impl Ord + use<> {
        let host = &self.route.host_match;
        let (exact_path, path) = match &self.path {
            PathPattern::Exact(path) => (true, path.len()),
            PathPattern::Prefix(prefix) => (false, prefix.len()),
        };
        let exact_host = !host.is_empty() && !host.starts_with("*.");
        let conditions = self.headers.len() + usize::from(!self.methods.is_empty());
        let specific = (self.route.priority, exact_host, host.len(), exact_path, path, conditions);
        (std::cmp::Reverse(specific), self.id.clone())
    }

    fn matches_host(&self, host: &str) -> bool {
        let wanted = &self.route.host_match;
        match wanted.strip_prefix('*') {
            _ if wanted.is_empty() => true,
            // With its dot, so that it is a part of a name.
            Some(suffix) => {
                host.len() > suffix.len()
                    && host
                        .get(host.len() - suffix.len()..)
                        .is_some_and(|end| end.eq_ignore_ascii_case(suffix))
            }
            None => host.eq_ignore_ascii_case(wanted),
        }
    }

    fn matches_head(&self, parts: &Parts) -> bool {
        let has = |(name, value): &(HeaderName, HeaderValue)| parts.headers.get(name) == Some(value);
        (self.methods.is_empty() || self.methods.contains(&parts.method)) && self.headers.iter().all(has)
    }

    /// Counts a request; `member` is the backend that has answered, if one has.
    pub(crate) fn count(&self, member: Option<usize>, status: u16) {
        if let Some(counters) = self.counters.get(member.unwrap_or(self.counters.len() - 1)) {
            counters.count(status);
        }
    }
}

#[cfg(test)]
#[path = "table_tests.rs"]
mod tests;
