//! Headroom: which keys may still grow in a full store. What clients can grow at will stops first,
//! so that they cannot take the room of what runs jobs, frees memory or locks them out.

use super::objects::OBJECT_PREFIXES;

/// By how much a write may take the whole store beyond `data_bytes_max`, the least first.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Headroom {
    /// The application's keys, new jobs, and all else that is not named below.
    None,
    /// 1/64: new sessions, and the messages, values and subscriptions of all.
    Sessions,
    /// 2/64: the requests of sessions, which are stored before they run.
    Requests,
    /// 3/64: logins and other audited changes by users who are not administrators.
    Users,
    /// 4/64: jobs, which grow before they are deleted; revocations of sessions.
    Maintenance,
    /// 8/64: accounts, the audit log, the configuration, plugins, cluster events, the standby,
    /// the epochs of topics.
    Administration,
    /// The record of a stored session, which must be able to say that its changes were refused;
    /// objects, whose writers check for room first, and which must leave the log before garbage
    /// collection can make any; the index key of a lease, which each renewal replaces.
    Unlimited,
}

/// The prefixes of keys with headroom. The first match counts.
const PREFIXES: [(&[&str], Headroom); 7] = [
    (
        &[
            "auth:",
            "rbac:",
            "audit:",
            "cluster:config:",
            "plugins:",
            "topic:epoch",
            "topic:standby",
            "topic:log:cluster:events/",
        ],
        Headroom::Administration,
    ),
    (&["queue:leased:"], Headroom::Unlimited),
    (&OBJECT_PREFIXES, Headroom::Unlimited),
    (&["queue:", "session:revoked:"], Headroom::Maintenance),
    // Deletions in the research workspace write these.
    (&["research:activity", "research:deleted-", "research:outbox"], Headroom::Users),
    (&["session:id:", "session:call:"], Headroom::Requests),
    (&["session:"], Headroom::Sessions),
];

/// The same for keys that exist already. They come before all others.
const EXISTING: [(&[&str], Headroom); 2] =
    [(&["session:id:"], Headroom::Unlimited), (&["job:"], Headroom::Maintenance)];

impl Headroom {
    pub(super) fn of(key: &[u8], exists: bool) -> Self {
        let mut rules = EXISTING.iter().filter(|_| exists).chain(&PREFIXES);
        let found =
            rules.find(|(prefixes, _)| prefixes.iter().any(|prefix| key.starts_with(prefix.as_bytes())));
        found.map_or(Self::None, |(_, headroom)| *headroom)
    }

    pub(super) fn bytes(self, limit: usize) -> usize {
        let sixty_fourths = match self {
            Self::None => 0,
            Self::Sessions => 1,
            Self::Requests => 2,
            Self::Users => 3,
            Self::Maintenance => 4,
            Self::Administration => 8,
            Self::Unlimited => return usize::MAX,
        };
        limit / 64 * sixty_fourths
    }
}
