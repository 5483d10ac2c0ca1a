//! The signing keys of tokens. Pure: the current time is an argument.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::access_token::{self, AccessClaims};
use super::error::{TokenError, TokenIssueError};
use super::state_token::{self, IssuedToken, StateClaims, StateToken};

/// A signing key. Its secret never appears in logs.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TokenKey {
    /// The key id (`kid`) in the header of a token.
    pub kid: String,
    #[serde(with = "secret")]
    secret: [u8; 32],
    /// Creation time, in milliseconds since the Unix epoch.
    pub created_at: u64,
    /// Expiry time, in milliseconds since the Unix epoch. The current signing key has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ends_at: Option<u64>,
}

/// The description of a key, without its secret.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "TokenKey")]
pub struct TokenKeySummary {
    /// The key id (`kid`) in the header of a token.
    pub kid: String,
    /// Creation time, in milliseconds since the Unix epoch.
    pub created_at: u64,
    /// Expiry time, in milliseconds since the Unix epoch; null for the current signing key.
    pub ends_at: Option<u64>,
    /// Whether it signs new tokens.
    pub signs: bool,
}

/// The signing keys, newest first. The first signs; the others only verify the tokens that they
/// have signed, until they expire.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct TokenKeySet {
    keys: Vec<TokenKey>,
    #[serde(default)]
    epoch: KeyEpoch,
}

/// Changes when the signing keys are revoked. Sessions and principals outlive the tokens that they
/// came from, so they note it: those of another epoch may come from a forged token.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct KeyEpoch(u32);

impl KeyEpoch {
    /// Whether the keys have never been revoked.
    pub fn is_first(&self) -> bool {
        self.0 == 0
    }
}

impl TokenKey {
    /// A key with these 32 secret bytes. Its id contains its creation time.
    pub fn new(secret: [u8; 32], now_ms: u64) -> Self {
        // The id reveals nothing of the secret: it is the time and a part of a separate hash of the
        // secret.
        let tail = blake3::derive_key("helios token key name", &secret);
        let kid = format!("{now_ms:x}-{}", URL_SAFE_NO_PAD.encode(&tail[..4]));
        Self { kid, secret, created_at: now_ms, ends_at: None }
    }

    /// The key that every server makes of the same secret.
    pub fn shared(secret: &str) -> Self {
        Self::new(blake3::derive_key("helios shared token key", secret.as_bytes()), 0)
    }

    pub(super) fn secret(&self) -> &[u8; 32] {
        &self.secret
    }
}

impl fmt::Debug for TokenKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TokenKey")
            .field("kid", &self.kid)
            .field("ends_at", &self.ends_at)
            .finish_non_exhaustive()
    }
}

impl TokenKeySet {
    /// Issues a state token at `now_ms` that is valid for `lifetime_s`.
    ///
    /// # Errors
    /// If it would have more than `bytes_max` bytes, or an application claim has a reserved name.
    pub fn issue_state(
        &self,
        token: &StateToken,
        now_ms: u64,
        lifetime_s: u64,
        bytes_max: usize,
    ) -> Result<IssuedToken, TokenIssueError> {
        state_token::issue(self, token, now_ms, lifetime_s, bytes_max)
    }

    /// Verifies a state token at `now_ms` and returns its claims.
    ///
    /// # Errors
    /// If it is invalid or has expired.
    pub fn verify_state(&self, token: &str, now_ms: u64) -> Result<StateClaims, TokenError> {
        state_token::verify(self, token, now_ms)
    }

    /// Issues an access token; `None` if there is no signing key.
    pub fn issue_access(&self, claims: &AccessClaims) -> Option<String> {
        access_token::issue(self, claims)
    }

    /// Verifies an access token at `now_ms` and returns its claims.
    ///
    /// # Errors
    /// If it is invalid or has expired.
    pub fn verify_access(&self, token: &str, now_ms: u64) -> Result<AccessClaims, TokenError> {
        access_token::verify(self, token, now_ms)
    }

