//! What is configured while the proxy runs: backends, and routes that lead to them.
//!
//! A configuration is only ever replaced as a whole, after it was validated as a whole.

mod backend;
mod route;
mod stored_route;

use std::collections::BTreeMap;
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thiserror::Error;

pub use backend::{Backend, HealthCheck, UpstreamTls};
pub use route::{BalancingAlgorithm, HeaderEdits, Route, RouteLimit};
pub(crate) use route::{HashKey, PathPattern};

/// All backends and routes, by id.
#[derive(Clone, Default, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ProxyConfig {
    /// The servers that answer requests.
    pub backends: BTreeMap<String, Backend>,
    /// Which requests go where.
    pub routes: BTreeMap<String, Route>,
}

/// A value that cannot be used, and where it is.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProxyConfigProblem {
    /// The record, such as `routes.site`.
    pub record: String,
    /// The field, such as `backend_pool`.
    pub field: &'static str,
    /// What is wrong with it.
    pub text: String,
}

/// All problems of a configuration that was not accepted.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub struct InvalidConfig(pub Vec<ProxyConfigProblem>);

impl fmt::Display for ProxyConfigProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}: {}", self.record, self.field, self.text)
    }
}

impl fmt::Display for InvalidConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let texts: Vec<String> = self.0.iter().map(ProxyConfigProblem::to_string).collect();
        f.write_str(&texts.join("; "))
    }
}

impl ProxyConfig {
    /// Sends all requests to these servers. Their health checks only open a connection, because
    /// nothing is known about them.
    pub fn to(addresses: &[String]) -> Self {
        let backends = addresses.iter().enumerate().map(|(index, address)| {
            let health = HealthCheck { path: String::new(), ..HealthCheck::default() };
            (format!("to-{}", index + 1), Backend { health, ..Backend::new(address) })
        });
        let backends: BTreeMap<String, Backend> = backends.collect();
        let route = Route { backend_pool: backends.keys().cloned().collect(), ..Route::default() };
        let routes = (!backends.is_empty()).then(|| ("all".to_owned(), route));
        Self { backends, routes: routes.into_iter().collect() }
    }

    /// Checks every record, and that routes name existing backends.
    ///
    /// # Errors
    /// With all problems.
    pub fn validate(&self) -> Result<(), InvalidConfig> {
        let mut problems = Vec::new();
        let mut add = |kind: &str, id: &str, found: Vec<(&'static str, String)>| {
            let found = valid_id(id).map(|text| ("id", text)).into_iter().chain(found);
            let record = format!("{kind}.{id}");
            problems.extend(found.map(|(field, text)| ProxyConfigProblem {
                record: record.clone(),
                field,
                text,
            }));
        };
        for (id, backend) in &self.backends {
            add("backends", id, backend.problems());
        }
        for (id, route) in &self.routes {
            let mut found = route.problems();
            // The backends of a stored route that cannot be read may be unreadable too.
            let needed = route.backend_pool.iter().filter(|_| !route.denies_all());
            let unknown = needed.filter(|id| !self.backends.contains_key(*id));
            found.extend(unknown.map(|id| ("backend_pool", format!("there is no backend \"{id}\""))));
            add("routes", id, found);
        }
        if problems.is_empty() { Ok(()) } else { Err(InvalidConfig(problems)) }
    }

    /// The routes that send requests to a backend.
    pub fn routes_to<'a>(&'a self, backend: &'a str) -> impl Iterator<Item = &'a str> {
        let leads = move |route: &Route| route.backend_pool.iter().any(|id| id == backend);
        self.routes.iter().filter(move |(_, route)| leads(route)).map(|(id, _)| id.as_str())
    }
}

/// What is wrong with an id. Ids are labels of metrics and parts of keys.
fn valid_id(id: &str) -> Option<String> {
    let fits = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.');
    let valid = (1..=64).contains(&id.len()) && id.bytes().all(fits);
    (!valid).then(|| "must have 1 to 64 letters, digits, \"-\", \"_\" or \".\"".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_problem_is_named_with_its_place() {
        let text = r#"{
            "backends": { "a": { "address": "127.0.0.1" }, "b b": { "address": "127.0.0.1:1", "weight": 0 } },
            "routes": { "r": { "path_match": "api", "backend_pool": ["a", "c"], "methods": ["get"],
                "headers": { "x-token": "secret\n" } } }
        }"#;
        let config: ProxyConfig = serde_json::from_str(text).unwrap();
        let message = config.validate().unwrap_err().to_string();
        for place in [
            "backends.a.address",
            "backends.b b.id",
            "backends.b b.weight",
            "routes.r.path_match",
            "routes.r.methods",
            "routes.r.headers: the value of \"x-token\"",
            "routes.r.backend_pool: there is no backend \"c\"",
        ] {
            assert!(message.contains(place), "{place} is not in {message}");
        }
    }

    #[test]
    fn an_unknown_algorithm_is_refused() {
        let error = serde_json::from_str::<BalancingAlgorithm>("\"fastest\"").unwrap_err().to_string();
        assert!(error.contains("fastest") && error.contains("least-conn"), "{error}");
    }
}
