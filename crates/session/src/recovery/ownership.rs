//! Whether a peer may resume a session, and who owns the session then.

use std::sync::Arc;

use super::{ResumeRefusal, ResumeRequest, token};
use crate::dispatch::Peer;
use crate::session::{ConnectionEpoch, Session};
use identity::{Principal, StateClaims};

/// The bytes from which the name of a client proves who it is: a shorter one can be guessed.
const SECRET_INSTANCE_MIN: usize = 16;

/// The owner that a claim was checked against, and the one that the resume brings.
pub(super) struct OwnerChange {
    pub(super) from: Arc<Principal>,
    to: Principal,
}

impl OwnerChange {
    /// Checks a claim against the present owner of the session.
    pub(super) fn check(
        session: &Session,
        claims: &StateClaims,
        claim: &ResumeRequest,
        claimant: &Principal,
    ) -> Result<Self, ResumeRefusal> {
        let from = session.principal();
        if !proves_owner(session, &from, claims, claim, claimant) {
            return Err(ResumeRefusal::Principal);
        }
        Ok(Self { to: session.check_owner(&from, claimant)?, from })
    }

    /// Sets the owner, with its current permissions. A login or logout since the check stands.
    pub(super) async fn apply(
        self,
        session: &Arc<Session>,
        client: ConnectionEpoch,
    ) -> Result<(), ResumeRefusal> {
        if *self.from == self.to {
            session.renew_principal();
            return Ok(());
        }
        // The requests of a former client would run with the credentials of this one.
        if !self.from.is_same_login(&self.to) && !session.dismiss_former_client().await {
            return Err(ResumeRefusal::InUse);
        }
        session.exchange_principal(Some(client), &self.from, self.to);
        session.note_effects();
        Ok(())
    }
}

/// Whether a token, with what else the peer shows, stands for this owner of its session.
fn proves_owner(
    session: &Session,
    owner: &Principal,
    claims: &StateClaims,
    claim: &ResumeRequest,
    claimant: &Principal,
) -> bool {
    let secret = claim.instance.as_deref().filter(|name| name.len() >= SECRET_INSTANCE_MIN);
    let is_own_client = || secret.is_some_and(|name| session.has_client(name));
    // The client that has asked for a login may have lost the answer, and has no credentials then.
    let is_proven = || token::has_credentials_of(claimant, owner) || is_own_client();
    if owner.subject() != claims.principal {
        // A token from before a log-in does not prove who has logged in since: the client that
        // created the session could have kept a copy. After a log-out there is no owner to prove.
        let since = claims.principal.is_none() && is_proven();
        return since || (owner.name().is_none() && claimant.name().is_none());
    }
    // Nor does a token from before a new password or login.
    !token::is_of_other_login(claims, owner) || is_proven()
}