    /// The key that signs new tokens.
    pub fn signing(&self) -> Option<&TokenKey> {
        self.keys.first()
    }

    /// The key with this id, unless it has expired.
    pub fn get(&self, kid: &str, now_ms: u64) -> Option<&TokenKey> {
        self.keys.iter().find(|key| key.kid == kid && key.ends_at.is_none_or(|end| now_ms < end))
    }

    /// Puts other keys in front of these: the first of them signs.
    #[must_use]
    pub fn behind(mut self, first: &[TokenKey]) -> Self {
        self.keys.splice(0..0, first.iter().cloned());
        self
    }

    /// Makes `key` the signing key. The previous one expires after `grace_ms`, when all tokens that
    /// it has signed have expired. Expired keys are removed.
    pub fn rotate(&mut self, key: TokenKey, now_ms: u64, grace_ms: u64) {
        self.retire(now_ms, grace_ms);
        self.keys.insert(0, key);
    }

    /// Makes `key` the only key, and begins the next epoch.
    pub fn revoke(&mut self, key: TokenKey) {
        *self = Self { keys: vec![key], epoch: KeyEpoch(self.epoch.0.wrapping_add(1)) };
    }

    /// The epoch of these keys. A rotation keeps it.
    pub fn epoch(&self) -> KeyEpoch {
        self.epoch
    }

    /// Lets all keys expire after `grace_ms`, and removes those that have.
    pub fn retire(&mut self, now_ms: u64, grace_ms: u64) {
        self.keys.retain(|old| old.ends_at.is_none_or(|end| now_ms < end));
        for old in &mut self.keys {
            old.ends_at.get_or_insert(now_ms + grace_ms);
        }
    }

    /// Describes the keys without their secrets.
    pub fn about(&self) -> Vec<TokenKeySummary> {
        let about = |(at, key): (usize, &TokenKey)| {
            let TokenKey { kid, created_at, ends_at, .. } = key.clone();
            TokenKeySummary { kid, created_at, ends_at, signs: at == 0 }
        };
        self.keys.iter().enumerate().map(about).collect()
    }
}

/// Serializes the secret as base64url text.
mod secret {
    use base64::Engine;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};

    pub(super) fn serialize<S: Serializer>(secret: &[u8; 32], to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(&URL_SAFE_NO_PAD.encode(secret))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<[u8; 32], D::Error> {
        let text = String::deserialize(from)?;
        let bytes = URL_SAFE_NO_PAD.decode(text).map_err(D::Error::custom)?;
        bytes.try_into().map_err(|_| D::Error::custom("the secret of a key must have 32 bytes"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_that_was_replaced_stays_good_for_a_while() {
        let mut keys = TokenKeySet::default();
        assert!(keys.signing().is_none());
        keys.rotate(TokenKey::new([1; 32], 100), 100, 50);
        let first = keys.signing().unwrap().kid.clone();
        keys.rotate(TokenKey::new([2; 32], 200), 200, 50);
        assert_ne!(keys.signing().unwrap().kid, first);
        assert!(keys.get(&first, 249).is_some());
        assert!(keys.get(&first, 250).is_none(), "expired at its end");
        keys.rotate(TokenKey::new([3; 32], 300), 300, 50);
        assert_eq!(keys.about().len(), 2, "expired keys are removed");
    }

    #[test]
    fn keys_are_kept_as_text_and_never_shown() {
        let mut keys = TokenKeySet::default();
        keys.rotate(TokenKey::new([7; 32], 1), 1, 1);
        let text = serde_json::to_string(&keys).unwrap();
        assert_eq!(serde_json::from_str::<TokenKeySet>(&text).unwrap(), keys);
        let secret = URL_SAFE_NO_PAD.encode([7; 32]);
        assert!(text.contains(&secret));
        assert!(!format!("{keys:?}").contains(&secret));
        assert!(!serde_json::to_string(&keys.about()).unwrap().contains(&secret));
    }
}
