//! The owner of a session, and changes of the owner or its permissions while the session is open.

use std::sync::Arc;

use serde_json::json;
use tokio::sync::watch;

use super::resume_state::ResumeState;
use super::state::SessionState;
use super::{ConnectionEpoch, Session};
use crate::dispatch::{Peer, SessionPeer};
use crate::recovery::{OpenedSession, ResumeRefusal};
use identity::{AccountError, AuthenticationError, Principal, TokenError};
use protocol::{CloseCode, TOPIC_AUTH_CHANGED, TOPIC_AUTH_EXPIRED};

/// Kept among the extensions of a session, which cost nothing until they are used.
#[derive(Default)]
struct HasFormerOwner(bool);

/// See [`Session::principal_changes`].
#[derive(Default)]
struct PrincipalChanges(watch::Sender<()>);

impl ResumeState {
    /// Notes that the peer has all messages up to `number`. Returns whether that confirms an
    /// `auth:changed`, which changes the record.
    pub(super) fn confirm_permissions(&mut self, number: u64) -> bool {
        let is_confirmed = self.permissions_changed.take_if(|preceding| *preceding < number).is_some();
        self.unwritten |= is_confirmed;
        is_confirmed
    }
}

impl Session {
    /// Returns a receiver that is notified whenever the owner or its permissions have changed.
    pub fn principal_changes(&self) -> watch::Receiver<()> {
        self.extensions().with(|PrincipalChanges(changes)| changes.subscribe())
    }

    /// Whether a named owner has logged out or was replaced, since this process has the session.
    pub fn has_former_owner(&self) -> bool {
        self.extensions().with(|former: &mut HasFormerOwner| former.0)
    }

    /// Replaces the principal of the session, unless it is no longer `from` (compare-and-swap).
    /// If `client` is given, it must still have the session. Returns whether it was replaced.
    pub(crate) fn exchange_principal(
        self: &Arc<Self>,
        client: Option<ConnectionEpoch>,
        from: &Arc<Principal>,
        to: Principal,
    ) -> bool {
        if !self.exchange(client, from, to) {
            return false;
        }
        // A change of the account before its entry in the index was not applied to this session.
        self.renew_principal();
        true
    }

    fn exchange(
        self: &Arc<Self>,
        client: Option<ConnectionEpoch>,
        from: &Arc<Principal>,
        to: Principal,
    ) -> bool {
        let to = Arc::new(to);
        let state = self.state.lock();
        let is_former = client.is_some_and(|epoch| !state.inbound.is_of_current_client(epoch));
        if is_former || !Arc::ptr_eq(&self.principal.load(), from) {
            return false;
        }
        self.principal.store(Arc::clone(&to));
        self.shared.account_sessions.leave(self.id, from);
        if !state.lifecycle.has_ended() {
            self.shared.account_sessions.enter(self.id, &to);
        }
        drop(state);
        if self.is_resumable() {
            self.retry_record();
            self.schedule_write();
        }
        let is_new_owner = !from.is_same(&to);
        if is_new_owner && from.name().is_some() {
            self.extensions().with(|former: &mut HasFormerOwner| former.0 = true);
            self.drop_owner_data();
        }
        if let Some(hook) = &self.shared.hooks.on_identity {
            hook.call(self, from);
        }
        self.extensions().if_present(|PrincipalChanges(changes)| changes.send_replace(()));
        // After the hook, so that the new owner does not appear in topics that are closed to it.
        if is_new_owner {
            self.show_new_owner();
        }
        true
    }

    /// Applies `auth.anonymous` and `auth.enabled`, which may have changed, to a restored session.
    /// Accounts follow their changes in the store.
    pub(crate) fn recheck_restored_principal(self: &Arc<Self>) {
        let (mine, hooks) = (self.principal(), &self.shared.hooks);
        if mine.name().is_none() {
            self.renew_principal();
        }
        let has_hooks = hooks.identify.is_some() || hooks.connect.is_some();
        let has_anonymous_grants = mine.name().is_none() && !mine.permissions().is_empty() && !has_hooks;
        if self.shared.accounts.is_none() && (mine.account().is_some() || has_anonymous_grants) {
            self.exchange(None, &mine, Principal::anonymous());
        }
    }

    /// Updates the principal after a change of its account. Revoked credentials end the session.
    pub(crate) fn renew_principal(self: &Arc<Self>) {
        let Some(accounts) = &self.shared.accounts else { return };
        loop {
            let mine = self.principal();
            let renewed = match accounts.revalidate(&mine) {
                // The session waits for a client with a new access token, and follows its roles.
                Err(AccountError::Refused(AuthenticationError::Token(TokenError::Expired))) => {
                    accounts.revalidate_expired(&mine)
                }
                renewed => renewed,
            };
            // The principal was replaced meanwhile: check the new one.
            if !Arc::ptr_eq(&self.principal.load(), &mine) {
                continue;
            }
            match renewed {
                Ok(renewed) if renewed == *mine => return,
                Ok(renewed) => {
                    // Checked once more: the account may have changed back before the exchange.
                    if self.exchange(None, &mine, renewed) {
                        self.announce_permissions();
                    }
                }
                Err(AccountError::Refused(AuthenticationError::Token(TokenError::UnknownKey))) => {
                    return self.end_for_revoked_keys();
                }
                Err(error) => return self.end_revoked(&error.to_string()),
            }
        }
    }

