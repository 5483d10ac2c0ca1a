//! The configuration with which a node would lead: its own, and what leaders have changed since it
//! has started.

use std::sync::Arc;

use ::cluster::{Administrator, ClusterNode};
use base::{AllowedOrigins, Live};
use parking_lot::Mutex;
use store::Store;

use crate::app::live_options::reload_telemetry;
use crate::config::{Config, ConfigSources};
use crate::methods::ConfigError;

/// Clones share it.
#[derive(Clone)]
pub(super) struct NodeConfig {
    own: Live<Config>,
    node: Administrator,
    store: Store,
    cors_origins: Arc<Mutex<Option<(ConfigInputs, AllowedOrigins)>>>,
}

/// What [`NodeConfig::effective`] depends on, and is cheap to compare.
pub(super) struct ConfigInputs {
    own: Arc<Config>,
    stored_at: u64,
}

impl NodeConfig {
    pub(super) fn new(own: Config, node: &ClusterNode) -> Self {
        Self {
            own: Live::new(own),
            node: node.administrator(),
            store: node.store(),
            cors_origins: Arc::default(),
        }
    }

    /// What this node has read from its file, variables and flags.
    pub(super) fn own(&self) -> Arc<Config> {
        Arc::clone(&self.own.get())
    }

    /// The same with the changes of leaders.
    pub(super) fn effective(&self) -> Config {
        self.own().as_changed_since(self.node.started_ms(), &self.store)
    }

    /// The effective `gateway.cors_origin`. Cached, because any client can make a node look it up.
    pub(super) fn cors_origins(&self) -> AllowedOrigins {
        let (mut cached, now) = (self.cors_origins.lock(), self.inputs());
        cached.take_if(|(inputs, _)| *inputs != now);
        cached.get_or_insert_with(|| (now, self.effective().gateway.cors_origins())).1.clone()
    }

    pub(super) fn inputs(&self) -> ConfigInputs {
        ConfigInputs { own: self.own(), stored_at: Config::last_stored_at(&self.store) }
    }

    /// On a follower: reads the sources again. Like a leader, it refuses the whole change if a part
    /// needs a restart, except for its log and traces.
    pub(super) fn reload(&self, sources: Option<ConfigSources>) {
        let Some(read) = reload_telemetry(sources) else { return };
        let mut own = Config::clone(&self.own());
        let (restart, live): (Vec<_>, Vec<_>) = own.changes(&read).into_iter().partition(|it| it.restart);
        let [restart, live] =
            [restart, live].map(|changes| Vec::from_iter(changes.into_iter().map(|it| it.key)));
        if restart.is_empty() {
            self.own.set(read);
            return tracing::info!(
                changed = live.join(", "),
                "this node follows: its options count on its read port, for the memory of its slow subscribers, and when it leads, unless a leader has changed them"
            );
        }
        own.telemetry.log_level = read.telemetry.log_level;
        own.telemetry.traces.ratio = read.telemetry.traces.ratio;
        self.own.set(own);
        tracing::error!(error = %ConfigError::NeedsRestart(restart), "the other options were not changed");
    }

    /// Makes the node compare this configuration with those of the others.
    pub(super) fn watch_drift(&self) {
        let config = self.clone();
        self.node.watch_drift(move |salt| {
            let own = config.own();
            let changed = own.try_as_changed_since(config.node.started_ms(), &config.store);
            changed.as_ref().unwrap_or(&own).digests("serve", salt)
        });
    }
}

impl PartialEq for ConfigInputs {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.own, &other.own) && self.stored_at == other.stored_at
    }
}
