//! The answers of `proxy:*`. Their members are in snake case, as in the store and in files.

use std::collections::BTreeMap;

use serde::Deserialize;

use proxy::{Backend, BackendStatus, Route};

answers! {
    /// A backend with its id.
    BackendRecord {
        id: String,
        #[serde(flatten)]
        backend: Backend,
    }
    /// A route with its id.
    #[derive(Deserialize)]
    RouteRecord {
        id: String,
        #[serde(flatten)]
        route: Route,
    }
    /// A page of backends, by id.
    #[derive(Deserialize)]
    BackendPage {
        backends: Vec<BackendStatus>,
        /// How many there are in all pages.
        total: usize,
    }
    /// A page of routes, in the order in which they are tried.
    #[derive(Deserialize)]
    RoutePage {
        routes: Vec<RouteRecord>,
        /// How many there are in all pages.
        total: usize,
    }
    /// What the proxy has answered.
    ProxyAnswer {
        /// The matching route; null if there is none.
        route: Option<String>,
        status: u16,
        took_ms: f64,
        headers: BTreeMap<String, String>,
        /// The first 4 KiB of the body.
        body: String,
    }
    /// Whether a backend is drained.
    BackendDraining {
        id: String,
        draining: bool,
    }
}
