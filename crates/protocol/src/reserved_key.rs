//! Rejects the special keys that `serde_json` uses for raw text and arbitrary-precision numbers.
//!
//! When a [`Value`](serde_json::Value) is decoded, an object that starts with such a key is
//! replaced by what its text says, whoever wrote it. A payload could then change after it was
//! validated. And if the key becomes the first one only when the object is stored with sorted keys,
//! the object cannot be decoded again. Each such text also gets a new limit of 128 levels, so
//! nested ones overflow the stack, which ends the process.

use std::sync::LazyLock;

use memchr::memmem::{self, Finder};
use serde::Deserialize;

use super::codec::Codec;
use super::payload::{PayloadError, Raw};
use base::{RESERVED_JSON_KEYS as KEYS, json_string_len};

/// Substrings that a JSON text with such a key must contain: a part of the key, or escaped letters.
/// Few payloads have either.
static PART: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new("::private::"));
static ESCAPE: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new("\\u00"));

/// Parses JSON from outside, like `serde_json::from_slice`, which is not safe for that.
///
/// # Errors
/// If it is invalid, does not match the type, or has a reserved key.
pub fn parse_json<'a, T: Deserialize<'a>>(text: &'a (impl AsRef<[u8]> + ?Sized)) -> serde_json::Result<T> {
    let bytes = text.as_ref();
    Raw { codec: Codec::Json, bytes }.check_keys().map_err(serde::de::Error::custom)?;
    serde_json::from_slice(bytes)
}

impl Raw<'_> {
    /// Checks that no object in the payload has a reserved key.
    ///
    /// # Errors
    /// If one has.
    pub fn check_keys(self) -> Result<(), PayloadError> {
        let found = match self.codec {
            // A key begins with a dollar sign, which may be escaped.
            Codec::Json if memchr::memchr2(b'$', b'\\', self.bytes).is_none() => false,
            Codec::Json => {
                let suspicious = PART.find(self.bytes).is_some() || ESCAPE.find(self.bytes).is_some();
                suspicious && is_in_json(self.bytes)
            }
            Codec::MsgPack => is_in_msgpack(self.bytes),
        };
        if found { Err(PayloadError::ReservedKey) } else { Ok(()) }
    }
}

/// Whether an object in a JSON text has a reserved key, with or without escapes.
fn is_in_json(mut text: &[u8]) -> bool {
    while let Some(start) = memchr::memchr(b'"', text) {
        let (string, behind) = text[start..].split_at(json_string_len(&text[start..]));
        let is_key = string.len() > KEYS[1].len() && behind.trim_ascii_start().starts_with(b":");
        if is_key && serde_json::from_slice::<String>(string).is_ok_and(|key| KEYS.contains(&key.as_str())) {
            return true;
        }
        text = behind;
    }
    false
}

/// Whether a MessagePack string equals a reserved key, or binary data, which is read as a key too.
/// Longer ones may contain one.
fn is_in_msgpack(bytes: &[u8]) -> bool {
    let is_there = |key: &&str| {
        let length = key.len() as u8;
        let is_head = |before: &[u8]| match before {
            [.., 0xd9 | 0xc4, last] | [.., 0xda | 0xc5, 0, last] | [.., 0xdb | 0xc6, 0, 0, 0, last]
                if *last == length =>
            {
                true
            }
            _ => before.ends_with(&[0xa0 | length]),
        };
        memmem::find_iter(bytes, key).any(|at| is_head(&bytes[..at]))
    };
    KEYS.iter().any(is_there)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::Payload;

    #[test]
    fn it_is_found_however_it_is_written() {
        for text in [
            r#"{"$serde_json::private::RawValue":"1"}"#,
            r#"[{"a":"\"","$serde_json::private::RawValue" : 1}]"#,
            r#"{"\u0024serde_json::private::RawValue":1}"#,
            r#"{"a":{"$serde_json::private::Raw\u0056alue":1}}"#,
            r#"{"$serde_json::private::Number":"1"}"#,
        ] {
            assert!(Raw::json(text).check_keys().is_err(), "{text}");
            assert!(Raw::json(text).read::<Value>().is_err(), "{text}");
        }
        for text in [
            r#""$serde_json::private::RawValue""#,
            r#"{"a":"$serde_json::private::RawValue","b":"\u0000"}"#,
            r#"{"about $serde_json::private::RawValue":"\\"}"#,
            "\"\\u00",
            "\"\\u00\\",
        ] {
            assert!(Raw::json(text).check_keys().is_ok(), "{text}");
        }
    }

    #[test]
    fn both_codecs_have_the_same_limit_of_levels() {
        for (levels, is_read) in [(127, true), (128, false)] {
            let value = (0..levels).fold(json!(0), |inner, _| json!([inner]));
            for codec in [Codec::Json, Codec::MsgPack] {
                let read = Payload::write(codec, &value).unwrap().read::<Value>();
                assert_eq!(read.is_ok(), is_read, "{levels} in {codec:?}");
            }
        }
    }

    #[test]
    fn it_is_found_in_the_compact_codec() {
        let packed = |value: &Value| Payload::write(Codec::MsgPack, value).unwrap();
        for key in KEYS {
            assert!(packed(&json!([{ key: 1 }])).as_raw().check_keys().is_err());
            // Binary data is accepted as a key, too.
            let length = key.len() as u8;
            for head in [&[0xc4, length][..], &[0xc5, 0, length], &[0xc6, 0, 0, 0, length]] {
                let bytes = [b"\x82\xa1a\x00", head, key.as_bytes(), b"\xa11"].concat();
                let read = Raw { codec: Codec::MsgPack, bytes: &bytes }.read::<Value>();
                assert!(matches!(read, Err(PayloadError::ReservedKey)), "{read:?}");
            }
            assert!(packed(&json!({ "a": format!("about {key}") })).as_raw().check_keys().is_ok());
        }
    }
}
