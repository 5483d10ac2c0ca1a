//! Byte sizes as they are written in the configuration: `64KiB`, `1MiB`, `1048576`.

use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

const UNITS: [(&str, usize); 4] = [("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10), ("B", 1)];

/// A number of bytes, written as a whole number with `B`, `KiB`, `MiB` or `GiB`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct ByteSize(pub usize);

impl ByteSize {
    /// `count` times 1,024 bytes.
    pub const fn kib(count: usize) -> Self {
        Self(count << 10)
    }

    /// `count` times 1,048,576 bytes.
    pub const fn mib(count: usize) -> Self {
        Self(count << 20)
    }
}

impl fmt::Display for ByteSize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let fits = |unit: &&(&str, usize)| self.0 >= unit.1 && self.0.is_multiple_of(unit.1);
        let (name, bytes) = UNITS.iter().find(fits).copied().unwrap_or(("B", 1));
        write!(f, "{}{name}", self.0 / bytes)
    }
}

/// A larger size is read as this one, 1 PiB with 64 bits, so that its multiples do not overflow.
const BYTES_MAX: usize = 1 << if usize::BITS < 64 { usize::BITS - 1 } else { 50 };

impl FromStr for ByteSize {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = || format!("\"{text}\" is not a size: write a whole number with B, KiB, MiB or GiB");
        let digits = text.bytes().take_while(u8::is_ascii_digit).count();
        let number: usize = text[..digits].parse().map_err(|_| wrong())?;
        let unit = text[digits..].trim_start();
        let named = |(name, _): &&(&str, usize)| unit.eq_ignore_ascii_case(name);
        let bytes = if unit.is_empty() { 1 } else { UNITS.iter().find(named).ok_or_else(wrong)?.1 };
        number.checked_mul(bytes).map(|total| Self(total.min(BYTES_MAX))).ok_or_else(wrong)
    }
}

impl Serialize for ByteSize {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for ByteSize {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = Cow::<'de, str>::deserialize(deserializer)?;
        text.parse().map_err(de::Error::custom)
    }
}

impl JsonSchema for ByteSize {
    fn schema_name() -> Cow<'static, str> {
        "ByteSize".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "string" })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_read_and_print_the_same() {
        for text in ["0B", "1B", "1500B", "64KiB", "1MiB", "2GiB"] {
            assert_eq!(text.parse::<ByteSize>().unwrap().to_string(), text);
        }
        assert_eq!("1048576".parse(), Ok(ByteSize::mib(1)));
        assert_eq!("9999999GiB".parse(), Ok(ByteSize(BYTES_MAX)));
        assert_eq!("1 mib".parse(), Ok(ByteSize::mib(1)));
    }

    #[test]
    fn nonsense_is_named() {
        for text in ["", "MiB", "-1", "1.5MiB", "1 parsec", "99999999999999999999", "99999999999GiB"] {
            let problem = text.parse::<ByteSize>().unwrap_err();
            assert!(problem.contains(&format!("\"{text}\"")), "{problem}");
        }
    }
}
