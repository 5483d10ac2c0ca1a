//! Requests from peer to peer that wait for their response.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;

use foldhash::fast::RandomState;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::session::Session;
use crate::dispatch::MethodResult;
use base::StarlingId;
use identity::Principal;
use protocol::{ErrorCode, RequestId};

/// The receiver of a request, and its id.
type ForwardKey = (StarlingId, RequestId);

/// Forwarded requests that wait for a response.
#[derive(Debug, Default)]
pub(super) struct ProxyTable(Mutex<HashMap<ForwardKey, PendingForward, RandomState>>);

/// The sender of a message to another peer, and who it was when the hook was asked.
#[derive(Clone, Debug)]
pub(super) struct ProxySender {
    pub(super) session: Arc<Session>,
    principal: Arc<Principal>,
}

impl ProxySender {
    pub(super) fn of(session: &Arc<Session>) -> Self {
        Self { session: Arc::clone(session), principal: session.starling().principal() }
    }

    /// Whether the decision of the hook still holds: not after a logout, or the loss of a role.
    pub(super) fn has_its_rights(&self) -> bool {
        self.session.admits_queued() && !self.session.starling().principal().has_lost_rights(&self.principal)
    }
}

#[derive(Debug)]
pub(super) struct PendingForward {
    pub(super) caller: ProxySender,
    pub(super) answer: oneshot::Sender<MethodResult>,
}

/// Removes a request from the table when its caller stops waiting.
pub(super) struct ForwardGuard<'a> {
    table: &'a ProxyTable,
    key: ForwardKey,
}

impl Drop for ForwardGuard<'_> {
    fn drop(&mut self) {
        self.table.remove(self.key);
    }
}

impl ProxyTable {
    /// Adds a request. `None` if its receiver still has one with this id.
    pub(super) fn insert(&self, key: ForwardKey, forward: PendingForward) -> Option<ForwardGuard<'_>> {
        let mut table = self.0.lock();
        let Entry::Vacant(place) = table.entry(key) else { return None };
        place.insert(forward);
        Some(ForwardGuard { table: self, key })
    }

    pub(super) fn remove(&self, key: ForwardKey) -> Option<PendingForward> {
        self.0.lock().remove(&key)
    }

    pub(super) fn caller_of(&self, key: ForwardKey) -> Option<ProxySender> {
        self.0.lock().get(&key).map(|forward| forward.caller.clone())
    }

    /// Whether a request waits for the response of this receiver.
    pub(super) fn waits_for(&self, receiver: StarlingId) -> bool {
        self.0.lock().keys().any(|(to, _)| *to == receiver)
    }

    /// Fails the requests whose receiver is out of reach.
    pub(super) fn fail(&self, is_unreachable: impl Fn(StarlingId) -> bool) {
        let failed = Vec::from_iter(self.0.lock().extract_if(|(to, _), _| is_unreachable(*to)));
        for (_, forward) in failed {
            // The caller may have stopped waiting just now.
            let _ = forward.answer.send(Err(ErrorCode::ProxyError.into()));
        }
    }
}
