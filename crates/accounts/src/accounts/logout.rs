//! Logout from one login or from all, and revocation of single tokens.

use uuid::Uuid;

use super::login::target;
use super::records::{User, login_key, put, user_key};
use super::{Accounts, PlannedChange};
use crate::audit::{AuditCaller, AuditEntry};
use base::UserId;
use identity::AccountError;
use identity::{Account, Proof};
use store::Command;

impl Accounts {
    /// Ends the login of an access token. API keys have no login.
    ///
    /// # Errors
    /// If it is an API key, or the change cannot be written.
    pub async fn logout(&self, caller: &AuditCaller, account: &Account) -> Result<(), AccountError> {
        let Proof::Token { jti, sid, .. } = account.proof else {
            return Err(AccountError::Conflict("an API key cannot log out; revoke it instead"));
        };
        let id = account.user;
        self.change(caller, move |me, view| {
            let user = me.user_in(view, id)?;
            let mut commands = vec![Command::delete(login_key(sid))];
            commands.extend([sid, jti].map(|id| me.revocation(id, user.id, 0)));
            Ok(PlannedChange { entry: AuditEntry::done("auth.logout", target(&user)), commands, result: () })
        })
        .await
    }

    /// Ends all logins of a user.
    ///
    /// # Errors
    /// If there is no such user, or it cannot be written.
    pub async fn logout_everywhere(&self, caller: &AuditCaller, user: UserId) -> Result<(), AccountError> {
        let now_ms = self.now_ms();
        self.edit_user(caller, user, move |user| {
            user.revoke_tokens(now_ms);
            Ok(AuditEntry::done("auth.logout_everywhere", target(user)))
        })
        .await
        .map(drop)
    }

    /// Revokes one access token.
    ///
    /// # Errors
    /// If there is no such user, or it cannot be written.
    pub async fn revoke_token(
        &self,
        caller: &AuditCaller,
        user: UserId,
        jti: Uuid,
    ) -> Result<(), AccountError> {
        self.change(caller, move |me, view| {
            let user = me.user_in(view, user)?;
            // The token's login stays valid, so the revocation must outlive it: a clock jump that
            // expires the revocation then expires the login too.
            let commands = vec![me.revocation(jti, user.id, me.0.options.refresh_lifetime.as_ms())];
            let entry = AuditEntry::done("auth.token.revoke", format!("{} token:{jti}", target(&user)));
            Ok(PlannedChange { entry, commands, result: () })
        })
        .await
    }

    /// Changes the stored record of a user. `edit` returns the audit entry.
    pub(super) async fn edit_user(
        &self,
        caller: &AuditCaller,
        id: UserId,
        edit: impl FnOnce(&mut User) -> Result<AuditEntry, AccountError> + Send + 'static,
    ) -> Result<User, AccountError> {
        self.change(caller, move |me, view| {
            let mut user = me.user_in(view, id)?;
            let entry = edit(&mut user)?;
            Ok(PlannedChange { entry, commands: vec![put(user_key(id), &user)], result: user })
        })
        .await
    }
}
