//! Reservations: which client may resume a session. Clients with copies of one token are told apart
//! by names that they choose themselves.

use std::sync::Arc;
use std::time::Instant;

use super::Session;
use super::resume_state::ResumeState;
use crate::recovery::ResumeRefusal;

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

/// The number of former clients that are remembered.
const FORMER_MAX: usize = 4;

impl ResumeState {
    /// Ends the reservation, because a connection has the session. Its peer may repeat requests, so
    /// the retention of their responses restarts.
    pub(super) fn attached(&mut self, now_ms: u64) {
        self.reserved_at = None;
        self.unwritten |= self.disconnected.take().is_some();
        self.request_log.mark_resumed(now_ms);
    }

    /// Whether this attempt of a client has made the latest reservation.
    pub(super) fn is_for(&self, instance: &str, attempt: u64) -> bool {
        (self.instance.as_deref(), self.attempt) == (Some(instance), attempt)
    }

    /// Moves the current client to the former ones.
    fn release_client(&mut self) {
        if let Some(before) = self.instance.take() {
            self.former.truncate(FORMER_MAX - 1);
            self.former.insert(0, before);
        }
    }
}

impl Session {
    /// Stores the name of the client that gets a token, to distinguish it from one with a copy.
    pub(crate) fn name_client(&self, name: &str) {
        let name: Box<str> = name.chars().take(INSTANCE_MAX).collect();
        if let Some(resume) = self
            .state
            .lock()
            .resume
            .as_mut()
            .filter(|resume| resume.instance.as_ref() != Some(&name) && !resume.former.contains(&name))
        {
            (resume.instance, resume.attempt) = (Some(name), 0);
        }
    }

    /// Whether the client of this name has the session, or had it last.
    pub(crate) fn has_client(&self, name: &str) -> bool {
        self.state.lock().resume.as_ref().is_some_and(|resume| resume.instance.as_deref() == Some(name))
    }

    /// Reserves the session for a client that has shown its token, or returns why it cannot.
    pub(crate) fn reserve(&self, to: ResumingClient<'_>) -> Result<(), ResumeRefusal> {
        let mut state = self.state.lock();
        let connected = state.is_connected();
        let Some(resume) = &mut state.resume else { return Err(ResumeRefusal::Ended) };
        if to.token_ms < resume.used {
            return Err(ResumeRefusal::Superseded);
        }
        let other = resume.instance.as_deref() != to.instance;
        if to.instance.is_some() && !other && to.attempt < resume.attempt {
            return Err(ResumeRefusal::Superseded);
        }
        let limit = self.shared.options.get().handshake_timeout.get();
        let taken = connected || resume.reserved_at.is_some_and(|at| at.elapsed() < limit);
        if taken && other && resume.instance.is_some() {
            return Err(ResumeRefusal::InUse);
        }
        if other && resume.former.iter().any(|former| Some(&**former) == to.instance) {
            return Err(ResumeRefusal::Superseded);
        }
        if other {
            resume.release_client();
        }
        resume.unwritten |= resume.used != to.token_ms;
        resume.used = to.token_ms;
        (resume.instance, resume.attempt) = (to.instance.map(Into::into), to.attempt);
        resume.reserved_at = Some(Instant::now());
        if resume.unwritten {
            self.schedule_write();
        }
        Ok(())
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
            resume.release_client();
            resume.reserved_at = None;
        }
    }

    /// Clears the reservation: the client will not resume the session.
    pub(crate) fn clear_reservation(&self) {
        if let Some(resume) = &mut self.state.lock().resume {
            resume.reserved_at = None;
        }
    }
}
