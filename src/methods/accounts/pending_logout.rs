//! A session between the beginning of its logout and the commit that revokes its tokens.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use crate::api::{DONE, Done};
use accounts::Accounts;
use identity::{AccountError, Principal};
use session::dispatch::{MethodError, Starling};

/// Deletes the data of the session at once, in case of a crash, and again when it is dropped, so
/// also when the call times out: the next user of the session must not get it.
pub(super) struct PendingLogout<'a> {
    /// Absent once the owner has it back.
    session: Option<&'a Starling>,
    pub(super) owner: Arc<Principal>,
    values: BTreeMap<String, Value>,
}

impl<'a> PendingLogout<'a> {
    /// Detaches the session from its owner, or the revocation would close it.
    pub(super) fn begin(session: &'a Starling, accounts: &Accounts) -> Self {
        let values = take_values(session);
        loop {
            let owner = session.principal();
            if session.replace_principal(&owner, accounts.anonymous()) {
                return Self { session: Some(session), owner, values };
            }
        }
    }

    /// Gives the session back to its owner if the tokens could not be revoked.
    pub(super) fn finish(mut self, revoked: Result<(), AccountError>) -> Result<Done, MethodError> {
        if let Some(session) = self.session.take_if(|_| revoked.is_err()) {
            session.replace_principal(&session.principal(), (*self.owner).clone());
            // The values were within the limit of the session before.
            self.values.iter().for_each(|(name, value)| drop(session.set(name, value)));
        }
        revoked?;
        Ok(DONE)
    }
}

impl Drop for PendingLogout<'_> {
    fn drop(&mut self) {
        if let Some(session) = self.session {
            take_values(session);
        }
    }
}

fn take_values(session: &Starling) -> BTreeMap<String, Value> {
    let values = session.data().all();
    for name in values.keys() {
        session.unset(name);
    }
    values
}
