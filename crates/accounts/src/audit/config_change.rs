//! The audit record of a configuration that differs at a start from the last recorded one.

use serde_json::Value as Json;

use super::{AuditCaller, AuditEntry, AuditLog};
use store::{AtomicCommit, Command, CommitOutcome, StoreError, Value, View};

/// The store key of the baseline: the last recorded configuration, without secrets.
const CONFIG: &[u8] = b"audit:config";

impl AuditLog {
    /// Records what has changed in the configuration since the last record, if anything has.
    /// `config` is the configuration without secrets.
    ///
    /// # Errors
    /// If the record cannot be written.
    pub async fn record_config_change(&self, config: Json) -> Result<(), StoreError> {
        let before = self.config_baseline();
        if before.as_ref() == Some(&config) {
            return Ok(());
        }
        let plan = move |_: &View| {
            let (was, is) = match &before {
                Some(before) => (changed(before, &config), changed(&config, before)),
                None => (Json::Null, config.clone()),
            };
            let entry = AuditEntry::done("config.change", "config").with_change(Some(was), Some(is));
            Ok::<_, StoreError>((
                entry,
                AtomicCommit { commands: vec![set_baseline(&config)], ..AtomicCommit::default() },
            ))
        };
        match self.commit(&AuditCaller::server(), plan).await? {
            CommitOutcome::Refused { refusal, .. } => Err(StoreError::Refused(refusal)),
            _ => Ok(()),
        }
    }

    /// Advances what [`AuditLog::record_config_change`] compares with, after a change of the
    /// running configuration that has a record of its own. If that is not `before`, an earlier
    /// change has no record, and the next start gives it one.
    ///
    /// # Errors
    /// If it cannot be written.
    pub async fn advance_config_baseline(&self, before: &Json, after: &Json) -> Result<(), StoreError> {
        if self.config_baseline().as_ref() != Some(before) {
            return Ok(());
        }
        self.store().run(set_baseline(after)).await?.map(drop).map_err(StoreError::Refused)
    }

    fn config_baseline(&self) -> Option<Json> {
        serde_json::from_slice(self.view().value(CONFIG)?.as_bytes()).ok()
    }
}

fn set_baseline(config: &Json) -> Command {
    Command::set(CONFIG, Value::json(config.to_string().into_bytes()))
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
