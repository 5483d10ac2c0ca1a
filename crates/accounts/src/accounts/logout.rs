//! Logout from one login or from all, and revocation of single tokens.

use uuid::Uuid;

use super::login::target;
use super::records::{LoginRecord, User, login_key, put, read, user_key};
use super::{Accounts, PlannedChange, secret};
use crate::audit::{AuditCaller, AuditEntry};
use base::UserId;
use identity::{Account, AccountError, AuthenticationError, Proof, TokenError};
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
        self.end_login(caller, account.user, sid, Some(jti)).await
    }

    /// Ends the login of a refresh token, also of a used one, or of a valid access token. Succeeds
    /// if that login has ended before.
    ///
    /// # Errors
    /// If the token is invalid or an expired access token, or the change cannot be written.
    pub async fn revoke_login(&self, caller: &AuditCaller, token: &str) -> Result<(), AccountError> {
        let invalid = AuthenticationError::Token(TokenError::Invalid);
        let Some((sid, shown)) = secret::parse(secret::REFRESH, token) else {
            return match self.authenticate_token(token) {
                Ok(principal) => self.logout(caller, principal.account().ok_or(invalid)?).await,
                Err(AccountError::Refused(AuthenticationError::Revoked)) => Ok(()),
                Err(error) => Err(error),
            };
        };
        let Some(login) = read::<LoginRecord>(&self.view(), &login_key(sid))?.0 else { return Ok(()) };
        // The id of a login is no proof: every access token contains it.
        if !secret::was_issued(shown, &login.mac_key) {
            return Err(invalid.into());
        }
        match self.end_login(caller, login.user, sid, None).await {
            // The logins of a deleted user stay in the store until they expire.
            Err(AccountError::NotFound(_)) => Ok(()),
            ended => ended,
        }
    }

    async fn end_login(
        &self,
        caller: &AuditCaller,
        id: UserId,
        sid: Uuid,
        jti: Option<Uuid>,
    ) -> Result<(), AccountError> {
        self.change(caller, move |me, view| {
            let user = me.user_in(view, id)?;
            let mut commands = vec![Command::delete(login_key(sid))];
            commands.extend([Some(sid), jti].into_iter().flatten().map(|id| me.revocation(id, user.id, 0)));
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
