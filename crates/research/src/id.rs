//! Ids and times of records.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::marker::PhantomData;
use std::str::FromStr;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use uuid::Uuid;

/// A kind of record in the store.
pub trait Record: Serialize + DeserializeOwned + Send + 'static {
    /// Its name, for keys of the store and for errors.
    const KIND: &'static str;
    /// The beginning of its ids.
    const PREFIX: &'static str;
    /// Whether its records are encrypted, if there is a key.
    const SEALED: bool = false;
}

/// The id of a record: a prefix, and a UUIDv7 in 32 hexadecimal digits. Sorted as text, ids are
/// sorted by creation time.
pub struct RecordId<T>(Uuid, PhantomData<fn() -> T>);

impl<T> RecordId<T> {
    /// Generates an id that sorts after all earlier ones of this process.
    pub fn generate() -> Self {
        Self(Uuid::now_v7(), PhantomData)
    }

    /// The least id of a time in milliseconds since the Unix epoch.
    pub(crate) fn first_at(ms: u64) -> Self {
        Self(Uuid::from_u128(u128::from(ms & 0xFFFF_FFFF_FFFF) << 80), PhantomData)
    }

    /// Derives an id from two others, for use as an idempotency key. It sorts like `first`.
    pub(crate) fn of_pair<A, B>(first: RecordId<A>, second: RecordId<B>) -> Self {
        // The last 32 bits are random.
        Self(Uuid::from_u128(first.0.as_u128() ^ (second.0.as_u128() & 0xFFFF_FFFF)), PhantomData)
    }

    /// Derives the id of what a numbered step of this record creates, for use as an idempotency
    /// key. Such ids sort like this one, and then by their numbers.
    pub(crate) fn of_step<U>(self, number: usize) -> RecordId<U> {
        RecordId(Uuid::from_u128(self.0.as_u128().wrapping_add(number as u128)), PhantomData)
    }

    /// The digits without the prefix, as keys of the store have them.
    pub(crate) fn digits(&self) -> String {
        self.0.simple().to_string()
    }

    pub(crate) fn of_digits(digits: &[u8]) -> Option<Self> {
        let digits = str::from_utf8(digits).ok().filter(|digits| digits.len() == 32)?;
        Uuid::try_parse(digits).ok().map(|id| Self(id, PhantomData))
    }
}

impl<T> Clone for RecordId<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for RecordId<T> {}

impl<T> PartialEq for RecordId<T> {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0
    }
}

impl<T> Eq for RecordId<T> {}

impl<T> PartialOrd for RecordId<T> {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl<T> Ord for RecordId<T> {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.0.cmp(&other.0)
    }
}

impl<T> Hash for RecordId<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.hash(state);
    }
}

impl<T: Record> fmt::Display for RecordId<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}_{}", T::PREFIX, self.0.simple())
    }
}

impl<T: Record> fmt::Debug for RecordId<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The text is no id of such a record.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("\"{text}\" is not the id of a {kind}: {prefix}_ and 32 hexadecimal digits")]
pub struct InvalidId {
    text: String,
    kind: &'static str,
    prefix: &'static str,
}

impl<T: Record> FromStr for RecordId<T> {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        let digits = text.strip_prefix(T::PREFIX).and_then(|rest| rest.strip_prefix('_'));
        let canonical = digits.filter(|digits| !digits.bytes().any(|byte| byte.is_ascii_uppercase()));
        canonical.and_then(|digits| Self::of_digits(digits.as_bytes())).ok_or_else(|| InvalidId {
            text: text.chars().take(64).collect(),
            kind: T::KIND,
            prefix: T::PREFIX,
        })
    }
}

impl<T: Record> Serialize for RecordId<T> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(self)
    }
}

impl<'de, T: Record> Deserialize<'de> for RecordId<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        String::deserialize(from)?.parse().map_err(D::Error::custom)
    }
}

impl<T: Record> JsonSchema for RecordId<T> {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "RecordId".into()
    }

    fn inline_schema() -> bool {
        true
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let about = format!("The id of a {}: {}_ and 32 hexadecimal digits", T::KIND, T::PREFIX);
        json_schema!({ "type": "string", "description": about })
    }
}

/// A time in milliseconds since the Unix epoch. In JSON it is a text as RFC 3339 has it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Time(pub u64);

impl Time {
    /// The time as jiff has it.
    pub(crate) fn timestamp(self) -> jiff::Timestamp {
        let ms = i64::try_from(self.0).unwrap_or(i64::MAX);
        jiff::Timestamp::from_millisecond(ms).unwrap_or(jiff::Timestamp::MAX)
    }
}

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.timestamp().fmt(f)
    }
}

impl Serialize for Time {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Time {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let time: jiff::Timestamp = String::deserialize(from)?.parse().map_err(D::Error::custom)?;
        Ok(Self(u64::try_from(time.as_millisecond()).unwrap_or(0)))
    }
}

impl JsonSchema for Time {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "Time".into()
    }

    fn inline_schema() -> bool {
        true
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "string", "format": "date-time" })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Serialize, Deserialize)]
    struct Thing;

    impl Record for Thing {
        const KIND: &'static str = "thing";
        const PREFIX: &'static str = "thg";
    }

    #[test]
    fn ids_are_sorted_by_time_and_read_back() {
        let (first, second) = (RecordId::<Thing>::generate(), RecordId::<Thing>::generate());
        assert!(first < second && first.digits() < second.digits());
        assert_eq!(first.to_string().parse(), Ok(first));
        assert!(RecordId::first_at(1) < first && RecordId::first_at(u64::MAX >> 16) > second);
        let wrong = format!("hyp_{}", first.digits()).parse::<RecordId<Thing>>().unwrap_err().to_string();
        assert!(wrong.ends_with("is not the id of a thing: thg_ and 32 hexadecimal digits"), "{wrong}");
    }

    #[test]
    fn times_are_texts_that_people_can_read() {
        let time = Time(1_766_570_400_123);
        let text = serde_json::to_string(&time).unwrap();
        assert_eq!(text, "\"2025-12-24T10:00:00.123Z\"");
        assert_eq!(serde_json::from_str::<Time>(&text).unwrap(), time);
    }
}
