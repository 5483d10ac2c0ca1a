//! Random numbers, seeded in tests and by the operating system otherwise.

use std::time::Duration;

/// A small, fast random number generator (SplitMix64) for jitter and load spreading. Not for
/// secrets.
#[derive(Clone, Debug)]
pub struct Random(u64);

impl Random {
    /// A generator with this seed. The same seed gives the same numbers.
    pub fn seeded(seed: u64) -> Self {
        Self(seed)
    }

    /// A generator seeded by the operating system.
    pub fn from_system() -> Self {
        Self(getrandom::u64().unwrap_or(0x9E37_79B9_7F4A_7C15))
    }

    /// A start for a counter whose numbers clients hold, so that one of an earlier session or
    /// process is not taken for a new one, like the initial sequence number of TCP. It is below
    /// 2^30, for clients with integers of 32 bits.
    pub fn initial_sequence_number() -> u64 {
        Self::from_system().next_u64() >> 34
    }

    /// Returns the next number.
    pub fn next_u64(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        z ^ (z >> 31)
    }

    /// Returns a random duration between zero and `limit`, both included, in whole milliseconds.
    pub fn up_to(&mut self, limit: Duration) -> Duration {
        let limit_ms = u64::try_from(limit.as_millis()).unwrap_or(u64::MAX);
        Duration::from_millis(self.next_u64() % limit_ms.saturating_add(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_seed_gives_the_same_jitter_within_the_limit() {
        let limit = Duration::from_millis(250);
        let draw = |seed| {
            let mut random = Random::seeded(seed);
            (0..100).map(|_| random.up_to(limit)).collect::<Vec<_>>()
        };
        assert_eq!(draw(7), draw(7));
        assert_ne!(draw(7), draw(8));
        assert!(draw(7).iter().all(|drawn| *drawn <= limit));
    }
}
