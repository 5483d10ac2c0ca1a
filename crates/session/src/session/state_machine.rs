//! The lifecycle of a session as a state machine. Pure: [`Lifecycle::step`] decides, and the module
//! `lifecycle` performs the effects.
//!
//! ```text
//!   Idle ──attach──▶ Attached ──connection closed, token issued──▶ Waiting
//!                     ▲ │ ▲                                         │   │
//!                     └─┘ └─────────────────attach──────────────────┘   │
//!                   takeover                                         timeout
//!   any state ──end, or connection closed without a token──▶ Ended ◀────┘
//! ```

use std::sync::atomic::{AtomicU8, Ordering};

use crate::recovery::SessionEndReason;

/// The phase of a session, and its transitions. `L` is the connection; tests use a number.
#[derive(Debug)]
pub(super) struct Lifecycle<L> {
    phase: SessionPhase<L>,
    /// The number of disconnects, to tell the timeout of one from that of the next.
    disconnects: u32,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum SessionPhase<L> {
    /// There has been no connection yet in this process.
    Idle,
    /// There is a connection.
    Attached(L),
    /// The session is disconnected, counted as such, and can be resumed.
    Waiting,
    /// The session is over for good.
    Ended,
}

/// What happens to a session.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum LifecycleEvent<L> {
    /// A connection takes the session.
    Attach(L),
    /// The connection is closed. `full`: a limit of disconnected sessions is reached.
    Closed { tokens: ResumeTokens, full: bool },
    /// A session of the previous process begins to wait for a resume.
    Wait { full: bool },
    /// The session was not resumed in time after this disconnect.
    TimedOut { disconnect: u32 },
    /// The session is ended, whatever its phase.
    End(SessionEndReason),
}

/// What must be done about it, in this order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Effect<L> {
    /// Report to watchers whether there is a connection.
    ReportPresence(bool),
    /// Count the session as disconnected, and start its timeout.
    StartWaiting { disconnect: u32 },
    /// Count the session as disconnected no longer.
    StopWaiting,
    /// Close the previous connection: another one has taken the session over.
    CloseReplaced(L),
    /// Close the connection: the session is over, at least on this server.
    CloseLast(L, SessionEndReason),
    /// Release what the session holds, and report its end.
    Release(SessionEndReason),
}

impl<L> Default for Lifecycle<L> {
    fn default() -> Self {
        Self { phase: SessionPhase::Idle, disconnects: 0 }
    }
}

impl<L> Lifecycle<L> {
    /// The connection, if there is one.
    pub(super) fn link(&self) -> Option<&L> {
        if let SessionPhase::Attached(link) = &self.phase { Some(link) } else { None }
    }

    /// Whether the session is over.
    pub(super) fn has_ended(&self) -> bool {
        matches!(self.phase, SessionPhase::Ended)
    }

    /// Whether the session counts as disconnected.
    #[cfg(any(debug_assertions, feature = "testing"))]
    pub(super) fn is_waiting(&self) -> bool {
        matches!(self.phase, SessionPhase::Waiting)
    }

    /// Whether the session was not resumed since the disconnect with this number.
    pub(super) fn is_waiting_after(&self, disconnect: u32) -> bool {
        matches!(self.phase, SessionPhase::Waiting) && disconnect == self.disconnects
    }

    /// Makes the transition for an event. An event that comes too late has no effects.
    pub(super) fn step(&mut self, event: LifecycleEvent<L>) -> Vec<Effect<L>> {
        match (&self.phase, event) {
            (SessionPhase::Ended, _) => Vec::new(),
            (_, LifecycleEvent::Attach(link)) => self.attach(link),
            (SessionPhase::Attached(_), LifecycleEvent::Closed { tokens, full }) => {
                self.phase = SessionPhase::Idle;
                let mut effects = vec![Effect::ReportPresence(false)];
                effects.extend(match tokens {
                    ResumeTokens::None => self.end(SessionEndReason::Left),
                    ResumeTokens::Issued => self.wait(full),
                    ResumeTokens::Revoked { .. } => self.end(SessionEndReason::Closed),
                });
                effects
            }
            (SessionPhase::Idle, LifecycleEvent::Wait { full }) => self.wait(full),
            (_, LifecycleEvent::TimedOut { disconnect }) if self.is_waiting_after(disconnect) => {
                self.end(SessionEndReason::TimedOut)
            }
            (_, LifecycleEvent::End(reason)) => self.end(reason),
            (
                _,
                LifecycleEvent::Closed { .. } | LifecycleEvent::Wait { .. } | LifecycleEvent::TimedOut { .. },
            ) => Vec::new(),
        }
    }

