//! Issues state tokens.

use std::sync::Arc;

use serde_json::{Map, Value, json};

use super::{Awaited, providers};
use crate::dispatch::{DataError, MethodError, Peer, TokenRequest};
use crate::session::{ConnectionEpoch, Session};
use identity::{IssuedToken, Principal, Proof, StateClaims, StateToken, TokenIssueError};
use protocol::ErrorCode;

/// Issues a token for a session and makes it resumable. If the client gives its name, no other
/// client can resume the session while this one is connected.
pub(crate) async fn issue(
    session: &Arc<Session>,
    asker: Option<ConnectionEpoch>,
    TokenRequest { client, lifetime, claims: more }: TokenRequest,
) -> Result<IssuedToken, MethodError> {
    let (shared, starling) = (&session.shared, session.starling());
    let owner = session.principal();
    let mut info = json!({ "id": session.id().to_string(), "createdAt": session.created_at() });
    if let Some(login) = owner.login() {
        info["login"] = login.to_string().into();
    }
    let mut states = Map::from_iter([
        ("connection".to_owned(), json!({ "connected": true, "lastConnected": null })),
        ("info".to_owned(), info),
    ]);
    let saved = providers::save(shared, &starling).await?;
    if !saved.is_empty() {
        session.mark_tokens_stateful();
    }
    // After the mark: a revocation that has missed it is short.
    if !session.is_revoked() {
        states.extend(saved);
    }
    let mut claims = match &shared.hooks.token_claims {
        Some(hook) => crate::hooks::catch_panic("tokenClaims", || hook(&starling)).unwrap_or_default(),
        None => Map::new(),
    };
    claims.extend(more);
    let principal = owner.subject();
    let lifetime_s = lifetime.map(|lifetime| lifetime.as_secs().max(1));
    let timestamp_min = session.used_token_ms();
    let token = StateToken { starling: session.id(), principal, states, claims, lifetime_s, timestamp_min };
    let issued = shared.tokens.issue(&token).map_err(|error| not_issued(&error))?;
    check_room(session)?;
    session.make_resumable();
    if let Some(client) = client {
        session.name_client(asker, &client);
    }
    // The token must survive a crash, so the session is persisted before the token is sent.
    if shared.journal.flush(session, Awaited::Existence(session.id())).await.is_err() {
        return Err(ErrorCode::StoreUnavailable.into());
    }
    shared.session_metrics.tokens.inc();
    Ok(issued)
}

/// Checks that the storage can take a session that is not stored yet. With a token, it must store
/// its requests, also those that would make room.
fn check_room(session: &Session) -> Result<(), MethodError> {
    let Some(storage) = session.shared.journal.storage().filter(|_| !session.is_resumable()) else {
        return Ok(());
    };
    if !storage.has_room() {
        return Err(ErrorCode::StoreUnavailable.into());
    }
    let fits = storage.is_within_quota(session.id(), &session.principal(), session.data().memory_bytes());
    let refusal = || format!("No token is issued: {}", DataError::Quota);
    if fits { Ok(()) } else { Err(MethodError::of(ErrorCode::StoreUnavailable, refusal())) }
}

/// Whether `claimant` is `owner` by a login, or by the same API key. Another key may have narrower
/// scopes, and outlives a new password.
pub(super) fn has_credentials_of(claimant: &Principal, owner: &Principal) -> bool {
    let is_key = claimant.account().is_some_and(|account| matches!(account.proof, Proof::Key { .. }));
    claimant.is_same(owner) && (!is_key || claimant.login() == owner.login())
}

/// Whether a token was issued under another login. Those of older versions name none.
pub(super) fn is_of_other_login(claims: &StateClaims, owner: &Principal) -> bool {
    let issued_under = claims.states.get("info").and_then(|info| info["login"].as_str());
    issued_under.zip(owner.login()).is_some_and(|(then, now)| then != now.to_string())
}

fn not_issued(error: &TokenIssueError) -> MethodError {
    match error {
        TokenIssueError::TooLarge { bytes, limit } => {
            let details: Value = json!({ "bytes": bytes, "limit": limit });
            MethodError::of(ErrorCode::StateTooLarge, error.to_string()).with_details(&details)
        }
        TokenIssueError::Reserved(_) | TokenIssueError::Unsigned => {
            tracing::error!(%error, "a state token cannot be made");
            ErrorCode::InternalError.into()
        }
    }
}
