//! Durations as they are written in the configuration: `250ms`, `30s`, `5m`, `1h`.

use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

const UNITS: [(&str, u64); 5] = [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1)];

/// A duration in whole milliseconds, written as a whole number with `ms`, `s`, `m`, `h` or `d`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct DurationOption(Duration);

impl DurationOption {
    /// `count` milliseconds.
    pub const fn millis(count: u64) -> Self {
        Self(Duration::from_millis(count))
    }

    /// `count` seconds.
    pub const fn secs(count: u64) -> Self {
        Self(Duration::from_secs(count))
    }

    /// Converts it to the type of the standard library.
    pub const fn get(self) -> Duration {
        self.0
    }

    /// Whether it is zero, which disables most limits.
    pub const fn is_zero(self) -> bool {
        self.0.is_zero()
    }

    /// The whole number of milliseconds.
    pub fn as_ms(self) -> u64 {
        self.0.as_millis() as u64
    }
}

impl fmt::Display for DurationOption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ms = self.as_ms();
        let fits = |unit: &&(&str, u64)| ms >= unit.1 && ms.is_multiple_of(unit.1);
        let (name, unit) = UNITS.iter().find(fits).copied().unwrap_or(("s", 1_000));
        write!(f, "{}{name}", ms / unit)
    }
}

/// A longer duration is read as this one, a hundred years, so that a deadline does not overflow.
const MS_MAX: u64 = 36_600 * 86_400_000;

impl FromStr for DurationOption {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = || format!("\"{text}\" is not a duration: write a whole number with ms, s, m, h or d");
        let digits = text.bytes().take_while(u8::is_ascii_digit).count();
        let number: u64 = text[..digits].parse().map_err(|_| wrong())?;
        let unit = text[digits..].trim_start();
        let (_, ms) = UNITS.iter().find(|(name, _)| unit == *name).ok_or_else(wrong)?;
        number.checked_mul(*ms).map(|total| Self::millis(total.min(MS_MAX))).ok_or_else(wrong)
    }
}

impl Serialize for DurationOption {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for DurationOption {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = Cow::<'de, str>::deserialize(deserializer)?;
        text.parse().map_err(de::Error::custom)
    }
}

impl JsonSchema for DurationOption {
    fn schema_name() -> Cow<'static, str> {
        "Duration".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": "string" })
    }
}

/// Formats a duration in milliseconds, such as `1.36ms`.
pub fn format_ms(took: Duration) -> String {
    format!("{:.2}ms", took.as_secs_f64() * 1_000.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spans_read_and_print_the_same() {
        for text in ["0s", "250ms", "30s", "5m", "36h", "2d"] {
            assert_eq!(text.parse::<DurationOption>().unwrap().to_string(), text);
        }
        assert_eq!("1500ms".parse(), Ok(DurationOption::millis(1_500)));
        assert_eq!("18446744073709551615ms".parse::<DurationOption>().unwrap().to_string(), "36600d");
        assert_eq!("10 s".parse(), Ok(DurationOption::secs(10)));
    }

    #[test]
    fn nonsense_is_named() {
        for text in ["", "s", "30", "1.5s", "-1s", "30 sec", "99999999999999999999s", "999999999999999999d"] {
            let problem = text.parse::<DurationOption>().unwrap_err();
            assert!(problem.contains(&format!("\"{text}\"")), "{problem}");
        }
    }
}
