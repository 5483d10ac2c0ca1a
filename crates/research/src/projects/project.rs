//! A project, and what each role sees and may do. Pure.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Invited;
use crate::error::ResearchError;
use crate::hypotheses::Hypothesis;
use crate::id::{Record, RecordId, Time};
use crate::profiles::Profile;
use crate::records;

/// Who may read a project without being a member.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Visibility {
    /// Nobody.
    #[default]
    Private,
    /// Users of the owner's organization.
    Team,
    /// Everybody who has logged in.
    Public,
}

/// What a member may do. Each may do what those before it may.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ProjectRole {
    /// Reads and comments.
    #[default]
    Viewer,
    /// States and examines hypotheses, and shares results.
    Editor,
    /// Changes the project and its members.
    Admin,
    /// Deletes it, and may give it to another member.
    Owner,
}

/// A member of a project.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Collaborator {
    /// The id of the account.
    pub user_id: String,
    /// Its name.
    pub name: String,
    /// What it may do.
    pub role: ProjectRole,
}

/// A result that was shared with the members.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SharedResult {
    /// The id of a run, a study or a hypothesis.
    pub result_id: String,
    /// Who has shared it.
    pub shared_by: String,
    /// The time.
    pub shared_at: Time,
}

/// A project.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Project {
    /// Its id.
    pub id: RecordId<Self>,
    /// Its name.
    pub name: String,
    /// What it is about.
    #[serde(default)]
    pub description: String,
    /// The account that it belongs to.
    pub owner_id: String,
    /// The owner's organization.
    #[serde(default)]
    pub organization: String,
    /// All members, the owner first.
    pub collaborators: Vec<Collaborator>,
    /// Who is invited; empty for those who may not change the members.
    #[serde(default)]
    pub invitations: Vec<Invited>,
    /// Its newest hypotheses, at most 100. Only in the answer for one project.
    #[serde(default)]
    pub hypotheses: Vec<RecordId<Hypothesis>>,
    /// Shared results, the latest last.
    pub results: Vec<SharedResult>,
    /// The account that has created it.
    #[serde(default)]
    pub created_by: String,
    /// When it was created.
    pub created_at: Time,
    /// When it was last changed.
    pub updated_at: Time,
    /// Who may read it besides its members.
    pub visibility: Visibility,
    /// For members who may edit; null for everybody else.
    pub internal_notes: Option<String>,
    /// The address of the owner; null for those who may not edit.
    pub author_email: Option<String>,
}

impl Record for Project {
    const KIND: &'static str = "project";
    const PREFIX: &'static str = "proj";
}

/// A project that is to be created, or what changes of one. Fields that are missing stay as they
/// are.
#[derive(Clone, PartialEq, Eq, Debug, Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct ProjectEdit {
    /// Its name: from 1 to 200 characters.
    pub name: Option<String>,
    /// What it is about.
    pub description: Option<String>,
    /// Who may read it besides its members.
    pub visibility: Option<Visibility>,
    /// For members who may edit.
    pub internal_notes: Option<String>,
    /// The member who is invited to own it. An administrator of the server transfers it at once.
    pub owner_id: Option<String>,
}

const NAME_MAX: usize = 200;
const NOTES_MAX: usize = 20_000;
const MEMBERS_MAX: usize = 500;

/// The projects that a user is a member of, and those that others may see.
pub(super) fn of_member(user: &str) -> String {
    records::index("projects-of", &records::name(user))
}

/// The projects that a user is invited to.
pub(super) fn of_invited(user: &str) -> String {
    records::index("projects-inviting", &records::name(user))
}

pub(super) fn of_team(organization: &str) -> String {
    records::index("projects-team", &records::name(organization))
}

pub(super) fn public() -> String {
    records::index("projects-public", "all")
}

impl Project {
    pub(super) fn role_of(&self, user: Option<&str>) -> Option<ProjectRole> {
        self.collaborators.iter().find(|it| Some(it.user_id.as_str()) == user).map(|it| it.role)
    }

    /// Adds a member that is none yet.
    pub(super) fn add_member(&mut self, member: Collaborator) -> Result<(), ResearchError> {
        if self.collaborators.len() >= MEMBERS_MAX {
            return Err(ResearchError::Full(format!("a project has at most {MEMBERS_MAX} members")));
        }
        self.collaborators.push(member);
        Ok(())
    }

    /// The indexes of those who may see it or are invited.
    pub(super) fn indexes(&self) -> BTreeSet<String> {
        let mut indexes: BTreeSet<String> =
            self.collaborators.iter().map(|it| of_member(&it.user_id)).collect();
        indexes.extend(self.invitations.iter().map(|it| of_invited(&it.user_id)));
        match self.visibility {
            Visibility::Private => {}
            Visibility::Team => drop(indexes.insert(of_team(&self.organization))),
            Visibility::Public => drop(indexes.insert(public())),
        }
        indexes
    }

    /// Takes over the organization of its owner, by which it is indexed.
    pub(super) fn follow_owner(&mut self, owner: Option<&Profile>) {
        self.organization = owner.map(|owner| owner.organization.clone()).unwrap_or_default();
    }

    /// What somebody with this role sees of it.
    pub(super) fn seen_by(mut self, role: Option<ProjectRole>) -> Self {
        if role < Some(ProjectRole::Editor) {
            (self.internal_notes, self.author_email) = (None, None);
        }
        if role < Some(ProjectRole::Admin) {
            self.invitations.clear();
        }
        self
    }

    /// Applies an edit, except for its owner.
    pub(super) fn apply(&mut self, edit: ProjectEdit) -> Result<(), ResearchError> {
        let text = |field, text: String, least: usize, most: usize| match text.trim().chars().count() {
            length if (least..=most).contains(&length) => Ok(text.trim().to_owned()),
            length => Err(ResearchError::invalid(
                field,
                format!("must have from {least} to {most} characters, not {length}"),
            )),
        };
        if let Some(name) = edit.name {
            self.name = text("name", name, 1, NAME_MAX)?;
        }
        if let Some(description) = edit.description {
            self.description = text("description", description, 0, NOTES_MAX)?;
        }
        if let Some(notes) = edit.internal_notes {
            self.internal_notes = Some(text("internalNotes", notes, 0, NOTES_MAX)?);
        }
        self.visibility = edit.visibility.unwrap_or(self.visibility);
        Ok(())
    }
}
