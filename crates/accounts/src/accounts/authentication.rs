//! Authentication with access tokens and API keys, and revalidation of the principals of open
//! sessions.

use std::sync::Arc;

use uuid::Uuid;

use super::records::{ApiKey, User, api_key_key, login_key, read, revoked_key, user_key};
use super::secret;
use super::{ACCESS_HONOURED_MAX, Accounts};
use base::UserId;
use identity::TokenError;
use identity::{
    Account, AccountChange, AccountError, AuthenticationError, Authenticator, LocalBoxFuture, Principal,
    Proof, StateTokens,
};
use store::View;

impl Accounts {
    /// Authenticates an access token.
    ///
    /// # Errors
    /// If it is invalid, was revoked or has expired.
    pub fn authenticate_token(&self, token: &str) -> Result<Principal, AccountError> {
        let (claims, key_epoch) = self.0.ring.verify_access(token).map_err(AuthenticationError::Token)?;
        // A forged token may claim any lifetime, and its session would outlive each rotation.
        let expires_at = claims.exp.saturating_mul(1_000).min(self.now_ms() + ACCESS_HONOURED_MAX.as_ms());
        let (jti, sid, generation) = (claims.jti, claims.sid, claims.generation);
        self.resolve_principal(claims.sub, Proof::Token { jti, sid, generation, key_epoch, expires_at }, 0)
    }

    /// Authenticates an API key.
    ///
    /// # Errors
    /// If it is invalid, was revoked or has expired.
    pub fn authenticate_api_key(&self, text: &str) -> Result<Principal, AccountError> {
        let (id, shown) = secret::parse(secret::KEY, text).ok_or(AuthenticationError::Key)?;
        let key = read::<ApiKey>(&self.view(), &api_key_key(id))?.0;
        let key = key.filter(|key| secret::matches_hash(shown, &key.hash)).ok_or(AuthenticationError::Key)?;
        self.resolve_principal(key.user, Proof::Key { id, expires_at: key.expires_at }, 0)
    }

    /// Revalidates a principal and returns it with its current roles. Its credential may have
    /// expired up to `grace_ms` ago.
    ///
    /// # Errors
    /// If its credential is no longer valid.
    pub fn revalidate(&self, principal: &Principal, grace_ms: u64) -> Result<Principal, AccountError> {
        match principal.account() {
            Some(account) => self.resolve_principal(account.user, account.proof, grace_ms),
            // A principal with a name but no account was not authenticated here: there is nothing
            // to check.
            None if principal.name().is_some() => Ok(principal.clone()),
            None => Ok(self.anonymous()),
        }
    }

    /// The principal of a user, if the credential is valid now.
    fn resolve_principal(
        &self,
        user: UserId,
        proof: Proof,
        grace_ms: u64,
    ) -> Result<Principal, AccountError> {
        let view = self.view();
        let user = read::<User>(&view, &user_key(user))?.0.filter(|user| !user.disabled);
        let user = user.ok_or(AuthenticationError::Revoked)?;
        let now_ms = self.now_ms();
        let ended = proof.expires_at().is_some_and(|at| at.saturating_add(grace_ms) <= now_ms);
        let mut scopes = None;
        match proof {
            Proof::Token { jti, sid, generation, key_epoch, expires_at } => {
                let void = |id: Uuid| view.get(&revoked_key(id)).is_some();
                // A later generation belongs to a change of the password that is just being
                // committed.
                if generation < user.generation || void(sid) || void(jti) {
                    return Err(AuthenticationError::Revoked.into());
                }
                // A jump of the clock can delete a revocation, but does not bring a login back.
                if generation == user.generation && now_ms < expires_at && view.get(&login_key(sid)).is_none()
                {
                    return Err(AuthenticationError::Revoked.into());
                }
                if key_epoch != self.0.ring.key_epoch() {
                    return Err(AuthenticationError::Token(TokenError::UnknownKey).into());
                }
                if ended {
                    return Err(AuthenticationError::Token(TokenError::Expired).into());
                }
            }
            Proof::Key { id, .. } => {
                let key = read::<ApiKey>(&view, &api_key_key(id))?.0.filter(|_| !ended);
                scopes = Some(self.shared(key.ok_or(AuthenticationError::Key)?.scopes));
            }
        }
        let roles = self.roles_in(&view, user.id)?;
        self.build_principal(&view, &user, roles, proof, scopes)
    }

    /// Builds the principal of a user with these roles.
    pub(super) fn build_principal(
        &self,
        view: &View,
        user: &User,
        roles: Vec<String>,
        proof: Proof,
        scopes: Option<Arc<[String]>>,
    ) -> Result<Principal, AccountError> {
        let mut granted = self.0.anonymous.permissions().to_vec();
        for role in &roles {
            granted.extend(self.role_in(view, role)?.map(|role| role.permissions).unwrap_or_default());
        }
        granted.sort_unstable();
        granted.dedup();
        let account = Account { user: user.id, roles: self.shared(roles), scopes, proof };
        Ok(Principal::of_account(&user.username, self.shared(granted), account))
    }
}

impl Authenticator for Accounts {
    fn anonymous(&self) -> Principal {
        Self::anonymous(self)
    }

    fn authenticate_token(&self, token: &str) -> Result<Principal, AccountError> {
        Self::authenticate_token(self, token)
    }

    fn authenticate_api_key(&self, key: &str) -> Result<Principal, AccountError> {
        Self::authenticate_api_key(self, key)
    }

    fn revalidate(&self, principal: &Principal) -> Result<Principal, AccountError> {
        Self::revalidate(self, principal, self.grace_ms())
    }

    fn revalidate_expired(&self, principal: &Principal) -> Result<Principal, AccountError> {
        Self::revalidate(self, principal, u64::MAX)
    }

    fn is_active(&self, user: UserId) -> bool {
        self.user(user).is_ok_and(|user| !user.disabled)
    }

    fn grace_ms(&self) -> u64 {
        self.options().grace.as_ms()
    }

    fn watch_changes(&self, notify: Box<dyn Fn(AccountChange) -> LocalBoxFuture<()>>) -> LocalBoxFuture<()> {
        Box::pin(self.clone().watch_changes(async move |change| notify(change).await))
    }
}
