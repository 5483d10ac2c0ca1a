//! Positions in the history of a topic.

use std::fmt;
use std::str::FromStr;

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A position in the history of a topic. Clients treat it as opaque text, such as `9f86d081-2a`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Position {
    /// Identifies the history: a server that starts without its previous state begins a new epoch.
    pub(super) epoch: u32,
    /// The number of publications up to and including this one.
    pub(super) offset: u64,
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // As `{:08x}-{:x}`, but in one piece: each publication needs the text, and a `String` would
        // grow on the way.
        let offset_digits = (self.offset | 1).ilog2() as usize / 4 + 1;
        let text = &mut [b'-'; 8 + 1 + 16][..8 + 1 + offset_digits];
        write_hex(&mut text[..8], self.epoch.into());
        write_hex(&mut text[9..], self.offset);
        f.write_str(str::from_utf8(text).map_err(|_| fmt::Error)?)
    }
}

/// Fills `digits` with the lowest hexadecimal digits of a number.
fn write_hex(digits: &mut [u8], mut number: u64) {
    for digit in digits.iter_mut().rev() {
        *digit = b"0123456789abcdef"[(number % 16) as usize];
        number /= 16;
    }
}

impl FromStr for Position {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parts = text.split_once('-').filter(|(epoch, _)| epoch.len() == 8);
        let hex = |text: &str| text.bytes().all(|it| matches!(it, b'0'..=b'9' | b'a'..=b'f'));
        let read = |(epoch, offset): (&str, &str)| {
            let fine = hex(epoch) && hex(offset);
            let epoch = u32::from_str_radix(epoch, 16).ok().filter(|_| fine)?;
            Some(Self { epoch, offset: u64::from_str_radix(offset, 16).ok()? })
        };
        parts.and_then(read).ok_or_else(|| format!("\"{text}\" is not a position"))
    }
}

impl Serialize for Position {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Position {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        String::deserialize(from)?.parse().map_err(D::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_of_every_length_are_printed_without_leading_zeros() {
        for offset in (0..64).flat_map(|bit| [1 << bit, (1 << bit) - 1, u64::MAX >> bit]) {
            let epoch = offset as u32;
            assert_eq!(Position { epoch, offset }.to_string(), format!("{epoch:08x}-{offset:x}"));
        }
    }

    #[test]
    fn positions_read_and_print_the_same() {
        let position = Position { epoch: 42, offset: 255 };
        assert_eq!(position.to_string(), "0000002a-ff");
        assert_eq!(position.to_string().parse(), Ok(position));
        for text in ["", "7", "2a-7", "0000002a-", "0000002a-x", "zzzzzzzz-1", "0000002a-+1", "0000002a--1"] {
            assert_eq!(text.parse::<Position>(), Err(format!("\"{text}\" is not a position")));
        }
    }
}
