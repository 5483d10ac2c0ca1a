//! The transfer of ownership of a project. It needs the consent of the new owner: a project shows
//! the email address of its owner, and is listed in the owner's organization.

use super::edit::Announcement;
use super::invitations::Invited;
use super::{Collaborator, Project, ProjectRole};
use crate::actor::Actor;
use crate::error::ResearchError;
use crate::id::Time;
use crate::profiles::{self, NotificationKind};
use crate::records::RecordStore;

impl Project {
    /// Invites a member to own the project, and withdraws an earlier such invitation. Naming the
    /// owner only withdraws it. Administrators of the server transfer the project at once.
    pub(super) fn offer(
        &mut self,
        records: &RecordStore,
        by: &Actor,
        heir: &str,
    ) -> Result<Announcement, ResearchError> {
        let member = self.collaborators.iter().find(|it| it.user_id == heir || it.name == heir);
        let Collaborator { user_id, name, role } =
            member.cloned().ok_or_else(|| ResearchError::invalid("ownerId", "must be a member"))?;
        self.invitations.retain(|it| it.role != ProjectRole::Owner);
        if by.is_admin || role == ProjectRole::Owner {
            self.transfer_to(&user_id);
            return Ok(Announcement::default());
        }
        let text = format!("You are invited to own the project {}", self.name);
        let (to, about) = ([user_id.clone()], (&*self.id.to_string(), None));
        let notifications = profiles::notify(records, to, NotificationKind::Invitation, &text, about);
        self.invitations.push(Invited {
            user_id,
            name,
            role: ProjectRole::Owner,
            invited_by: by.name.clone().unwrap_or_default(),
            inviter_id: by.subject.clone(),
            at: Time(records.store.now_ms()),
        });
        Ok(Announcement { notifications, event: None })
    }

    /// Makes a member the owner, and the former owner an admin.
    pub(super) fn transfer_to(&mut self, user_id: &str) {
        let Some(heir) = self.collaborators.iter().position(|it| it.user_id == user_id) else { return };
        for member in &mut self.collaborators {
            member.role = member.role.min(ProjectRole::Admin);
        }
        self.collaborators[heir].role = ProjectRole::Owner;
        self.collaborators.swap(0, heir);
        user_id.clone_into(&mut self.owner_id);
    }
}
