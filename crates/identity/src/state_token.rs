//! The state token: a JWT with which a client resumes its session.
//!
//! Anyone can read `starlingId`, `timestamp`, `sub`, `state` and the claims of the application,
//! because they are only signed. `states`, the saved data of the state providers, is encrypted:
//! only the key ring that issued the token can read it.

use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey, Header, Validation, decode, encode};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::error::{TokenError, TokenIssueError};
use super::keys::{TokenKey, TokenKeySet};
use super::signing;
use super::token_header::read_header;
use base::StarlingId;

/// The content of a new state token.
#[derive(Clone, Debug)]
pub struct StateToken {
    /// The session.
    pub starling: StarlingId,
    /// The owner of the session; `None` if anonymous.
    pub principal: Option<String>,
    /// The saved data of the state providers, by namespace. Encrypted.
    pub states: Map<String, Value>,
    /// Claims of the application. Signed, but not encrypted.
    pub claims: Map<String, Value>,
    /// How long it is valid, if not as long as usual.
    pub lifetime_s: Option<u64>,
    /// The least `timestamp`, in milliseconds since the Unix epoch. It orders the tokens of a
    /// session, also if the clock was set back.
    pub timestamp_min: u64,
}

/// An issued token.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct IssuedToken {
    /// The token.
    pub token: String,
    /// Its lifetime, in seconds.
    pub expires_in_s: u64,
}

/// The claims of a verified state token.
#[derive(Clone, PartialEq, Debug)]
pub struct StateClaims {
    /// The session.
    pub starling: StarlingId,
    /// Issue time, in milliseconds since the Unix epoch.
    pub timestamp: u64,
    /// The owner of the session; `None` if anonymous.
    pub principal: Option<String>,
    /// The saved data of the state providers, by namespace.
    pub states: Map<String, Value>,
    /// Claims of the application.
    pub claims: Map<String, Value>,
}

/// The claims as they are serialized. Existing clients read none of them, but know these names.
#[derive(Serialize, Deserialize)]
struct JwtClaims {
    #[serde(rename = "starlingId")]
    starling: StarlingId,
    timestamp: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    sub: Option<String>,
    #[serde(default)]
    state: Value,
    #[serde(default)]
    states: Value,
    iat: u64,
    exp: u64,
    #[serde(flatten)]
    claims: Map<String, Value>,
}

const RESERVED: [&str; 10] =
    ["starlingId", "timestamp", "sub", "state", "states", "iat", "exp", "nbf", "iss", "aud"];

/// Signs a state token at `now_ms` that is valid for `lifetime_s`.
pub(super) fn issue(
    keys: &TokenKeySet,
    token: &StateToken,
    now_ms: u64,
    lifetime_s: u64,
    bytes_max: usize,
) -> Result<IssuedToken, TokenIssueError> {
    if let Some(name) = token.claims.keys().find(|name| RESERVED.contains(&name.as_str())) {
        return Err(TokenIssueError::Reserved(name.clone()));
    }
    let key = keys.signing().ok_or(TokenIssueError::Unsigned)?;
    let states = serde_json::to_vec(&token.states).map_err(|_| TokenIssueError::Unsigned)?;
    let sealed = signing::seal(key, &token.starling.to_string(), &states).ok_or(TokenIssueError::Unsigned)?;
    let written = JwtClaims {
        starling: token.starling,
        timestamp: now_ms.max(token.timestamp_min),
        sub: token.principal.clone(),
        state: json!({ "connected": true, "lastConnected": null }),
        states: sealed.into(),
        iat: now_ms / 1_000,
        exp: now_ms / 1_000 + lifetime_s,
        claims: token.claims.clone(),
    };
    let mut head = Header::new(Algorithm::HS256);
    head.kid = Some(key.kid.clone());
    let secret = signing::signing_secret(key).ok_or(TokenIssueError::Unsigned)?;
    let token =
        encode(&head, &written, &EncodingKey::from_secret(&secret)).map_err(|_| TokenIssueError::Unsigned)?;
    match token.len() {
        bytes if bytes > bytes_max => Err(TokenIssueError::TooLarge { bytes, limit: bytes_max }),
        _ => Ok(IssuedToken { token, expires_in_s: lifetime_s }),
    }
}

/// Verifies a state token at `now_ms` and returns its claims.
pub(super) fn verify(keys: &TokenKeySet, token: &str, now_ms: u64) -> Result<StateClaims, TokenError> {
    let head = read_header(token).ok_or(TokenError::Invalid)?;
    if head.alg != Algorithm::HS256 {
        return Err(TokenError::Invalid);
    }
    let kid = head.kid.ok_or(TokenError::UnknownKey)?;
    let key = keys.get(&kid, now_ms).ok_or(TokenError::UnknownKey)?;
    let written = signed_by(key, token)?;
    // No leeway, as in existing servers: the server that issues a token also verifies it.
    if now_ms / 1_000 >= written.exp {
        return Err(TokenError::Expired);
    }
    let states = match written.states {
        Value::String(sealed) => {
            let text =
                signing::open(key, &written.starling.to_string(), &sealed).ok_or(TokenError::Invalid)?;
            serde_json::from_slice(&text).map_err(|_| TokenError::Invalid)?
        }
        Value::Object(states) => states,
        _ => Map::new(),
    };
    let JwtClaims { starling, timestamp, sub: principal, claims, .. } = written;
    Ok(StateClaims { starling, timestamp, principal, states, claims })
}

fn signed_by(key: &TokenKey, token: &str) -> Result<JwtClaims, TokenError> {
    let secret = signing::signing_secret(key).ok_or(TokenError::UnknownKey)?;
    let mut rules = Validation::new(Algorithm::HS256);
    // The expiry is checked by the caller against the server's clock; here it is only required.
    rules.validate_exp = false;
    rules.validate_aud = false;
    let decoded = decode::<JwtClaims>(token, &DecodingKey::from_secret(&secret), &rules);
    decoded.map(|data| data.claims).map_err(|error| match error.kind() {
        ErrorKind::ExpiredSignature => TokenError::Expired,
        _ => TokenError::Invalid,
    })
}

#[cfg(test)]
#[path = "state_token_tests.rs"]
mod tests;
