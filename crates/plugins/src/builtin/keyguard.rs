//! `keyguard`: rules for names, sizes and times to live of keys.

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::settings::{self, Settings};
use crate::command::{CommandKey, StoreCommand};
use crate::manifest::{Manifest, Permission};
use crate::plugin::{Plugin, PluginError, Verdict};

/// What is allowed. Empty lists allow everything.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Rules {
    max_key_length: usize,
    max_value_bytes: usize,
    allowed_prefixes: Vec<String>,
    denied_prefixes: Vec<String>,
    denied_suffixes: Vec<String>,
    /// Names of the Redis protocol.
    allowed_commands: Vec<String>,
    denied_commands: Vec<String>,
    allow_empty_value: bool,
    /// Whether keys must have a time to live when they are set, and keep one.
    require_ttl: bool,
    /// In milliseconds; null for no limit.
    min_ttl_ms: Option<u64>,
    max_ttl_ms: Option<u64>,
}

impl Default for Rules {
    fn default() -> Self {
        Self {
            max_key_length: 256,
            max_value_bytes: 1 << 20,
            allowed_prefixes: Vec::new(),
            denied_prefixes: Vec::new(),
            denied_suffixes: Vec::new(),
            allowed_commands: Vec::new(),
            denied_commands: Vec::new(),
            allow_empty_value: true,
            require_ttl: false,
            min_ttl_ms: None,
            max_ttl_ms: None,
        }
    }
}

impl Rules {
    fn check(&self) -> Result<(), String> {
        match (self.min_ttl_ms, self.max_ttl_ms) {
            (Some(least), Some(most)) if least > most => Err("min_ttl_ms is more than max_ttl_ms".to_owned()),
            _ => Ok(()),
        }
    }

    fn problem(&self, command: &StoreCommand) -> Option<String> {
        let named = |list: &[String]| list.iter().any(|name| name.eq_ignore_ascii_case(&command.name));
        let is_allowed = self.allowed_commands.is_empty() || named(&self.allowed_commands);
        if !is_allowed || named(&self.denied_commands) {
            return Some(format!("the command {} is not allowed", command.name));
        }
        if !command.writes {
            return None;
        }
        let lists = [&self.allowed_prefixes, &self.denied_prefixes, &self.denied_suffixes];
        if command.keys.is_empty() && lists.iter().any(|list| !list.is_empty()) {
            return Some(format!("{} would also change keys whose names are not allowed", command.name));
        }
        command.keys.iter().find_map(|key| self.problem_of(key))
    }

    fn problem_of(&self, about: &CommandKey) -> Option<String> {
        let key = about.key.as_slice();
        let shown = String::from_utf8_lossy(&key[..key.len().min(64)]);
        if key.len() > self.max_key_length {
            return Some(format!("the key {shown}… has more than {} bytes", self.max_key_length));
        }
        let begins = |list: &[String]| list.iter().any(|prefix| key.starts_with(prefix.as_bytes()));
        let ends = self.denied_suffixes.iter().any(|suffix| key.ends_with(suffix.as_bytes()));
        let is_allowed = self.allowed_prefixes.is_empty() || begins(&self.allowed_prefixes);
        if !is_allowed || begins(&self.denied_prefixes) || ends {
            return Some(format!("the name of the key {shown} is not allowed"));
        }
        if let Some(problem) = self.problem_of_ttl(about) {
            return Some(format!("{shown}: {problem}"));
        }
        let value = about.value.as_ref()?;
        if value.len() > self.max_value_bytes {
            return Some(format!("the value of {shown} has more than {} bytes", self.max_value_bytes));
        }
        (value.is_empty() && !self.allow_empty_value).then(|| format!("the value of {shown} is empty"))
    }

    fn problem_of_ttl(&self, about: &CommandKey) -> Option<String> {
        match about.ttl_ms {
            None if self.require_ttl && about.persists => Some("it needs a time to live".to_owned()),
            Some(ttl) if self.min_ttl_ms.is_some_and(|least| ttl < least) => {
                Some(format!("its time to live of {ttl} ms is too short"))
            }
            Some(ttl) if self.max_ttl_ms.is_some_and(|most| ttl > most) => {
                Some(format!("its time to live of {ttl} ms is too long"))
            }
            _ => None,
        }
    }
}

#[derive(Debug)]
pub(super) struct Keyguard {
    manifest: Manifest,
    rules: Settings<Rules>,
}

impl Keyguard {
    pub(super) fn new() -> Self {
        let text = "Refuses keys and values that break rules for names, sizes and times to live.";
        let manifest = Manifest {
            priority: 100,
            settings: Settings::<Rules>::defaults(),
            ..Manifest::new("keyguard", text, [Permission::Commands, Permission::Values])
        };
        Self { manifest, rules: Settings::default() }
    }
}

impl Plugin for Keyguard {
    fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    fn configure(&self, settings: &Json) -> Result<(), String> {
        self.rules.set(settings, Rules::check)
    }

    fn check(&self, settings: &Json) -> Result<(), String> {
        settings::read(settings, Rules::check).map(drop)
    }

    fn is_quick(&self) -> bool {
        true
    }

    fn before_command(&self, command: &StoreCommand) -> Result<Verdict, PluginError> {
        Ok(self.rules.get().problem(command).map_or(Verdict::Allow, Verdict::Refuse))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use store::Value;

    use super::*;

    fn set(key: &str, value: &str, ttl_ms: Option<u64>) -> StoreCommand {
        let value = Some(Value::bytes(value.as_bytes()));
        let key = CommandKey { key: key.into(), value, ttl_ms, persists: ttl_ms.is_none() };
        StoreCommand { name: "SET".to_owned(), writes: true, keys: vec![key], ..StoreCommand::default() }
    }

    #[test]
    fn each_rule_refuses_what_breaks_it() {
        let verdict = |rules: Json, command: &StoreCommand| {
            let guard = Keyguard::new();
            guard.configure(&rules).expect("the rules are valid");
            guard.before_command(command).expect("it decides")
        };
        let fine = set("user:1", "x", Some(1_000));
        assert_eq!(verdict(json!({}), &fine), Verdict::Allow);
        for (rules, command, reason) in [
            (json!({ "max_key_length": 3 }), &fine, "more than 3 bytes"),
            (json!({ "max_value_bytes": 0 }), &fine, "more than 0 bytes"),
            (json!({ "allowed_prefixes": ["cart:"] }), &fine, "not allowed"),
            (json!({ "denied_prefixes": ["user:"] }), &fine, "not allowed"),
            (json!({ "denied_suffixes": [":1"] }), &fine, "not allowed"),
            (json!({ "denied_commands": ["set"] }), &fine, "SET is not allowed"),
            (json!({ "allowed_commands": ["GET"] }), &fine, "SET is not allowed"),
            (json!({ "min_ttl_ms": 2_000 }), &fine, "too short"),
            (json!({ "max_ttl_ms": 500 }), &fine, "too long"),
            (json!({ "require_ttl": true }), &set("a", "x", None), "needs a time to live"),
            (json!({ "allow_empty_value": false }), &set("a", "", None), "is empty"),
        ] {
            let Verdict::Refuse(message) = verdict(rules.clone(), command) else {
                panic!("{rules} allows it")
            };
            assert!(message.contains(reason), "{rules}: {message}");
        }
        assert!(Keyguard::new().configure(&json!({ "max_keys": 1 })).is_err());
    }
}
