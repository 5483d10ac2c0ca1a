//! What happens in the workspace, for those who follow it live.

use serde_json::{Value as Json, json};
use store::View;
use tokio::sync::broadcast;

use crate::actor::Actor;
use crate::error::ResearchError;
use crate::id::RecordId;
use crate::projects::Project;
use crate::records::{RecordChange, RecordStore};
use crate::webhooks::outbox;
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

    /// Commits a change like [`RecordStore::change`], with its events in the outbox of webhooks,
    /// and then emits them.
    pub(crate) async fn commit<T: Send + 'static>(
        &self,
        records: &RecordStore,
        actor: &Actor,
        plan: impl FnOnce(&RecordStore, &View) -> Result<(RecordChange<T>, Vec<ResearchEvent>), ResearchError>
        + Send
        + 'static,
    ) -> Result<T, ResearchError> {
        // The plan runs in another task.
        let (cause, author) = (current_request(), actor.clone());
        let plan = move |records: &RecordStore, view: &View| {
            let (RecordChange { entry, mut commands, result }, mut events) = plan(records, view)?;
            for event in &mut events {
                event.cause = cause;
                commands.extend(outbox::put_for(records, &author, event)?);
            }
            Ok(RecordChange { entry, commands, result: (result, events) })
        };
        let (result, events) = records.change(&actor.caller, plan).await?;
        events.into_iter().for_each(|event| self.emit(event));
        Ok(result)
    }

    /// Passes an event to the listeners. Webhooks get theirs from the outbox.
    pub(crate) fn emit(&self, event: ResearchEvent) {
        // Without listeners, nobody wants to know.
        let _ = self.0.send(event);
    }

    /// Tells one user something.
    pub(crate) fn notify(&self, user: String, data: Json) {
        let (kind, user, cause) = ("notification", Some(user), current_request());
        self.emit(ResearchEvent { kind, data, project: None, user, members: None, cause });
    }

    pub(crate) fn listen(&self) -> broadcast::Receiver<ResearchEvent> {
        self.0.subscribe()
    }
}

impl ResearchEvent {
    pub(crate) fn new(kind: &'static str, data: Json, project: Option<RecordId<Project>>) -> Self {
        debug_assert!(EVENT_KINDS.contains(&kind), "{kind}");
        Self { kind, data, project, user: None, members: None, cause: current_request() }
    }

    /// The data for those who may not see the project: only what is affected.
    pub fn redacted(&self) -> Json {
        match &self.project {
            None => self.data.clone(),
            Some(project) => json!({ "id": self.data["id"], "project": project }),
        }
    }
}
