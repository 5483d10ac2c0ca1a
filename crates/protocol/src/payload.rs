//! Payloads, which stay encoded until their value is needed.

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use serde_json::value::RawValue;
use thiserror::Error;

use super::codec::Codec;

/// Why a payload could not be decoded, encoded or converted.
#[derive(Debug, Error)]
pub enum PayloadError {
    /// The JSON text does not match the type.
    #[error("{0}")]
    Json(#[from] serde_json::Error),
    /// A part of the JSON text does not match its type.
    #[error("{pointer}: {error}")]
    JsonPart {
        /// Its place, as a JSON Pointer.
        pointer: String,
        /// What is wrong with it.
        error: serde_json::Error,
    },
    /// The MessagePack bytes do not match the type.
    #[error("{0}")]
    MsgPackRead(#[from] rmp_serde::decode::Error),
    /// The value cannot be encoded as MessagePack.
    #[error("{0}")]
    MsgPackWrite(#[from] rmp_serde::encode::Error),
    /// An object has a key that the decoder reserves for itself.
    #[error("keys that begin with \"$serde_json::private::\" are reserved")]
    ReservedKey,
}

/// A borrowed payload with its codec. Always one complete, well-formed value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Raw<'a> {
    /// The encoding of the bytes.
    pub codec: Codec,
    /// One complete value.
    pub bytes: &'a [u8],
}

/// The recursion limit of `serde_json`. What is read from MessagePack may be stored as JSON.
const JSON_DEPTH_LIMIT: usize = 128;

/// An owned payload; clones share the bytes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Payload {
    codec: Codec,
    bytes: Bytes,
}

impl<'a> Raw<'a> {
    /// Wraps the text of one JSON value, which must be well-formed.
    pub fn json(text: &'a str) -> Self {
        Self { codec: Codec::Json, bytes: text.as_bytes() }
    }

    /// Decodes the value.
    ///
    /// # Errors
    /// If it does not match the type.
    pub fn read<T: DeserializeOwned>(self) -> Result<T, PayloadError> {
        match self.codec {
            Codec::Json => decode_json(self.bytes),
            Codec::MsgPack => {
                self.check_keys()?;
                let mut reader = rmp_serde::Deserializer::from_read_ref(self.bytes).with_human_readable();
                reader.set_max_depth(JSON_DEPTH_LIMIT);
                Ok(T::deserialize(&mut reader)?)
            }
        }
    }

    /// Copies the bytes.
    pub fn to_owned(self) -> Payload {
        Payload { codec: self.codec, bytes: Bytes::copy_from_slice(self.bytes) }
    }

    /// Converts the value to another codec. Nothing is copied if it already uses that codec.
    ///
    /// # Errors
    /// If the other codec cannot represent it: nesting beyond 128 levels, lone surrogates, binary
    /// data in JSON.
    pub fn translate(self, codec: Codec) -> Result<TranscodedPayload<'a>, PayloadError> {
        if self.codec == codec {
            return Ok(TranscodedPayload::Same(self.bytes));
        }
        let value: Value = self.read()?;
        Ok(TranscodedPayload::New(codec.write(&value)?))
    }
}

/// The bytes of a payload in the requested codec.
#[derive(Debug)]
pub enum TranscodedPayload<'a> {
    /// The original bytes, which already used that codec.
    Same(&'a [u8]),
    /// The converted bytes.
    New(Vec<u8>),
}

impl AsRef<[u8]> for TranscodedPayload<'_> {
    fn as_ref(&self) -> &[u8] {
        match self {
            Self::Same(bytes) => bytes,
            Self::New(bytes) => bytes,
        }
    }
}

impl Payload {
    /// Encodes `value` as JSON.
    ///
    /// # Errors
    /// If JSON cannot represent the value, for example a map whose keys are not strings.
    pub fn json<T: Serialize + ?Sized>(value: &T) -> Result<Self, PayloadError> {
        Self::write(Codec::Json, value)
    }

