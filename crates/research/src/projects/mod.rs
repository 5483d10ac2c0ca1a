//! Projects: who works together, on what, and who may see it.

mod activity;
mod changes;
mod comments;
mod deletion;
mod edit;
mod invitations;
mod members;
mod ownership;
mod project;

use std::collections::HashSet;

use accounts::{Accounts, AuditEntry};
use serde_json::json;

pub use activity::ProjectActivity;
pub(crate) use activity::noted;
pub use comments::{Comment, Comments};
pub use invitations::{Invitation, Invited};
pub use project::{Collaborator, Project, ProjectEdit, ProjectRole, SharedResult, Visibility};

use self::project::{of_member, of_team, public};
use crate::actor::Actor;
use crate::error::ResearchError;
use crate::events::ResearchEvents;
use crate::id::{Record, RecordId, Time};
use crate::profiles::{self, Profile};
use crate::records::{self, RecordChange, RecordStore, indexed, unindexed};
use store::{Command, View};

/// The projects of the workspace. Clones share them.
#[derive(Clone, Debug)]
pub struct Projects {
    pub(crate) records: RecordStore,
    pub(crate) accounts: Option<Accounts>,
    pub(crate) events: ResearchEvents,
}

/// The most projects of one index that a list looks at.
const LISTED_MAX: usize = 10_000;

/// The most hypotheses that the answer for one project names.
const HYPOTHESES_MAX: usize = 100;

impl Projects {
    /// Reads a project with the caller's role in it. A caller who may not see it learns that there
    /// is none.
    pub(crate) fn access(
        &self,
        view: &View,
        actor: &Actor,
        id: RecordId<Project>,
    ) -> Result<(Project, Option<ProjectRole>), ResearchError> {
        let project: Project = self.records.get(view, id)?;
        let role = match actor.is_admin {
            true => Some(ProjectRole::Owner),
            false => project.role_of(actor.subject.as_deref()),
        };
        let is_open = match project.visibility {
            Visibility::Private => false,
            Visibility::Team => {
                let organization = profiles::organization(&self.records, view, actor.subject.as_deref());
                !project.organization.is_empty() && organization == project.organization
            }
            Visibility::Public => actor.subject.is_some(),
        };
        match role.is_some() || is_open {
            true => Ok((project, role)),
            false => Err(ResearchError::NotFound(Project::KIND, id.to_string())),
        }
    }

    /// Reads a project in which the caller has at least this role.
    pub(crate) fn needs(
        &self,
        view: &View,
        actor: &Actor,
        id: RecordId<Project>,
        least: ProjectRole,
    ) -> Result<Project, ResearchError> {
        let (project, role) = self.access(view, actor, id)?;
        match role >= Some(least) {
            true => Ok(project),
            false => {
                let needed = json!(least).as_str().unwrap_or_default().to_owned();
                Err(ResearchError::Denied(format!(
                    "this needs the role {needed} in the project {}",
                    project.name
                )))
            }
        }
    }

    /// Creates a project that belongs to the caller.
    ///
    /// # Errors
    /// If the caller is anonymous, or a value is invalid.
    pub async fn create(&self, actor: &Actor, new: ProjectEdit) -> Result<Project, ResearchError> {
        let (user, now) = (actor.user()?.to_owned(), Time(self.records.store.now_ms()));
        let name = actor.name.clone().unwrap_or_else(|| user.clone());
        let owner = Collaborator { user_id: user.clone(), name, role: ProjectRole::Owner };
        let mut project = Project {
            id: RecordId::generate(),
            name: String::new(),
            description: String::new(),
            organization: String::new(),
            author_email: None,
            created_by: user.clone(),
            owner_id: user,
            hypotheses: Vec::new(),
            collaborators: vec![owner],
            invitations: Vec::new(),
            results: Vec::new(),
            created_at: now,
            updated_at: now,
            visibility: Visibility::Private,
            internal_notes: None,
        };
        project.apply(ProjectEdit { name: Some(new.name.clone().unwrap_or_default()), ..new })?;
        let author = actor.clone();
        let plan = move |records: &RecordStore, view: &View| {
            project.follow_owner(profiles::profile(records, view, &project.owner_id).as_ref());
            let mut commands =
                vec![records.put(project.id, &project), records.counted(view, &author, project.id)?];
            commands.extend(project.indexes().iter().map(|index| indexed(index, project.id)));
            let after = json!({ "name": project.name, "visibility": project.visibility });
            commands.extend(noted(
                records,
                view,
                &author,
                (project.id, "project.create", project.id.to_string()),
            ));
            let entry = AuditEntry::done("project.create", format!("project:{}", project.id));
            let entry = entry.with_change(None, Some(after));
            let event = edit::event("project.created", &project);
            let result = shown(records, view, project, Some(ProjectRole::Owner));
            Ok((RecordChange { entry, commands, result }, vec![event]))
        };
        self.events.commit(&self.records, actor, plan).await
    }

