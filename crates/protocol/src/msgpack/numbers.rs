//! Converts numbers and JSON text that `serde_json` keeps as text ([`RawValue`]). Other formats get
//! them as a map with one special key.
//!
//! [`RawValue`]: serde_json::value::RawValue

use memchr::memmem;
use rmp_serde::encode::{Error, write};
use serde_json::Value;

use super::skip::{ValueHead, skip_value};
use crate::Codec;

/// What the special keys begin with.
const KEPT: &[u8] = b"$serde_json::private::";

/// The starts of such maps: the header and the special key.
const NUMBER: &[u8] = b"\x81\xbc$serde_json::private::Number";
const JSON: &[u8] = b"\x81\xbe$serde_json::private::RawValue";

/// Replaces these maps by what they stand for: 64-bit integers exactly, other numbers as the
/// nearest double, JSON text as its value.
pub(crate) fn plain(bytes: Vec<u8>) -> Result<Vec<u8>, Error> {
    if memmem::find(&bytes, KEPT).is_none() {
        return Ok(bytes);
    }
    let (mut out, mut copied, mut at) = (Vec::with_capacity(bytes.len()), 0, 0);
    while let Ok(head) = ValueHead::read(&bytes, at) {
        let value = &bytes[at..];
        let number = kept(value, NUMBER).filter(|(text, _)| text.parse::<f64>().is_ok());
        let behind = if let Some((text, behind)) = number {
            out.extend_from_slice(&bytes[copied..at]);
            write_number(&mut out, text)?;
            behind
        } else if let Some((text, behind)) = kept(value, JSON) {
            out.extend_from_slice(&bytes[copied..at]);
            // Text that cannot be represented, such as a lone surrogate, becomes null.
            let value: Value = crate::parse_json(text).unwrap_or_default();
            out.extend(Codec::MsgPack.write(&value).unwrap_or_else(|_| vec![NIL]));
            behind
        } else {
            at = head.start + head.len;
            continue;
        };
        at = bytes.len() - behind.len();
        copied = at;
    }
    out.extend_from_slice(&bytes[copied..]);
    Ok(out)
}

/// The encoding of null.
const NIL: u8 = 0xc0;

fn write_number(out: &mut Vec<u8>, text: &str) -> Result<(), Error> {
    match (text.parse::<u64>(), text.parse::<i64>()) {
        (Ok(number), _) => write(out, &number),
        (_, Ok(number)) => write(out, &number),
        // A number beyond a double becomes infinite, as in every JSON decoder that uses doubles.
        _ => write(out, &text.parse::<f64>().unwrap_or_default()),
    }
}

/// Returns the text in the map that a value is, if it has this special key, and the bytes after it.
fn kept<'a>(value: &'a [u8], key: &[u8]) -> Option<(&'a str, &'a [u8])> {
    let (text, behind) = skip_value(value.strip_prefix(key)?).ok()?;
    Some((rmp_serde::from_slice(text).ok()?, behind))
}

#[cfg(test)]
mod tests {
    use serde_json::value::RawValue;
    use serde_json::{Value, json};

    use crate::Codec;

    #[test]
    fn numbers_are_numbers_in_the_compact_codec_and_texts_stay() {
        let text = "{\"a\":[1,-1,1.5,18446744073709551615,18446744073709551616],\"b\":\"ぼ$serde_json::private::Number\"}";
        let value: Value = serde_json::from_str(text).unwrap();
        let read: Value = rmp_serde::from_slice(&Codec::MsgPack.write(&value).unwrap()).unwrap();
        assert_eq!(read["a"], json!([1, -1, 1.5, u64::MAX, 18_446_744_073_709_551_616.0]));
        assert_eq!(read["b"], value["b"]);
    }

    #[test]
    fn json_text_and_ids_are_the_same_in_both_codecs() {
        #[derive(serde::Serialize)]
        struct Answer {
            raw: Vec<Box<RawValue>>,
            address: std::net::IpAddr,
        }
        let raw = ["{\"a\":[1.5,{\"b\":null}]}", "\"text\"", "\"\\ud800\""];
        let raw = raw.map(|text| RawValue::from_string(text.to_owned()).unwrap());
        let answer = Answer { raw: raw.into(), address: [127, 0, 0, 1].into() };
        let read: Value = rmp_serde::from_slice(&Codec::MsgPack.write(&answer).unwrap()).unwrap();
        let expected =
            json!({ "raw": [{ "a": [1.5, { "b": null }] }, "text", null], "address": "127.0.0.1" });
        assert_eq!(read, expected);
    }
}
