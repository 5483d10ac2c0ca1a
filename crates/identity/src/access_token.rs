//! The access token: a JWT that identifies a user for 15 minutes by default. Its header has the
//! type `at+jwt` (RFC 9068), and its signing key is derived separately from that of state tokens,
//! so that neither is accepted as the other.

use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey, Header, Validation, decode, encode};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::error::TokenError;
use super::keys::TokenKeySet;
use super::signing;
use super::token_header::read_header;
use base::UserId;

/// The `typ` header of an access token.
const TYPE: &str = "at+jwt";

/// The longest access token that is parsed, in bytes.
const BYTES_MAX: usize = 8 * 1024;

/// The claims of an access token.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct AccessClaims {
    /// The user.
    pub sub: UserId,
    /// The user's name, for information.
    pub name: String,
    /// The token id.
    pub jti: Uuid,
    /// The login id.
    pub sid: Uuid,
    /// The user's token generation. Tokens of an earlier generation are revoked.
    #[serde(rename = "gen")]
    pub generation: u64,
    /// The user's roles when the token was issued, for information. Permission checks use the
    /// current roles.
    pub roles: Vec<String>,
    /// Issue time, in seconds since the Unix epoch.
    pub iat: u64,
    /// Expiry time, in seconds since the Unix epoch.
    pub exp: u64,
}

/// Whether a text has the header of an access token. Does not verify it.
pub fn is_access_token(text: &str) -> bool {
    let typ = || read_header(text)?.typ;
    text.len() <= BYTES_MAX && typ().is_some_and(|typ| typ.eq_ignore_ascii_case(TYPE))
}

/// Signs an access token with the current signing key.
pub(super) fn issue(keys: &TokenKeySet, claims: &AccessClaims) -> Option<String> {
    let key = keys.signing()?;
    let mut head = Header::new(Algorithm::HS256);
    (head.typ, head.kid) = (Some(TYPE.to_owned()), Some(key.kid.clone()));
    encode(&head, claims, &EncodingKey::from_secret(&signing::access_secret(key)?)).ok()
}

/// Verifies an access token at `now_ms` and returns its claims.
pub(super) fn verify(keys: &TokenKeySet, token: &str, now_ms: u64) -> Result<AccessClaims, TokenError> {
    if token.len() > BYTES_MAX {
        return Err(TokenError::Invalid);
    }
    let head = read_header(token).ok_or(TokenError::Invalid)?;
    if head.alg != Algorithm::HS256 || head.typ.as_deref() != Some(TYPE) {
        return Err(TokenError::Invalid);
    }
    let key = head.kid.and_then(|kid| keys.get(&kid, now_ms)).ok_or(TokenError::UnknownKey)?;
    let secret = signing::access_secret(key).ok_or(TokenError::UnknownKey)?;
    let mut rules = Validation::new(Algorithm::HS256);
    // The expiry is checked below against the server's clock; here it is only required.
    rules.validate_exp = false;
    rules.validate_aud = false;
    let decoded = decode::<AccessClaims>(token, &DecodingKey::from_secret(&secret), &rules);
    let claims = decoded.map(|data| data.claims).map_err(|error| match error.kind() {
        ErrorKind::ExpiredSignature => TokenError::Expired,
        _ => TokenError::Invalid,
    })?;
    if now_ms / 1_000 >= claims.exp {
        return Err(TokenError::Expired);
    }
    Ok(claims)
}

#[cfg(test)]
#[path = "access_token_tests.rs"]
mod tests;
