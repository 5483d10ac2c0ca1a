//! Encryption of records at rest, in the format Fernet: AES-128-CBC with HMAC-SHA256
//! (<https://github.com/fernet/spec>). The first key encrypts; all decrypt, so keys can be rotated.

use aes::Aes128;
use aes::cipher::block_padding::Pkcs7;
use aes::cipher::{BlockModeDecrypt, BlockModeEncrypt, KeyIvInit};
use base64::Engine;
use base64::alphabet::URL_SAFE;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use ring::hmac;

/// URL-safe base64, with or without the padding.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &URL_SAFE,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

const VERSION: u8 = 0x80;

/// Version, time and initialization vector stand before the text, the signature behind it.
const HEAD: usize = 1 + 8 + 16;
const SIGNATURE: usize = 32;

/// The keys.
#[derive(Clone)]
pub(crate) struct Cipher {
    keys: Vec<Key>,
}

#[derive(Clone)]
struct Key {
    signing: hmac::Key,
    encryption: [u8; 16],
}

impl std::fmt::Debug for Cipher {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Cipher({} keys)", self.keys.len())
    }
}

impl Cipher {
    /// Reads keys: 32 bytes in URL-safe base64 each, separated by commas, the newest first. `None`
    /// if there is none.
    ///
    /// # Errors
    /// If one of them is no key; the error does not contain it.
    pub(crate) fn new(keys: &str) -> Result<Option<Self>, String> {
        let key = |(number, text): (usize, &str)| {
            let bytes: Option<[u8; 32]> = BASE64.decode(text.trim()).ok().and_then(|it| it.try_into().ok());
            let (signing, encryption) = bytes
                .as_ref()
                .map(|bytes| bytes.split_at(16))
                .ok_or_else(|| format!("key {} is not 32 bytes in URL-safe base64", number + 1))?;
            let encryption = encryption.try_into().map_err(|_| "a key has another length".to_owned())?;
            Ok(Key { signing: hmac::Key::new(hmac::HMAC_SHA256, signing), encryption })
        };
        let keys = keys.split(',').filter(|text| !text.trim().is_empty()).enumerate().map(key);
        let keys = keys.collect::<Result<Vec<Key>, String>>()?;
        Ok((!keys.is_empty()).then_some(Self { keys }))
    }

    /// Encrypts a text with the newest key.
    pub(crate) fn seal(&self, text: &[u8], now_ms: u64) -> String {
        let vector = uuid::Uuid::new_v4().into_bytes();
        self.keys.first().map(|key| key.seal(text, now_ms / 1_000, vector)).unwrap_or_default()
    }

    /// Decrypts a token. `None` if no key fits, or it was changed.
    pub(crate) fn open(&self, token: &[u8]) -> Option<Vec<u8>> {
        let token = BASE64.decode(token).ok()?;
        self.keys.iter().find_map(|key| key.open(&token))
    }

    /// Whether this is a token of some key.
    pub(crate) fn is_token(stored: &[u8]) -> bool {
        let is_long = |token: &Vec<u8>| token.first() == Some(&VERSION) && token.len() > HEAD + SIGNATURE;
        BASE64.decode(stored).is_ok_and(|token| is_long(&token))
    }

    /// Encrypts what was stored with the newest key, if it has another one, or none and `plain`
    /// says that it should have. `None` if it can stay, or no key fits.
    pub(crate) fn renewed(&self, stored: &[u8], plain: bool, now_ms: u64) -> Option<String> {
        if stored.first() == Some(&b'{') {
            return plain.then(|| self.seal(stored, now_ms));
        }
        let token = BASE64.decode(stored).ok().filter(|token| token.first() == Some(&VERSION))?;
        let (_, older) = self.keys.split_first().filter(|(newest, _)| newest.open(&token).is_none())?;
        let text = older.iter().find_map(|key| key.open(&token))?;
        Some(self.seal(&text, now_ms))
    }
}

impl Key {
    fn seal(&self, text: &[u8], seconds: u64, vector: [u8; 16]) -> String {
        let mut token = vec![VERSION];
        token.extend(seconds.to_be_bytes());
        token.extend(vector);
        let cipher = cbc::Encryptor::<Aes128>::new(&self.encryption.into(), &vector.into());
        token.extend(cipher.encrypt_padded_vec::<Pkcs7>(text));
        let signature = hmac::sign(&self.signing, &token);
        token.extend(signature.as_ref());
        BASE64.encode(token)
    }

    fn open(&self, token: &[u8]) -> Option<Vec<u8>> {
        let (signed, signature) = token.split_at_checked(token.len().checked_sub(SIGNATURE)?)?;
        hmac::verify(&self.signing, signed, signature).ok()?;
        let (head, text) = signed.split_at_checked(HEAD).filter(|(head, _)| head[0] == VERSION)?;
        let vector: [u8; 16] = head[9..].try_into().ok()?;
        let cipher = cbc::Decryptor::<Aes128>::new(&self.encryption.into(), &vector.into());
        cipher.decrypt_padded_vec::<Pkcs7>(text).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "cw_0x689RpI-jtRR7oE8h_eQsKImvJapLeSbXpwF4e4=";
    /// The example of the specification: "hello" at 499162800, with the vector 0 to 15.
    const TOKEN: &str = "gAAAAAAdwJ6wAAECAwQFBgcICQoLDA0ODy021cpGVWKZ_eEwCGM4BLLF_5CV9dOPmrhuVUPgJobwOz7JcbmrR64jVmpU4IwqDA==";

    #[test]
    fn the_examples_of_the_specification_hold() {
        let cipher = Cipher::new(KEY).unwrap().unwrap();
        let vector: [u8; 16] = std::array::from_fn(|at| at as u8);
        assert_eq!(cipher.keys[0].seal(b"hello", 499_162_800, vector), TOKEN);
        assert_eq!(cipher.open(TOKEN.as_bytes()).as_deref(), Some(&b"hello"[..]));
        let changed = TOKEN.replace("Zy", "Zz").replace("LLF", "LLG");
        assert_eq!(cipher.open(changed.as_bytes()), None);
        assert!(cipher.open(b"").is_none() && cipher.open(b"gAAA").is_none() && cipher.open(b"%").is_none());
    }

    #[test]
    fn older_keys_still_decrypt() {
        let other = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
        let old = Cipher::new(KEY).unwrap().unwrap();
        let rotated = Cipher::new(&format!("{other}, {KEY}")).unwrap().unwrap();
        let sealed = old.seal("ümläut".as_bytes(), 0);
        assert_eq!(rotated.open(sealed.as_bytes()).unwrap(), "ümläut".as_bytes());
        assert_eq!(old.open(rotated.seal(b"new", 0).as_bytes()), None);
        assert!(Cipher::new("").unwrap().is_none());
        assert!(!Cipher::new("secret").unwrap_err().contains("secret"));
    }
}
