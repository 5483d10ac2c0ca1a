//! Comments of a project: in threads, with reactions and mentions.

use std::collections::BTreeMap;

use accounts::{Accounts, AuditEntry};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::activity::noted;
use super::{Project, ProjectRole, Projects};
use crate::actor::Actor;
use crate::error::ResearchError;
use crate::events::ResearchEvent;
use crate::id::{Record, RecordId, Time};
use crate::profiles::{self, NotificationKind};
use crate::records::{self, RecordChange, RecordStore, indexed, unindexed};
use store::{Command, View};

/// A comment.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Comment {
    /// Its id.
    pub id: RecordId<Self>,
    /// The project.
    pub project: RecordId<Project>,
    /// Who has written it.
    pub user_id: String,
    /// The name of its author.
    pub name: String,
    /// The text; empty if it was deleted.
    pub content: String,
    /// When it was written.
    pub created_at: Time,
    /// When it was last changed.
    pub edited_at: Option<Time>,
    /// The comment that it answers.
    pub parent_id: Option<RecordId<Self>>,
    /// The users of each reaction.
    pub reactions: BTreeMap<String, Vec<String>>,
    /// Whether it was deleted. Answers to it stay.
    pub deleted: bool,
}

impl Record for Comment {
    const KIND: &'static str = "comment";
    const PREFIX: &'static str = "com";
}

/// Limits: characters, answers to answers, bytes and kinds of reactions.
const CONTENT_MAX: usize = 10_000;
const DEPTH_MAX: usize = 8;
const REACTION_MAX: usize = 32;
const REACTIONS_MAX: usize = 50;

/// The comments of projects. Clones share them.
#[derive(Clone, Debug)]
pub struct Comments {
    pub(crate) projects: Projects,
}

/// The index of the comments of a project.
pub(super) fn index_of(project: RecordId<Project>) -> String {
    records::index("comments-of", &project.digits())
}

/// The index of the deleted comments of a user.
pub(super) fn tombstones_of(user: &str) -> String {
    records::index("deleted-comments-by", &records::name(user))
}

/// The commands that take a deleted comment out of its author's quota. Tombstones have the same
/// limit: beyond it, the oldest one is purged.
fn tombstone(records: &RecordStore, view: &View, comment: &Comment) -> Vec<Command> {
    let own = tombstones_of(&comment.user_id);
    let mut commands =
        vec![records::uncounted(Some(&comment.user_id), comment.id), indexed(&own, comment.id)];
    let oldest = records::newest::<Comment>(view, &own, records.per_user.saturating_sub(1), 1).ids;
    commands.extend(oldest.iter().map(|id| unindexed(&own, *id)));
    for (id, old) in records.each(view, &oldest) {
        commands
            .extend([Command::delete(records::key(id).into_bytes()), unindexed(&index_of(old.project), id)]);
    }
    commands
}

fn checked(content: &str) -> Result<String, ResearchError> {
    match content.trim().chars().count() {
        1..=CONTENT_MAX => Ok(content.trim().to_owned()),
        length => Err(ResearchError::invalid(
            "content",
            format!("must have from 1 to {CONTENT_MAX} characters, not {length}"),
        )),
    }
}

/// The accounts that a text mentions as "@name".
fn mentioned(accounts: Option<&Accounts>, content: &str) -> Vec<String> {
    let Some(accounts) = accounts else { return Vec::new() };
    let names = content.split_whitespace().filter_map(|word| word.strip_prefix('@'));
    let names = names.map(|name| name.trim_end_matches(|it: char| !it.is_alphanumeric()));
    let users = names.take(50).filter_map(|name| accounts.user_by_name(name).ok().flatten());
    users.map(|user| user.id.to_string()).collect()
}

