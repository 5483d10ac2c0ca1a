//! A token bucket for rate limits. It keeps fractions of tokens, so that frequent calls lose none.

use super::CLOCK_CORRECTION_MS;

/// Allows a number of events per interval on average, and a burst at once.
///
/// The level is counted in parts of a token, one for each millisecond of the interval, so that
/// nothing is lost by rounding.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TokenBucket {
    refill: u64,
    span_ms: u64,
    capacity: u64,
    /// In parts of a token.
    level: u64,
    updated_ms: u64,
    /// The tokens of an interval come at its end, all at once.
    is_window: bool,
}

/// The level of a bucket as it is persisted: whole tokens, and the time up to which they are
/// counted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BucketLevel {
    /// Whole tokens.
    pub tokens: u64,
    /// When they were counted, in milliseconds since the Unix epoch. It is moved back to account
    /// for the remaining part of a token.
    pub at_ms: u64,
}

impl TokenBucket {
    /// A full bucket at `now_ms` that gains `per_second` tokens per second.
    pub fn new(per_second: u64, burst: u64, now_ms: u64) -> Self {
        Self::with_interval(per_second, 1_000, burst, now_ms)
    }

    /// A full bucket at `now_ms` that holds `capacity` tokens and gains `refill` of them per
    /// `span_ms`.
    pub fn with_interval(refill: u64, span_ms: u64, capacity: u64, now_ms: u64) -> Self {
        let span_ms = span_ms.max(1);
        let level = capacity.saturating_mul(span_ms);
        Self { refill, span_ms, capacity, level, updated_ms: now_ms, is_window: false }
    }

    /// Makes it a fixed window: the tokens of an interval come at its end, all at once. The first
    /// interval begins when a token is taken from the full bucket.
    #[must_use]
    pub fn as_window(self) -> Self {
        Self { is_window: true, ..self }
    }

    /// The most tokens that it holds.
    pub fn capacity(&self) -> u64 {
        self.capacity
    }

    /// Restores a persisted level.
    pub fn restore(&mut self, level: BucketLevel) {
        self.level = level.tokens.min(self.capacity).saturating_mul(self.span_ms);
        self.updated_ms = level.at_ms;
    }

    /// The level, to be persisted.
    pub fn level(&self) -> BucketLevel {
        // Moved back by the time in which the part of a token was gained, so that none is lost or
        // added.
        let part = self.level % self.span_ms;
        let back_ms = part.checked_div(self.refill).unwrap_or(0);
        BucketLevel { tokens: self.level / self.span_ms, at_ms: self.updated_ms.saturating_sub(back_ms) }
    }

    /// Takes one token.
    ///
    /// # Errors
    /// If there is no whole token: the milliseconds until there is one.
    pub fn take(&mut self, now_ms: u64) -> Result<(), u64> {
        self.take_many(1, now_ms)
    }

    /// Takes this many tokens, or none.
    ///
    /// # Errors
    /// If there are too few: the milliseconds until there are enough, `u64::MAX` if there never
    /// will be.
    pub fn take_many(&mut self, tokens: u64, now_ms: u64) -> Result<(), u64> {
        self.accrue(now_ms);
        let wanted = tokens.saturating_mul(self.span_ms);
        match self.level.checked_sub(wanted) {
            Some(rest) => {
                self.level = rest;
                Ok(())
            }
            None if tokens > self.capacity || self.refill == 0 => Err(u64::MAX),
            None => Err(self.gained_in_ms(wanted - self.level, now_ms)),
        }
    }

    /// Returns tokens that were taken in vain.
    pub fn give_back(&mut self, tokens: u64) {
        let full = self.capacity.saturating_mul(self.span_ms);
        self.level = self.level.saturating_add(tokens.saturating_mul(self.span_ms)).min(full);
    }

    /// The number of whole tokens at `now_ms`.
    pub fn tokens(&mut self, now_ms: u64) -> u64 {
        self.accrue(now_ms);
        self.level / self.span_ms
    }

    /// Milliseconds from `now_ms` until the bucket is full.
    pub fn full_in_ms(&mut self, now_ms: u64) -> u64 {
        self.accrue(now_ms);
        let missing = self.capacity.saturating_mul(self.span_ms) - self.level;
        match self.refill {
            0 if missing > 0 => u64::MAX,
            _ => self.gained_in_ms(missing, now_ms),
        }
    }

    /// Milliseconds from `now_ms` until so many parts of tokens are gained.
    fn gained_in_ms(&self, parts: u64, now_ms: u64) -> u64 {
        let ms = parts.div_ceil(self.refill.max(1));
        if !self.is_window {
            return ms;
        }
        let windows_ms = ms.div_ceil(self.span_ms).saturating_mul(self.span_ms);
        windows_ms.saturating_sub(now_ms.saturating_sub(self.updated_ms))
    }

