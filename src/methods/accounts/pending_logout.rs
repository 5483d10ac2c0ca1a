//! A session between the beginning of its logout and the commit that revokes its tokens.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use crate::api::{DONE, Done};
use accounts::Accounts;
use identity::{AccountError, Principal};
use session::dispatch::{Context, MethodError, Starling};

/// Deletes the data of the session at once, in case of a crash, and again when it is dropped, so
/// also when the call times out: the next user of the session must not get it.
pub(super) struct PendingLogout<'a> {
    /// Absent once the owner has it back.
    call: Option<&'a Context>,
    pub(super) owner: Arc<Principal>,
    values: BTreeMap<String, Value>,
}

impl<'a> PendingLogout<'a> {
    /// Detaches the session from its owner, or the revocation would close it.
    pub(super) fn begin(call: &'a Context, accounts: &Accounts) -> Self {
        let session = call.starling();
        let values = take_values(session);
        loop {
            let owner = session.principal();
            if session.replace_principal(&owner, accounts.anonymous()) {
                return Self { call: Some(call), owner, values };
            }
        }
    }

    /// Gives the session back to its owner if the tokens could not be revoked, unless another
    /// client has taken it over while it had none.
    pub(super) fn finish(mut self, revoked: Result<(), AccountError>) -> Result<Done, MethodError> {
        if let Some(call) = self.call.filter(|_| revoked.is_err())
            && call.replace_principal(&call.starling().principal(), (*self.owner).clone()).is_ok()
        {
            self.call = None;
            // The values were within the limit of the session before.
            self.values.iter().for_each(|(name, value)| drop(call.starling().set(name, value)));
        }
        revoked?;
        Ok(DONE)
    }
}

impl Drop for PendingLogout<'_> {
    fn drop(&mut self) {
        if let Some(call) = self.call {
            take_values(call.starling());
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
