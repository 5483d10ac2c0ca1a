//! The differences between two configurations, and which of them take effect while the server runs.

use serde_json::{Map, Value as Json};

use super::Config;
use crate::methods::OptionChange;

/// Options that take effect while the server runs. `*` stands for any name.
const LIVE: [&str; 33] = [
    "connections.close_timeout",
    "connections.frame_bytes_max",
    "connections.idle_timeout",
    "connections.max",
    "connections.max_per_address",
    "connections.memory_max",
    "connections.message_bytes_max",
    "connections.origins",
    "connections.per_second",
    "connections.ping_interval",
    "connections.ping_timeout",
    "connections.proxy_timeout",
    "connections.requests_bytes_max",
    "connections.requests_max",
    "gateway.access_log",
    "gateway.api_requests_max",
    "gateway.api_window",
    "gateway.cors_origin",
    "gateway.drain_timeout",
    "gateway.drain_window",
    "gateway.hosts",
    "gateway.write_timeout",
    "limits.enabled",
    "limits.policies.*.capacity",
    "limits.policies.*.cost",
    "limits.policies.*.per",
    "limits.policies.*.refill",
    "store.snapshot_interval_cmds",
    "store.snapshot_interval_time",
    "store.snapshot_log_bytes",
    "store.snapshot_pause",
    "telemetry.log_level",
    "telemetry.traces.ratio",
];

/// Whether a change of this option takes effect while the server runs.
pub(super) fn is_live(key: &str) -> bool {
    LIVE.iter().any(|live| {
        let fits = |(part, known): (&str, &str)| known == "*" || known == part;
        key.split('.').count() == live.split('.').count() && key.split('.').zip(live.split('.')).all(fits)
    })
}

impl Config {
    /// Returns the options that differ in another configuration, ordered by key.
    pub fn changes(&self, after: &Self) -> Vec<OptionChange> {
        let plain = [self, after].map(|config| leaves(&serde_json::to_value(config).unwrap_or_default()));
        let shown = [self, after].map(|config| leaves(&config.redacted()));
        let mut keys: Vec<&String> = plain.iter().flat_map(Map::keys).collect();
        keys.sort_unstable();
        keys.dedup();
        let changed = keys.into_iter().filter(|key| plain[0].get(*key) != plain[1].get(*key));
        let change = |key: &String| {
            let [before, after] = [0, 1].map(|at| shown[at].get(key).cloned().unwrap_or_default());
            // A policy without capacity does not exist.
            let begins_or_ends = [&before, &after].into_iter().any(|value| {
                value.is_null() || (key.starts_with("limits.") && key.ends_with(".capacity") && *value == 0)
            });
            let restart = begins_or_ends || !is_live(key);
            OptionChange { key: key.clone(), before, after, restart }
        };
        changed.map(change).collect()
    }

    /// Returns the values of all options that may change while the server runs, by key.
    pub fn live_values(&self) -> Map<String, Json> {
        let mut values = leaves(&serde_json::to_value(self).unwrap_or_default());
        values.retain(|key, _| is_live(key));
        values
    }
}

/// The values of a tree by their keys, whose parts are separated by dots.
pub(super) fn leaves(tree: &Json) -> Map<String, Json> {
    let mut found = Map::new();
    let Json::Object(members) = tree else { return found };
    for (key, value) in members {
        match value {
            Json::Object(_) => {
                found.extend(
                    leaves(value).into_iter().map(|(below, value)| (format!("{key}.{below}"), value)),
                );
            }
            value => drop(found.insert(key.clone(), value.clone())),
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use session::dispatch::PolicyOptions;

    #[test]
    fn changes_say_what_needs_a_restart_and_keep_secrets() {
        let before = Config::default();
        let mut after = before.clone();
        after.telemetry.log_level = "debug".into();
        after.gateway.workers = 3;
        after.hooks.secret = "abc".into();
        after.limits.policies.insert("new".into(), PolicyOptions::default());
        let changes = before.changes(&after);
        let of = |key: &str| changes.iter().find(|change| change.key == key).unwrap();
        assert_eq!(
            *of("telemetry.log_level"),
            OptionChange {
                key: "telemetry.log_level".into(),
                before: json!("info"),
                after: json!("debug"),
                restart: false,
            }
        );
        assert!(of("gateway.workers").restart && of("limits.policies.new.cost").restart);
        assert_eq!(of("hooks.secret").after, "***");
        assert!(before.changes(&before).is_empty());
    }

    #[test]
    fn every_live_option_exists() {
        let mut config = Config::default();
        config.limits.policies.insert("a".into(), PolicyOptions::default());
        let values = config.live_values();
        for live in LIVE {
            assert!(values.contains_key(&live.replace('*', "a")), "{live}");
        }
    }
}