    /// Adds the tokens gained since the last update.
    fn accrue(&mut self, now_ms: u64) {
        let passed_ms = now_ms.saturating_sub(self.updated_ms);
        let unfinished_ms = if self.is_window { passed_ms % self.span_ms } else { 0 };
        let gained = (passed_ms - unfinished_ms).saturating_mul(self.refill);
        let full = self.capacity.saturating_mul(self.span_ms);
        self.level = self.level.saturating_add(gained).min(full);
        // If the clock was set back, counting continues from the new time: waiting for the old one
        // would refuse everyone meanwhile. Small differences are ignored, for example between
        // threads that have read the clock a moment apart.
        let back_ms = self.updated_ms.saturating_sub(now_ms);
        if back_ms == 0 || back_ms > CLOCK_CORRECTION_MS {
            self.updated_ms = if self.level == full { now_ms } else { now_ms - unfinished_ms };
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_window_begins_with_its_first_token_and_refills_at_its_end() {
        let mut window = TokenBucket::with_interval(3, 1_000, 3, 0).as_window();
        assert_eq!([500, 600, 700, 800].map(|at| window.take(at)), [Ok(()), Ok(()), Ok(()), Err(700)]);
        assert_eq!((window.take(1_499), window.full_in_ms(1_499)), (Err(1), 1));
        assert_eq!((window.tokens(1_500), window.full_in_ms(1_500)), (3, 0));
        assert_eq!((window.take_many(3, 3_600_000), window.full_in_ms(3_600_000)), (Ok(()), 1_000));
        assert_eq!(window.take(2_000), Err(1_000), "after a clock that was an hour ahead");
        assert_eq!(window.tokens(3_000), 3);
    }

    #[test]
    fn polling_often_loses_nothing() {
        let mut bucket = TokenBucket::new(10, 5, 0);
        let allowed = (0..=3_000).step_by(20).filter(|now| bucket.take(*now).is_ok()).count();
        assert_eq!(allowed, 35, "5 at once and 10 a second for 3 seconds");
    }

    #[test]
    fn a_refusal_says_when_to_come_back() {
        let mut bucket = TokenBucket::new(4, 1, 0);
        assert_eq!(bucket.take(0), Ok(()));
        assert_eq!(bucket.take(100), Err(150));
        assert_eq!(bucket.take(250), Ok(()));
        assert_eq!(bucket.take_many(2, 250), Err(u64::MAX), "more than it ever holds");
    }

    #[test]
    fn a_clock_that_goes_back_gives_nothing_away() {
        let mut bucket = TokenBucket::new(1, 1, 10_000);
        assert_eq!(bucket.take(10_000), Ok(()));
        assert!(bucket.take(0).is_err());
        assert!(bucket.take(10_500).is_err());
        assert_eq!(bucket.take(11_000), Ok(()));
    }

    #[test]
    fn a_clock_that_is_put_right_is_not_waited_for() {
        let mut bucket = TokenBucket::new(1, 1, 3_600_000);
        assert_eq!(bucket.take(3_600_000), Ok(()));
        assert!(bucket.take(1_000).is_err(), "going back gives nothing");
        assert!(bucket.take(1_900).is_err());
        assert_eq!(bucket.take(2_000), Ok(()), "a second later there is one");
    }

    #[test]
    fn what_was_taken_in_vain_comes_back() {
        let mut bucket = TokenBucket::with_interval(1, 60_000, 3, 0);
        assert_eq!((bucket.take_many(3, 0), bucket.tokens(0), bucket.full_in_ms(0)), (Ok(()), 0, 180_000));
        bucket.give_back(9);
        assert_eq!((bucket.tokens(0), bucket.full_in_ms(0)), (3, 0), "never more than it holds");
    }

    proptest! {
        /// Contract C068, against a model with exact fractions: in no window are more tokens
        /// allowed than the capacity plus rate times time, and from the start never fewer than the
        /// exact model less one. The level is persisted and restored in between.
        #[test]
        fn it_allows_what_the_exact_model_allows(
            refill in 1u64..500, span_ms in 1u64..5_000, capacity in 1u64..50,
            asked in prop::collection::vec((0u64..200, 1u64..4, any::<bool>()), 1..300),
        ) {
            let mut bucket = TokenBucket::with_interval(refill, span_ms, capacity, 0);
            // The exact model, in tokens as fractions of span_ms.
            let (mut exact, mut now, mut restarts) = (u128::from(capacity * span_ms), 0u64, 0u128);
            let mut taken: Vec<(u64, u64)> = Vec::new();
            for (step, tokens, restart) in asked {
                now += step;
                exact = (exact + u128::from(step * refill)).min(u128::from(capacity * span_ms));
                if restart {
                    let level = bucket.level();
                    bucket = TokenBucket::with_interval(refill, span_ms, capacity, now);
                    bucket.restore(level);
                    restarts += 1;
                }
                let wanted = u128::from(tokens * span_ms);
                let allowed = bucket.take_many(tokens, now).is_ok();
                prop_assert!(!allowed || exact >= wanted, "more than the model at {}", now);
                // Each restart may lose what is gained in a millisecond.
                let slack = restarts * u128::from(refill);
                prop_assert!(allowed || exact < wanted + slack, "fewer than the model at {}", now);
                if allowed {
                    exact -= wanted;
                    taken.push((now, tokens));
                }
            }
            for (from, (start, _)) in taken.iter().enumerate() {
                let mut sum = 0;
                for (at, tokens) in &taken[from..] {
                    sum += tokens * span_ms;
                    prop_assert!(sum <= capacity * span_ms + (at - start) * refill);
                }
            }
        }
    }
}
