//! Presence: the sessions in a topic, and the users behind them. Pure, without I/O.
//!
//! A session that loses its connection or ends still counts for a grace period, so reloading a page
//! is no leave. A user joins with the first session and leaves with the last one. Changes are
//! collected into a presence diff; those that cancel out before the next diff are not reported.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use foldhash::fast::RandomState;
use serde_json::{Value, json};

use super::member_description::{MemberDescription, shown};
use base::StarlingId;

/// The members of a topic.
#[derive(Debug, Default)]
pub(super) struct Presence {
    pub(super) sessions: BTreeMap<StarlingId, PresentSession>,
    pub(super) users: HashMap<Arc<str>, PresentUser, RandomState>,
    /// The sessions of users that have a description, ordered by its time.
    described: BTreeSet<(Arc<str>, u64, StarlingId)>,
    anonymous: usize,
    /// What has changed since the last diff.
    changes: BTreeMap<MemberIdentity, Change>,
    /// Whether the members were listed since the last diff: the list may include changes that
    /// cancel out, which then must be reported.
    pub(super) listed: bool,
    /// The number of the last presence diff.
    pub(super) version: u64,
    absences: u32,
    /// Whether a diff is scheduled.
    pub(super) planned: bool,
}

#[derive(Debug)]
pub(super) struct PresentSession {
    pub(super) user: Option<Arc<str>>,
    pub(super) about: Option<Arc<MemberDescription>>,
    pub(super) since_ms: u64,
    /// The number of the current absence, while the session is disconnected.
    pub(super) away: Option<u32>,
}

impl PresentSession {
    /// Its key in [`Presence::described`].
    fn described(&self, session: StarlingId) -> Option<(Arc<str>, u64, StarlingId)> {
        let described_ms = self.about.as_ref()?.described_ms;
        Some((self.user.clone()?, described_ms, session))
    }
}

#[derive(Debug, Default)]
pub(super) struct PresentUser {
    pub(super) sessions: u32,
    /// The latest description among its sessions.
    pub(super) about: Option<Arc<MemberDescription>>,
}

/// A member: a user, or a session without a user.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum MemberIdentity {
    User(Arc<str>),
    Session(StarlingId),
}

/// What has become of a member since the last diff.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Change {
    Joined,
    /// It was there before, and says something else about itself. Clients see it as a join.
    Described,
    Left {
        /// It had said something about itself.
        described: bool,
    },
}

/// Whether the membership has changed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum PresenceChanged {
    No,
    Yes,
}

/// The most changes that a diff names; beyond it, a diff only has the counts, and clients query the
/// names.
const NAMED_MAX: usize = 500;

/// The same for what new members say about themselves.
const DIFF_BYTES_MAX: usize = 64 * 1024;

impl Presence {
    /// Adds a session, or marks it as connected. If its user has changed, the previous one leaves.
    pub(super) fn join(
        &mut self,
        session: StarlingId,
        user: Option<&str>,
        about: Option<&Arc<MemberDescription>>,
        now_ms: u64,
    ) -> PresenceChanged {
        if let Some(entry) = self.sessions.get_mut(&session)
            && entry.user.as_deref() == user
        {
            entry.away = None;
            return self.set_about(session, about);
        }
        let left = self.leave(session);
        let user = user.map(|user| match self.users.get_key_value(user) {
            Some((known, _)) => Arc::clone(known),
            None => user.into(),
        });
        let entry =
            PresentSession { user: user.clone(), about: about.cloned(), since_ms: now_ms, away: None };
        self.described.extend(entry.described(session));
        self.sessions.insert(session, entry);
        match user {
            Some(user) => {
                let entry = self.users.entry(Arc::clone(&user)).or_default();
                entry.sessions += 1;
                match (entry.sessions, about) {
                    (1, _) => {
                        entry.about = about.cloned();
                        self.record_join(MemberIdentity::User(user), about.is_some())
                    }
                    (_, Some(own)) if own.supersedes(entry.about.as_deref(), now_ms) => {
                        self.describe_user(user, about.cloned()).max(left)
                    }
                    _ => left,
                }
            }
            None => {
                self.anonymous += 1;
                self.record_join(MemberIdentity::Session(session), about.is_some())
            }
        }
    }

    /// Changes what a member says about itself.
    pub(super) fn set_about(
        &mut self,
        session: StarlingId,
        about: Option<&Arc<MemberDescription>>,
    ) -> PresenceChanged {
        let Some(entry) = self.sessions.get_mut(&session).filter(|entry| entry.about.as_ref() != about)
        else {
            return PresenceChanged::No;
        };
        entry.described(session).map(|key| self.described.remove(&key));
        let before = std::mem::replace(&mut entry.about, about.cloned());
        self.described.extend(entry.described(session));
        match entry.user.clone() {
            Some(user) => self.describe_user(user, about.cloned()),
            None if shown(&before) == shown(&entry.about) => PresenceChanged::No,
            None => self.record_description(MemberIdentity::Session(session)),
        }
    }

    /// Shows a description for a user, or without one the latest among its sessions.
    fn describe_user(&mut self, user: Arc<str>, about: Option<Arc<MemberDescription>>) -> PresenceChanged {
        let Some(entry) = self.users.get_mut(&user) else { return PresenceChanged::No };
        let about = about.or_else(|| {
            let latest = self.described.range(..=(Arc::clone(&user), u64::MAX, StarlingId::MAX)).next_back();
            self.sessions.get(&latest.filter(|(of, ..)| *of == user)?.2)?.about.clone()
        });
        let before = std::mem::replace(&mut entry.about, about);
        match shown(&before) == shown(&entry.about) {
            true => PresenceChanged::No,
            false => self.record_description(MemberIdentity::User(user)),
        }
    }

