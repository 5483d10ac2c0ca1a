//! Cleanup of the sessions that an earlier server has stored, when `sessions.durable` is off.

use super::bulk_deletion::delete_unchanged;
use super::session_keys::{RECORDS, REVOKED};
use store::{Store, StoreError};

/// Deletes all stored sessions. They have ended for their clients, and would come back if the
/// option were turned on again. Revocations stay until they expire.
///
/// # Errors
/// If the store cannot be written.
pub(crate) async fn delete_stored_sessions(store: &Store) -> Result<(), StoreError> {
    // The records first, so that a crash leaves no session with half of its messages.
    delete_unchanged(store, store.view().prefix(RECORDS.as_bytes())).await?;
    let view = store.view();
    let rest = view.prefix(b"session:").filter(|(key, _)| !key.starts_with(REVOKED.as_bytes()));
    delete_unchanged(store, rest).await
}
