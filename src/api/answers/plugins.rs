//! The answers of `plugins:*`.

use plugins::PluginStatus;
use serde::Deserialize;
use serde_json::Value as Json;

answers! {
    #[derive(Deserialize)]
    PluginList {
        plugins: Vec<PluginStatus>,
    }
    /// What a plugin has recorded, oldest first.
    #[derive(Deserialize)]
    PluginEntries {
        entries: Vec<Json>,
    }
}
