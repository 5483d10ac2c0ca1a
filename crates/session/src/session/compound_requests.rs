//! Requests of another protocol that consist of several calls, such as a GraphQL mutation. A
//! graceful drain gives them a moment to finish, also between two of their calls.

use std::sync::Arc;

use tokio_util::task::TaskTracker;
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::Session;
use crate::shared::DrainPhase;

/// Admits the compound requests of a session.
#[derive(Debug)]
pub struct CompoundRequests(pub(crate) Option<Arc<Session>>);

/// A compound request, which runs until this is dropped.
#[derive(Debug)]
pub struct CompoundRequest {
    _of_server: TaskTrackerToken,
    _of_session: TaskTrackerToken,
}

/// Kept among the extensions of a session.
#[derive(Default)]
struct Running(TaskTracker);

impl CompoundRequests {
    /// Begins one, unless the connection is about to be closed for a restart.
    pub fn begin(&self) -> Option<CompoundRequest> {
        let session = self.0.as_ref()?;
        // Counted first, so that a drain that begins now cannot miss it.
        let request = CompoundRequest {
            _of_server: session.shared.compound_requests.token(),
            _of_session: session.extensions.with(|Running(all)| all.token()),
        };
        (session.shared.drain_phase() == DrainPhase::Running && !session.was_told_to_move())
            .then_some(request)
    }
}

impl Session {
    pub(super) fn has_compound_requests(&self) -> bool {
        self.extensions.with(|Running(all)| !all.is_empty())
    }
}
