//! Recognizes a poll of a Socket.IO client that a proxy or a browser has sent again, because its
//! response was lost. The client would not notice that the packets of that response are missing.

use std::hash::{DefaultHasher, Hash, Hasher};

/// How often a client must have changed its cache buster before an equal one counts as a repeat.
/// Load tests often send a constant one.
const CHANGES_MIN: u8 = 3;

/// The clock skew up to which a cache buster is recognized as the current time.
const CLOCK_SKEW_MS: u64 = 3_600_000;

/// The cache-busting parameter `t` of a poll, hashed. A repeated request has the same.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct CacheBuster(u64);

impl CacheBuster {
    /// `None` for a bare time, which two polls can share: a decimal number as from Python, or
    /// milliseconds in base 36 as from Dart.
    pub(super) fn of(text: &str, now_ms: u64) -> Option<Self> {
        let is_now = u64::from_str_radix(text, 36).is_ok_and(|ms| ms.abs_diff(now_ms) < CLOCK_SKEW_MS);
        let mut hasher = DefaultHasher::new();
        text.hash(&mut hasher);
        (!is_now && text.parse::<f64>().is_err()).then(|| Self(hasher.finish()))
    }
}

/// The poll that was answered last.
#[derive(Debug, Default)]
pub(super) struct AnsweredPoll {
    last: Option<CacheBuster>,
    /// How many polls in a row have had another cache buster than the one before.
    changes: u8,
}

impl AnsweredPoll {
    pub(super) fn record(&mut self, poll: Option<CacheBuster>) {
        let has_changed = self.last.is_some() && self.last != poll;
        (self.last, self.changes) = (poll, if has_changed { self.changes.saturating_add(1) } else { 0 });
    }

    pub(super) fn is_repeated_by(&self, poll: Option<CacheBuster>) -> bool {
        self.changes >= CHANGES_MIN && poll.is_some() && self.last == poll
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether any of these polls counts as a repeat.
    fn has_a_repeat(polls: &str) -> bool {
        let (mut answered, now_ms) = (AnsweredPoll::default(), u64::from_str_radix("myp00000", 36).unwrap());
        polls.split(' ').map(|poll| CacheBuster::of(poll, now_ms)).any(|poll| {
            let is_repeat = answered.is_repeated_by(poll);
            answered.record(poll);
            is_repeat
        })
    }

    #[test]
    fn only_a_value_that_is_new_for_each_poll_reveals_a_repeat() {
        assert!(has_a_repeat("a b c d d"));
        for polls in ["a b c d f", "a a a a a", "a b c c c c", "1.25 1.5 1.75 2.25 2.25"] {
            assert!(!has_a_repeat(polls), "{polls}");
        }
        assert!(!has_a_repeat("myp0000a myp0000b myp0000c myp0000d myp0000d"));
    }
}
