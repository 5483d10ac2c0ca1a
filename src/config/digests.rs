//! What the nodes of a cluster compare: hashes of the options that should be the same on all.

use cluster::OptionDigests;
use serde_json::Value as Json;

use super::changes::leaves;
use super::{Config, OF_ONE_NODE, user_sections};

/// What may differ besides [`OF_ONE_NODE`]: paths, threads, logs, the first administrator, and
/// the proxy, which runs on no node.
const OF_ONE_MACHINE: [&str; 13] = [
    "/atlas/workers",
    "/auth/admin_password",
    "/auth/admin_user",
    "/auth/hash_threads",
    "/cluster/tls/ca",
    "/gateway/public_dir",
    "/gateway/workers",
    "/plugins/dir",
    "/proxy",
    "/research/workers",
    "/telemetry",
    "/topics/nats/ca",
    "/universes/materialize_root",
];

/// Addresses that are compared only as set or unset: the leader refuses the clients of a port that
/// it lacks.
const PORTS: [&str; 2] = ["/atlas/listen", "/console/listen"];

impl Config {
    /// Hashes the options. `command` is what the node runs, such as "serve". Secrets count too, so
    /// the result is for other nodes alone.
    pub(crate) fn digests(&self, command: &str, salt: u64) -> OptionDigests {
        let mut tree = serde_json::to_value(self).unwrap_or_default();
        for place in OF_ONE_NODE.iter().chain(&OF_ONE_MACHINE) {
            if let Some(value) = tree.pointer_mut(place) {
                *value = (PORTS.contains(place) && *value != "").into();
            }
        }
        let mut values = leaves(&tree);
        // The files may differ, but not whether there is TLS.
        values.insert("gateway.tls.cert".to_owned(), self.gateway.tls.enabled().into());
        values.insert("atlas.tls.cert".to_owned(), self.atlas.tls.enabled().into());
        // The keys of an entry that a node lacks are not compared.
        for [section, name] in user_sections::paths() {
            let entries = tree[section][name].as_object().into_iter().flatten();
            let mut names = Vec::from_iter(entries.map(|(name, _)| name.as_str()));
            names.sort_unstable();
            values.insert(format!("{section}.{name}"), names.into());
        }
        values.insert("plugins".to_owned(), plugins::installed_plugins(&self.plugins));
        values.insert("command".to_owned(), command.into());
        values.insert("version".to_owned(), env!("CARGO_PKG_VERSION").into());
        values.into_iter().map(|(key, value)| (key.clone(), digest(salt, &key, &value))).collect()
    }
}

fn digest(salt: u64, key: &str, value: &Json) -> u64 {
    let hash = blake3::hash(format!("{salt} {key} {value}").as_bytes());
    hash.as_bytes().first_chunk().copied().map_or(0, u64::from_le_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_option_that_is_left_out_exists() {
        let tree = serde_json::to_value(Config::default()).unwrap();
        for place in OF_ONE_NODE.iter().chain(&OF_ONE_MACHINE) {
            assert!(tree.pointer(place).is_some(), "{place}");
        }
        assert!(PORTS.iter().all(|port| tree.pointer(port).is_some_and(|value| value == "")));
    }
}
