//! Encrypts the parts of backups: ChaCha20-Poly1305 with a random nonce, and a key that HKDF
//! derives from the secret. The name of a part is authenticated, so that none can take the place of
//! another.

use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::hkdf::{HKDF_SHA256, Salt};
use ring::rand::{SecureRandom, SystemRandom};

use base::Secret;

const PURPOSE: &[u8] = b"helios backup, version 1";

/// A key for the parts of backups.
#[derive(Debug)]
pub(super) struct PartKey(LessSafeKey);

impl PartKey {
    pub(super) fn new(secret: &Secret) -> Self {
        let derived = Salt::new(HKDF_SHA256, PURPOSE).extract(secret.reveal().as_bytes());
        let unbound = derived.expand(&[b"parts"], &CHACHA20_POLY1305).map(UnboundKey::from);
        Self(LessSafeKey::new(unbound.expect("the length of the key is that of the algorithm")))
    }

    /// Encrypts a part: the nonce, the encrypted bytes, and their tag.
    pub(super) fn seal(&self, name: &str, bytes: &[u8]) -> Vec<u8> {
        let mut nonce = [0; NONCE_LEN];
        SystemRandom::new().fill(&mut nonce).expect("the system has random numbers");
        let mut sealed = bytes.to_vec();
        let named = Aad::from(name.as_bytes());
        let tag = self.0.seal_in_place_separate_tag(Nonce::assume_unique_for_key(nonce), named, &mut sealed);
        let tag = tag.expect("a part is shorter than the algorithm allows");
        [&nonce[..], &sealed, tag.as_ref()].concat()
    }

    /// Decrypts a part. `None` if it is not what was encrypted under this name.
    pub(super) fn open(&self, name: &str, mut sealed: Vec<u8>) -> Option<Vec<u8>> {
        let nonce = Nonce::try_assume_unique_for_key(sealed.get(..NONCE_LEN)?).ok()?;
        let opened = self.0.open_within(nonce, Aad::from(name.as_bytes()), &mut sealed, NONCE_LEN..);
        opened.ok().map(|bytes| bytes.to_vec())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_part_is_read_with_its_key_under_its_name_only() {
        let key = PartKey::new(&"a long secret of mine".into());
        let sealed = key.seal("a/1", b"content");
        assert_eq!(key.open("a/1", sealed.clone()).as_deref(), Some(&b"content"[..]));
        assert_eq!(key.open("a/2", sealed.clone()), None);
        assert_eq!(PartKey::new(&"another secret of mine".into()).open("a/1", sealed.clone()), None);
        let mut damaged = sealed.clone();
        *damaged.last_mut().unwrap() ^= 1;
        assert_eq!(key.open("a/1", damaged), None);
        assert_ne!(key.seal("a/1", b"content"), sealed, "each has a nonce of its own");
    }
}
