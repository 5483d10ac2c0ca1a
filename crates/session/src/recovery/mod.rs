//! Session resumption: issues the tokens, checks them when a peer returns, and restores saved
//! states if the session itself has ended.

mod checkpoint;
mod events;
mod journal;
mod journal_progress;
mod journal_queue;
mod ownership;
mod providers;
mod refusal;
mod storage;
mod token;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use serde_json::{Map, Value};
use tokio::sync::oneshot;

pub(super) use checkpoint::write_checkpoints;
pub(super) use events::{LastEvent, emit};
pub use events::{SessionEndReason, SessionEvent};
pub(super) use journal::SessionJournal;
pub(super) use journal_progress::Urgency;
pub(super) use journal_queue::Awaited;
pub use providers::{InvalidNamespace, StateProvider, check_namespaces};
pub use refusal::ResumeRefusal;
pub use storage::{
    DisconnectTime, JournalEntry, MessageCounts, SessionChange, SessionRecord, SessionStorage,
    SessionStorageError, StoredContents,
};
pub(super) use token::issue;

use self::ownership::OwnerChange;
use super::manager::Starlings;
use super::session::{ConnectionEpoch, ResumePositions, ResumingClient, Session};
use crate::dispatch::Peer;
use identity::{Principal, StateClaims};
use protocol::Dialect;

/// The request of a peer to resume its session.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct ResumeRequest {
    /// The state token.
    pub token: String,
    /// The number of the last message that its application has handled.
    pub position: Option<u64>,
    /// The name that the client has chosen, to distinguish clients with copies of one token.
    pub instance: Option<String>,
    /// The number of this attempt of the client, from 1. Delayed older attempts are refused.
    pub attempt: u64,
    /// The position of the peer in each topic that it has subscribed to.
    pub topics: Option<BTreeMap<String, String>>,
    /// Whether all other subscriptions of the session end.
    pub only_topics: bool,
    /// An access token that authenticates the peer.
    pub access_token: Option<String>,
}

impl fmt::Debug for ResumeRequest {
    /// Omits the tokens: they are as good as passwords, and must not get into a log.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ResumeRequest").field("position", &self.position).finish_non_exhaustive()
    }
}

/// The result of a resume request.
#[derive(Clone, Copy, Debug)]
pub(super) struct ResumeOutcome {
    /// The session of the token was resumed.
    pub(super) resumed: bool,
    /// Why it was not resumed, or not completely.
    pub(super) refusal: Option<ResumeRefusal>,
    /// The number of the last message that the peer's application has handled.
    pub(super) position: Option<u64>,
    /// When the token was issued.
    pub(super) from_ms: u64,
    /// The session is of the previous process.
    pub(super) restarted: bool,
    /// The message counts of both sides are known, because that process has shut down gracefully.
    pub(super) exact: bool,
}

/// A new or resumed session for a connection.
#[derive(Debug)]
pub struct OpenedSession {
    pub(super) session: Arc<Session>,
    pub(super) recovery: Option<ResumeOutcome>,
    /// The positions of the peer in its topics.
    pub(super) positions: ResumePositions,
    /// The claims of the application in the token.
    pub(super) claims: Map<String, Value>,
    /// The principal that the peer has authenticated as.
    claimant: Principal,
    /// The name of the client that has reserved the session, and the number of its attempt.
    pub(super) attempt: Option<(String, u64)>,
    /// An epoch of that client.
    pub(super) client: ConnectionEpoch,
}

impl OpenedSession {
    /// Releases the session, because its connection did not open. A new session ends.
    pub(super) fn abandon(self) {
        match self.recovery {
            Some(ResumeOutcome { resumed: true, .. }) => {
                self.session.clear_reservation();
                self.session.wait_for_resume();
            }
            _ => self.session.end(SessionEndReason::Left),
        }
    }
}

impl Starlings {
    /// Creates a new session for a connection.
    pub fn new_session(&self, dialect: Dialect, principal: Principal) -> OpenedSession {
        let claimant = principal.clone();
        OpenedSession {
            session: self.create_session(dialect, principal),
            recovery: None,
            positions: ResumePositions::default(),
            claims: Map::new(),
            claimant,
            attempt: None,
            client: ConnectionEpoch::default(),
        }
    }

    /// Resumes the session of a token. If that is impossible, creates a new session that knows the
    /// reason: an invalid token is no reason to refuse the connection.
    pub async fn resume_session(
        &self,
        claim: ResumeRequest,
        dialect: Dialect,
        principal: Principal,
    ) -> OpenedSession {
        let (starlings, claimant, (sender, opened)) = (self.clone(), principal.clone(), oneshot::channel());
        // Cancellation safety: the resume goes on if this future is dropped with its HTTP request.
        actix_rt::spawn(async move {
            let resumed = starlings.resume(&claim, dialect, claimant).await;
            sender.send(resumed).unwrap_or_else(OpenedSession::abandon);
        });
        opened.await.unwrap_or_else(|_| self.new_session(dialect, principal))
    }

