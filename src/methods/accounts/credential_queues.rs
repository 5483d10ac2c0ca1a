//! Serializes the calls that change the credentials of a session.
//!
//! Each of them commits to the store and replaces the principal. Interleaved, one would install a
//! principal that another has just revoked, which ends the session. A logout does not wait, or
//! requests behind it would still run as the user: it supersedes the calls before it.

use std::collections::HashMap;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use base::StarlingId;
use futures_util::FutureExt;
use identity::Account;
use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;
use tokio::task::unconstrained;

/// The queues of the sessions that have such calls, each with their number.
#[derive(Debug, Default)]
pub(super) struct CredentialQueues(Mutex<HashMap<StarlingId, (Arc<Queue>, usize)>>);

#[derive(Debug, Default)]
struct Queue {
    /// First in, first out.
    turn: Arc<tokio::sync::Mutex<()>>,
    logouts: AtomicU64,
    /// See [`CredentialChange::replaces`].
    replaced: Mutex<Option<Account>>,
}

/// One call, until it ends or is cancelled.
pub(super) struct CredentialChange<'a> {
    queues: &'a CredentialQueues,
    session: StarlingId,
    queue: Arc<Queue>,
    logouts_before: u64,
    turn: Option<OwnedMutexGuard<()>>,
}

impl CredentialQueues {
    /// Waits for the earlier calls of the session. Later ones wait until the result is dropped.
    pub(super) async fn wait_for_turn(&self, session: StarlingId) -> CredentialChange<'_> {
        let mut change = self.begin(session);
        change.turn = Some(change.turn().await);
        change
    }

    fn begin(&self, session: StarlingId) -> CredentialChange<'_> {
        let mut queues = self.0.lock();
        let (queue, calls) = queues.entry(session).or_default();
        *calls += 1;
        let logouts_before = queue.logouts.load(Ordering::SeqCst);
        CredentialChange { queues: self, session, queue: Arc::clone(queue), logouts_before, turn: None }
    }

    /// The login that a running call of the session replaces.
    pub(super) fn replaced_login(&self, session: StarlingId) -> Option<Account> {
        self.0.lock().get(&session)?.0.replaced.lock().clone()
    }

    /// Runs a logout at once. Later calls wait for it.
    pub(super) async fn supersede<T>(&self, session: StarlingId, logout: impl Future<Output = T>) -> T {
        let change = self.begin(session);
        change.queue.logouts.fetch_add(1, Ordering::SeqCst);
        // The first poll gets the turn or a place in the queue, which lasts until it is dropped.
        let mut place = pin!(change.turn());
        let _turn = place.as_mut().now_or_never();
        logout.await
    }
}

impl CredentialChange<'_> {
    async fn turn(&self) -> OwnedMutexGuard<()> {
        // A task that has used up its budget would yield before it has a place in the queue.
        unconstrained(Arc::clone(&self.queue.turn).lock_owned()).await
    }

    /// Notes a login that the session gives up before a commit revokes it. That commit may fail, so
    /// a logout meanwhile has to revoke it too.
    pub(super) fn replaces(&self, login: Option<&Account>) {
        *self.queue.replaced.lock() = login.cloned();
    }

    /// Whether a logout has followed this call.
    pub(super) fn is_superseded(&self) -> bool {
        self.queue.logouts.load(Ordering::SeqCst) != self.logouts_before
    }
}

impl Drop for CredentialChange<'_> {
    fn drop(&mut self) {
        if self.turn.is_some() {
            self.replaces(None);
        }
        let mut queues = self.queues.0.lock();
        match queues.get_mut(&self.session) {
            Some((_, calls @ 2..)) => *calls -= 1,
            _ => drop(queues.remove(&self.session)),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    #[test]
    fn a_logout_waits_for_nothing_and_later_calls_of_its_session_wait_for_it() {
        let (queues, session) = (CredentialQueues::default(), StarlingId::generate());
        let waits = |session| queues.begin(session).turn().now_or_never().is_none();
        let login = queues.begin(session);
        let turn = login.turn().now_or_never();
        assert!(waits(session) && !waits(StarlingId::generate()));
        assert_eq!(queues.supersede(session, ready(())).now_or_never(), Some(()));
        assert!(login.is_superseded() && !queues.begin(session).is_superseded());

        let mut slow_logout = Box::pin(queues.supersede(session, pending::<()>()));
        assert_eq!(slow_logout.as_mut().now_or_never(), None);
        drop(turn);
        drop(login);
        assert!(waits(session));
        drop(slow_logout);
        assert!(!waits(session));
        assert!(queues.0.lock().is_empty());
    }
}