    /// Encodes `value` in `codec`.
    ///
    /// # Errors
    /// If the codec cannot represent the value.
    pub fn write<T: Serialize + ?Sized>(codec: Codec, value: &T) -> Result<Self, PayloadError> {
        Ok(Self { codec, bytes: codec.write(value)?.into() })
    }

    /// Decodes the value.
    ///
    /// # Errors
    /// If it does not match the type.
    pub fn read<T: DeserializeOwned>(&self) -> Result<T, PayloadError> {
        self.as_raw().read()
    }

    /// Returns a borrowed view.
    pub fn as_raw(&self) -> Raw<'_> {
        Raw { codec: self.codec, bytes: &self.bytes }
    }

    /// Returns the length in bytes.
    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Whether there are no bytes; a well-formed payload always has some.
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }
}

impl From<Box<RawValue>> for Payload {
    /// Takes the JSON text without a copy.
    fn from(value: Box<RawValue>) -> Self {
        Self { codec: Codec::Json, bytes: Box::<str>::from(value).into_boxed_bytes().into() }
    }
}

/// Decodes JSON text. Unlike [`Raw::read`], it compiles no MessagePack decoder for the type.
///
/// # Errors
/// If the text does not match the type.
pub fn decode_json<T: DeserializeOwned>(text: &[u8]) -> Result<T, PayloadError> {
    Raw { codec: Codec::Json, bytes: text }.check_keys()?;
    serde_json::from_slice(text).or_else(|error| match value_for_retry(text, &error) {
        Some(value) => decode_value(value).map_err(|again| more_precise(error, again)),
        None => Err(error.into()),
    })
}

/// Decodes a value that is parsed already.
///
/// # Errors
/// If it does not match the type. The error names the place.
pub fn decode_value<T: DeserializeOwned>(value: Value) -> Result<T, PayloadError> {
    serde_path_to_error::deserialize(value).map_err(placed)
}

/// Types that serde buffers first (`tag`, `flatten`, `untagged`) cannot read numbers that
/// `serde_json` keeps as text. Decoding by way of a [`Value`] turns those that fit a double into
/// plain numbers. It would hide a repeated field, though.
fn value_for_retry(text: &[u8], error: &serde_json::Error) -> Option<Value> {
    if !error.is_data() || error.to_string().starts_with("duplicate field") {
        return None;
    }
    serde_json::from_slice(text).ok()
}

/// The error of a second reading if that knows the place, or else that of the first.
fn more_precise(first: serde_json::Error, again: PayloadError) -> PayloadError {
    if matches!(again, PayloadError::JsonPart { .. }) { again } else { first.into() }
}

fn placed(error: serde_path_to_error::Error<serde_json::Error>) -> PayloadError {
    let segments = error.path().iter().map(|it| format!("/{}", it.to_string().trim_matches(['[', ']'])));
    match segments.collect::<String>() {
        pointer if pointer.is_empty() => error.into_inner().into(),
        pointer => PayloadError::JsonPart { pointer, error: error.into_inner() },
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_error_names_the_place_that_does_not_match_its_type() {
        type Hosts = std::collections::BTreeMap<String, Vec<std::net::IpAddr>>;
        let error = |text| super::Raw::json(text).read::<Hosts>().unwrap_err().to_string();
        assert_eq!(error(r#"{"a": [], "b": ["::1", "any"]}"#), "/b/1: invalid IP address syntax");
        assert!(error("7").starts_with("invalid type"));
    }

    #[derive(serde::Deserialize)]
    #[serde(tag = "kind")]
    enum Shape {
        Circle { radius: f64 },
    }

    #[test]
    fn decimals_are_read_into_tagged_types() {
        let Shape::Circle { radius } =
            super::Raw::json("{\"kind\":\"Circle\",\"radius\":1.5}").read().unwrap();
        assert!((radius - 1.5).abs() < f64::EPSILON);
    }
}
