//! Profiles of users, and their notifications.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use accounts::{Accounts, AuditEntry};

use crate::actor::Actor;
use crate::domains::{DOMAINS, Domain};
use crate::error::ResearchError;
use crate::id::{Record, RecordId, Time};
use crate::projects::{self, Project};
use crate::records::{self, RecordChange, RecordStore};
use store::{Command, View};

/// What others know of a user.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Profile {
    /// The id of the account.
    pub id: String,
    /// For the user and administrators alone; null for others.
    pub email: Option<String>,
    /// The name.
    pub name: String,
    /// Users of one organization see each other's team projects. Only administrators set it.
    pub organization: String,
    /// What the user works on.
    pub domains: Vec<Domain>,
    /// When the profile was written first.
    pub created_at: Time,
    /// The address of a picture.
    pub profile_image: Option<String>,
    /// Something about the user.
    pub bio: Option<String>,
}

impl Record for Profile {
    const KIND: &'static str = "profile";
    const PREFIX: &'static str = "prof";
}

/// What changes of a profile. Fields that are missing stay as they are.
#[derive(Clone, PartialEq, Eq, Debug, Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct ProfileEdit {
    /// The account; by default that of the caller. Others need the permission research:admin.
    pub user_id: Option<String>,
    /// For the user and administrators alone.
    pub email: Option<String>,
    /// The name.
    pub name: Option<String>,
    /// Needs the permission research:admin.
    pub organization: Option<String>,
    /// What the user works on.
    pub domains: Option<Vec<Domain>>,
    /// The address of a picture.
    pub profile_image: Option<String>,
    /// Something about the user.
    pub bio: Option<String>,
}

/// Why somebody is notified.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum NotificationKind {
    /// A project that the user can work in.
    Project,
    /// An invitation to a project.
    Invitation,
    /// A result was shared.
    Result,
    /// A comment that names the user, or answers one of the user's.
    Comment,
}

/// A notification for a user.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Notification")]
pub struct UserNotification {
    /// Its id.
    pub id: RecordId<Self>,
    /// The reason.
    pub kind: NotificationKind,
    /// What has happened.
    pub text: String,
    /// The id of what it is about.
    pub about: String,
    /// The project of a comment or a shared result; null for others.
    #[serde(default)]
    pub project: Option<RecordId<Project>>,
    /// The time.
    pub at: Time,
}

impl Record for UserNotification {
    const KIND: &'static str = "notification";
    const PREFIX: &'static str = "note";
}

const TEXT_MAX: usize = 2_000;

/// How long notifications are kept.
const KEPT_MS: u64 = 90 * 86_400_000;

/// How many notifications a user keeps. Any other user can cause them.
const KEPT_MAX: usize = 1_000;

/// The most old notifications that one commit deletes.
const PRUNED_MAX: usize = 50_000;

pub(crate) fn profile_key(user: &str) -> String {
    format!("{}{}", records::all::<Profile>(), records::name(user))
}

/// The notifications of a user.
fn notifications_of(user: &str) -> String {
    records::index("notification", &records::name(user))
}

/// Reads the profile of a user, if there is one.
pub(crate) fn profile(records: &RecordStore, view: &View, user: &str) -> Option<Profile> {
    records.read(profile_key(user).as_bytes(), view).ok().flatten()
}

/// The organization of a user; empty without one.
pub(crate) fn organization(records: &RecordStore, view: &View, user: Option<&str>) -> String {
    user.and_then(|user| profile(records, view, user)).map(|it| it.organization).unwrap_or_default()
}

/// The commands that notify users. Each gets a record of its own, which ends after 90 days, or
/// when it is the oldest of too many.
pub(crate) fn notify(
    records: &RecordStore,
    users: impl IntoIterator<Item = String>,
    kind: NotificationKind,
    text: &str,
    (about, project): (&str, Option<RecordId<Project>>),
) -> Vec<Command> {
    let (now, view, users) = (Time(records.store.now_ms()), records.view(), Vec::from_iter(users));
    let surplus = |user: &String| {
        let prefix = notifications_of(user);
        let count =
            (view.count(prefix.as_bytes()) + 1).saturating_sub(KEPT_MAX).min(PRUNED_MAX / users.len());
        Vec::from_iter(view.prefix(prefix.as_bytes()).take(count).map(|(key, _)| Command::delete(key)))
    };
    let one = |user: &String| {
        let id = RecordId::generate();
        let (text, about) = (text.to_owned(), about.to_owned());
        let notification = UserNotification { id, kind, text, about, project, at: now };
        let key = format!("{}{}", notifications_of(user), id.digits());
        records.put_until(key, &notification, now.0 + KEPT_MS)
    };
    users.iter().flat_map(surplus).chain(users.iter().map(one)).collect()
}

