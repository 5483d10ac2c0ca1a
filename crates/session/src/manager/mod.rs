//! Session management: the session table, admission control for connections, and broadcasts.

mod actor;
mod handover;
mod messages;
mod slots;
mod table;

use std::collections::HashSet;
use std::net::IpAddr;
use std::sync::Arc;

use actix::{Actor, Addr};
use serde::Serialize;
use thiserror::Error;
use tokio_util::sync::CancellationToken;

pub use actor::StarlingsManager;
pub use handover::MovingClients;
pub use slots::ConnectionSlot;
pub(super) use table::SessionTable;

use self::messages::Admit;
use self::slots::ConnectionSlots;
use super::recovery::{LastEvent, SessionEndReason, SessionEvent, emit, write_checkpoints};
use super::session::Session;
use super::shared::{DrainPhase, ServerState};
use super::{account_sessions, maintenance};
use crate::dispatch::{Peer, SendError, Starling};
use base::{Random, StarlingId};
use identity::{AccountError, Principal};
use protocol::{CloseCode, Dialect};

/// Why a connection is not admitted.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum AdmissionError {
    /// `connections.max` is reached.
    #[error("the server has reached its maximum number of connections; try again later")]
    Full,
    /// `connections.max_per_address` is reached, or the rest of `connections.max` is for others.
    #[error("there are too many connections from your address")]
    Address,
    /// `connections.per_second` is exceeded.
    #[error("there are too many new connections; try again in {retry_after_ms} ms")]
    Rate {
        /// The time until the next connection is admitted.
        retry_after_ms: u64,
    },
}

/// The admission actor has ended, because the server is stopping.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
#[error("the server is stopping")]
pub struct ServerStopping;

/// The handle of all sessions: those that are connected, and those that may be resumed.
#[derive(Clone, Debug)]
pub struct Starlings {
    /// Each connection has a clone of the handle, and a clone of an address would allocate.
    manager: Arc<Addr<StarlingsManager>>,
    slots: Arc<ConnectionSlots>,
    gone: CancellationToken,
    shared: Arc<ServerState>,
}

impl Starlings {
    /// Starts the actor on this thread.
    pub fn start(shared: &Arc<ServerState>) -> Self {
        let (slots, gone) = (Arc::default(), CancellationToken::new());
        let manager = StarlingsManager::new(Arc::clone(shared), Arc::clone(&slots), gone.clone()).start();
        actix_rt::spawn(shared.journal.clone().run());
        let starlings = Self { manager: Arc::new(manager), slots, gone, shared: Arc::clone(shared) };
        starlings.load_stored_sessions();
        actix_rt::spawn(write_checkpoints(Arc::downgrade(shared)));
        account_sessions::start_maintenance(shared);
        maintenance::start_maintenance(shared);
        #[cfg(debug_assertions)]
        actix_rt::spawn(super::consistency::watch(Arc::downgrade(shared)));
        starlings
    }

    /// The first inconsistency between sessions, topics and metrics. One that stays is a bug.
    #[cfg(any(debug_assertions, feature = "testing"))]
    pub fn difference(&self) -> Option<String> {
        self.shared.difference()
    }

    /// Completes when the actor has ended, which only happens after a failure.
    pub async fn gone(&self) {
        self.gone.cancelled().await;
    }

    /// Loads the sessions of the previous process. They wait for their peers to reconnect, unless
    /// the storage was rolled back: then they may lack messages, and would run requests twice.
    /// Those from before a revocation of the signing keys end too.
    fn load_stored_sessions(&self) {
        let Some(storage) = self.shared.journal.storage() else { return };
        let (mut sessions, history) = (Vec::new(), storage.history());
        for (id, record) in storage.sessions() {
            let is_rolled_back = record.history.is_some_and(|written_in| written_in != history);
            let session = Session::from_record(&self.shared, id, record);
            self.shared.table.write().insert(Arc::clone(&session));
            session.wait_for_resume();
            match is_rolled_back || session.has_revoked_keys() {
                true => session.end(SessionEndReason::Closed),
                false => sessions.push(session),
            }
        }
        for (id, topic, written) in storage.subscriptions() {
            if let Some(session) = self.get(id) {
                session.restore_subscription(&topic, written);
            }
        }
        sessions.iter().for_each(Session::recount_memory);
        // Last, because a change of the principal checks the subscriptions again.
        sessions.iter().for_each(Session::recheck_restored_principal);
    }

    /// Requests a slot for a new connection.
    ///
    /// # Errors
    /// If a limit is reached, or the server is stopping.
    pub async fn admit(
        &self,
        address: Option<IpAddr>,
    ) -> Result<Result<ConnectionSlot, AdmissionError>, ServerStopping> {
        self.manager.send(Admit { address }).await.map_err(|_| ServerStopping)
    }

