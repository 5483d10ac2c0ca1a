//! Refresh tokens and API keys: random secrets, of which only the hash is stored. Their prefixes
//! identify them, so that leaked ones can be found.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use data_encoding::HEXLOWER;
use ring::digest::{SHA256, digest};
use ring::hmac;
use subtle::ConstantTimeEq;
use uuid::Uuid;

/// The prefix of refresh tokens.
pub(super) const REFRESH: &str = "hrt_";
/// The prefix of API keys.
pub(super) const KEY: &str = "hk_";

/// Generates a secret with an id, and its hash. `None` if the operating system returns no random
/// bytes.
pub(super) fn generate(prefix: &str, id: Uuid) -> Option<(String, String)> {
    let mut bytes = [0; 32];
    getrandom::fill(&mut bytes).ok()?;
    let secret = URL_SAFE_NO_PAD.encode(bytes);
    let hash = hash(&secret);
    Some((format!("{prefix}{}_{secret}", id.simple()), hash))
}

/// Generates the MAC key for the refresh tokens of a login.
pub(super) fn mac_key() -> Option<String> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).ok()?;
    Some(URL_SAFE_NO_PAD.encode(bytes))
}

/// The first refresh token of a login, and its hash. The token has a random part and the MAC of it.
pub(super) fn first_refresh_token(sid: Uuid, mac_key: &str) -> Option<(String, String)> {
    let mut random = [0; 16];
    getrandom::fill(&mut random).ok()?;
    Some(refresh_token(sid, random, mac_key))
}

/// The refresh token that follows another one, and its hash. It is always the same, so that it can
/// be returned again although only its hash is stored. Without `mac_key` nobody can compute it.
pub(super) fn next_refresh_token(sid: Uuid, secret: &str, mac_key: &str) -> (String, String) {
    refresh_token(sid, mac(secret.as_bytes(), mac_key), mac_key)
}

fn refresh_token(sid: Uuid, random: [u8; 16], mac_key: &str) -> (String, String) {
    let secret = URL_SAFE_NO_PAD.encode([random, mac(&random, mac_key)].concat());
    let hash = hash(&secret);
    (format!("{REFRESH}{}_{secret}", sid.simple()), hash)
}

/// Whether a secret was once issued for this login.
pub(super) fn was_issued(secret: &str, mac_key: &str) -> bool {
    let bytes = URL_SAFE_NO_PAD.decode(secret).ok().filter(|bytes| bytes.len() == 32);
    bytes.is_some_and(|bytes| mac(&bytes[..16], mac_key).ct_eq(&bytes[16..]).into())
}

fn mac(random: &[u8], mac_key: &str) -> [u8; 16] {
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, mac_key.as_bytes()), random);
    let mut mac = [0; 16];
    mac.copy_from_slice(&tag.as_ref()[..16]);
    mac
}

/// Splits a refresh token or an API key into its id and its secret.
pub(super) fn parse<'a>(prefix: &str, text: &'a str) -> Option<(Uuid, &'a str)> {
    let (id, secret) = text.strip_prefix(prefix)?.split_once('_')?;
    // Only the form that is issued, and no other that means the same.
    let plain = id.len() == 32 && secret.len() == 43;
    Some((Uuid::try_parse(id).ok().filter(|_| plain)?, secret))
}

/// The hash of a secret as it is stored.
pub(super) fn hash(secret: &str) -> String {
    HEXLOWER.encode(digest(&SHA256, secret.as_bytes()).as_ref())
}

/// Whether a secret has this hash, compared in constant time.
pub(super) fn matches_hash(secret: &str, kept: &str) -> bool {
    hash(secret).as_bytes().ct_eq(kept.as_bytes()).into()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_secret_fits_its_own_hash_only() {
        let id = Uuid::new_v4();
        let (text, kept) = generate(KEY, id).unwrap();
        let (parsed, secret) = parse(KEY, &text).unwrap();
        assert!(parsed == id && matches_hash(secret, &kept) && !kept.contains(secret));
        assert!(
            !matches_hash("x", &kept)
                && !matches_hash(secret, "")
                && !matches_hash(secret, &generate(KEY, id).unwrap().1)
        );
        assert!(parse(REFRESH, &text).is_none(), "a key is no refresh token");
    }

    #[test]
    fn a_refresh_token_from_before_is_distinguished_from_one_made_up() {
        let (sid, key, other) = (Uuid::new_v4(), mac_key().unwrap(), mac_key().unwrap());
        let (text, kept) = first_refresh_token(sid, &key).unwrap();
        let (parsed, secret) = parse(REFRESH, &text).unwrap();
        assert!(parsed == sid && matches_hash(secret, &kept) && was_issued(secret, &key));
        assert!(!was_issued(secret, &other) && !was_issued(&"A".repeat(43), &key) && !was_issued("", &key));
    }

    proptest! {
        #[test]
        fn nothing_else_is_one(text in ".{0,100}", dashed in "hk_[0-9a-f-]{30,40}_[a-zA-Z0-9]{0,50}") {
            prop_assert!(parse(KEY, &text).is_none());
            if let Some((id, secret)) = parse(KEY, &dashed) {
                prop_assert_eq!(format!("hk_{}_{secret}", id.simple()), dashed);
            }
        }
    }
}
