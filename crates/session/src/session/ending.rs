//! The end of a session, and the revocation of its tokens.

use std::sync::Arc;

use super::Session;
use super::state_machine::{LifecycleEvent, ResumeTokens};
use crate::dispatch::Peer;
use crate::recovery::{JournalEntry, LastEvent, SessionChange, SessionEndReason, SessionEvent};
use protocol::CloseCode;

/// For how long a revocation is stored if the tokens have no state of the application. They are of
/// no use without their session, so it only gives their client the reason.
const STATELESS_REVOCATION_MS: u64 = 5 * 60_000;

impl Session {
    /// Revokes the tokens and ends the session with its connection, or now if it has none.
    pub(super) fn revoke_and_close(&self, code: CloseCode, reason: &'static str) {
        self.revoke_tokens();
        self.tokens.mark_closed();
        self.close_link(code, reason);
        self.end_if_disconnected();
    }

    /// Ends the session if the signing keys were revoked since its creation. Whoever owns it, its
    /// client may have taken it with a forged state token.
    pub fn end_if_keys_revoked(&self) {
        if self.has_revoked_keys() {
            self.end_for_revoked_keys();
        }
    }

    pub(crate) fn has_revoked_keys(&self) -> bool {
        self.key_epoch != self.shared.tokens.key_epoch()
    }

    /// The close code lets clients reconnect: their refresh tokens and API keys are still valid.
    pub(super) fn end_for_revoked_keys(&self) {
        self.fence_connection();
        self.revoke_and_close(CloseCode::CredentialsExpired, "the signing keys were revoked");
    }

    /// Revokes the tokens of the session, for the next process too.
    pub(super) fn revoke_tokens(&self) {
        if self.tokens.revoke() && self.is_persisted() {
            self.shared.journal.append(self.end_entry());
        }
    }

    /// Makes a revocation last as long as the tokens: a new session could restore their states.
    pub(crate) fn mark_tokens_stateful(&self) {
        self.tokens.mark_stateful();
    }

    /// The record of the end of the session, with the revocation of its tokens.
    pub(crate) fn end_entry(&self) -> JournalEntry {
        let lifetime_ms = if self.tokens.is_stateful() {
            self.shared.tokens.lifetime_ms()
        } else {
            STATELESS_REVOCATION_MS
        };
        let revoked_until_ms = self.is_revoked().then_some(self.shared.clock.now_ms() + lifetime_ms);
        self.journal_entry(SessionChange::Ended { revoked_until_ms })
    }

    pub(super) fn end_if_disconnected(&self) {
        if self.is_disconnected()
            && let Some(me) = self.me()
        {
            me.end(SessionEndReason::Closed);
        }
    }

    /// Ends the session, whatever it does at the moment.
    pub(crate) fn end(self: &Arc<Self>, reason: SessionEndReason) {
        let effects = self.step(&mut self.state.lock(), LifecycleEvent::End(reason));
        self.complete(effects);
    }

    /// Releases what a session that has ended still holds, and reports its end.
    pub(super) fn release(self: &Arc<Self>, reason: SessionEndReason) {
        let shared = &self.shared;
        shared.account_sessions.leave(self.id, &self.principal());
        shared.table.write().remove(self.id);
        if let Some(token) = self.ended_token.get() {
            token.cancel();
        }
        self.pending.clear();
        self.unsubscribe_all();
        match reason {
            SessionEndReason::Moved => self.report(SessionEvent::Unloaded),
            _ if self.is_end_unwritten() => {
                // Listeners may read its values after the storage has deleted them.
                self.load_data();
                shared.journal.end(LastEvent::of(Arc::clone(self)), reason);
            }
            _ => self.report(SessionEvent::Closed { reason }),
        }
    }

    /// Whether the next process could still go on with the session. A revocation may have deleted
    /// its record already.
    fn is_end_unwritten(&self) -> bool {
        let storage = self.shared.journal.storage().filter(|_| self.is_resumable());
        storage.is_some_and(|storage| !(self.is_revoked() && storage.is_revoked(self.id)))
    }

    /// Emits an event after those that wait.
    pub(crate) fn report(self: &Arc<Self>, event: SessionEvent) {
        self.state.lock().events.push(event);
        self.emit_events();
    }

    /// Whether a message that has waited in a queue may still run: not once the server has closed
    /// the session, as it does when the credentials of its owner are revoked.
    pub(crate) fn admits_queued(self: &Arc<Self>) -> bool {
        // Changes of accounts do not reach a session that has ended.
        if self.has_ended() && !self.tokens.is_closed() {
            self.renew_principal();
        }
        !self.tokens.is_closed()
    }

    /// Whether the tokens of the session are revoked. A session that the application has closed
    /// cannot be resumed either.
    pub(crate) fn is_revoked(&self) -> bool {
        matches!(self.tokens.get(), ResumeTokens::Revoked { .. })
    }
}
