//! Records a rollback of the store. The chain is intact after a restore, so nothing else shows that
//! records may be missing.

use serde_json::json;

use super::{AuditCaller, AuditEntry, AuditLog};
use store::{AtomicCommit, Command, CommitOutcome, StoreError, Value, View};

/// The store key of the id of the history at the last start.
const HISTORY: &[u8] = b"audit:history";

impl AuditLog {
    /// Records `store.new_history` if the store has begun one since the last start.
    ///
    /// # Errors
    /// If it cannot be written.
    pub async fn record_new_history(&self) -> Result<(), StoreError> {
        let now = format!("{:016x}", self.store().history());
        let before = self.view().value(HISTORY).map(|it| String::from_utf8_lossy(it.as_bytes()).into_owned());
        let commands = vec![Command::set(HISTORY, Value::bytes(now.clone().into_bytes()))];
        let commit = AtomicCommit { commands, ..AtomicCommit::default() };
        let outcome = match before {
            Some(before) if before == now => return Ok(()),
            Some(before) => {
                let entry = AuditEntry::done("store.new_history", "store");
                let entry =
                    entry.with_change(Some(json!({ "history": before })), Some(json!({ "history": now })));
                self.commit(&AuditCaller::server(), move |_: &View| Ok::<_, StoreError>((entry, commit)))
                    .await?
            }
            None => self.store().commit(commit).await?,
        };
        match outcome {
            CommitOutcome::Refused { refusal, .. } => Err(StoreError::Refused(refusal)),
            _ => Ok(()),
        }
    }
}
