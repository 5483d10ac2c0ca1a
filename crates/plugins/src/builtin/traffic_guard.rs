//! `traffic_guard`: limits how many commands come in a window of time.

use std::collections::HashMap;
use std::hash::BuildHasher;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::settings::{self, Settings};
use crate::command::StoreCommand;
use crate::manifest::{Manifest, Permission};
use crate::plugin::{Plugin, PluginError, Verdict};

/// What is counted together.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Scope {
    Session,
    Key,
    SessionKey,
    Command,
    Global,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Limit {
    window_ms: u64,
    max_commands: u32,
    /// How many sessions or keys are counted at the same time. Beyond it, new ones are refused.
    max_buckets: usize,
    scope: Scope,
    /// Commands that count, by their names in the Redis protocol; empty for all.
    applies_to: Vec<String>,
    include_reads: bool,
}

impl Default for Limit {
    fn default() -> Self {
        Self {
            window_ms: 1_000,
            max_commands: 100,
            max_buckets: 10_000,
            scope: Scope::Session,
            applies_to: Vec::new(),
            include_reads: false,
        }
    }
}

impl Limit {
    fn check(&self) -> Result<(), String> {
        match self.window_ms == 0 || self.max_buckets == 0 {
            true => Err("window_ms and max_buckets must be more than 0".to_owned()),
            false => Ok(()),
        }
    }

    fn counts(&self, command: &StoreCommand) -> bool {
        let named = |name: &String| name.eq_ignore_ascii_case(&command.name);
        (command.writes || self.include_reads)
            && (self.applies_to.is_empty() || self.applies_to.iter().any(named))
    }

    fn buckets(&self, command: &StoreCommand) -> Vec<Vec<u8>> {
        let keys = || command.keys.iter().map(|it| it.key.clone());
        let session = command.session.as_bytes();
        match self.scope {
            Scope::Session => vec![session.to_vec()],
            Scope::Key => keys().collect(),
            Scope::SessionKey => keys().map(|key| [session, b" ", &key].concat()).collect(),
            Scope::Command => vec![command.name.clone().into_bytes()],
            Scope::Global => vec![Vec::new()],
        }
    }
}

#[derive(Debug)]
pub(super) struct TrafficGuard {
    manifest: Manifest,
    limit: Settings<Limit>,
    /// When the window of each bucket began, and what was counted since.
    /// Buckets are known by their hash, since a key may be as long as a message here.
    windows: Mutex<HashMap<u64, (Instant, u32)>>,
}

impl TrafficGuard {
    pub(super) fn new() -> Self {
        let text =
            "Limits how many commands a session, a key or the whole server executes in a window of time.";
        let manifest = Manifest {
            priority: 90,
            settings: Settings::<Limit>::defaults(),
            ..Manifest::new("traffic_guard", text, [Permission::Commands])
        };
        Self { manifest, limit: Settings::default(), windows: Mutex::default() }
    }

    /// Counts a command in a bucket. Returns whether it is within the limit.
    fn count(&self, limit: &Limit, bucket: Vec<u8>) -> bool {
        let (now, window) = (Instant::now(), Duration::from_millis(limit.window_ms));
        let mut windows = self.windows.lock();
        let bucket = windows.hasher().hash_one(bucket);
        if windows.len() >= limit.max_buckets && !windows.contains_key(&bucket) {
            windows.retain(|_, (began, _)| now.duration_since(*began) < window);
            if windows.len() >= limit.max_buckets {
                return false;
            }
        }
        let (began, count) = windows.entry(bucket).or_insert((now, 0));
        if now.duration_since(*began) >= window {
            (*began, *count) = (now, 0);
        }
        *count = count.saturating_add(1);
        *count <= limit.max_commands
    }
}

impl Plugin for TrafficGuard {
    fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    fn configure(&self, settings: &Json) -> Result<(), String> {
        self.limit.set(settings, Limit::check)
    }

    fn check(&self, settings: &Json) -> Result<(), String> {
        settings::read(settings, Limit::check).map(drop)
    }

    fn is_quick(&self) -> bool {
        true
    }

    fn before_command(&self, command: &StoreCommand) -> Result<Verdict, PluginError> {
        let limit = self.limit.get();
        let is_within = !limit.counts(command)
            || limit.buckets(command).into_iter().all(|bucket| self.count(&limit, bucket));
        let text = || format!("more than {} commands in {} ms", limit.max_commands, limit.window_ms);
        Ok(if is_within { Verdict::Allow } else { Verdict::Refuse(text()) })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::command::CommandKey;

    #[test]
    fn commands_beyond_the_limit_are_refused_by_scope() {
        let command = |session: &str, key: &str, writes| StoreCommand {
            name: if writes { "SET" } else { "GET" }.to_owned(),
            writes,
            keys: vec![CommandKey::named(key.as_bytes())],
            session: session.to_owned(),
            user: None,
        };
        let allowed = |scope: &str, commands: &[StoreCommand]| {
            let guard = TrafficGuard::new();
            let settings =
                json!({ "scope": scope, "max_commands": 1, "window_ms": 60_000, "max_buckets": 2 });
            guard.configure(&settings).expect("the settings are valid");
            let decide = |command| guard.before_command(command).expect("it decides") == Verdict::Allow;
            commands.iter().map(decide).collect::<Vec<_>>()
        };
        let all = [
            command("a", "k", true),
            command("a", "l", true),
            command("b", "k", true),
            command("b", "k", false),
        ];
        assert_eq!(allowed("session", &all), [true, false, true, true]);
        assert_eq!(allowed("key", &all), [true, true, false, true]);
        assert_eq!(allowed("session_key", &all), [true, true, false, true], "there is no third bucket");
        assert_eq!(allowed("global", &all), [true, false, false, true]);
        assert_eq!(allowed("command", &all), [true, false, false, true]);
    }
}