    /// A member says something else about itself: it is reported as joined again.
    fn record_description(&mut self, who: MemberIdentity) -> PresenceChanged {
        // For the others, a member that has just come is still one that comes.
        self.changes.entry(who).or_insert(Change::Described);
        PresenceChanged::Yes
    }

    /// Marks a session as disconnected. Returns the number of its absence, if that begins now.
    pub(super) fn mark_away(&mut self, session: StarlingId) -> Option<u32> {
        let entry = self.sessions.get_mut(&session).filter(|entry| entry.away.is_none())?;
        self.absences = self.absences.wrapping_add(1);
        entry.away = Some(self.absences);
        entry.away
    }

    /// Removes a session unless it has reconnected since this absence began.
    pub(super) fn leave_if_absent(&mut self, session: StarlingId, absence: u32) -> PresenceChanged {
        match self.sessions.get(&session) {
            Some(entry) if entry.away == Some(absence) => self.leave(session),
            _ => PresenceChanged::No,
        }
    }

    /// Removes a session immediately.
    pub(super) fn leave(&mut self, session: StarlingId) -> PresenceChanged {
        let Some(gone) = self.sessions.remove(&session) else { return PresenceChanged::No };
        gone.described(session).map(|key| self.described.remove(&key));
        let PresentSession { user, about, .. } = gone;
        let Some(user) = user else {
            self.anonymous -= 1;
            return self.record_leave(MemberIdentity::Session(session), about.is_some());
        };
        let Some(entry) = self.users.get_mut(&user) else { return PresenceChanged::No };
        entry.sessions -= 1;
        if entry.sessions > 0 {
            let was_shown = about.is_some() && entry.about == about;
            return if was_shown { self.describe_user(user, None) } else { PresenceChanged::No };
        }
        let described = entry.about.is_some();
        self.users.remove(&user);
        self.record_leave(MemberIdentity::User(user), described)
    }

    fn record_join(&mut self, who: MemberIdentity, described: bool) -> PresenceChanged {
        match self.changes.get(&who) {
            // A leave and a join since the last diff cancel out.
            Some(Change::Left { described: before }) if !self.listed => match described || *before {
                true => drop(self.changes.insert(who, Change::Described)),
                false => drop(self.changes.remove(&who)),
            },
            _ => drop(self.changes.insert(who, Change::Joined)),
        }
        PresenceChanged::Yes
    }

    fn record_leave(&mut self, who: MemberIdentity, described: bool) -> PresenceChanged {
        match self.changes.get(&who) {
            Some(Change::Joined) if !self.listed => drop(self.changes.remove(&who)),
            _ => drop(self.changes.insert(who, Change::Left { described })),
        }
        PresenceChanged::Yes
    }

    /// Discards the changes since the last diff.
    pub(super) fn forget_changes(&mut self) {
        self.changes.clear();
    }

    /// Returns the presence diff since the last call, as subscribers get it. `None` if nothing has
    /// changed.
    pub(super) fn take_diff(&mut self, topic: &str) -> Option<Value> {
        let changes = std::mem::take(&mut self.changes);
        self.listed = false;
        if changes.is_empty() {
            return None;
        }
        self.version += 1;
        let mut fields = json!({
            "topic": topic,
            "version": self.version,
            "sessions": self.sessions.len(),
            "users": self.users.len(),
            "anonymous": self.anonymous,
        });
        if changes.len() > NAMED_MAX {
            fields["truncated"] = true.into();
            return Some(fields);
        }
        let named = |came: bool| -> Vec<Value> {
            let some = changes.iter().filter(|(_, change)| matches!(change, Change::Left { .. }) != came);
            some.map(|(who, _)| self.named(who)).collect()
        };
        let joined = Value::from(named(true));
        if joined.to_string().len() > DIFF_BYTES_MAX {
            fields["truncated"] = true.into();
            return Some(fields);
        }
        fields["joined"] = joined;
        fields["left"] = named(false).into();
        Some(fields)
    }

    /// A member in a diff.
    fn named(&self, who: &MemberIdentity) -> Value {
        let (mut fields, about) = match who {
            MemberIdentity::User(user) => {
                (json!({ "user": &**user }), self.users.get(user).and_then(|it| it.about.as_ref()))
            }
            MemberIdentity::Session(session) => {
                let entry = self.sessions.get(session);
                (json!({ "session": session.to_string() }), entry.and_then(|it| it.about.as_ref()))
            }
        };
        if let Some(about) = about {
            fields["about"] = Value::clone(&about.about);
        }
        fields
    }

    /// Iterates over connected sessions, each with its user.
    #[cfg(any(debug_assertions, feature = "testing"))]
    pub(super) fn here(&self) -> impl Iterator<Item = (StarlingId, Option<&str>)> {
        let here = self.sessions.iter().filter(|(_, entry)| entry.away.is_none());
        here.map(|(id, entry)| (*id, entry.user.as_deref()))
    }

    /// Returns the number of sessions, users, and sessions without a user.
    pub(super) fn counts(&self) -> (usize, usize, usize) {
        (self.sessions.len(), self.users.len(), self.anonymous)
    }

    /// Whether there are no members and no unreported changes.
    pub(super) fn is_empty(&self) -> bool {
        self.sessions.is_empty() && self.changes.is_empty()
    }
}

#[cfg(test)]
#[path = "presence_tests.rs"]
mod tests;
