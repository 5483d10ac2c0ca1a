//! How fast a backend answers: recent percentiles, and an average for load balancing.

use std::sync::atomic::{AtomicU32, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

/// Four buckets for each power of two of microseconds.
const BUCKETS: usize = 128;

/// How quickly the average forgets.
const DECAY_MS: f32 = 10_000.0;

/// Updated by all threads without a lock. Updates that collide may lose one sample.
#[derive(Debug)]
pub(crate) struct Latency {
    buckets: [AtomicU32; BUCKETS],
    /// Responses that say that the server has failed.
    errors: AtomicU32,
    /// The average in microseconds as a float, and below it the time of the last sample in
    /// milliseconds.
    average: AtomicU64,
}

impl Default for Latency {
    fn default() -> Self {
        Self {
            buckets: [const { AtomicU32::new(0) }; BUCKETS],
            errors: AtomicU32::new(0),
            average: AtomicU64::new(0),
        }
    }
}

impl Latency {
    pub(crate) fn observe(&self, took: Duration, server_error: bool, now_ms: u64) {
        let micros = u32::try_from(took.as_micros()).unwrap_or(u32::MAX);
        self.buckets[bucket(micros)].fetch_add(1, Relaxed);
        if server_error {
            self.errors.fetch_add(1, Relaxed);
        }
        let (sample, now_ms) = (micros as f32, now_ms as u32);
        let before = self.average.load(Relaxed);
        let (average, at_ms) = (f32::from_bits((before >> 32) as u32), before as u32);
        // Peaks count at once, improvements only after a while.
        let kept = if sample > average { 0.0 } else { kept_after(now_ms.wrapping_sub(at_ms)) };
        let average = average * kept + sample * (1.0 - kept);
        self.average.store(u64::from(average.to_bits()) << 32 | u64::from(now_ms), Relaxed);
    }

    /// The average in microseconds (exponentially weighted, sensitive to peaks). It fades without
    /// new samples, so that a slow backend is tried again.
    pub(crate) fn average_micros(&self, now_ms: u64) -> f32 {
        let average = self.average.load(Relaxed);
        let age_ms = (now_ms as u32).wrapping_sub(average as u32);
        f32::from_bits((average >> 32) as u32) * kept_after(age_ms)
    }

    /// The number of recent responses, and how many of them were server errors.
    pub(crate) fn counts(&self) -> (u32, u32) {
        (self.buckets.iter().map(|bucket| bucket.load(Relaxed)).sum(), self.errors.load(Relaxed))
    }

    /// The time within which this share of recent responses began, within 25 %.
    pub(crate) fn percentile(&self, share: f64) -> Duration {
        let wanted = (f64::from(self.counts().0) * share).ceil() as u32;
        let mut seen = 0;
        let reached = self.buckets.iter().position(|bucket| {
            seen += bucket.load(Relaxed);
            seen >= wanted && seen > 0
        });
        reached.map_or(Duration::ZERO, |bucket| Duration::from_micros(upper_end(bucket)))
    }

    /// Forgets half of everything. Called every few seconds, so that percentiles are recent.
    pub(crate) fn age(&self) {
        for count in self.buckets.iter().chain([&self.errors]) {
            // Rounded down: a single slow response is forgotten too.
            let _ = count.fetch_update(Relaxed, Relaxed, |count| Some(count / 2));
        }
    }

    pub(crate) fn forget(&self) {
        self.buckets.iter().chain([&self.errors]).for_each(|count| count.store(0, Relaxed));
    }
}

/// How much of the average still counts.
fn kept_after(age_ms: u32) -> f32 {
    (-(age_ms as f32) / DECAY_MS).exp()
}

fn bucket(micros: u32) -> usize {
    if micros < 4 {
        return micros as usize;
    }
    let power = 31 - micros.leading_zeros();
    let quarter = (micros >> (power - 2)) & 3;
    (power * 4 + quarter) as usize - 4
}

fn upper_end(bucket: usize) -> u64 {
    if bucket < 4 {
        return bucket as u64 + 1;
    }
    let (power, quarter) = ((bucket + 4) / 4, (bucket + 4) % 4);
    (5 + quarter as u64) << (power - 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_duration_is_in_a_bucket_that_ends_shortly_after_it() {
        for micros in (0..100_000).chain([u32::MAX / 3, u32::MAX]) {
            let end = upper_end(bucket(micros));
            let micros = u64::from(micros);
            assert!(end > micros && end <= micros * 5 / 4 + 1, "{micros} in a bucket to {end}");
        }
    }

    #[test]
    fn percentiles_and_the_average_follow_the_samples() {
        let latency = Latency::default();
        for sample in 1..=100 {
            latency.observe(Duration::from_millis(sample), false, 1_000);
        }
        let median = latency.percentile(0.5).as_millis();
        assert!((50..=63).contains(&median), "{median}");
        assert!(latency.average_micros(1_000) > 99_000.0, "peaks count at once");
        latency.observe(Duration::from_millis(1), false, 60_000);
        assert!(latency.average_micros(60_000) < 5_000.0);
        latency.observe(Duration::from_secs(2), false, 60_000);
        assert!(latency.average_micros(120_000) < 6_000.0, "it fades by itself");
        latency.forget();
        assert_eq!((latency.percentile(0.5), latency.counts()), (Duration::ZERO, (0, 0)));
    }
}
