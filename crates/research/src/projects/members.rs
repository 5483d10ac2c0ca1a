//! The members of a project, and what they share.

use serde_json::json;

use super::edit::Announcement;
use super::{Collaborator, Project, ProjectRole, Projects, SharedResult};
use crate::actor::Actor;
use crate::error::ResearchError;
use crate::events::ResearchEvent;
use crate::id::{RecordId, Time};
use crate::profiles::{self, NotificationKind};
use crate::records::RecordStore;

const RESULTS_MAX: usize = 1_000;

impl Projects {
    /// Adds a member by the id or the name of its account, or changes its role.
    ///
    /// # Errors
    /// If there is no such account, or the caller may not give this role.
    pub async fn add_collaborator(
        &self,
        actor: &Actor,
        id: RecordId<Project>,
        (user, role): (&str, ProjectRole),
    ) -> Result<Project, ResearchError> {
        if role == ProjectRole::Owner {
            return Err(ResearchError::invalid("role", "there is one owner: change ownerId of the project"));
        }
        let (user_id, name) = self.account(user)?;
        let add = move |records: &RecordStore, project: &mut Project| {
            project.invitations.retain(|it| it.user_id != user_id);
            match project.collaborators.iter_mut().find(|it| it.user_id == user_id) {
                Some(known) if known.role == ProjectRole::Owner => {
                    return Err(ResearchError::Conflict(
                        "the owner keeps its role until another member owns it".to_owned(),
                    ));
                }
                Some(known) if known.role == role => return Ok(Announcement::default()),
                Some(known) => known.role = role,
                None => project.add_member(Collaborator { user_id: user_id.clone(), name, role })?,
            }
            let text = format!("You can work in the project {}", project.name);
            let about = (&*id.to_string(), None);
            let notifications = profiles::notify(records, [user_id], NotificationKind::Project, &text, about);
            Ok(Announcement { notifications, event: None })
        };
        self.edit_and_announce(actor, id, ("project.member.set", ProjectRole::Admin), add).await
    }

    /// The id and the name of an account, by one of them.
    pub(super) fn account(&self, user: &str) -> Result<(String, String), ResearchError> {
        let unknown = || ResearchError::invalid("userId", format!("there is no account \"{user}\""));
        let found = self.accounts.as_ref().ok_or_else(unknown)?.find_user(user).map_err(|_| unknown())?;
        Ok((found.id.to_string(), found.username))
    }

    /// The id of the account that has this name now, or else the text itself. A project keeps the
    /// name of a deleted member, which somebody else may have registered since.
    pub(super) fn id_if_account(&self, user: &str) -> String {
        self.account(user).map_or_else(|_| user.to_owned(), |(id, _)| id)
    }

    /// Removes a member, or withdraws an invitation. Everybody may remove themselves.
    ///
    /// # Errors
    /// If it is neither a member nor invited, it owns the project, or the caller may not remove
    /// others.
    pub async fn remove_collaborator(
        &self,
        actor: &Actor,
        id: RecordId<Project>,
        user: &str,
    ) -> Result<Project, ResearchError> {
        let user = self.id_if_account(user);
        let is_self = actor.subject.as_ref() == Some(&user);
        let least = if is_self { ProjectRole::Viewer } else { ProjectRole::Admin };
        self.edit(actor, id, ("project.member.remove", least), move |project| {
            let invited = project.invitations.len();
            project.invitations.retain(|it| it.user_id != user && it.name != user);
            let at = project.collaborators.iter().position(|it| it.user_id == user || it.name == user);
            if at.is_none() && project.invitations.len() < invited {
                return Ok(());
            }
            let at = at.ok_or(ResearchError::NotFound("member", user))?;
            if project.collaborators[at].role == ProjectRole::Owner {
                return Err(ResearchError::Conflict(
                    "the owner cannot leave: change ownerId first".to_owned(),
                ));
            }
            project.collaborators.remove(at);
            Ok(())
        })
        .await
    }

    /// Shares a result with all members, who are notified. [`crate::Research::check_result`] says
    /// whether it exists.
    ///
    /// # Errors
    /// If the caller may not edit the project.
    pub async fn share(
        &self,
        actor: &Actor,
        id: RecordId<Project>,
        result_id: String,
    ) -> Result<Project, ResearchError> {
        if result_id.len() > 128 {
            return Err(ResearchError::invalid("resultId", "must have at most 128 bytes"));
        }
        let (user, now) = (actor.user()?.to_owned(), Time(self.records.store.now_ms()));
        let shared_by = actor.name.clone().unwrap_or_else(|| user.clone());
        let shared =
            SharedResult { result_id: result_id.clone(), shared_by: shared_by.clone(), shared_at: now };
        self.edit_and_announce(actor, id, ("result.share", ProjectRole::Editor), move |records, project| {
            project.results.retain(|it| it.result_id != shared.result_id);
            project.results.push(shared);
            let beyond = project.results.len().saturating_sub(RESULTS_MAX);
            project.results.drain(..beyond);
            let others = project.collaborators.iter().map(|it| it.user_id.clone()).filter(|it| *it != user);
            let text = format!("{shared_by} has shared a result in {}", project.name);
            let notifications =
                profiles::notify(records, others, NotificationKind::Result, &text, (&result_id, Some(id)));
            let data = json!({ "id": result_id, "project": id, "by": shared_by });
            Ok(Announcement {
                notifications,
                event: Some(ResearchEvent::new("result.shared", data, Some(id))),
            })
        })
        .await
    }
}
