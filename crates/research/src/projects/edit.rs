//! A change of a project: one commit with its activity, notifications and events.

use accounts::AuditEntry;
use serde_json::json;
use store::{Command, View};

use super::{Project, ProjectRole, Projects, changes, noted, replaced, shown};
use crate::actor::Actor;
use crate::error::ResearchError;
use crate::events::ResearchEvent;
use crate::id::{RecordId, Time};
use crate::profiles;
use crate::records::{RecordChange, RecordStore};

/// What others learn of a change, beside the event "project.updated".
#[derive(Default)]
pub(super) struct Announcement {
    pub(super) notifications: Vec<Command>,
    pub(super) event: Option<ResearchEvent>,
}

impl Projects {
    /// Changes a project as its members see it then. Without a role, `edit` itself checks whether
    /// the caller may.
    pub(super) async fn edit(
        &self,
        actor: &Actor,
        id: RecordId<Project>,
        action: (&'static str, impl Into<Option<ProjectRole>>),
        edit: impl FnOnce(&mut Project) -> Result<(), ResearchError> + Send + 'static,
    ) -> Result<Project, ResearchError> {
        self.edit_and_announce(actor, id, action, |_, project| {
            edit(project).map(|()| Announcement::default())
        })
        .await
    }

    /// As [`Projects::edit`], with an announcement in the same commit.
    pub(super) async fn edit_and_announce(
        &self,
        actor: &Actor,
        id: RecordId<Project>,
        (action, least): (&'static str, impl Into<Option<ProjectRole>>),
        edit: impl FnOnce(&RecordStore, &mut Project) -> Result<Announcement, ResearchError> + Send + 'static,
    ) -> Result<Project, ResearchError> {
        let (me, who, now) = (self.clone(), actor.clone(), Time(self.records.store.now_ms()));
        let least = least.into();
        let plan = move |records: &RecordStore, view: &View| {
            let before = match least {
                Some(least) => me.needs(view, &who, id, least)?,
                None => records.get(view, id)?,
            };
            let mut after = before.clone();
            let announcement = edit(records, &mut after)?;
            after.drop_ended_invitations(now);
            after.updated_at = now;
            if after.owner_id != before.owner_id {
                after.follow_owner(profiles::profile(records, view, &after.owner_id).as_ref());
            }
            let mut commands = replaced(records, &before, &after);
            commands.extend(noted(records, view, &who, (id, action, id.to_string())));
            commands.extend(announcement.notifications);
            let (was, is) = changes::between(&before, &after);
            let entry = AuditEntry::done(action, format!("project:{id}")).with_change(Some(was), Some(is));
            let mut events = vec![event("project.updated", &after)];
            events.extend(announcement.event);
            Ok((RecordChange { entry, commands, result: after }, events))
        };
        let project = self.events.commit(&self.records, actor, plan).await?;
        let role =
            if actor.is_admin { Some(ProjectRole::Owner) } else { project.role_of(actor.subject.as_deref()) };
        Ok(shown(&self.records, &self.records.view(), project, role))
    }
}

/// An event about a whole project.
pub(super) fn event(kind: &'static str, project: &Project) -> ResearchEvent {
    ResearchEvent::new(kind, json!({ "id": project.id, "name": project.name }), Some(project.id))
}