    /// Reads a project, without what the caller's role may not see.
    ///
    /// # Errors
    /// If there is none, or the caller may not see it.
    pub fn get(&self, actor: &Actor, id: RecordId<Project>) -> Result<Project, ResearchError> {
        let view = self.records.view();
        let (mut project, role) = self.access(&view, actor, id)?;
        let index = hypotheses_of(id);
        project.hypotheses = records::newest(&view, &index, 0, HYPOTHESES_MAX).ids;
        Ok(shown(&self.records, &view, project, role))
    }

    /// Lists the projects that the caller is a member of, then those that it may see besides.
    ///
    /// # Errors
    /// If the page is too large.
    pub fn list(
        &self,
        actor: &Actor,
        (offset, limit): (usize, usize),
    ) -> Result<(Vec<Project>, usize), ResearchError> {
        let view = self.records.view();
        let organization = profiles::organization(&self.records, &view, actor.subject.as_deref());
        let mut indexes = Vec::new();
        if let Some(user) = &actor.subject {
            indexes.push(of_member(user));
            if !organization.is_empty() {
                indexes.push(of_team(&organization));
            }
            indexes.push(public());
        }
        indexes.extend(actor.is_admin.then(records::all::<Project>));
        let (mut ids, mut known) = (Vec::new(), HashSet::new());
        for index in indexes {
            for id in records::newest(&view, &index, 0, LISTED_MAX).ids {
                if known.insert(id) {
                    ids.push(id);
                }
            }
        }
        let total = ids.len();
        let page: Vec<_> = ids.into_iter().skip(offset).take(limit).collect();
        let seen = |project: Project| {
            let role = project.role_of(actor.subject.as_deref());
            shown(&self.records, &view, project, role)
        };
        Ok((self.records.get_page(&view, &page)?.into_iter().map(seen).collect(), total))
    }

    /// Changes a project: editors what it says, administrators who may see it. Only its owner may
    /// give it away, to a member who accepts that.
    ///
    /// # Errors
    /// If a value is invalid, or the caller's role does not suffice.
    pub async fn update(
        &self,
        actor: &Actor,
        id: RecordId<Project>,
        mut edit: ProjectEdit,
    ) -> Result<Project, ResearchError> {
        let heir = edit.owner_id.take().map(|user| self.id_if_account(&user));
        let least = match (&heir, edit.visibility) {
            (Some(_), _) => ProjectRole::Owner,
            (None, Some(_)) => ProjectRole::Admin,
            (None, None) => ProjectRole::Editor,
        };
        let who = actor.clone();
        self.edit_and_announce(actor, id, ("project.update", least), move |records, project| {
            project.apply(edit)?;
            heir.map_or(Ok(edit::Announcement::default()), |heir| project.offer(records, &who, &heir))
        })
        .await
    }

    /// Deletes a project with its hypotheses and comments. Thousands of them take several commits,
    /// and the project goes with the last.
    ///
    /// # Errors
    /// If the caller does not own it.
    pub async fn delete(&self, actor: &Actor, id: RecordId<Project>) -> Result<(), ResearchError> {
        loop {
            let (me, who) = (self.clone(), actor.clone());
            let plan = move |records: &RecordStore, view: &View| {
                Ok(deletion::next_batch(records, view, me.needs(view, &who, id, ProjectRole::Owner)?))
            };
            if self.events.commit(&self.records, actor, plan).await? {
                return Ok(());
            }
        }
    }
}

/// The index of all hypotheses of a project.
fn hypotheses_of(project: RecordId<Project>) -> String {
    records::index("hypotheses-of", &project.digits())
}

/// What somebody with this role sees of a project. The email address of its owner is not stored
/// with it: a new one would rewrite all their projects.
fn shown(records: &RecordStore, view: &View, project: Project, role: Option<ProjectRole>) -> Project {
    let author_email = profiles::profile(records, view, &project.owner_id).and_then(|owner| owner.email);
    Project { author_email, ..project }.seen_by(role)
}

/// The commands that replace a project, and its place in the indexes.
fn replaced(records: &RecordStore, before: &Project, after: &Project) -> Vec<Command> {
    let (id, old, new) = (after.id, before.indexes(), after.indexes());
    let mut commands = vec![records.put(id, &Project { author_email: None, ..after.clone() })];
    commands.extend(old.difference(&new).map(|index| unindexed(index, id)));
    commands.extend(new.difference(&old).map(|index| indexed(index, id)));
    commands
}

/// The commands that move the projects of a user to its new organization.
pub(crate) fn follow_owner(records: &RecordStore, view: &View, owner: &Profile) -> Vec<Command> {
    let ids = records::newest::<Project>(view, &of_member(&owner.id), 0, LISTED_MAX).ids;
    let own = records.get_all(view, &ids).into_iter().map(|(_, project)| project);
    let changed = own.filter(|project| project.owner_id == owner.id).flat_map(|before| {
        let mut after = before.clone();
        after.follow_owner(Some(owner));
        if after == before { Vec::new() } else { replaced(records, &before, &after) }
    });
    changed.collect()
}