impl Profile {
    fn apply(&mut self, edit: ProfileEdit) {
        if let Some(name) = edit.name {
            self.name = name;
        }
        if let Some(organization) = edit.organization {
            self.organization = organization;
        }
        if let Some(domains) = edit.domains {
            let all = DOMAINS.iter().map(|about| about.domain);
            self.domains = all.filter(|domain| domains.contains(domain)).collect();
        }
        self.email = edit.email.or(self.email.take());
        self.profile_image = edit.profile_image.or(self.profile_image.take());
        self.bio = edit.bio.or(self.bio.take());
    }
}

/// The users of the workspace. Clones share them.
#[derive(Clone, Debug)]
pub struct Profiles {
    pub(crate) records: RecordStore,
    pub(crate) accounts: Option<Accounts>,
}

impl Profiles {
    /// Reads the profile of a user, by the id or the name of the account. What was never written is
    /// that of the account.
    ///
    /// # Errors
    /// If there is no such account.
    pub fn profile(&self, actor: &Actor, user: &str) -> Result<Profile, ResearchError> {
        let missing = |_| ResearchError::NotFound("user", user.to_owned());
        let account = self.accounts.as_ref().map(|accounts| accounts.find_user(user).map_err(missing));
        let account = account.transpose()?;
        let id = account.as_ref().map_or_else(|| user.to_owned(), |account| account.id.to_string());
        let known = profile(&self.records, &self.records.view(), &id);
        let mut profile = known.unwrap_or_else(|| Profile { id, ..Profile::default() });
        if let Some(account) = account {
            if profile.name.is_empty() {
                profile.name = account.username;
            }
            if profile.created_at == Time::default() {
                profile.created_at = Time(account.created_at);
            }
        }
        if !actor.is_admin && actor.subject.as_ref() != Some(&profile.id) {
            profile.email = None;
        }
        Ok(profile)
    }

    /// Changes a profile.
    ///
    /// # Errors
    /// If the caller is anonymous, may not change it, or a value is invalid.
    pub async fn update(&self, actor: &Actor, edit: ProfileEdit) -> Result<Profile, ResearchError> {
        let user = match &edit.user_id {
            Some(other) if !actor.is_admin && actor.subject.as_ref() != Some(other) => {
                return Err(ResearchError::Denied("this needs the permission research:admin".to_owned()));
            }
            Some(other) => other.clone(),
            None => actor.user()?.to_owned(),
        };
        if edit.organization.is_some() && !actor.is_admin {
            let text =
                "organization needs the permission research:admin: its members see each other's projects";
            return Err(ResearchError::Denied(text.to_owned()));
        }
        let texts = [
            ("email", &edit.email),
            ("name", &edit.name),
            ("organization", &edit.organization),
            ("profileImage", &edit.profile_image),
            ("bio", &edit.bio),
        ];
        if let Some((field, _)) =
            texts.into_iter().find(|(_, text)| text.as_ref().is_some_and(|text| text.len() > TEXT_MAX))
        {
            return Err(ResearchError::invalid(field, format!("has more than {TEXT_MAX} bytes")));
        }
        let me = self.clone();
        let plan = move |records: &RecordStore, view: &View| {
            let mut profile = me.profile(&Actor { is_admin: true, ..Actor::default() }, &user)?;
            let moves = edit.organization.is_some();
            profile.apply(edit);
            let mut commands =
                if moves { projects::follow_owner(records, view, &profile) } else { Vec::new() };
            commands.push(records.put_at(profile_key(&profile.id), &profile));
            let after = json!({ "organization": profile.organization, "domains": profile.domains });
            let entry = AuditEntry::done("profile.update", format!("user:{}", profile.id))
                .with_change(None, Some(after));
            Ok(RecordChange { entry, commands, result: profile })
        };
        self.records.change(&actor.caller, plan).await
    }

    /// Lists the caller's notifications, newest first, and returns how many there are.
    ///
    /// # Errors
    /// If the caller is anonymous.
    pub fn notifications(
        &self,
        actor: &Actor,
        (offset, limit): (usize, usize),
    ) -> Result<(Vec<UserNotification>, usize), ResearchError> {
        let (view, prefix) = (self.records.view(), notifications_of(actor.user()?));
        let page = records::newest::<UserNotification>(&view, &prefix, offset, limit);
        let read = |id: &RecordId<UserNotification>| {
            self.records.read(format!("{prefix}{}", id.digits()).as_bytes(), &view).ok().flatten()
        };
        Ok((page.ids.iter().filter_map(read).collect(), page.total))
    }

    /// Deletes the caller's notifications up to one, which it has read. Returns how many.
    ///
    /// # Errors
    /// If the caller is anonymous, or the store cannot write.
    pub async fn dismiss(
        &self,
        actor: &Actor,
        up_to: RecordId<UserNotification>,
    ) -> Result<usize, ResearchError> {
        self.records.delete_entries(&notifications_of(actor.user()?), Some(up_to)).await
    }
}
