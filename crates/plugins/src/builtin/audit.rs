//! `audit`: records the last commands and events in memory. Changes by administrators are in the
//! audit log of the server, which lasts.

use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::recorder::{Recorder, check_entries};
use super::settings::{self, Settings};
use crate::manifest::{Manifest, Permission};
use crate::plugin::{COMMAND_EXECUTED, Plugin, PluginError, PluginEvent};

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct What {
    max_entries: usize,
    /// Whether entries have the beginning of the values.
    include_values: bool,
    max_value_preview_bytes: usize,
    /// Commands by their names in the Redis protocol; empty for all.
    command_types: Vec<String>,
    /// Whether events other than commands are recorded, and which; empty for all.
    capture_events: bool,
    event_types: Vec<String>,
}

impl Default for What {
    fn default() -> Self {
        Self {
            max_entries: 500,
            include_values: false,
            max_value_preview_bytes: 96,
            command_types: Vec::new(),
            capture_events: true,
            event_types: Vec::new(),
        }
    }
}

impl What {
    fn check(&self) -> Result<(), String> {
        check_entries(self.max_entries)
    }

    fn wants(&self, event: &PluginEvent) -> bool {
        let among = |list: &[String], name: &str| {
            list.is_empty() || list.iter().any(|wanted| wanted.eq_ignore_ascii_case(name))
        };
        match event.r#type == COMMAND_EXECUTED {
            true => among(&self.command_types, event.data["command"].as_str().unwrap_or_default()),
            false => self.capture_events && among(&self.event_types, &event.r#type),
        }
    }

    /// An entry with the first keys, and no more of their values than is wanted.
    fn entry(&self, event: &PluginEvent) -> Json {
        let mut entry = json!(event);
        let Some(Json::Array(keys)) = entry.pointer_mut("/data/keys") else { return entry };
        let omitted = keys.len().saturating_sub(KEYS_MAX);
        keys.truncate(KEYS_MAX);
        keys.shrink_to_fit();
        for key in keys.iter_mut().filter_map(Json::as_object_mut) {
            shorten(key.get_mut("key"), KEY_BYTES_MAX);
            for member in ["value", "valueBase64"] {
                shorten(key.get_mut(member), self.max_value_preview_bytes);
                if !self.include_values {
                    key.remove(member);
                }
            }
        }
        if omitted > 0 {
            entry["data"]["omittedKeys"] = omitted.into();
        }
        entry
    }
}

/// The keys that are kept of a command. It may name hundreds of thousands.
const KEYS_MAX: usize = 32;

/// The bytes that are kept of a key. Plugins also see those that are too long for the store.
const KEY_BYTES_MAX: usize = 4_096;

/// Truncates a text, and frees the rest of it.
fn shorten(value: Option<&mut Json>, bytes_max: usize) {
    if let Some(Json::String(text)) = value {
        text.truncate(text.floor_char_boundary(bytes_max));
        text.shrink_to_fit();
    }
}

#[derive(Debug)]
pub(super) struct Audit {
    manifest: Manifest,
    what: Settings<What>,
    entries: Recorder,
}

impl Audit {
    pub(super) fn new() -> Self {
        let text = "Records the last commands and events in memory.";
        let permissions = [Permission::Events, Permission::Values];
        let manifest = Manifest {
            events: vec!["*".to_owned()],
            settings: Settings::<What>::defaults(),
            ..Manifest::new("audit", text, permissions)
        };
        Self { manifest, what: Settings::default(), entries: Recorder::default() }
    }
}

impl Plugin for Audit {
    fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    fn configure(&self, settings: &Json) -> Result<(), String> {
        self.what.set(settings, What::check)
    }

    fn check(&self, settings: &Json) -> Result<(), String> {
        settings::read(settings, What::check).map(drop)
    }

    fn is_quick(&self) -> bool {
        true
    }

    fn on_event(&self, event: &PluginEvent) -> Result<(), PluginError> {
        let what = self.what.get();
        if what.wants(event) {
            self.entries.add(what.entry(event), what.max_entries);
        }
        Ok(())
    }

    fn recorded(&self) -> Vec<Json> {
        self.entries.entries()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_keeps_the_last_entries_with_as_much_of_the_values_as_is_wanted() {
        let audit = Audit::new();
        let set = |value: &str| {
            let data = json!({ "command": "SET", "keys": [{ "key": "k", "value": value }], "ok": true });
            audit.on_event(&PluginEvent::now(COMMAND_EXECUTED, "atlas", data)).expect("it records");
        };
        set("secret");
        assert!(audit.recorded()[0]["data"]["keys"][0].get("value").is_none());
        let settings = json!({ "max_entries": 2, "include_values": true, "max_value_preview_bytes": 4, "command_types": ["set"] });
        audit.configure(&settings).expect("the settings are valid");
        ["ääää", "2", "3"].into_iter().for_each(set);
        audit
            .on_event(&PluginEvent::now(COMMAND_EXECUTED, "atlas", json!({ "command": "GET" })))
            .expect("it looks");
        let values: Vec<Json> =
            audit.recorded().iter().map(|entry| entry["data"]["keys"][0]["value"].clone()).collect();
        assert_eq!(values, ["2", "3"]);
        assert!(audit.configure(&json!({ "max_entries": 0 })).is_err());
    }

    #[test]
    fn of_many_keys_it_keeps_the_first_and_the_number_of_the_others() {
        let (audit, keys) = (Audit::new(), vec![json!({ "key": "k" }); KEYS_MAX + 5]);
        audit
            .on_event(&PluginEvent::now(COMMAND_EXECUTED, "atlas", json!({ "keys": keys })))
            .expect("it records");
        assert_eq!(audit.recorded()[0]["data"], json!({ "keys": keys[..KEYS_MAX], "omittedKeys": 5 }));
    }
}