    /// Sends `auth:changed`. It is not numbered, so the session notes which messages precede it.
    fn announce_permissions(&self) {
        // Noted before sending too, so that a peer that resumes in between is notified.
        self.note_permissions_changed(|_| None);
        let principal = self.principal();
        let roles = principal.account().map(|account| &account.roles);
        self.notify_credentials(
            TOPIC_AUTH_CHANGED,
            &json!({ "roles": roles, "permissions": principal.permissions() }),
        );
        self.note_permissions_changed(|state| {
            Some(state.replay_buffer.as_ref().filter(|_| state.is_connected())?.sent())
        });
    }

    /// `preceding` is the number of the last message before `auth:changed`, if that was sent.
    fn note_permissions_changed(&self, preceding: fn(&SessionState) -> Option<u64>) {
        let mut state = self.state.lock();
        let preceding = preceding(&state).unwrap_or(u64::MAX);
        if let Some(resume) = state.resume.as_mut().filter(|_| self.dialect.extensions) {
            resume.unwritten |= resume.permissions_changed.replace(preceding).is_none();
        }
        drop(state);
        self.schedule_write();
    }

    /// Tells a peer that has resumed the session what it may have missed about its credentials.
    pub(super) fn catch_up_on_credentials(&self, opened: &OpenedSession) {
        let position = opened.recovery.and_then(|recovery| recovery.position).unwrap_or(0);
        let is_missed = self.state.lock().resume.as_mut().is_some_and(|resume| {
            resume.confirm_permissions(position);
            resume.permissions_changed.is_some()
        });
        if is_missed {
            self.announce_permissions();
        }
        self.schedule_expiry();
    }

    /// Ends the session and revokes its tokens, because the credentials of its owner were revoked.
    fn end_revoked(&self, reason: &str) {
        tracing::info!(starling = %self.id, reason, "a session ends: its credentials were revoked");
        // What the peer sends in reaction must not run with these credentials.
        self.fence_connection();
        self.notify_credentials(TOPIC_AUTH_EXPIRED, &json!({ "reason": "revoked", "graceMs": 0 }));
        self.revoke_and_close(CloseCode::CredentialsRevoked, "the credentials were revoked");
    }

    /// Warns the peer that its access token has expired. It has `grace_ms` to show a new one.
    pub(crate) fn warn_of_expiry(&self, grace_ms: u64) {
        self.notify_credentials(TOPIC_AUTH_EXPIRED, &json!({ "reason": "expired", "graceMs": grace_ms }));
    }

    /// Closes the connection after the grace period. The session can still be resumed.
    pub(crate) fn close_expired(&self) {
        self.close_link(CloseCode::CredentialsExpired, "the access token has expired");
    }

    /// Notifies a peer that knows our extensions about its credentials.
    pub(crate) fn notify_credentials(&self, topic: &str, data: &serde_json::Value) {
        if self.dialect.extensions
            && self.is_connected()
            && let Some(me) = self.me()
        {
            // A disconnected peer is notified when it resumes the session.
            let _ = me.starling().notify(topic, data);
        }
    }

    /// Checks whether `claimant` may resume the session with a token of it, and returns the owner
    /// that the session then has. A token alone restores its principal `mine`, as long as that is
    /// valid. A peer that also shows credentials must be the owner, and gets the permissions of
    /// these credentials.
    pub(crate) fn check_owner(
        &self,
        mine: &Principal,
        claimant: &Principal,
    ) -> Result<Principal, ResumeRefusal> {
        if claimant.name().is_some() {
            // A session without an owner can be taken over by logging in.
            let may = mine.name().is_none() || mine.is_same(claimant);
            return if may { Ok(claimant.clone()) } else { Err(ResumeRefusal::Principal) };
        }
        let Some(accounts) = &self.shared.accounts else {
            // Accounts were enabled when the session began, and are disabled now.
            return if mine.account().is_none() { Ok(mine.clone()) } else { Err(ResumeRefusal::Principal) };
        };
        let renewed = accounts.revalidate(mine);
        renewed.map_err(|_| match self.is_revoked() {
            true => ResumeRefusal::Revoked,
            false => ResumeRefusal::Principal,
        })
    }

    /// Drops what was kept for the previous owner: stored responses and the replay buffer.
    fn drop_owner_data(&self) {
        let mut state = self.state.lock();
        let forgotten = state.resume.as_mut().map(|resume| resume.request_log.forget_answers());
        if let Some(replay_buffer) = &mut state.replay_buffer {
            replay_buffer.drop_all();
        }
        state.count_waiting(&self.shared);
        drop(state);
        self.persist_forgotten(forgotten.unwrap_or_default());
        self.schedule_write();
    }

    /// If the access token expired while the session was disconnected, the new connection is
    /// warned, and gets what is left of the grace period.
    fn schedule_expiry(&self) {
        let Some(accounts) = &self.shared.accounts else { return };
        let end = self.principal().account().and_then(|account| account.proof.expires_at());
        let Some(at) = end else { return };
        let (now_ms, closes_at) = (self.shared.clock.now_ms(), at.saturating_add(accounts.grace_ms()));
        if (at..closes_at).contains(&now_ms) {
            self.warn_of_expiry(closes_at - now_ms);
        }
        if at <= now_ms {
            self.shared.account_sessions.close_at(closes_at, self.id);
        }
    }
}