impl Comments {
    /// Lists the comments of a project, newest first, and returns how many there are.
    ///
    /// # Errors
    /// If the caller may not see the project.
    pub fn list(
        &self,
        actor: &Actor,
        project: RecordId<Project>,
        (offset, limit): (usize, usize),
    ) -> Result<(Vec<Comment>, usize), ResearchError> {
        let records = &self.projects.records;
        let view = records.view();
        self.projects.access(&view, actor, project)?;
        let page = records::newest::<Comment>(&view, &index_of(project), offset, limit);
        Ok((records.get_page(&view, &page.ids)?, page.total))
    }

    /// Writes a comment, and notifies whom it mentions or answers.
    ///
    /// # Errors
    /// If the caller is no member of the project or has too many comments, or it is invalid.
    pub async fn create(
        &self,
        actor: &Actor,
        project: RecordId<Project>,
        content: &str,
        parent_id: Option<RecordId<Comment>>,
    ) -> Result<Comment, ResearchError> {
        let (records, user) = (&self.projects.records, actor.user()?.to_owned());
        let view = records.view();
        self.projects.needs(&view, actor, project, ProjectRole::Viewer)?;
        let mut recipients = mentioned(self.projects.accounts.as_ref(), content);
        if let Some(parent) = parent_id {
            let answered = thread(records, &view, parent, project)?;
            recipients.push(answered.user_id);
        }
        recipients.sort_unstable();
        recipients.dedup();
        let comment = Comment {
            id: RecordId::generate(),
            project,
            name: actor.name.clone().unwrap_or_else(|| user.clone()),
            user_id: user,
            content: checked(content)?,
            created_at: Time(records.store.now_ms()),
            edited_at: None,
            parent_id,
            reactions: BTreeMap::new(),
            deleted: false,
        };
        let (projects, who) = (self.projects.clone(), actor.clone());
        let plan = move |records: &RecordStore, view: &View| {
            let current = projects.needs(view, &who, project, ProjectRole::Viewer)?;
            // A user who cannot see the project learns nothing of it.
            recipients.retain(|it| *it != comment.user_id && current.role_of(Some(it)).is_some());
            let text = format!("{} has commented in {}", comment.name, current.name);
            let mut commands =
                vec![records.put(comment.id, &comment), indexed(&index_of(project), comment.id)];
            commands.push(records.counted(view, &who, comment.id)?);
            commands.extend(noted(records, view, &who, (project, "comment.create", comment.id.to_string())));
            let about = (&*comment.id.to_string(), Some(project));
            commands.extend(profiles::notify(records, recipients, NotificationKind::Comment, &text, about));
            let entry = AuditEntry::done("comment.create", format!("comment:{}", comment.id));
            let event = ResearchEvent::new("comment.created", json!(comment), Some(project));
            Ok((RecordChange { entry, commands, result: comment }, vec![event]))
        };
        self.projects.events.commit(records, actor, plan).await
    }

    /// Changes the text of one's own comment.
    ///
    /// # Errors
    /// If there is none, it is somebody else's, or the text is invalid.
    pub async fn update(
        &self,
        actor: &Actor,
        id: RecordId<Comment>,
        content: &str,
    ) -> Result<Comment, ResearchError> {
        let (user, content) = (actor.user()?.to_owned(), checked(content)?);
        let now = Time(self.projects.records.store.now_ms());
        self.edit(actor, id, "comment.update", move |comment, _| {
            if comment.user_id != user || comment.deleted {
                return Err(ResearchError::Denied("only who has written a comment may change it".to_owned()));
            }
            (comment.content, comment.edited_at) = (content, Some(now));
            Ok(())
        })
        .await
    }

    /// Deletes a comment: its text goes, answers to it stay.
    ///
    /// # Errors
    /// If there is none, or it is somebody else's and the caller does not manage the project.
    pub async fn delete(&self, actor: &Actor, id: RecordId<Comment>) -> Result<Comment, ResearchError> {
        let (user, is_admin) = (actor.subject.clone(), actor.is_admin);
        self.edit(actor, id, "comment.delete", move |comment, project| {
            let manages = is_admin || project.role_of(user.as_deref()) >= Some(ProjectRole::Admin);
            if !manages && user.as_ref() != Some(&comment.user_id) {
                return Err(ResearchError::Denied("only who has written a comment may delete it".to_owned()));
            }
            (comment.deleted, comment.content) = (true, String::new());
            comment.reactions.clear();
            Ok(())
        })
        .await
    }

