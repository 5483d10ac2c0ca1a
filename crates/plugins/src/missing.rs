//! The stand-in for a plugin that is enabled in the store but not on this server, such as on a new
//! leader without its folder. It is listed as failed, fails closed, and can be disabled.

use serde_json::Value as Json;

use crate::manifest::Manifest;
use crate::plugin::Plugin;
use crate::records::PluginRecord;

#[derive(Debug)]
pub(crate) struct MissingPlugin {
    manifest: Manifest,
    problem: String,
}

impl MissingPlugin {
    /// `problem` is why its folder cannot be loaded, if it has one.
    pub(crate) fn new(name: &str, record: PluginRecord, problem: Option<String>) -> Self {
        let manifest = Manifest::new(name, "Not available on this server.", record.permissions);
        Self {
            manifest: Manifest { version: "unknown".to_owned(), fail_open: record.fail_open, ..manifest },
            problem: problem.unwrap_or_else(|| "it is not installed on this server".to_owned()),
        }
    }
}

impl Plugin for MissingPlugin {
    fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    fn configure(&self, _: &Json) -> Result<(), String> {
        Err(self.problem.clone())
    }

    fn check(&self, _: &Json) -> Result<(), String> {
        Ok(())
    }
}
