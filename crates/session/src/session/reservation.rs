//! Reservations: which client may resume a session. Clients with copies of one token are told apart
//! by names that they choose themselves.

use std::sync::Arc;
use std::time::Instant;

use super::resume_state::ResumeState;
use super::{ConnectionEpoch, Session};
use crate::recovery::ResumeRefusal;
use identity::Principal;
use protocol::CloseCode;

/// Longer names are cut: they only distinguish clients.
pub(crate) const INSTANCE_MAX: usize = 64;

/// A client that resumes the session.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ResumingClient<'a> {
    /// The time at which its token was issued.
    pub(crate) token_ms: u64,
    /// The name that the client has chosen, if it has one.
    pub(crate) instance: Option<&'a str>,
    /// The number of this attempt of the client.
    pub(crate) attempt: u64,
}

impl ResumeState {
    /// Ends the reservation, because a connection has the session. Its peer may repeat requests, so
    /// the retention of their responses restarts. Returns whether it is another client than before.
    pub(super) fn attached(&mut self, now_ms: u64) -> bool {
        self.reserved_at = None;
        self.unwritten |= self.disconnected.take().is_some();
        self.request_log.mark_resumed(now_ms);
        std::mem::take(&mut self.has_new_client)
    }

    /// Whether this attempt of a client has made the latest reservation.
    pub(super) fn is_for(&self, instance: &str, attempt: u64) -> bool {
        (self.instance.as_deref(), self.attempt) == (Some(instance), attempt)
    }

    /// Checks whether a client may have the session. `is_taken`: the current one still uses it.
    fn admit(&self, client: ResumingClient<'_>, is_taken: bool) -> Result<(), ResumeRefusal> {
        let is_other = self.instance.as_deref() != client.instance;
        let is_delayed = client.instance.is_some() && !is_other && client.attempt < self.attempt;
        // Before `InUse`, which costs the current client its session if it misses a ping.
        let is_former = client.instance.is_some_and(|name| self.clients.is_former(name));
        if client.token_ms < self.used || is_delayed || is_former {
            return Err(ResumeRefusal::Superseded);
        }
        if is_taken && is_other && self.instance.is_some() {
            return Err(ResumeRefusal::InUse);
        }
        Ok(())
    }

    /// Gives the session to a client. Another one that had it becomes a former client.
    fn pass_to(&mut self, name: Option<&str>) {
        self.has_new_client |= self.clients.pass_to(name);
        self.unwritten |= self.has_new_client;
        self.instance = name.map(Into::into);
    }
}

impl Session {
    /// Stores the name of the client that gets a token, to distinguish it from one with a copy.
    pub(crate) fn name_client(&self, asker: Option<ConnectionEpoch>, name: &str) {
        let name: Box<str> = name.chars().take(INSTANCE_MAX).collect();
        let mut state = self.state.lock();
        if asker.is_none_or(|epoch| state.inbound.is_of_current_client(epoch))
            && let Some(resume) = &mut state.resume
            && resume.instance.as_ref() != Some(&name)
            && !resume.clients.is_former(&name)
        {
            resume.unwritten |= resume.clients.name(&name);
            (resume.instance, resume.attempt) = (Some(name), 0);
        }
    }

    /// The timestamp of the last token that has resumed the session. Older ones are refused.
    pub(crate) fn used_token_ms(&self) -> u64 {
        self.state.lock().resume.as_ref().map_or(0, |resume| resume.used)
    }

    /// Whether the client of this name has the session, or had it last.
    pub(crate) fn has_client(&self, name: &str) -> bool {
        self.state.lock().resume.as_ref().is_some_and(|resume| resume.instance.as_deref() == Some(name))
    }

    /// Reserves the session for a client whose token was checked against `owner`. Returns an epoch
    /// of that client, or why it cannot have the session.
    pub(crate) fn reserve(
        &self,
        to: ResumingClient<'_>,
        owner: &Principal,
    ) -> Result<ConnectionEpoch, ResumeRefusal> {
        let state = &mut *self.state.lock();
        let connected = state.is_connected();
        let Some(resume) = &mut state.resume else { return Err(ResumeRefusal::Ended) };
        let limit = self.shared.options.get().handshake_timeout.get();
        resume.admit(to, connected || resume.reserved_at.is_some_and(|at| at.elapsed() < limit))?;
        // A client without a name cannot show that it is the same.
        if to.instance.is_none() || to.instance != resume.instance.as_deref() {
            if !self.principal.load().is_same_login(owner) {
                return Err(ResumeRefusal::Principal);
            }
            resume.pass_to(to.instance);
            resume.former_backlog = state.backlog.clone().filter(|backlog| !backlog.is_done());
            state.inbound.change_client();
        }
        resume.unwritten |= resume.used != to.token_ms;
        (resume.used, resume.attempt) = (to.token_ms, to.attempt);
        resume.reserved_at = Some(Instant::now());
        if resume.unwritten {
            self.schedule_write();
        }
        Ok(state.inbound.client_epoch())
    }

    /// Closes the connection of a former client, and waits until its requests have begun.
    /// Returns `false` if that takes longer than a reservation lasts.
    pub(crate) async fn dismiss_former_client(&self) -> bool {
        self.close_former_link();
        let backlog = self.state.lock().resume.as_ref().and_then(|resume| resume.former_backlog.clone());
        let Some(backlog) = backlog else { return true };
        let limit = self.shared.options.get().handshake_timeout.get();
        tokio::time::timeout(limit, backlog.drained()).await.is_ok()
    }

    fn close_former_link(&self) {
        let state = self.state.lock();
        let link = state.lifecycle.link().filter(|_| state.inbound.awaits_client()).cloned();
        drop(state);
        if let Some(link) = link {
            link.close(CloseCode::TakenOver, "another client has resumed the session");
        }
    }

    /// Whether the current client of the session is alive, checked by a ping.
    pub(crate) async fn is_client_alive(&self) -> bool {
        let limit = self.shared.session_options.takeover_timeout.get();
        let link = self.link();
        if let Some(link) = &link
            && link.answers_within(limit).await
        {
            return true;
        }
        // The client may have reconnected meanwhile, or be about to.
        let state = self.state.lock();
        match state.lifecycle.link() {
            Some(now) => link.is_none_or(|link| !Arc::ptr_eq(now, &link)),
            None => state.resume.as_ref().is_some_and(|resume| resume.reserved_at.is_some()),
        }
    }

    /// Removes the current client of the session, because it does not answer.
    pub(crate) fn forget_client(&self) {
        if let Some(resume) = &mut self.state.lock().resume {
            resume.pass_to(None);
            resume.reserved_at = None;
        }
    }

    /// Clears the reservation: the client will not resume the session.
    pub(crate) fn clear_reservation(&self) {
        if let Some(resume) = &mut self.state.lock().resume {
            resume.reserved_at = None;
        }
        // The former client is fenced, and would wait for answers forever.
        self.close_former_link();
    }
}
