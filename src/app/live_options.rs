//! The options that take effect while the server runs, and those who follow them.

use crate::config::{Config, ConfigSources};
use crate::gateway::LiveGateway;
use base::Live;
use session::ConnectionOptions;
use session::dispatch::RateLimiter;
use store::Store;

/// Reads the configuration again for a process that does not serve clients by it: only its log and
/// its traces change. Returns the configuration, unless it is invalid.
pub(crate) fn reload_telemetry(sources: Option<ConfigSources>) -> Option<Config> {
    let applied = sources?.load().map_err(|problems| problems.to_string()).and_then(|config| {
        telemetry::reconfigure(&config.telemetry).map(|()| config).map_err(|error| error.to_string())
    });
    match &applied {
        Ok(_) => tracing::info!("the options of the log were read again"),
        Err(problem) => tracing::error!(problem, "the options of the log were not changed"),
    }
    applied.ok()
}

/// Where the live options are read. Clones share them.
#[derive(Clone, Debug)]
pub(super) struct LiveOptions {
    pub(super) gateway: LiveGateway,
    pub(super) connections: Live<ConnectionOptions>,
    limits: RateLimiter,
    store: Store,
}

impl LiveOptions {
    pub(super) fn new(config: &Config, limits: &RateLimiter, store: &Store) -> Self {
        Self {
            gateway: LiveGateway::new(&config.gateway, &config.connections.origins),
            connections: Live::new(config.connections.clone()),
            limits: limits.clone(),
            store: store.clone(),
        }
    }

    /// Puts a configuration into effect, which differs from the one before in live options only.
    pub(super) fn put_into_effect(&self, config: &Config) {
        self.gateway.set(&config.gateway, &config.connections.origins);
        self.connections.set(config.connections.clone());
        self.limits.reconfigure(&config.rate_limits());
        self.store.reschedule_snapshots(&config.store);
        if let Err(error) = telemetry::reconfigure(&config.telemetry) {
            // It was validated with the whole configuration.
            tracing::error!(%error, "the log level was not changed");
        }
    }
}
