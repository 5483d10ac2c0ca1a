//! Plugins: code that decides about commands of the store, follows events, examines hypotheses and
//! writes reports. They are compiled in ([`Plugin`]) or WebAssembly modules in a directory, which
//! have no access of their own and limits for time and memory.
//!
//! A plugin does only what its manifest has permissions for, and nothing until it is enabled. One
//! that fails several times in a row is left alone for a while.
//!
//! In reading order: `plugin` and `manifest` (what a plugin is), `command` (what it decides about),
//! `slot` and `breaker` (how it is called), `registry` (all plugins), `administration`, `records`
//! and `folder` (where they are kept), `wasm` (modules), `builtin`, `missing`.

mod administration;
mod breaker;
mod builtin;
mod command;
mod folder;
mod lanes;
mod manifest;
mod metrics;
mod missing;
mod options;
mod plugin;
mod records;
mod registry;
mod slot;
mod status;
mod wasm;

pub use administration::PluginChangeError;
pub use command::{CommandKey, StoreCommand};
pub use folder::installed_plugins;
pub use manifest::{Manifest, Permission, PluginFormat};
pub use metrics::PluginMetrics;
pub use options::PluginOptions;
pub use plugin::{COMMAND_EXECUTED, Plugin, PluginError, PluginEvent, PluginFinding, PluginRefusal, Verdict};
pub use registry::{PluginReview, Plugins};
pub use status::{PluginState, PluginStats, PluginStatus};
