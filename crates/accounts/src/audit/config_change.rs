//! The audit record of a configuration that has changed between two starts.

use serde_json::Value as Json;

use super::{AuditCaller, AuditEntry, AuditLog};
use store::{AtomicCommit, Command, CommitOutcome, StoreError, Value, View};

/// The store key of the configuration of the last start, without secrets.
const CONFIG: &[u8] = b"audit:config";

impl AuditLog {
    /// Records what has changed in the configuration since the last start, if anything has.
    /// `config` is the configuration without secrets.
    ///
    /// # Errors
    /// If the record cannot be written.
    pub async fn record_config_change(&self, config: Json) -> Result<(), StoreError> {
        let read = |view: &View| view.value(CONFIG).and_then(|it| serde_json::from_slice(it.as_bytes()).ok());
        let before: Option<Json> = read(&self.view());
        if before.as_ref() == Some(&config) {
            return Ok(());
        }
        let plan = move |_: &View| {
            let (was, is) = match &before {
                Some(before) => (changed(before, &config), changed(&config, before)),
                None => (Json::Null, config.clone()),
            };
            let entry = AuditEntry::done("config.change", "config").with_change(Some(was), Some(is));
            let command = Command::set(CONFIG, Value::json(config.to_string().into_bytes()));
            Ok::<_, StoreError>((entry, AtomicCommit { commands: vec![command], ..AtomicCommit::default() }))
        };
        match self.commit(&AuditCaller::server(), plan).await? {
            CommitOutcome::Refused { refusal, .. } => Err(StoreError::Refused(refusal)),
            _ => Ok(()),
        }
    }
}

/// The parts of a JSON tree that differ in another one.
fn changed(of: &Json, other: &Json) -> Json {
    match (of, other) {
        (Json::Object(of), Json::Object(other)) => {
            let differs = of.iter().filter(|(name, value)| other.get(*name) != Some(value));
            let there = |name: &String| other.get(name).unwrap_or(&Json::Null);
            differs.map(|(name, value)| (name.clone(), changed(value, there(name)))).collect()
        }
        (of, _) => of.clone(),
    }
}