    /// [`Starlings::resume_session`] for a caller that is never cancelled.
    pub(super) async fn resume(
        &self,
        claim: &ResumeRequest,
        dialect: Dialect,
        principal: Principal,
    ) -> OpenedSession {
        let shared = self.shared();
        let claims = match shared.tokens.verify(&claim.token) {
            Ok(claims) => claims,
            Err(refusal) => return self.refused(ResumeRefusal::Token(refusal), 0, dialect, principal),
        };
        let from_ms = claims.timestamp;
        match self.find_resumable(&claims, claim, dialect, &principal).await {
            Ok((session, client)) => {
                // The states and claims in the token of a user who has logged out are dropped.
                let is_own = claims.principal.is_none() || claims.principal == session.principal().subject();
                let states = Some(&claims.states).filter(|_| is_own);
                let (refusal, restarted, exact) = restore_stored(&session, claim.position, states).await;
                // Histories are loaded before `attach` subscribes again under its locks.
                shared.hub.preload(&session.subscriptions()).await;
                session.save_received().await;
                let position = claim.position;
                let recovery = ResumeOutcome { resumed: true, refusal, position, from_ms, restarted, exact };
                OpenedSession {
                    session,
                    recovery: Some(recovery),
                    positions: ResumePositions { at: claim.topics.clone(), only: claim.only_topics },
                    claims: if is_own { claims.claims } else { Map::new() },
                    claimant: principal,
                    attempt: claim.instance.clone().map(|name| (name, claim.attempt)),
                    client,
                }
            }
            Err(ResumeRefusal::Ended) if claims.principal == principal.subject() => {
                self.restore_from_token(&claims, dialect, principal).await
            }
            Err(refusal) => self.refused(refusal, from_ms, dialect, principal),
        }
    }

    /// Finds the session of a token, checks whether the peer may have it, and reserves it.
    async fn find_resumable(
        &self,
        claims: &StateClaims,
        claim: &ResumeRequest,
        dialect: Dialect,
        principal: &Principal,
    ) -> Result<(Arc<Session>, ConnectionEpoch), ResumeRefusal> {
        let shared = self.shared();
        let Some(session) = self.get(claims.starling).filter(|session| !session.has_ended()) else {
            let storage = shared.journal.storage();
            let revoked = self.is_revoked(claims.starling)
                || storage.is_some_and(|storage| storage.is_revoked(claims.starling));
            return Err(if revoked { ResumeRefusal::Revoked } else { ResumeRefusal::Ended });
        };
        if session.is_revoked() {
            return Err(ResumeRefusal::Revoked);
        }
        let mut owner = OwnerChange::check(&session, claims, claim, principal)?;
        if session.dialect() != dialect {
            return Err(ResumeRefusal::Subprotocol);
        }
        let ResumeRequest { instance, attempt, .. } = claim;
        let claimant =
            ResumingClient { token_ms: claims.timestamp, instance: instance.as_deref(), attempt: *attempt };
        let client = match session.reserve(claimant, &owner.from) {
            // The connection of the current client may be dead without anybody having noticed.
            Err(ResumeRefusal::InUse) if !session.is_client_alive().await => {
                // Its login or logout may have ended meanwhile.
                owner = OwnerChange::check(&session, claims, claim, principal)?;
                // An earlier attempt of the same client may have taken it over meanwhile.
                if !claimant.instance.is_some_and(|name| session.has_client(name)) {
                    session.forget_client();
                }
                session.reserve(claimant, &owner.from)?
            }
            reserved => reserved?,
        };
        owner.apply(&session, client).await?;
        Ok((session, client))
    }

    /// Creates a new session with the saved states of a token whose session has ended.
    async fn restore_from_token(
        &self,
        claims: &StateClaims,
        dialect: Dialect,
        principal: Principal,
    ) -> OpenedSession {
        let mut opened = self.refused(ResumeRefusal::Ended, claims.timestamp, dialect, principal);
        let starling = opened.session.starling();
        opened.session.start_buffering();
        if providers::restore(self.shared(), &starling, &claims.states).await.is_err()
            && let Some(recovery) = &mut opened.recovery
        {
            recovery.refusal = Some(ResumeRefusal::State);
        }
        opened.session.stop_buffering_if_empty();
        opened
    }

    fn refused(
        &self,
        refusal: ResumeRefusal,
        from_ms: u64,
        dialect: Dialect,
        principal: Principal,
    ) -> OpenedSession {
        let (resumed, restarted, exact) = (false, false, false);
        let refusal = Some(refusal);
        let recovery = ResumeOutcome { resumed, refusal, position: None, from_ms, restarted, exact };
        OpenedSession { recovery: Some(recovery), ..self.new_session(dialect, principal) }
    }

    /// Creates a new session for one that has ended or was reserved again since it was resumed.
    pub(super) fn replacement_for(&self, opened: &OpenedSession) -> OpenedSession {
        let refusal = match &opened.session {
            session if session.is_revoked() => ResumeRefusal::Revoked,
            session if session.has_ended() => ResumeRefusal::Ended,
            _ => ResumeRefusal::Superseded,
        };
        let from_ms = opened.recovery.map_or(0, |recovery| recovery.from_ms);
        // The principal of the ended session is void. The peer keeps its own.
        self.refused(refusal, from_ms, opened.session.dialect(), opened.claimant.clone())
    }
}

/// Restores a session of the previous process. Returns what could not be restored, whether the
/// session is of that process, and whether the message counts of both sides are known.
async fn restore_stored(
    session: &Arc<Session>,
    position: Option<u64>,
    states: Option<&Map<String, Value>>,
) -> (Option<ResumeRefusal>, bool, bool) {
    let shared = &session.shared;
    let Some(mut restarted) = session.restore_stored(position) else { return (None, false, false) };
    if restarted.first {
        emit(shared, &session.starling(), &SessionEvent::Loaded);
        if let Some(states) = states
            && providers::restore(shared, &session.starling(), states).await.is_err()
        {
            session.not_restored();
            restarted.restored = false;
        }
    }
    // The messages have new numbers, which must be on the disk before any attempt gets them.
    if shared.journal.flush(session, Awaited::Changes(session.id())).await.is_err() {
        tracing::warn!(session = %session.id(), "a resumed session could not be persisted");
    }
    (Some(ResumeRefusal::State).filter(|_| !restarted.restored), true, restarted.exact)
}
