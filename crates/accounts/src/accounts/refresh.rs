//! Refresh token rotation: each refresh token is exchanged once for new tokens, and its reuse
//! revokes the login.

use serde_json::{Value as Json, json};
use uuid::Uuid;

use super::login::{LoginResult, target};
use super::options::ACCESS_HONOURED_MAX;
use super::records::{LoginRecord, User, login_key, put_until, read, revoked_key, user_key};
use super::{Accounts, PlannedChange, secret};
use crate::audit::{AuditCaller, AuditEntry};
use crate::error::StoreFailure;
use base::{UserId, network};
use identity::TokenError;
use identity::{AccountError, AuthenticationError};
use store::{AtomicCommit, Check, Command, CommitOutcome, Condition, Expiry, StoreError, View};

/// How often a refresh is tried if concurrent changes conflict.
const TRIES: usize = 8;

/// The grace period in which a replaced refresh token still returns the current one: another tab
/// had it too, or the response was lost.
const REUSE_GRACE_MS: u64 = 60_000;

/// The most replaced tokens that are remembered.
const REPLACED_MAX: usize = 64;

/// The current token, derived from one that was replaced recently, maybe several times since.
fn latest(sid: Uuid, shown: &str, login: &LoginRecord, now_ms: u64) -> Option<String> {
    let mut secret = shown.to_owned();
    for replaced_at in login.refreshed.iter().rev() {
        let (token, hash) = secret::next_refresh_token(sid, &secret, &login.mac_key);
        if hash == login.hash {
            return Some(token).filter(|_| now_ms.abs_diff(*replaced_at) <= REUSE_GRACE_MS);
        }
        secret = secret::parse(secret::REFRESH, &token)?.1.to_owned();
    }
    None
}

/// The current token, if this is a retry of the refresh that has issued it.
fn retried(sid: Uuid, shown: &str, login: &LoginRecord, idempotency_key: Option<&str>) -> Option<String> {
    let is_same_key = secret::matches_hash(idempotency_key?, login.idempotency_hash.as_deref()?);
    let (token, hash) = secret::next_refresh_token(sid, shown, &login.mac_key);
    (is_same_key && hash == login.hash).then_some(token)
}

impl Accounts {
    /// Exchanges a refresh token for new tokens. If it comes again within a minute from the same
    /// network, it returns the current one. Later or from elsewhere it revokes the login, because
    /// one of its two holders has stolen it. A retry with the same `idempotency_key` is exempt
    /// until the new token is used. `owner` is the logged-in caller, if there is one: tokens of
    /// other users are refused and stay valid.
    ///
    /// # Errors
    /// If the token is invalid, was revoked or used before.
    pub async fn refresh(
        &self,
        caller: &AuditCaller,
        token: &str,
        idempotency_key: Option<&str>,
        owner: Option<UserId>,
    ) -> Result<LoginResult, AccountError> {
        let invalid = AuthenticationError::Token(TokenError::Invalid);
        let (sid, shown) = secret::parse(secret::REFRESH, token).ok_or(invalid)?;
        for _ in 0..TRIES {
            let view = self.view();
            let (login, version) = read::<LoginRecord>(&view, &login_key(sid))?;
            let login = login.ok_or(invalid)?;
            if owner.is_some_and(|owner| owner != login.user) {
                return Err(AccountError::Conflict("the refresh token belongs to another user"));
            }
            let (user, seen) = read::<User>(&view, &user_key(login.user))?;
            let user = user.filter(|user| !user.disabled && user.generation == login.generation);
            let user = user.ok_or(AuthenticationError::Revoked)?;
            let (now_ms, from) = (self.now_ms(), caller.address.map(network));
            if !secret::matches_hash(shown, &login.hash) {
                let again = latest(sid, shown, &login, now_ms).filter(|_| login.refreshed_from == from);
                if let Some(token) = again.or_else(|| retried(sid, shown, &login, idempotency_key)) {
                    return self.login_result(&view, user, sid, token);
                }
                return match secret::was_issued(shown, &login.mac_key) {
                    true => Err(self.reused(caller, sid, &user).await?.into()),
                    // Only the id of the login is right, which every access token contains.
                    false => Err(invalid.into()),
                };
            }
            let (token, hash) = secret::next_refresh_token(sid, shown, &login.mac_key);
            let is_known = |at: &u64| login.refreshed_from == from && now_ms.abs_diff(*at) <= REUSE_GRACE_MS;
            let mut refreshed: Vec<u64> = login.refreshed.iter().copied().filter(is_known).collect();
            refreshed.push(now_ms);
            let superfluous = refreshed.len().saturating_sub(REPLACED_MAX);
            refreshed.drain(..superfluous);
            let idempotency_hash = idempotency_key.map(secret::hash);
            let next = LoginRecord { hash, refreshed, refreshed_from: from, idempotency_hash, ..login };
            let check =
                |key: Vec<u8>, version| Check { key: key.into(), condition: Condition::IfVersion(version) };
            let commit = AtomicCommit {
                checks: vec![check(login_key(sid), version), check(user_key(user.id), seen)],
                commands: vec![self.login_record(sid, &next)],
                keep_going: false,
            };
            match self.0.store.commit(commit).await.map_err(StoreFailure)? {
                CommitOutcome::Done { .. } => return self.login_result(&self.view(), user, sid, token),
                // A concurrent refresh or a change of the user was faster: try again.
                CommitOutcome::Conflict { .. } => {}
                CommitOutcome::Refused { refusal, .. } => {
                    return Err(StoreFailure(StoreError::Refused(refusal)).into());
                }
            }
        }
        Err(AccountError::Busy)
    }

    /// Revokes a login whose refresh token was used twice, even if the caller stops waiting.
    async fn reused(
        &self,
        caller: &AuditCaller,
        sid: Uuid,
        user: &User,
    ) -> Result<AuthenticationError, AccountError> {
        let (id, target) = (user.id, target(user));
        let plan = move |me: &Self, view: &View| {
            let commands = me.login_ending(view, id, sid, None);
            let entry = AuditEntry::failed("auth.refresh.reused", target);
            Ok(PlannedChange { entry, commands, result: () })
        };
        let (me, caller) = (self.clone(), caller.clone());
        let revocation = tokio::spawn(async move { me.change(&caller, plan).await });
        revocation.await.map_err(|_| AccountError::Internal)??;
        tracing::warn!(user = %user.id, "a refresh token was used twice; its login is revoked");
        Ok(AuthenticationError::Reused)
    }

    pub(super) fn login_record(&self, sid: Uuid, login: &LoginRecord) -> Command {
        let until = self.now_ms() + self.0.options.refresh_lifetime.as_ms();
        put_until(login_key(sid), login, Expiry::At(until))
    }

    /// Marks a token or a login as revoked, for as long as any of its access tokens may be
    /// accepted: they may have been signed when the configured lifetime was longer. The mark is
    /// kept for `extra_ms` beyond that.
    pub(super) fn revocation(&self, id: Uuid, user: UserId, extra_ms: u64) -> Command {
        let until = self.now_ms() + ACCESS_HONOURED_MAX.as_ms() + extra_ms;
        let whose: Json = json!({ "user": user });
        put_until(revoked_key(id), &whose, Expiry::At(until))
    }
}
