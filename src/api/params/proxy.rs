//! The parameters of `proxy:*`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::yes;
use proxy::{Backend, ProxyConfig, Route};

/// Parameters of `proxy:setBackend`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ProxySetBackendParams {
    /// Its id: letters, digits, "-", "_" and ".".
    pub(crate) id: String,
    /// The backend.
    pub(crate) backend: Backend,
    /// Fails with `CONFLICT` if the backend exists.
    #[serde(default)]
    pub(crate) create: bool,
    /// The backend as it was read. Fails with `CONFLICT` if it has changed (compare-and-swap).
    pub(crate) expected: Option<Backend>,
}

/// Parameters of `proxy:drainBackend`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ProxyDrainBackendParams {
    /// The id of the backend.
    pub(crate) id: String,
    /// Whether it is drained; false gives it requests again.
    #[serde(default = "yes")]
    pub(crate) draining: bool,
}

/// Parameters of methods for one record.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct OneProxyRecord {
    /// Its id.
    pub(crate) id: String,
}

/// Parameters of `proxy:setConfig`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ProxySetConfigParams {
    /// All backends and routes.
    pub(crate) config: ProxyConfig,
}

/// Parameters of `proxy:try`.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ProxyTryParams {
    /// The host that the client asks for, such as "www.example.com".
    pub(crate) host: String,
    /// The path, such as "/api/users?page=2".
    pub(crate) path: String,
    /// The HTTP method: GET or HEAD.
    #[serde(default = "get")]
    pub(crate) method: String,
}

fn get() -> String {
    "GET".to_owned()
}

/// Parameters of `proxy:setRoute`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ProxySetRouteParams {
    /// Its id: letters, digits, "-", "_" and ".".
    pub(crate) id: String,
    /// The route.
    pub(crate) route: Route,
    /// Fails with `CONFLICT` if the route exists.
    #[serde(default)]
    pub(crate) create: bool,
    /// The route as it was read. Fails with `CONFLICT` if it has changed (compare-and-swap).
    pub(crate) expected: Option<Route>,
}
