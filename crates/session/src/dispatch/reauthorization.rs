//! Authorizes a call again after it has waited: its caller may have logged out or lost a permission
//! since it was admitted (time of check to time of use).

use std::sync::Arc;

use futures_util::future::poll_immediate;

use super::context::Context;
use super::error::MethodError;
use identity::Principal;
use protocol::ErrorCode;

impl Context {
    /// Checks the permission of the method again, for a handler that has waited.
    ///
    /// # Errors
    /// If the caller has logged out or lost the permission since the call began, or its credentials
    /// were revoked.
    pub fn recheck_permission(&self) -> Result<(), MethodError> {
        self.check_permission_of(&self.revalidated_principal()?)
    }

    /// Checks that the caller still has all rights that it had when the call began. For a handler
    /// that has applied access rules of its own, and has waited since.
    ///
    /// # Errors
    /// As [`Context::recheck_permission`], and if the caller has lost any role or permission.
    pub fn recheck_rights(&self) -> Result<(), MethodError> {
        let (then, now) = (self.first_principal(), self.revalidated_principal()?);
        self.check_permission_of(&now)?;
        if Arc::ptr_eq(then, &now) { Ok(()) } else { check_rights_kept(then, &now) }
    }

    /// Checks the credentials with which the call began against the store, which has a revocation
    /// a moment before the session. They may have expired since.
    ///
    /// # Errors
    /// If they were revoked, or their account has lost any role or permission.
    pub fn recheck_account(&self) -> Result<(), MethodError> {
        let then = self.first_principal();
        match self.starling().server().accounts.as_ref().zip(then.account()) {
            Some((accounts, _)) => check_rights_kept(then, &accounts.revalidate_expired(then)?),
            None => Ok(()),
        }
    }

    /// Does work that precedes a write, and calls [`Context::recheck_rights`] if it had to wait.
    /// `work` must be pinned already: pinning it here would store it twice in each handler.
    ///
    /// # Errors
    /// As [`Context::recheck_rights`].
    pub async fn recheck_after<T>(
        &self,
        mut work: impl Future<Output = T> + Unpin,
    ) -> Result<T, MethodError> {
        if let Some(done) = poll_immediate(&mut work).await {
            return Ok(done);
        }
        let done = work.await;
        self.recheck_rights().map(|()| done)
    }

    /// The principal as it is now. A session follows its account; a request over HTTP does not.
    fn revalidated_principal(&self) -> Result<Arc<Principal>, MethodError> {
        let starling = self.starling();
        match (starling.session(), &starling.server().accounts) {
            (Some(session), _) if !session.admits_queued() => {
                Err(MethodError::of(ErrorCode::Unauthenticated, "The server has closed the session"))
            }
            (None, Some(accounts)) if self.first_principal().account().is_some() => {
                Ok(Arc::new(accounts.revalidate(self.first_principal())?))
            }
            _ => Ok(starling.principal()),
        }
    }

    pub(super) fn check_permission_of(&self, now: &Arc<Principal>) -> Result<(), MethodError> {
        let then = self.first_principal();
        if Arc::ptr_eq(then, now) {
            return Ok(());
        }
        if then.name().is_some() && !then.is_same(now) {
            return Err(match now.name() {
                Some(_) => {
                    MethodError::of(ErrorCode::PermissionDenied, "The session belongs to another user now")
                }
                None => MethodError::of(ErrorCode::Unauthenticated, "The session has logged out"),
            });
        }
        self.method_entry().admits(now)
    }
}

fn check_rights_kept(then: &Principal, now: &Principal) -> Result<(), MethodError> {
    if now.has_lost_rights(then) {
        let text = "Your permissions were reduced while the call waited: call it again";
        return Err(MethodError::of(ErrorCode::PermissionDenied, text));
    }
    Ok(())
}