    fn attach(&mut self, link: L) -> Vec<Effect<L>> {
        let mut effects = vec![Effect::ReportPresence(true)];
        match std::mem::replace(&mut self.phase, SessionPhase::Attached(link)) {
            SessionPhase::Attached(old) => effects.push(Effect::CloseReplaced(old)),
            SessionPhase::Waiting => effects.push(Effect::StopWaiting),
            SessionPhase::Idle | SessionPhase::Ended => {}
        }
        effects
    }

    fn wait(&mut self, full: bool) -> Vec<Effect<L>> {
        if full {
            return self.end(SessionEndReason::Crowded);
        }
        self.phase = SessionPhase::Waiting;
        self.disconnects = self.disconnects.wrapping_add(1);
        vec![Effect::StartWaiting { disconnect: self.disconnects }]
    }

    fn end(&mut self, reason: SessionEndReason) -> Vec<Effect<L>> {
        let mut effects = Vec::new();
        match std::mem::replace(&mut self.phase, SessionPhase::Ended) {
            SessionPhase::Attached(link) => effects.push(Effect::CloseLast(link, reason)),
            SessionPhase::Waiting => effects.push(Effect::StopWaiting),
            SessionPhase::Idle | SessionPhase::Ended => {}
        }
        effects.push(Effect::Release(reason));
        effects
    }
}

/// Whether a peer can resume the session by a token.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ResumeTokens {
    /// None was issued: the session ends with its connection.
    None,
    /// A token was issued.
    Issued,
    /// The session ends with its connection, whatever tokens were issued.
    Revoked {
        /// Whether any was.
        issued: bool,
    },
}

/// The [`ResumeTokens`] of a session. Every request reads them, so they need no lock.
#[derive(Debug, Default)]
pub(super) struct TokenState(AtomicU8);

const ISSUED: u8 = 1;
const REVOKED: u8 = 2;
const CLOSED: u8 = 4;
const STATEFUL: u8 = 8;

impl TokenState {
    pub(super) fn get(&self) -> ResumeTokens {
        match self.0.load(Ordering::SeqCst) & !STATEFUL {
            0 => ResumeTokens::None,
            ISSUED => ResumeTokens::Issued,
            bits => ResumeTokens::Revoked { issued: bits & ISSUED != 0 },
        }
    }

    /// Notes that a token is issued. Returns whether it is the first one.
    pub(super) fn issue(&self) -> bool {
        self.0.fetch_or(ISSUED, Ordering::SeqCst) & ISSUED == 0
    }

    /// Notes that a token may have states of the application, which outlive the session.
    pub(super) fn mark_stateful(&self) {
        self.0.fetch_or(STATEFUL, Ordering::SeqCst);
    }

    pub(super) fn is_stateful(&self) -> bool {
        self.0.load(Ordering::SeqCst) & STATEFUL != 0
    }

    /// Revokes all tokens. Returns whether they were not revoked yet.
    pub(super) fn revoke(&self) -> bool {
        self.0.fetch_or(REVOKED, Ordering::SeqCst) & REVOKED == 0
    }

    /// Notes that they were revoked because the server has closed the session.
    pub(super) fn mark_closed(&self) {
        self.0.fetch_or(REVOKED | CLOSED, Ordering::SeqCst);
    }

    pub(super) fn is_closed(&self) -> bool {
        self.0.load(Ordering::SeqCst) & CLOSED != 0
    }
}

#[cfg(test)]
#[path = "state_machine_tests.rs"]
mod tests;