    /// Creates a session and adds it to the table.
    pub(super) fn create_session(&self, dialect: Dialect, principal: Principal) -> Arc<Session> {
        // The account may have changed since the principal was authenticated.
        let known = match &self.shared.accounts {
            Some(accounts) if principal.account().is_some() => {
                let renewed = accounts.revalidate(&principal);
                renewed.unwrap_or_else(|_| accounts.anonymous())
            }
            _ => principal,
        };
        let session = Session::new(&self.shared, dialect, known);
        self.shared.table.write().insert(Arc::clone(&session));
        self.shared.account_sessions.enter(session.id(), &session.principal());
        // A change between the check and the entry in the index was not applied to this session.
        if session.principal().account().is_some() {
            session.renew_principal();
        }
        emit(&self.shared, &session.starling(), &SessionEvent::New);
        session
    }

    /// The principal of an access token. If it is invalid: the known principal and the reason.
    pub(super) fn principal_of(&self, token: &str, known: Principal) -> (Principal, Option<&'static str>) {
        let Some(accounts) = &self.shared.accounts else { return (known, None) };
        match accounts.authenticate_token(token) {
            Ok(principal) => (principal, None),
            Err(AccountError::Refused(reason)) => (known, Some(reason.as_str())),
            Err(error) => {
                tracing::error!(%error, "an access token cannot be verified");
                (known, Some("unknown"))
            }
        }
    }

    /// The number of accounts that have sessions.
    pub fn accounts_online(&self) -> usize {
        self.shared.account_sessions.count()
    }

    pub(super) fn shared(&self) -> &Arc<ServerState> {
        &self.shared
    }

    /// The number of connections.
    pub fn count(&self) -> usize {
        self.slots.count()
    }

    /// The session with this id, connected or not.
    pub fn get(&self, id: StarlingId) -> Option<Arc<Session>> {
        self.shared.table.read().get(id)
    }

    pub(super) fn is_revoked(&self, id: StarlingId) -> bool {
        self.shared.table.read().is_revoked(id)
    }

    /// Handles of all sessions for which `filter` returns `true`.
    pub fn filter(&self, filter: impl Fn(&Starling) -> bool) -> Vec<Starling> {
        let everybody = self.sessions();
        everybody.iter().map(Session::starling).filter(|starling| filter(starling)).collect()
    }

    /// Sends a notification to all sessions for which `filter` returns `true`. Returns the number
    /// of sessions that it was queued for.
    ///
    /// # Errors
    /// If the topic name is invalid or the data cannot be encoded.
    pub fn broadcast<T: Serialize + ?Sized>(
        &self,
        topic: &str,
        data: &T,
        filter: impl Fn(&Starling) -> bool,
    ) -> Result<usize, SendError> {
        self.shared.broadcast(topic, data, filter)
    }

    /// Notifies the peers that know our extensions that the server stops, and when to reconnect.
    pub fn announce_drain(&self, shared: &ServerState) {
        let mut random = Random::from_system();
        for session in self.sessions() {
            session.announce_drain(shared, &mut random);
        }
    }

    /// Fails the calls that wait for a disconnected peer: a server that stops lets none resume.
    pub fn fail_calls_to_disconnected(&self) {
        let away = self.sessions().into_iter().filter(|session| session.is_disconnected());
        let away: HashSet<StarlingId> =
            away.inspect(|session| session.pending.clear()).map(|session| session.id()).collect();
        self.shared.proxied.fail(|receiver| away.contains(&receiver));
    }

    /// Closes all connections after their queued messages are written.
    pub fn close_all(&self, code: CloseCode, reason: &'static str) {
        for session in self.sessions() {
            session.close_link(code, reason);
        }
    }

    /// Persists the state of all sessions for the next process. Ends those without a token, and
    /// without storage all.
    pub async fn persist_or_end_all(&self) {
        let sessions = self.take_sessions();
        let journal = &self.shared.journal;
        let (kept, others): (Vec<_>, Vec<_>) =
            sessions.into_iter().partition(|session| session.is_persisted());
        others.iter().for_each(|session| session.end(SessionEndReason::Stopped));
        let _unloaded = Vec::from_iter(kept.iter().cloned().map(LastEvent::of));
        if let Err(error) = journal.write_final(kept).await {
            tracing::error!(%error, "not all sessions were persisted with their last changes");
        }
        journal.close();
    }

    /// Ends all sessions in this process only. Nothing is written: another server has them now.
    pub fn abandon_all(&self) {
        self.shared.journal.close();
        self.take_sessions().iter().for_each(|session| session.end(SessionEndReason::Moved));
    }

    /// Empties the table. Clients that still come to resume are sent away, not told that their
    /// session has ended.
    fn take_sessions(&self) -> Vec<Arc<Session>> {
        self.shared.drain(DrainPhase::Refusing);
        self.shared.table.write().clear()
    }

    fn sessions(&self) -> Vec<Arc<Session>> {
        self.shared.table.read().sessions()
    }
}
