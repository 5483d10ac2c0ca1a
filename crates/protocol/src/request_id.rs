//! Request ids: UUIDs in text form, preserved byte for byte.

use std::fmt;

use uuid::Uuid;

/// 36 ASCII characters in the format of a UUID, in the letter case of the caller.
///
/// Clients match answers by comparing text, so an upper-case id differs from its lower-case form.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct RequestId([u8; 36]);

impl RequestId {
    /// Generates a random id (UUID version 4).
    pub fn generate() -> Self {
        Self::from_uuid(Uuid::new_v4())
    }

    /// Parses an id: hexadecimal digits in groups of 8-4-4-4-12.
    pub fn parse(text: &str) -> Option<Self> {
        let bytes: &[u8; 36] = text.as_bytes().try_into().ok()?;
        // Counted without an early exit, so that the compiler tests many bytes at once.
        let is_digit = |byte: &u8| (byte.wrapping_sub(b'0') < 10) | ((byte | 0x20).wrapping_sub(b'a') < 6);
        let digits: u8 = bytes.iter().map(|byte| u8::from(is_digit(byte))).sum();
        let shaped = digits == 32 && [8, 13, 18, 23].into_iter().all(|place| bytes[place] == b'-');
        shaped.then_some(Self(*bytes))
    }

    /// Converts 16 bytes, as MessagePack messages carry them, to lower-case text.
    pub fn from_bytes(bytes: [u8; 16]) -> Self {
        Self::from_uuid(Uuid::from_bytes(bytes))
    }

    /// Returns the 16 bytes of the UUID.
    pub fn to_bytes(self) -> [u8; 16] {
        Uuid::try_parse_ascii(&self.0).map_or([0; 16], Uuid::into_bytes)
    }

    /// Whether converting to 16 bytes and back gives the same text.
    pub fn is_canonical(self) -> bool {
        !self.0.iter().any(u8::is_ascii_uppercase)
    }

    /// Returns the text.
    pub fn as_str(&self) -> &str {
        // All bytes are ASCII: every constructor ensures it.
        std::str::from_utf8(&self.0).unwrap_or_default()
    }

    /// Returns the text as bytes.
    pub fn as_ascii(&self) -> [u8; 36] {
        self.0
    }

    fn from_uuid(uuid: Uuid) -> Self {
        let mut text = [0; 36];
        uuid.hyphenated().encode_lower(&mut text);
        Self(text)
    }
}

impl fmt::Display for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Debug for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_character_is_judged_at_every_place() {
        let id = "e996f0d2-4115-4a64-b77f-e4ae77b0808c";
        for (place, other) in (0..36).flat_map(|place| ('\0'..='\x7f').map(move |other| (place, other))) {
            let fits = if &id[place..=place] == "-" { other == '-' } else { other.is_ascii_hexdigit() };
            let text = format!("{}{other}{}", &id[..place], &id[place + 1..]);
            assert_eq!(RequestId::parse(&text).is_some(), fits, "{text:?}");
        }
    }

    #[test]
    fn any_uuid_shape_is_kept_as_written() {
        for text in [
            "e996f0d2-4115-4a64-b77f-e4ae77b0808c",
            "00000000-0000-0000-0000-000000000000",
            "E996F0D2-4115-4A64-B77F-E4AE77B0808C",
            "ffffffff-ffff-ffff-ffff-ffffffffffff",
        ] {
            assert_eq!(RequestId::parse(text).unwrap().as_str(), text);
        }
        for text in ["", "1", "e996f0d2-4115-4a64-b77f-e4ae77b0808", "e996f0d24-115-4a64-b77f-e4ae77b0808c"] {
            assert_eq!(RequestId::parse(text), None, "{text}");
        }
        assert_eq!(RequestId::parse("g996f0d2-4115-4a64-b77f-e4ae77b0808c"), None);
        assert_eq!(RequestId::parse("é96f0d2-4115-4a64-b77f-e4ae77b0808c"), None);
    }

    #[test]
    fn bytes_and_text_agree() {
        let id = RequestId::generate();
        assert_eq!(RequestId::from_bytes(id.to_bytes()), id);
        assert!(id.is_canonical());
        assert!(!RequestId::parse("E996F0D2-4115-4A64-B77F-E4AE77B0808C").unwrap().is_canonical());
    }
}
