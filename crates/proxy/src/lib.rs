//! A reverse proxy: HTTP/1.1 and HTTP/2 in front of any HTTP server, with load balancing, health
//! checks, circuit breakers and retries. Its backends and routes change while it runs.
//!
//! ```no_run
//! use helios_proxy::{Backend, Proxy, ProxyConfig, ProxyOptions, ProxySockets, Route};
//!
//! # async fn run() -> Result<(), Box<dyn std::error::Error>> {
//! let options = ProxyOptions { listen: "127.0.0.1:8081".into(), ..ProxyOptions::default() };
//! let proxy = Proxy::start(ProxySockets::bind(&options)?, &options, &Default::default())?;
//! let route = Route { backend_pool: vec!["app".into()], ..Route::default() };
//! let config = ProxyConfig {
//!     backends: [("app".into(), Backend::new("127.0.0.1:3000"))].into(),
//!     routes: [("site".into(), route)].into(),
//! };
//! proxy.apply(config).await?;
//! # Ok(())
//! # }
//! ```
//!
//! A few threads accept connections and serve them. A request takes a lock that they share only
//! when the proxy is near its limit of connections.
//! Reading order: `config`, `table` (routes); `admission`, `client` (connections of clients),
//! `http1` (messages), `forward` (a request on its way), `balance` (which backend), `upstream`
//! (connections to backends); `health` (pure state machines, and the tasks that drive them);
//! `proxy` (the handle).

mod admission;
mod balance;
mod body;
mod caller;
mod client;
mod config;
mod connectors;
mod endpoint;
mod forward;
mod health;
mod http1;
mod io;
mod metrics;
mod options;
mod path;
mod proxy;
mod rules;
mod shared;
mod sockets;
mod status;
mod table;
mod upstream;
mod wait_times;
mod worker;

pub use caller::{HttpCall, HttpCallError, HttpCaller};
pub use config::{
    Backend, BalancingAlgorithm, HeaderEdits, HealthCheck, InvalidConfig, ProxyConfig, ProxyConfigProblem,
    Route, RouteLimit, UpstreamTls,
};
pub use health::{CircuitState, FailureOptions};
pub use options::{AccessLog, ProxyOptions};
pub use proxy::{Proxy, ProxyStartError};
pub use sockets::ProxySockets;
pub use status::{BackendState, BackendStatus, ProxyStatus, RouteStatus};
