//! What has happened in a project: who has done what, newest first.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Project, Projects};
use crate::actor::Actor;
use crate::error::ResearchError;
use crate::id::{Record, RecordId, Time};
use crate::records::{self, RecordStore};
use store::{Command, View};

/// Entries that are kept for each project.
const KEPT: usize = 500;

/// A line in the activity of a project. It names what has changed, without its content.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ProjectActivity {
    /// When it was.
    pub at: Time,
    /// The name of the user; null if it has none.
    pub by: Option<String>,
    /// What was done, such as "comment.create".
    pub action: String,
    /// The id of what has changed.
    pub target: String,
}

impl Record for ProjectActivity {
    const KIND: &'static str = "activity";
    const PREFIX: &'static str = "act";
}

/// The prefix of the entries of a project.
pub(super) fn prefix_of(project: RecordId<Project>) -> String {
    records::index(ProjectActivity::KIND, &project.digits())
}

/// The commands that add an entry, and delete the oldest beyond what is kept. They belong to the
/// commit of the change.
pub(crate) fn noted(
    records: &RecordStore,
    view: &View,
    actor: &Actor,
    (project, action, target): (RecordId<Project>, &str, String),
) -> Vec<Command> {
    let prefix = prefix_of(project);
    let key = |id: RecordId<ProjectActivity>| format!("{prefix}{}", id.digits());
    let (at, by) = (Time(records.store.now_ms()), actor.name.clone());
    let entry = ProjectActivity { at, by, action: action.to_owned(), target };
    let mut commands = vec![records.put_at(key(RecordId::generate()), &entry)];
    let old = records::newest::<ProjectActivity>(view, &prefix, KEPT - 1, usize::MAX).ids;
    commands.extend(old.into_iter().map(|id| Command::delete(key(id).into_bytes())));
    commands
}

impl Projects {
    /// Lists what has happened in a project, newest first, and returns how many entries there are.
    ///
    /// # Errors
    /// If the caller may not see the project.
    pub fn activity(
        &self,
        actor: &Actor,
        project: RecordId<Project>,
        (offset, limit): (usize, usize),
    ) -> Result<(Vec<ProjectActivity>, usize), ResearchError> {
        let (view, prefix) = (self.records.view(), prefix_of(project));
        self.access(&view, actor, project)?;
        let page = records::newest::<ProjectActivity>(&view, &prefix, offset, limit);
        let read = |id: &RecordId<ProjectActivity>| {
            self.records.read(format!("{prefix}{}", id.digits()).as_bytes(), &view).ok().flatten()
        };
        Ok((page.ids.iter().filter_map(read).collect(), page.total))
    }
}
