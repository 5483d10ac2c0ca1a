//! A position in a trace, as W3C Trace Context defines it.

use std::cell::RefCell;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use thiserror::Error;

use base::Random;

thread_local! {
    /// Ids of traces must be unique, not secret.
    static RANDOM: RefCell<Random> = RefCell::new(Random::from_system());
}

fn random<const COUNT: usize>() -> [u64; COUNT] {
    RANDOM.with_borrow_mut(|random| std::array::from_fn(|_| random.next_u64()))
}

/// A span of a trace: the parent of spans that it causes, here or in another process.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct TraceContext {
    trace: u128,
    span: u64,
    sampled: bool,
}

/// A text that is no valid `traceparent`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
#[error("is not a traceparent: 00, the ids of the trace and of the span, and flags, in hexadecimal digits")]
pub struct InvalidTraceParent;

impl TraceContext {
    /// The first span of a new trace.
    pub(super) fn root(sampled: bool) -> Self {
        let [high, low, span] = random();
        // Zero is no valid id.
        Self { trace: u128::from(high) << 64 | u128::from(low | 1), span: span | 1, sampled }
    }

    /// Begins a trace that is sampled if the lower half of its id is below the threshold.
    #[inline]
    pub(super) fn root_by_chance(threshold: u64) -> Self {
        let root = Self::root(false);
        Self { sampled: (root.trace as u64) < threshold, ..root }
    }

    /// Another span of the same trace.
    pub(super) fn child(self) -> Self {
        let [span] = random();
        self.with_span(span)
    }

    /// The span with this id in the same trace. For spans whose id must be known before they are
    /// recorded.
    pub fn with_span(self, span: u64) -> Self {
        Self { span: span | 1, ..self }
    }

    pub(super) fn sampled(self) -> Self {
        Self { sampled: true, ..self }
    }

    /// Whether the spans of the trace are recorded.
    pub fn is_sampled(self) -> bool {
        self.sampled
    }

    /// The id of the trace, as 32 hexadecimal digits.
    pub fn trace_id(self) -> String {
        format!("{:032x}", self.trace)
    }

    /// The id of the span, as 16 hexadecimal digits.
    pub fn span_id(self) -> String {
        format!("{:016x}", self.span)
    }

    pub(super) fn ids(self) -> (u128, u64) {
        (self.trace, self.span)
    }
}

impl fmt::Display for TraceContext {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "00-{:032x}-{:016x}-{:02x}", self.trace, self.span, u8::from(self.sampled))
    }
}

impl FromStr for TraceContext {
    type Err = InvalidTraceParent;

    fn from_str(text: &str) -> Result<Self, InvalidTraceParent> {
        let parts = || {
            let (version, rest) = text.split_once('-')?;
            let (trace, rest) = rest.split_once('-')?;
            let (span, rest) = rest.split_once('-')?;
            // Later versions may have more parts.
            let flags = if version == "00" { rest } else { rest.split('-').next()? };
            let hex = |text: &str, length| {
                let fits =
                    text.len() == length && text.bytes().all(|it| matches!(it, b'0'..=b'9' | b'a'..=b'f'));
                fits.then(|| u128::from_str_radix(text, 16).ok()).flatten()
            };
            let (trace, span) = (hex(trace, 32)?, hex(span, 16)? as u64);
            let known = hex(version, 2)? != 0xff && trace != 0 && span != 0;
            known.then_some(Self { trace, span, sampled: hex(flags, 2)? & 1 == 1 })
        };
        parts().ok_or(InvalidTraceParent)
    }
}

impl Serialize for TraceContext {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for TraceContext {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let text = std::borrow::Cow::<'_, str>::deserialize(from)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_traceparent_is_read_as_it_was_written() {
        let text = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
        let read: TraceContext = text.parse().unwrap();
        assert!(read.is_sampled() && read.to_string() == text);
        assert_eq!(read.child().trace_id(), "0af7651916cd43dd8448eb211c80319c");
        let later = "01-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-00-more";
        assert!(!later.parse::<TraceContext>().unwrap().is_sampled());
    }

    #[test]
    fn what_is_none_is_ignored() {
        for wrong in [
            "",
            "00",
            "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331",
            "00-0AF7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01",
            "00-00000000000000000000000000000000-b7ad6b7169203331-01",
            "00-0af7651916cd43dd8448eb211c80319c-0000000000000000-01",
            "ff-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01",
            "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01-more",
            "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-+1",
        ] {
            assert_eq!(wrong.parse::<TraceContext>(), Err(InvalidTraceParent), "{wrong}");
        }
    }
}
