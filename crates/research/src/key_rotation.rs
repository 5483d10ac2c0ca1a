//! Key rotation: records that an older key protects, or none, are encrypted with the newest one.
//! Then the server needs the older keys only to read backups from before.

use store::{Command, Condition, Expiry, Value};

use crate::cipher::Cipher;
use crate::error::ResearchError;
use crate::records::{RecordStore, all};
use crate::webhooks::outbox::OutboxEntry;
use crate::{Delivery, Hypothesis, RecordedFailure, Research, Study, Webhook};

/// Records that are looked at before others have their turn, and changed in one commit at most.
const VISITED_MAX: usize = 2_000;
const CHANGED_MAX: usize = 100;

/// The keys of all records of research.
const RECORDS: &[u8] = b"research:";

impl Research {
    /// Encrypts all records with the newest of `research.keys`, and logs how many had another one,
    /// and how many no key opens. If all have it, they are read and stay as they are.
    pub async fn rotate_keys(self) {
        let records = self.runs.records.clone();
        // Kept no longer, so that the workspace ends with the server.
        drop(self);
        match rotate(records).await {
            Ok((0, 0)) => {}
            Ok((changed, unreadable)) => {
                tracing::info!(changed, unreadable, "research records were encrypted with the newest key");
            }
            Err(error) => {
                tracing::error!(%error, "some research records keep an older key until the next start")
            }
        }
    }
}

/// How many records were encrypted again, and how many cannot be read.
async fn rotate(records: RecordStore) -> Result<(usize, usize), ResearchError> {
    let (mut changed, mut unreadable, mut next) = (0, 0, records.cipher.is_some().then(|| RECORDS.to_vec()));
    while let Some(start) = next {
        let reader = records.clone();
        let renewed = tokio::task::spawn_blocking(move || reader.renewed_from(&start)).await;
        // It fails only if the process ends.
        let Ok((commands, lost, then)) = renewed else { break };
        (changed, unreadable) = (changed + commands.len(), unreadable + lost);
        if !commands.is_empty() {
            records.write(commands).await?;
        }
        next = then;
    }
    Ok((changed, unreadable))
}

impl RecordStore {
    /// The commands that encrypt the next records again, how many cannot be read, and the key at
    /// which to go on.
    fn renewed_from(&self, start: &[u8]) -> (Vec<Command>, usize, Option<Vec<u8>>) {
        let sealed = [
            all::<Hypothesis>(),
            all::<RecordedFailure>(),
            all::<Study>(),
            all::<Webhook>(),
            all::<Delivery>(),
            all::<OutboxEntry>(),
        ];
        let Some(cipher) = &self.cipher else { return (Vec::new(), 0, None) };
        let (view, now_ms, mut commands, mut lost) = (self.view(), self.store.now_ms(), Vec::new(), 0);
        let below = view.range_from(start).take_while(|(key, _)| key.starts_with(RECORDS));
        for (visited, (key, entry)) in below.enumerate() {
            if visited == VISITED_MAX || commands.len() == CHANGED_MAX {
                return (commands, lost, Some(key.to_vec()));
            }
            let plain = sealed.iter().any(|prefix| key.starts_with(prefix.as_bytes()));
            let stored = entry.value.as_bytes();
            lost += usize::from(Cipher::is_token(stored) && cipher.open(stored).is_none());
            if let Some(token) = cipher.renewed(stored, plain, now_ms) {
                // A concurrent writer of the record encrypts it with the newest key too.
                let (condition, expiry) = (Condition::IfVersion(entry.version), Expiry::Keep);
                let value = Value::bytes(token.into_bytes());
                commands.push(Command::Set { key: key.into(), value, condition, expiry });
            }
        }
        (commands, lost, None)
    }
}
