//! What happens in the workspace, for those who follow it live.

use serde_json::{Value as Json, json};
use tokio::sync::broadcast;

use crate::id::RecordId;
use crate::projects::Project;
use telemetry::{RequestLabels, current_request};

/// An event.
#[derive(Clone, Debug)]
pub struct ResearchEvent {
    /// What has happened, such as "hypothesis.created".
    pub kind: &'static str,
    /// What it is about.
    pub data: Json,
    /// The project that it belongs to. A non-member learns only that something has happened.
    pub project: Option<RecordId<Project>>,
    /// The only user who learns of it.
    pub user: Option<String>,
    /// Who may still learn of it, if the project that it belonged to is gone.
    pub members: Option<Vec<String>>,
    /// The request that has caused it.
    pub cause: Option<RequestLabels>,
}

/// All kinds of events.
pub const EVENT_KINDS: [&str; 13] = [
    "hypothesis.created",
    "hypothesis.deleted",
    "validation.completed",
    "run.completed",
    "leaderboard.updated",
    "study.updated",
    "project.created",
    "project.updated",
    "project.deleted",
    "comment.created",
    "comment.updated",
    "failure.recorded",
    "result.shared",
];

/// Events that may wait for a listener. A slower one misses the oldest, and is notified.
const WAITING_MAX: usize = 1_024;

/// Passes events on. Clones share the listeners.
#[derive(Clone, Debug)]
pub(crate) struct ResearchEvents(broadcast::Sender<ResearchEvent>);

impl ResearchEvents {
    pub(crate) fn new() -> Self {
        Self(broadcast::Sender::new(WAITING_MAX))
    }

    pub(crate) fn emit(&self, kind: &'static str, data: Json, project: Option<RecordId<Project>>) {
        debug_assert!(EVENT_KINDS.contains(&kind), "{kind}");
        // Without listeners, nobody wants to know.
        let (user, members, cause) = (None, None, current_request());
        let _ = self.0.send(ResearchEvent { kind, data, project, user, members, cause });
    }

    /// Says that a project is gone. Webhooks of others are not called.
    pub(crate) fn project_deleted(&self, id: RecordId<Project>, members: Vec<String>) {
        let (kind, data, cause) = ("project.deleted", json!({ "id": id }), current_request());
        let _ = self.0.send(ResearchEvent {
            kind,
            data,
            project: None,
            user: None,
            members: Some(members),
            cause,
        });
    }

    /// Tells one user something.
    pub(crate) fn notify(&self, user: String, data: Json) {
        let (kind, user, cause) = ("notification", Some(user), current_request());
        let _ = self.0.send(ResearchEvent { kind, data, project: None, user, members: None, cause });
    }

    pub(crate) fn listen(&self) -> broadcast::Receiver<ResearchEvent> {
        self.0.subscribe()
    }
}

impl ResearchEvent {
    /// The data for those who may not see the project: only what is affected.
    pub fn redacted(&self) -> Json {
        match &self.project {
            None => self.data.clone(),
            Some(project) => json!({ "id": self.data["id"], "project": project }),
        }
    }
}
