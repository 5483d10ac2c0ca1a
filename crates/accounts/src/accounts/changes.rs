//! Notifies open sessions when accounts, roles or API keys change.

use std::collections::HashSet;
use std::time::Duration;

use serde_json::Value as Json;
use tokio::sync::watch::Sender;

use super::records::{REVOKED, ROLES, ROLES_OF, USERS};
use super::{Accounts, Inner};
use identity::AccountChange;
use store::{Change, Watch, WatchError};

/// The key prefix of the lists of API keys by user.
const KEYS_OF: &str = "auth:keys-of:";

/// How long to wait before the watches are opened again.
const PAUSE: Duration = Duration::from_millis(100);

/// How long a change waits at most until open sessions apply it.
const NOTIFY_TIMEOUT: Duration = Duration::from_secs(1);

impl Accounts {
    /// Calls `notify` for each change, including those of other processes, until the store closes.
    /// Equal changes that happen while it runs are reported once.
    pub async fn watch_changes(self, notify: impl AsyncFn(AccountChange)) {
        let Inner { store, notified_revision, .. } = &*self.0;
        loop {
            let watches =
                store.watch(b"auth:", None).and_then(|auth| Ok([auth, store.watch(b"rbac:", None)?]));
            let Ok(mut watches) = watches else { return };
            let now = store.view().revision();
            // Changes from before the watches began count too.
            notify(AccountChange::All).await;
            notified_revision.send_replace(now);
            let end = watch_changes(&mut watches, &notify, notified_revision).await;
            // While nothing is notified, no change waits for it.
            notified_revision.send_replace(u64::MAX);
            if end == WatchError::Closed {
                return;
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Returns once open sessions apply the changes up to a revision, so that the caller can rely
    /// on them.
    pub(super) async fn sessions_notified(&self, revision: u64) {
        let mut notified_revision = self.0.notified_revision.subscribe();
        let sessions_notified =
            notified_revision.wait_for(|notified_revision| *notified_revision >= revision);
        // After a timeout the change is committed all the same.
        let _ = tokio::time::timeout(NOTIFY_TIMEOUT, sessions_notified).await;
    }
}

async fn watch_changes(
    watches: &mut [Watch; 2],
    notify: &impl AsyncFn(AccountChange),
    notified_revision: &Sender<u64>,
) -> WatchError {
    loop {
        let [auth, rbac] = watches;
        let mut next = Some(tokio::select! {
            next = auth.next() => next,
            next = rbac.next() => next,
        });
        let (mut revision, mut pending, mut end) = (0, HashSet::new(), None);
        while let Some(changes) = next.take() {
            match changes {
                Ok(changes) => {
                    revision = changes.revision.max(revision);
                    pending.extend(changes.changes.iter().filter_map(account_change));
                }
                Err(error) => {
                    end = Some(error);
                    break;
                }
            }
            // The other watch may have changes of the same commit: this waits until it has caught
            // up.
            watches.iter_mut().for_each(|watch| drop(watch.caught_up()));
            next = watches.iter_mut().find_map(Watch::try_next);
        }
        for change in pending {
            notify(change).await;
        }
        if let Some(end) = end {
            return end;
        }
        notified_revision.send_replace(revision);
    }
}

/// Translates a change in the store, if it affects sessions.
fn account_change(change: &Change) -> Option<AccountChange> {
    let Some(key) = change.key() else { return Some(AccountChange::All) };
    let key = std::str::from_utf8(key).ok()?;
    let user = |rest: &str| rest.parse().ok().map(AccountChange::User);
    if let Some(rest) = key.strip_prefix(USERS).or_else(|| key.strip_prefix(ROLES_OF)) {
        return user(rest);
    }
    if let Some(rest) = key.strip_prefix(KEYS_OF) {
        return user(rest.split(':').next()?);
    }
    if let Some(role) = key.strip_prefix(ROLES) {
        return Some(AccountChange::Role(role.to_owned()));
    }
    match change {
        Change::Put { value, .. } if key.starts_with(REVOKED) => {
            let whose: Json = serde_json::from_slice(value.as_bytes()).ok()?;
            user(whose["user"].as_str()?)
        }
        _ => None,
    }
}

#[cfg(test)]
#[path = "changes_tests.rs"]
mod tests;
