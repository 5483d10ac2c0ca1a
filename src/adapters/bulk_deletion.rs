//! Bulk deletion: removes many keys in small commits, so that other writes get their turn.

use store::{AtomicCommit, Command, Condition, Store, StoreEntry, StoreError};

/// Deletions in one commit.
const BATCH: usize = 1_000;

/// Deletes keys in their order, except those that have changed since they were read.
pub(super) async fn delete_unchanged<'a>(
    store: &Store,
    entries: impl Iterator<Item = (&'a [u8], &'a StoreEntry)>,
) -> Result<(), StoreError> {
    let mut entries = entries.peekable();
    while entries.peek().is_some() {
        let delete = |(key, entry): (&[u8], &StoreEntry)| Command::Delete {
            key: key.into(),
            condition: Condition::IfVersion(entry.version),
        };
        let commands = entries.by_ref().take(BATCH).map(delete).collect();
        store.commit(AtomicCommit { commands, ..AtomicCommit::default() }).await?;
    }
    Ok(())
}
