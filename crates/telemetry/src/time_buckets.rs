//! Quantiles of durations that histograms have counted.

use prometheus::Histogram;
use prometheus::core::Metric as _;

/// How many durations were at most how long, by the bounds of a histogram.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct TimeBuckets(Vec<(f64, u64)>);

impl TimeBuckets {
    /// Reads one histogram.
    pub fn of(histogram: &Histogram) -> Self {
        Self::default().and(histogram.metric().get_histogram())
    }

    /// Adds a histogram with the same bounds.
    pub(super) fn and(mut self, histogram: &prometheus::proto::Histogram) -> Self {
        let bounded = histogram.get_bucket().iter().map(|it| (it.upper_bound(), it.cumulative_count()));
        // The library leaves out the last one.
        let buckets: Vec<_> = bounded.chain([(f64::INFINITY, histogram.get_sample_count())]).collect();
        self.0.resize(buckets.len().max(self.0.len()), (0.0, 0));
        for (sum, (bound, count)) in self.0.iter_mut().zip(buckets) {
            *sum = (bound, sum.1 + count);
        }
        self
    }

    /// What was counted since an earlier reading.
    #[must_use]
    pub fn since(&self, before: &Self) -> Self {
        let earlier = before.0.iter().map(|(_, count)| *count).chain(std::iter::repeat(0));
        Self(
            self.0
                .iter()
                .zip(earlier)
                .map(|((bound, now), then)| (*bound, now.saturating_sub(then)))
                .collect(),
        )
    }

    /// The duration in seconds that a part of them, such as 0.99, did not exceed, estimated within
    /// its bucket. 0 without any.
    pub fn quantile(&self, part: f64) -> f64 {
        let wanted = part * self.0.last().map_or(0, |(_, count)| *count) as f64;
        let mut below = (0.0, 0);
        for &(bound, count) in &self.0 {
            if count > 0 && count as f64 >= wanted {
                let share = (wanted - below.1 as f64) / (count - below.1).max(1) as f64;
                return if bound.is_finite() { below.0 + (bound - below.0) * share } else { below.0 };
            }
            below = (bound, count);
        }
        0.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_lie_within_their_bucket() {
        let before = TimeBuckets(vec![(0.001, 5), (0.01, 5), (0.1, 5)]);
        let now = TimeBuckets(vec![(0.001, 95), (0.01, 103), (0.1, 105)]);
        let between = now.since(&before);
        assert!((between.quantile(0.5) - 0.001 * 50.0 / 90.0).abs() < 1e-9);
        assert!((between.quantile(0.99) - 0.055).abs() < 1e-9, "{}", between.quantile(0.99));
        assert_eq!(now.since(&now).quantile(0.99), 0.0);
        assert_eq!(TimeBuckets::default().quantile(0.99), 0.0);
    }
}
