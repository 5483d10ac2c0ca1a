//! Which plugins are enabled, in the store: so it is the same on every node, and after a restart.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

use crate::manifest::Permission;
use store::{Command, Condition, Expiry, Store, StoreError, Value, View};

/// The prefix of the records.
pub(crate) const PREFIX: &str = "plugins:";

/// What an administrator has decided about a plugin.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub(crate) struct PluginRecord {
    pub(crate) enabled: bool,
    pub(crate) settings: Map<String, Json>,
    /// What it was allowed to do: a newer version that wants more has to be enabled again.
    pub(crate) permissions: BTreeSet<Permission>,
    /// That of its manifest, for a server that does not have the plugin.
    #[serde(default)]
    pub(crate) fail_open: bool,
}

impl PluginRecord {
    /// Reads the record of a plugin. One that cannot be read counts as disabled.
    pub(crate) fn read(view: &View, name: &str) -> Option<Self> {
        let value = view.value(&key(name))?;
        let read = serde_json::from_slice(value.as_bytes());
        Some(read.unwrap_or_else(|error| {
            tracing::error!(plugin = name, %error, "the record of a plugin cannot be read, so it stays disabled");
            Self::default()
        }))
    }

    /// Reads the records of all enabled plugins, with their names.
    pub(crate) fn all_enabled(view: &View) -> impl Iterator<Item = (&str, Self)> {
        let names =
            view.prefix(PREFIX.as_bytes()).filter_map(|(key, _)| str::from_utf8(&key[PREFIX.len()..]).ok());
        names.filter_map(|name| Some((name, Self::read(view, name).filter(|record| record.enabled)?)))
    }

    /// Clears `fail_open`, unless an administrator changes the record meanwhile.
    pub(crate) async fn fail_closed(store: &Store, name: &str) -> Result<(), StoreError> {
        let view = store.view();
        let Some(record) = Self::read(&view, name).filter(|record| record.fail_open) else { return Ok(()) };
        let version = view.get(&key(name)).map_or(0, |entry| entry.version);
        Self { fail_open: false, ..record }.write(store, name, Condition::IfVersion(version)).await
    }

    pub(crate) async fn write(
        &self,
        store: &Store,
        name: &str,
        condition: Condition,
    ) -> Result<(), StoreError> {
        let value = Value::json(serde_json::to_vec(self).unwrap_or_default());
        let set = Command::Set { key: key(name).into(), value, condition, expiry: Expiry::Never };
        store.run(set).await?.map(drop).map_err(StoreError::Refused)
    }
}

fn key(name: &str) -> Vec<u8> {
    format!("{PREFIX}{name}").into_bytes()
}

/// Changes settings: null gives one its default again.
pub(crate) fn merge(settings: &mut Map<String, Json>, change: Map<String, Json>) {
    for (name, value) in change {
        match value {
            Json::Null => drop(settings.remove(&name)),
            value => drop(settings.insert(name, value)),
        }
    }
}
