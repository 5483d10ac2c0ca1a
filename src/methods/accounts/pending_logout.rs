//! A session between the beginning of its logout and the commit that revokes its tokens.

use std::sync::Arc;

use crate::api::{DONE, Done};
use accounts::Accounts;
use identity::{AccountError, Principal};
use session::dispatch::{MethodError, Starling};

/// Deletes the data of the session when it is dropped, so also when the call times out: the next
/// user of the session must not get it.
pub(super) struct PendingLogout<'a> {
    /// Absent once the owner has it back.
    session: Option<&'a Starling>,
    pub(super) owner: Arc<Principal>,
}

impl<'a> PendingLogout<'a> {
    /// Detaches the session from its owner, or the revocation would close it.
    pub(super) fn begin(session: &'a Starling, accounts: &Accounts) -> Self {
        loop {
            let owner = session.principal();
            if session.replace_principal(&owner, accounts.anonymous()) {
                return Self { session: Some(session), owner };
            }
        }
    }

    /// Gives the session back to its owner if the tokens could not be revoked.
    pub(super) fn finish(mut self, revoked: Result<(), AccountError>) -> Result<Done, MethodError> {
        if let Some(session) = self.session.take_if(|_| revoked.is_err()) {
            session.replace_principal(&session.principal(), (*self.owner).clone());
        }
        revoked?;
        Ok(DONE)
    }
}

impl Drop for PendingLogout<'_> {
    fn drop(&mut self) {
        let Some(session) = self.session else { return };
        for name in session.data().all().keys() {
            session.unset(name);
        }
    }
}
