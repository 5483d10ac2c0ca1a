//! Invitations to projects: who is invited decides.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::edit::Announcement;
use super::project::of_invited;
use super::{Collaborator, Project, ProjectRole, Projects};
use crate::actor::Actor;
use crate::error::ResearchError;
use crate::id::{Record, RecordId, Time};
use crate::profiles::{self, NotificationKind};
use crate::records::{self, RecordStore};

/// How long somebody may think about it.
const OPEN_MS: u64 = 30 * 86_400_000;

/// The most invitations of a project, and the most that a user is shown.
const PROJECT_MAX: usize = 100;
const SHOWN_MAX: usize = 100;

/// Somebody who is invited to a project, as the project remembers it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Invited {
    /// The id of the account.
    pub user_id: String,
    /// Its name.
    pub name: String,
    /// The role that it is going to have.
    pub role: ProjectRole,
    /// The name of the inviter.
    pub invited_by: String,
    /// The id of the member who invites; null for an administrator of the server.
    pub inviter_id: Option<String>,
    /// The time. It ends after 30 days, and when the inviter may not change the members any more.
    pub at: Time,
}

/// An invitation that waits for its answer.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Invitation {
    /// The project.
    pub project: RecordId<Project>,
    /// Its name.
    pub name: String,
    /// The role that the member is going to have.
    pub role: ProjectRole,
    /// The name of the inviter.
    pub invited_by: String,
    /// When it was made. It ends after 30 days.
    pub at: Time,
}

impl Project {
    /// Forgets invitations that are too old, or whose inviters may not invite any more.
    pub(super) fn drop_ended_invitations(&mut self, now: Time) {
        let mut invitations = std::mem::take(&mut self.invitations);
        invitations.retain(|it| {
            let may = |inviter: &String| self.role_of(Some(inviter)) >= Some(ProjectRole::Admin);
            it.at.0 + OPEN_MS > now.0 && it.inviter_id.as_ref().is_none_or(may)
        });
        self.invitations = invitations;
    }

    /// The open invitation of a user.
    fn invitation_of(mut self, user: &str, now: Time) -> Option<Invitation> {
        self.drop_ended_invitations(now);
        let Invited { role, invited_by, at, .. } =
            self.invitations.into_iter().find(|it| it.user_id == user)?;
        Some(Invitation { project: self.id, name: self.name, role, invited_by, at })
    }
}

impl Projects {
    fn now(&self) -> Time {
        Time(self.records.store.now_ms())
    }

    /// Invites an account to a project. It becomes a member when it accepts.
    ///
    /// # Errors
    /// If there is no such account, it is a member already, or the caller may not change the
    /// members.
    pub async fn invite(
        &self,
        actor: &Actor,
        id: RecordId<Project>,
        (user, role): (&str, ProjectRole),
    ) -> Result<Invitation, ResearchError> {
        let project = self.needs(&self.records.view(), actor, id, ProjectRole::Admin)?;
        let (user_id, name) = self.account(user)?;
        if role == ProjectRole::Owner {
            return Err(ResearchError::invalid("role", "there is one owner: change ownerId of the project"));
        }
        let is_member = project.role_of(actor.subject.as_deref()) >= Some(ProjectRole::Admin);
        if let Some(known) = project.invitation_of(&user_id, self.now()).filter(|it| it.role == role) {
            return Ok(known);
        }
        let invited = Invited {
            user_id: user_id.clone(),
            name,
            role,
            invited_by: actor.name.clone().unwrap_or_default(),
            inviter_id: actor.subject.clone().filter(|_| is_member),
            at: self.now(),
        };
        let add = move |records: &RecordStore, project: &mut Project| {
            if project.role_of(Some(&invited.user_id)).is_some() {
                return Err(ResearchError::Conflict("the account is a member already".to_owned()));
            }
            project.invitations.retain(|it| it.user_id != invited.user_id);
            if project.invitations.len() >= PROJECT_MAX {
                return Err(ResearchError::Full(format!("{PROJECT_MAX} accounts are invited already")));
            }
            let text = format!("You are invited to the project {}", project.name);
            let (to, about) = ([invited.user_id.clone()], (&*id.to_string(), None));
            let notifications = profiles::notify(records, to, NotificationKind::Invitation, &text, about);
            project.invitations.push(invited);
            Ok(Announcement { notifications, event: None })
        };
        let project = self.edit_and_announce(actor, id, ("project.invite", ProjectRole::Admin), add).await?;
        let ended = || ResearchError::Conflict("the invitation was withdrawn".to_owned());
        project.invitation_of(&user_id, self.now()).ok_or_else(ended)
    }

    /// Lists the caller's invitations, at most 100.
    ///
    /// # Errors
    /// If the caller is anonymous.
    pub fn invitations(&self, actor: &Actor) -> Result<Vec<Invitation>, ResearchError> {
        let (view, user, now) = (self.records.view(), actor.user()?, self.now());
        let ids = records::newest::<Project>(&view, &of_invited(user), 0, SHOWN_MAX).ids;
        let projects = self.records.get_all(&view, &ids).into_iter();
        Ok(projects.filter_map(|(_, project)| project.invitation_of(user, now)).collect())
    }

    /// Accepts or declines an invitation. Returns the project if it was accepted. The `expected`
    /// role is needed to accept ownership: an invitation can be replaced after it was read.
    ///
    /// # Errors
    /// If there is none (any more), it is for another role, or the project is full.
    pub async fn answer_invitation(
        &self,
        actor: &Actor,
        id: RecordId<Project>,
        accept: bool,
        expected: Option<ProjectRole>,
    ) -> Result<Option<Project>, ResearchError> {
        let (user, now) = (actor.user()?.to_owned(), self.now());
        let answer = move |project: &mut Project| {
            project.drop_ended_invitations(now);
            let at = project.invitations.iter().position(|it| it.user_id == user);
            // As if there was no such project: it may be private.
            let at = at.ok_or_else(|| ResearchError::NotFound(Project::KIND, id.to_string()))?;
            let Invited { user_id, name, role, .. } = project.invitations.remove(at);
            if accept && expected.map_or(role == ProjectRole::Owner, |expected| expected != role) {
                let text = format!("the invitation is for the role {}: send that as role", json!(role));
                return Err(ResearchError::Conflict(text));
            }
            if accept && role == ProjectRole::Owner {
                project.transfer_to(&user_id);
                return Ok(());
            }
            // A user who has become a member in another way keeps that role.
            match accept && project.role_of(Some(&user_id)).is_none() {
                true => project.add_member(Collaborator { user_id, name, role }),
                false => Ok(()),
            }
        };
        let action = if accept { "project.join" } else { "project.decline" };
        let project = self.edit(actor, id, (action, None::<ProjectRole>), answer).await?;
        Ok(accept.then_some(project))
    }
}
