//! What a call does for the client that has sent it, rather than for its session: another client
//! with a copy of the token may have the session by then (session fixation).

use std::sync::Arc;

use super::context::Context;
use super::error::MethodError;
use super::peer::TokenRequest;
use identity::{IssuedToken, Principal};
use protocol::ErrorCode;

impl Context {
    /// Logs the caller in: replaces the principal of its session, if that is still `from`
    /// (compare-and-swap). Returns whether it was replaced.
    ///
    /// # Errors
    /// With `CONFLICT` if another client has resumed the session since the request has arrived.
    /// That client gets the answer, so return this error, and no credentials.
    pub fn replace_principal(&self, from: &Arc<Principal>, to: Principal) -> Result<bool, MethodError> {
        let Some((session, client)) = self.starling().session().zip(self.connection()) else {
            return Ok(self.starling().replace_principal(from, to));
        };
        session.replace_principal_for(client, from, to).ok_or_else(|| {
            MethodError::of(ErrorCode::Conflict, "The session was taken over during this call: call it again")
        })
    }

    /// Issues a state token. `request.client` is ignored if another client has resumed the session
    /// since the request has arrived.
    ///
    /// # Errors
    /// As [`Starling::state_token`](super::Starling::state_token).
    pub async fn state_token_with(&self, request: TokenRequest) -> Result<IssuedToken, MethodError> {
        let session = self.starling().session().ok_or_else(MethodError::needs_session)?;
        session.state_token(self.connection(), request).await
    }
}