    /// Adds or removes the caller's reaction to a comment. To do it twice changes nothing.
    ///
    /// # Errors
    /// If there is no such comment, or the reaction is invalid.
    pub async fn react(
        &self,
        actor: &Actor,
        id: RecordId<Comment>,
        emoji: &str,
        reacts: bool,
    ) -> Result<Comment, ResearchError> {
        if emoji.is_empty() || emoji.len() > REACTION_MAX || emoji.chars().any(char::is_control) {
            return Err(ResearchError::invalid("emoji", format!("must have from 1 to {REACTION_MAX} bytes")));
        }
        if reacts && base::RESERVED_JSON_KEYS.contains(&emoji) {
            return Err(ResearchError::invalid("emoji", "is reserved"));
        }
        let (user, emoji) = (actor.user()?.to_owned(), emoji.to_owned());
        self.edit(actor, id, "comment.react", move |comment, _| {
            if reacts && comment.reactions.len() >= REACTIONS_MAX && !comment.reactions.contains_key(&emoji) {
                return Err(ResearchError::Full(format!(
                    "a comment has at most {REACTIONS_MAX} kinds of reactions"
                )));
            }
            let users = comment.reactions.entry(emoji).or_default();
            users.retain(|it| *it != user);
            if reacts && !comment.deleted {
                users.push(user);
            }
            comment.reactions.retain(|_, users| !users.is_empty());
            Ok(())
        })
        .await
    }

    async fn edit(
        &self,
        actor: &Actor,
        id: RecordId<Comment>,
        action: &'static str,
        edit: impl FnOnce(&mut Comment, &Project) -> Result<(), ResearchError> + Send + 'static,
    ) -> Result<Comment, ResearchError> {
        let (projects, who) = (self.projects.clone(), actor.clone());
        let plan = move |records: &RecordStore, view: &View| {
            let mut comment: Comment = records.get(view, id)?;
            let hidden = |_| ResearchError::NotFound(Comment::KIND, id.to_string());
            let project = projects.needs(view, &who, comment.project, ProjectRole::Viewer).map_err(hidden)?;
            let was_deleted = comment.deleted;
            edit(&mut comment, &project)?;
            let mut commands = vec![records.put(id, &comment)];
            if comment.deleted && !was_deleted {
                commands.extend(tombstone(records, view, &comment));
            }
            commands.extend(noted(records, view, &who, (project.id, action, id.to_string())));
            let entry = AuditEntry::done(action, format!("comment:{id}"));
            let event = ResearchEvent::new("comment.updated", json!(comment), Some(project.id));
            Ok((RecordChange { entry, commands, result: comment }, vec![event]))
        };
        self.projects.events.commit(&self.projects.records, actor, plan).await
    }
}

/// Reads the comment that is to be answered, and checks that its thread is not too deep.
fn thread(
    records: &RecordStore,
    view: &View,
    parent: RecordId<Comment>,
    project: RecordId<Project>,
) -> Result<Comment, ResearchError> {
    let answered: Comment = records.get(view, parent)?;
    if answered.project != project {
        return Err(ResearchError::invalid("parentId", "belongs to another project"));
    }
    let (mut depth, mut above) = (2, answered.parent_id);
    while let Some(next) = above {
        depth += 1;
        // It may have been purged.
        above = records.get::<Comment>(view, next).ok().and_then(|it| it.parent_id);
    }
    match depth {
        ..=DEPTH_MAX => Ok(answered),
        _ => Err(ResearchError::invalid("parentId", format!("a thread has at most {DEPTH_MAX} levels"))),
    }
}
