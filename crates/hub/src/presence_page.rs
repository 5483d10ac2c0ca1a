//! Lists the members of a topic, page by page.

use std::ops::Bound;
use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::member_description::shown;
use super::presence::Presence;
use base::StarlingId;

/// How members are listed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum PresenceGrouping {
    /// One entry for each session.
    #[default]
    Session,
    /// One entry for each user; anonymous sessions are listed individually.
    User,
}

/// A member of a topic.
#[derive(Clone, PartialEq, Debug, Serialize, JsonSchema)]
#[schemars(rename = "TopicMember")]
pub struct PresenceMember {
    /// The session id, if sessions are listed or the session is anonymous.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub session: Option<String>,
    /// The user name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The number of sessions of the user, if users are listed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sessions: Option<u32>,
    /// When the session joined, in milliseconds since the Unix epoch, if sessions are listed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<u64>,
    /// Whether the session is disconnected, if sessions are listed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub away: Option<bool>,
    /// What the member says about itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub about: Option<Arc<Value>>,
}

/// One page of the members.
#[derive(Clone, PartialEq, Debug, Default, Serialize, JsonSchema)]
#[schemars(rename = "TopicPresence")]
pub struct PresencePage {
    /// The members.
    pub members: Vec<PresenceMember>,
    /// The cursor of the next page, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
    /// The number of the last presence diff that the page reflects.
    pub version: u64,
    /// The total number of sessions.
    pub sessions: usize,
    /// The total number of users.
    pub users: usize,
    /// The number of sessions without a user.
    pub anonymous: usize,
}

/// A page ends early when its members say more than this about themselves: it must fit into one
/// message.
const ABOUT_BYTES_MAX: usize = 512 * 1024;

impl Presence {
    /// Returns at most `limit` sessions after `cursor`, or their users. A user with sessions on two
    /// pages appears on both.
    pub(super) fn page(
        &mut self,
        by: PresenceGrouping,
        cursor: Option<StarlingId>,
        limit: usize,
    ) -> PresencePage {
        self.listed = true;
        let from = cursor.map_or(Bound::Unbounded, Bound::Excluded);
        let mut rest = self.sessions.range((from, Bound::Unbounded));
        let (mut members, mut last) = (Vec::new(), None);
        let (mut seen, mut bytes) = (std::collections::HashSet::new(), 0);
        for (session, entry) in rest.by_ref().take(limit) {
            last = Some(*session);
            bytes += shown(&entry.about).map_or(0, |about| about.to_string().len());
            match (by, &entry.user) {
                (PresenceGrouping::User, Some(user)) => {
                    if seen.insert(Arc::clone(user)) {
                        members.push(self.user(user));
                    }
                }
                (PresenceGrouping::User, None) => {
                    let about = shown(&entry.about).cloned();
                    members.push(PresenceMember { session: Some(session.to_string()), about, ..EMPTY })
                }
                (PresenceGrouping::Session, user) => members.push(PresenceMember {
                    session: Some(session.to_string()),
                    user: user.as_deref().map(str::to_owned),
                    since: Some(entry.since_ms),
                    away: Some(entry.away.is_some()),
                    about: shown(&entry.about).cloned(),
                    sessions: None,
                }),
            }
            if bytes > ABOUT_BYTES_MAX {
                break;
            }
        }
        let cursor = rest.next().and(last).map(|last| last.to_string());
        let (sessions, users, anonymous) = self.counts();
        PresencePage { members, cursor, version: self.version, sessions, users, anonymous }
    }

    fn user(&self, user: &Arc<str>) -> PresenceMember {
        let entry = self.users.get(user);
        let (sessions, about) = (entry.map(|it| it.sessions), entry.and_then(|it| shown(&it.about).cloned()));
        PresenceMember { user: Some(user.to_string()), sessions, about, ..EMPTY }
    }
}

const EMPTY: PresenceMember =
    PresenceMember { session: None, user: None, sessions: None, since: None, away: None, about: None };
