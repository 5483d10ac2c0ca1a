//! What a plugin is: the trait that compiled-in plugins implement and WebAssembly modules are
//! behind.

use std::fmt::Debug;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use thiserror::Error;

use crate::command::StoreCommand;
use crate::manifest::Manifest;

/// A plugin. Each method belongs to a permission of the manifest and is only called with it.
///
/// Methods may be called from several threads at once. One that panics counts as failed.
pub trait Plugin: Debug + Send + Sync {
    /// What the plugin is, and what it may do.
    fn manifest(&self) -> &Manifest;

    /// Applies new settings. `{}` stands for the defaults.
    ///
    /// # Errors
    /// If a setting is unknown or invalid; the ones before stay in force.
    fn configure(&self, settings: &Json) -> Result<(), String>;

    /// Checks settings without applying them.
    ///
    /// # Errors
    /// As [`Plugin::configure`].
    fn check(&self, settings: &Json) -> Result<(), String>;

    /// Whether its calls take microseconds, so that they need no thread of their own.
    fn is_quick(&self) -> bool {
        false
    }

    /// Decides about a command before it is executed (permission `commands`).
    ///
    /// # Errors
    /// If it cannot decide.
    fn before_command(&self, command: &StoreCommand) -> Result<Verdict, PluginError> {
        let _ = command;
        Ok(Verdict::Allow)
    }

    /// Learns of an event (permission `events`).
    ///
    /// # Errors
    /// If it cannot process the event.
    fn on_event(&self, event: &PluginEvent) -> Result<(), PluginError> {
        let _ = event;
        Ok(())
    }

    /// Examines a hypothesis (permission `hypotheses`).
    ///
    /// # Errors
    /// If it cannot examine it.
    fn validate(&self, hypothesis: &Json) -> Result<Vec<PluginFinding>, PluginError> {
        let _ = hypothesis;
        Ok(Vec::new())
    }

    /// Writes a report as a file of one of its formats (permission `reports`).
    ///
    /// # Errors
    /// If it cannot write it.
    fn export(&self, format: &str, report: &Json) -> Result<Vec<u8>, PluginError> {
        let _ = report;
        Err(PluginError::Failed(format!("the format {format} is not implemented")))
    }

    /// Returns what the plugin has recorded, oldest first.
    fn recorded(&self) -> Vec<Json> {
        Vec::new()
    }
}

/// What a plugin decides about a command.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// It may be executed.
    Allow,
    /// It may not.
    Refuse(String),
    /// It may, with this value (permission `values`).
    Replace(Vec<u8>),
}

/// Something that has happened.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct PluginEvent {
    /// What, such as "hypothesis.created".
    pub r#type: String,
    /// The part of the server that it comes from.
    pub source: String,
    /// When, in RFC 3339.
    pub timestamp: String,
    /// What it is about.
    pub data: Json,
}

impl PluginEvent {
    /// An event that has happened now.
    pub fn now(kind: &str, source: &str, data: Json) -> Self {
        Self {
            r#type: kind.to_owned(),
            source: source.to_owned(),
            timestamp: Timestamp::now().to_string(),
            data,
        }
    }
}

/// The event after each command on the application's keys.
pub const COMMAND_EXECUTED: &str = "atlas.command.executed";

/// A weakness of a hypothesis that a plugin has found.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PluginFinding {
    /// What is wrong.
    pub problem: String,
    /// The words that caused it.
    #[serde(default)]
    pub quotes: Vec<String>,
    /// What would answer it.
    #[serde(default)]
    pub remedy: String,
    /// Whether the hypothesis is refuted by this alone.
    #[serde(default)]
    pub refutes: bool,
}

/// Why a call of a plugin has failed.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum PluginError {
    /// The plugin has returned an error, or ended by one.
    #[error("{0}")]
    Failed(String),
    /// It took too long.
    #[error("it did not answer within {0} ms")]
    TimedOut(u64),
    /// Its last calls have failed, so it is not called for a while.
    #[error("it is suspended after several failures")]
    Suspended,
}

/// Why a command was refused.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("refused by the plugin {plugin}: {reason}")]
pub struct PluginRefusal {
    /// The name of the plugin.
    pub plugin: String,
    /// Its reason.
    pub reason: String,
    /// Whether it was not asked, because it cannot start or is suspended. A retry may succeed.
    pub unavailable: bool,
}

/// The data of the event after a command.
pub(crate) fn executed(command: &StoreCommand, ok: bool, values: bool) -> Json {
    let mut data = command.to_json(values);
    data["ok"] = json!(ok);
    data
}
