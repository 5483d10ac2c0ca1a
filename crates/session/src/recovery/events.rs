//! Session events, reported to logs, metrics and the event listener of the embedding program.

use std::sync::Arc;

use serde_json::{Map, Value};
use tracing::{debug, warn};

use super::refusal::ResumeRefusal;
use crate::dispatch::Starling;
use crate::listeners::ServerEvent;
use crate::session::Session;
use crate::shared::ServerState;

/// An event in the life of a session. The names are those of the existing server.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SessionEvent {
    /// The session was created.
    New,
    /// The session of an earlier process is about to be resumed: register its states now.
    Loaded,
    /// This server ends without having closed the session, which the next one may load. Drop its
    /// [`Starling`] handles: each keeps this server in memory.
    Unloaded,
    /// A connection was attached, the first or a later one.
    Connected,
    /// The connection was closed, and the session waits for a resume.
    Disconnected {
        /// The close code.
        code: u16,
        /// The reason in the close frame, of either side.
        reason: String,
    },
    /// The session was resumed.
    Recovered {
        /// The number of replayed messages.
        replayed: usize,
        /// Whether the server was restarted in between.
        restarted: bool,
        /// The claims of the application in the token that was used.
        claims: Map<String, Value>,
    },
    /// A token did not resume its session, or only with a gap.
    RecoveryFailed {
        /// The reason.
        reason: ResumeRefusal,
    },
    /// The state of a state provider was saved into a token.
    StateRegistered {
        /// Its namespace.
        namespace: String,
    },
    /// The state of a state provider was restored.
    StateRestored {
        /// Its namespace.
        namespace: String,
    },
    /// A state provider has failed.
    StateFailed {
        /// Its namespace.
        namespace: String,
    },
    /// The session has ended. Emitted once, when that is persisted or the disk has failed. A crash
    /// or a fail-over during that write may omit it.
    Closed {
        /// The reason.
        reason: SessionEndReason,
    },
}

/// Why a session has ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SessionEndReason {
    /// Its connection was closed, and no token was issued to resume it.
    Left,
    /// It was not resumed in time.
    TimedOut,
    /// It was ended by the application, its peer, an administrator, or a rollback of the store.
    Closed,
    /// Too many disconnected sessions wait for a resume, or they take too much memory.
    Crowded,
    /// The server stops, and the session is not persisted.
    Stopped,
    /// It continues at another node of the cluster. This is not an end: see
    /// [`SessionEvent::Unloaded`].
    Moved,
}

impl SessionEndReason {
    /// The name of the reason in metrics and logs.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Left => "left",
            Self::TimedOut => "timed_out",
            Self::Closed => "closed",
            Self::Crowded => "crowded",
            Self::Stopped => "stopped",
            Self::Moved => "moved",
        }
    }
}

impl SessionEvent {
    /// The name of the event, as on the existing server.
    pub fn name(&self) -> &'static str {
        match self {
            Self::New => "starling:new",
            Self::Loaded => "starling:loaded",
            Self::Unloaded => "starling:unloaded",
            Self::Connected => "starling:connected",
            Self::Disconnected { .. } => "starling:disconnected",
            Self::Recovered { .. } => "starling:recovered",
            Self::RecoveryFailed { .. } => "starling:recovery:failed",
            Self::StateRegistered { .. } => "state:registered",
            Self::StateRestored { .. } => "state:restored",
            Self::StateFailed { .. } => "state:failed",
            Self::Closed { .. } => "starling:closed",
        }
    }
}

/// The last event of a session whose record is being written. It is a drop guard, because a leader
/// that loses its majority abandons that write at any point.
///
/// Emits [`SessionEvent::Unloaded`] when it is dropped, which must not be under a lock.
#[derive(Debug)]
pub(crate) struct LastEvent {
    pub(super) session: Arc<Session>,
    closed: Option<SessionEndReason>,
}

impl LastEvent {
    pub(crate) fn of(session: Arc<Session>) -> Self {
        Self { session, closed: None }
    }

    /// Emits [`SessionEvent::Closed`] instead.
    pub(super) fn closed(mut self, reason: SessionEndReason) {
        self.closed = Some(reason);
    }
}

impl Drop for LastEvent {
    fn drop(&mut self) {
        self.session
            .report(self.closed.map_or(SessionEvent::Unloaded, |reason| SessionEvent::Closed { reason }));
    }
}

/// Emits an event to metrics, logs and the hook.
pub(crate) fn emit(shared: &ServerState, starling: &Starling, event: &SessionEvent) {
    let metrics = &shared.session_metrics;
    metrics.events.with_label_values(&[event.name()]).inc();
    match event {
        SessionEvent::Recovered { replayed, .. } => {
            metrics.recoveries.with_label_values(&["recovered"]).inc();
            metrics.replayed.inc_by(*replayed as u64);
        }
        SessionEvent::RecoveryFailed { reason } => {
            metrics.recoveries.with_label_values(&[reason.as_str()]).inc();
        }
        SessionEvent::Closed { reason } => metrics.ended.with_label_values(&[reason.as_str()]).inc(),
        _ => {}
    }
    match event {
        SessionEvent::StateFailed { namespace } => {
            warn!(starling = %starling.id(), namespace, "a state provider failed");
        }
        _ => debug!(starling = %starling.id(), event = event.name(), details = ?event, "session event"),
    }
    shared.hooks.listeners.call(starling, ServerEvent::Session(event));
}
