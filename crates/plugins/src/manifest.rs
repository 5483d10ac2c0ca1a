//! The manifest of a plugin: its name, what it may do, and its limits.

use std::collections::BTreeSet;
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

/// What a plugin is, and what it may do.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Manifest {
    /// Its name: lower-case letters, digits, "-" and "_".
    pub name: String,
    /// Its version.
    pub version: String,
    /// What it does, in one sentence.
    pub description: String,
    /// The oldest version of Helios that it works with, such as "0.2.0".
    #[serde(default)]
    pub min_helios_version: Option<String>,
    /// What it may do and see. It is not called for anything else.
    #[serde(default)]
    pub permissions: BTreeSet<Permission>,
    /// The events that it gets: "run.completed", "hypothesis.*" or "*".
    #[serde(default)]
    pub events: Vec<String>,
    /// The formats that it exports reports to.
    #[serde(default)]
    pub formats: Vec<PluginFormat>,
    /// Plugins with a higher priority decide first; equal ones by name.
    #[serde(default)]
    pub priority: i32,
    /// How long it may take to decide about a command, in milliseconds.
    #[serde(default = "decision_ms")]
    pub decision_timeout_ms: u64,
    /// How long any other call may take, in milliseconds.
    #[serde(default = "call_ms")]
    pub call_timeout_ms: u64,
    /// Whether commands are allowed while the plugin fails. By default they are refused.
    #[serde(default)]
    pub fail_open: bool,
    /// Its settings, unless an administrator gives others.
    #[serde(default)]
    pub settings: Map<String, Json>,
}

const fn decision_ms() -> u64 {
    150
}

const fn call_ms() -> u64 {
    10_000
}

/// What a plugin may do and see.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Permission {
    /// Decides about commands on the application's keys; sees the names of keys.
    Commands,
    /// Sees the values of commands, and may replace them.
    Values,
    /// Gets events.
    Events,
    /// Reads and examines hypotheses, those of private projects too.
    Hypotheses,
    /// Reads reports and writes them as files.
    Reports,
}

/// A format of files that a plugin writes.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PluginFormat {
    /// The name by which it is requested, such as "bibtex".
    pub name: String,
    /// The extension of its files, such as "bib".
    pub extension: String,
    /// Its media type.
    pub media_type: String,
}

impl fmt::Display for Permission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Commands => "commands",
            Self::Values => "values",
            Self::Events => "events",
            Self::Hypotheses => "hypotheses",
            Self::Reports => "reports",
        })
    }
}

/// The longest name.
const NAME_MAX: usize = 64;

/// The longest time limits: half a minute for a decision would hold its client up that long.
const DECISION_MAX_MS: u64 = 5_000;
const CALL_MAX_MS: u64 = 300_000;

impl Manifest {
    /// A manifest of a compiled-in plugin, in the version of the server.
    pub fn new(name: &str, description: &str, permissions: impl IntoIterator<Item = Permission>) -> Self {
        Self {
            name: name.to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            description: description.to_owned(),
            min_helios_version: None,
            permissions: permissions.into_iter().collect(),
            events: Vec::new(),
            formats: Vec::new(),
            priority: 0,
            decision_timeout_ms: decision_ms(),
            call_timeout_ms: call_ms(),
            fail_open: false,
            settings: Map::new(),
        }
    }

    /// Whether the plugin has a permission.
    pub fn may(&self, permission: Permission) -> bool {
        self.permissions.contains(&permission)
    }

    /// Whether the plugin gets events of a kind.
    pub fn wants(&self, kind: &str) -> bool {
        self.may(Permission::Events) && self.events.iter().any(|pattern| fits(pattern, kind))
    }

    /// Validates the manifest.
    ///
    /// # Errors
    /// With the first problem.
    pub fn check(&self) -> Result<(), String> {
        let is_plain = |it: u8| it.is_ascii_lowercase() || it.is_ascii_digit() || matches!(it, b'-' | b'_');
        if !(1..=NAME_MAX).contains(&self.name.len()) || !self.name.bytes().all(is_plain) {
            return Err(format!(
                "name: \"{}\" must have 1 to {NAME_MAX} lower-case letters, digits, \"-\" and \"_\"",
                self.name
            ));
        }
        if let Some(needed) = &self.min_helios_version {
            let (Some(needed_parts), Some(ours)) = (parts(needed), parts(env!("CARGO_PKG_VERSION"))) else {
                return Err(format!("min_helios_version: \"{needed}\" is not a version such as 0.2.0"));
            };
            if needed_parts > ours {
                return Err(format!("needs Helios {needed}, and this is {}", env!("CARGO_PKG_VERSION")));
            }
        }
        for (name, value, most) in [
            ("decision_timeout_ms", self.decision_timeout_ms, DECISION_MAX_MS),
            ("call_timeout_ms", self.call_timeout_ms, CALL_MAX_MS),
        ] {
            if !(1..=most).contains(&value) {
                return Err(format!("{name}: must be from 1 to {most}"));
            }
        }
        for (needed, is_used, member) in [
            (Permission::Events, !self.events.is_empty(), "events"),
            (Permission::Reports, !self.formats.is_empty(), "formats"),
        ] {
            if is_used != self.may(needed) {
                return Err(format!("the permission {needed} and the member {member} belong together"));
            }
        }
        Ok(())
    }
}

/// Whether a kind of events is meant: by its name, by "prefix.*" or by "*".
fn fits(pattern: &str, kind: &str) -> bool {
    match pattern.strip_suffix('*') {
        Some(prefix) => kind.starts_with(prefix) && (prefix.is_empty() || prefix.ends_with('.')),
        None => pattern == kind,
    }
}

/// The numbers of a version. What follows a "-" does not count.
fn parts(version: &str) -> Option<[u64; 3]> {
    let numbers = version.split('-').next()?.split('.').map(|part| part.parse().ok());
    numbers.collect::<Option<Vec<u64>>>()?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_chosen_by_name_prefix_or_all() {
        assert!(
            fits("*", "run.completed")
                && fits("run.*", "run.completed")
                && fits("run.completed", "run.completed")
        );
        assert!(
            !fits("run.*", "runs.completed")
                && !fits("ru*", "run.completed")
                && !fits("run", "run.completed")
        );
    }

    #[test]
    fn a_manifest_names_what_is_wrong_with_it() {
        let manifest = Manifest::new("a-plugin", "Does something.", [Permission::Commands]);
        assert_eq!(manifest.check(), Ok(()));
        let problem = |change: fn(&mut Manifest)| {
            let mut changed = manifest.clone();
            change(&mut changed);
            changed.check().expect_err("it is invalid")
        };
        assert!(problem(|it| it.name = "../x".to_owned()).contains("name"));
        assert!(
            problem(|it| it.min_helios_version = Some("99.0.0".to_owned())).contains("needs Helios 99.0.0")
        );
        assert!(problem(|it| it.min_helios_version = Some("new".to_owned())).contains("not a version"));
        assert!(problem(|it| it.decision_timeout_ms = 0).contains("decision_timeout_ms"));
        assert!(problem(|it| it.events.push("*".to_owned())).contains("belong together"));
    }
}
