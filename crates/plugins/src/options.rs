//! Options of plugins.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use base::ByteSize;

/// Plugins: code that examines commands, events, hypotheses and reports.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct PluginOptions {
    /// The directory with plugins in WebAssembly, one folder each: plugin.json and plugin.wasm.
    /// Empty: only the built-in ones. New plugins do nothing until an administrator enables them.
    pub dir: PathBuf,
    /// The most memory that one instance of a plugin may use.
    pub memory_max: ByteSize,
}

impl Default for PluginOptions {
    fn default() -> Self {
        Self { dir: PathBuf::new(), memory_max: ByteSize(64 << 20) }
    }
}

impl PluginOptions {
    /// Validates the values. Returns the key and the description of each problem.
    pub fn problems(&self) -> Vec<(&'static str, String)> {
        let mut problems = Vec::new();
        if !(1 << 20..=4 << 30).contains(&self.memory_max.0) {
            problems.push(("memory_max", "must be from 1MiB to 4GiB".to_owned()));
        }
        problems
    }
}
