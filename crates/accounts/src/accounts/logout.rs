//! Logout from one login or from all, and revocation of single tokens.

use uuid::Uuid;

use super::login::target;
use super::records::{LoginRecord, User, login_key, put, read, revoked_key, user_key};
use super::{Accounts, PlannedChange, secret};
use crate::audit::{AuditCaller, AuditEntry};
use crate::error::StoreFailure;
use base::UserId;
use identity::{Account, AccountError, AuthenticationError, Proof, TokenError};
use store::{Command, Headroom, StoreError, View};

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
            let commands = me.login_ending(view, user.id, sid, jti);
            Ok(PlannedChange { entry: AuditEntry::done("auth.logout", target(&user)), commands, result: () })
        })
        .await
    }

    /// The commands that end a login. There are none if a concurrent call has ended it: only one of
    /// them may use the headroom of a full store.
    pub(super) fn login_ending(
        &self,
        view: &View,
        user: UserId,
        sid: Uuid,
        jti: Option<Uuid>,
    ) -> Vec<Command> {
        if view.get(&login_key(sid)).is_none() && view.get(&revoked_key(sid)).is_some() {
            return Vec::new();
        }
        let revocations = [Some(sid), jti].into_iter().flatten().map(|id| self.revocation(id, user, 0));
        [Command::delete(login_key(sid))].into_iter().chain(revocations).collect()
    }

    /// Ends all logins of a user.
    ///
    /// # Errors
    /// If there is no such user, or it cannot be written.
    pub async fn logout_everywhere(&self, caller: &AuditCaller, user: UserId) -> Result<(), AccountError> {
        self.end_logins(caller, user, None).await
    }

    /// Ends all logins of the caller's own account.
    ///
    /// # Errors
    /// If the user was deleted, or it cannot be written.
    pub async fn logout_all(&self, caller: &AuditCaller, account: &Account) -> Result<(), AccountError> {
        let generation =
            if let Proof::Token { generation, .. } = account.proof { Some(generation) } else { None };
        self.end_logins(caller, account.user, generation).await
    }

    /// A caller whose token is of a past `generation` may not use the headroom of a full store: a
    /// concurrent call has ended its login.
    async fn end_logins(
        &self,
        caller: &AuditCaller,
        user: UserId,
        generation: Option<u64>,
    ) -> Result<(), AccountError> {
        let (me, now_ms) = (self.clone(), self.now_ms());
        self.edit_user(caller, user, move |user| {
            if generation.is_some_and(|generation| generation < user.generation) {
                let room = me.0.store.check_headroom(Headroom::Users);
                room.map_err(|refusal| StoreFailure(StoreError::Refused(refusal)))?;
            }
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
            // Tokens and logins share the keys of revocations: this id could end another's login.
            if read::<LoginRecord>(view, &login_key(jti))?.0.is_some_and(|login| login.user != user.id) {
                return Err(AccountError::NotFound("token"));
            }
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
