//! An index of sessions by account, with the times at which their access tokens expire.
//!
//! A change of an account finds its sessions at once, and one timer serves all expiries.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use foldhash::fast::RandomState;
use parking_lot::Mutex;

use super::session::Session;
use super::shared::ServerState;
use crate::dispatch::Peer;
use base::{StarlingId, TimeSlice, UserId};
use identity::{AccountChange, Principal};

/// The sessions of each account.
#[derive(Debug, Default)]
pub(super) struct AccountSessions(Mutex<Inner>);

#[derive(Debug, Default)]
struct Inner {
    /// A fleet of devices may share one account.
    users: HashMap<UserId, HashSet<StarlingId, RandomState>, RandomState>,
    /// The next step for a session whose token expires, by time.
    expiries: BTreeMap<(u64, StarlingId), ExpiryStep>,
}

/// What happens to a session when its access token expires.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ExpiryStep {
    /// The peer is warned.
    Warn,
    /// Its connection is closed.
    Close,
}

/// How late an expiry may be noticed.
const TICK: Duration = Duration::from_millis(200);

impl AccountSessions {
    /// Adds a session to the index, as one of this principal.
    pub(super) fn enter(&self, session: StarlingId, principal: &Principal) {
        let Some(account) = principal.account() else { return };
        let mut inner = self.0.lock();
        inner.users.entry(account.user).or_default().insert(session);
        if let Some(at) = account.proof.expires_at() {
            inner.expiries.insert((at, session), ExpiryStep::Warn);
        }
    }

    /// Removes a session of this principal from the index.
    pub(super) fn leave(&self, session: StarlingId, principal: &Principal) {
        let Some(account) = principal.account() else { return };
        let mut inner = self.0.lock();
        if let Some(sessions) = inner.users.get_mut(&account.user) {
            sessions.remove(&session);
            if sessions.is_empty() {
                inner.users.remove(&account.user);
            }
        }
        // An entry that closes the connection may remain. It finds nothing to do when it is due.
        if let Some(at) = account.proof.expires_at() {
            inner.expiries.remove(&(at, session));
        }
    }

    fn of_user(&self, user: UserId) -> Vec<StarlingId> {
        self.0.lock().users.get(&user).into_iter().flatten().copied().collect()
    }

    fn all(&self) -> Vec<StarlingId> {
        self.0.lock().users.values().flatten().copied().collect()
    }

    /// The number of accounts that have sessions.
    pub(super) fn count(&self) -> usize {
        self.0.lock().users.len()
    }

    /// Takes out everything that is due.
    fn due(&self, now_ms: u64) -> Vec<(StarlingId, ExpiryStep)> {
        let mut inner = self.0.lock();
        let mut due = Vec::new();
        while let Some(entry) = inner.expiries.first_entry()
            && entry.key().0 <= now_ms
        {
            due.push((entry.key().1, entry.remove()));
        }
        due
    }

    pub(super) fn close_at(&self, at: u64, session: StarlingId) {
        self.0.lock().expiries.insert((at, session), ExpiryStep::Close);
    }
}

/// Applies account changes and token expiries to the sessions, until the server stops.
pub(super) fn start_maintenance(shared: &Arc<ServerState>) {
    let Some(accounts) = shared.accounts.clone() else { return };
    let for_changes = Arc::downgrade(shared);
    actix_rt::spawn(accounts.watch_changes(Box::new(move |change| {
        let shared = for_changes.upgrade();
        Box::pin(async move {
            if let Some(shared) = shared {
                apply_account_change(&shared, &change).await;
            }
        })
    })));
    let for_expiries = Arc::downgrade(shared);
    actix_rt::spawn(async move {
        while let Some(shared) = for_expiries.upgrade() {
            expire_tokens(&shared);
            drop(shared);
            tokio::time::sleep(TICK).await;
        }
    });
}

/// Checks all sessions again that an account change may concern. It yields in between, because
/// this thread also admits all connections.
async fn apply_account_change(shared: &ServerState, change: &AccountChange) {
    let has = |session: &Arc<Session>, name: &str| {
        session.principal().account().is_some_and(|account| account.roles.iter().any(|role| role == name))
    };
    let concerned = match change {
        AccountChange::User(user) => shared.account_sessions.of_user(*user),
        AccountChange::Role(_) | AccountChange::All => shared.account_sessions.all(),
    };
    let mut slice = TimeSlice::begin();
    for session in concerned.into_iter().filter_map(|id| shared.session(id)) {
        if !matches!(change, AccountChange::Role(name) if !has(&session, name)) {
            session.renew_principal();
        }
        // Restored sessions may have stale rights, so nobody is admitted before they are checked.
        if *change != AccountChange::All {
            slice.yield_if_used().await;
        }
    }
}

/// Warns sessions whose token has expired, and closes those whose grace period is over.
fn expire_tokens(shared: &ServerState) {
    let Some(accounts) = &shared.accounts else { return };
    let (now_ms, grace_ms) = (shared.clock.now_ms(), accounts.grace_ms());
    for (id, end) in shared.account_sessions.due(now_ms) {
        let Some(session) = shared.session(id) else { continue };
        let principal = session.principal();
        let Some(at) = principal.account().and_then(|account| account.proof.expires_at()) else { continue };
        match end {
            // The session has a newer token.
            _ if at > now_ms => {}
            ExpiryStep::Warn if grace_ms > 0 => {
                session.warn_of_expiry(grace_ms);
                shared.account_sessions.close_at(at + grace_ms, id);
            }
            // A token that was shown later has its full grace period too.
            ExpiryStep::Close if at + grace_ms > now_ms => {
                shared.account_sessions.close_at(at + grace_ms, id)
            }
            _ => session.close_expired(),
        }
    }
}
