//! Outlier detection: a backend that does far worse than the others in its pool.

use std::time::Duration;

/// What recent requests to a backend have experienced.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    pub(super) requests: u32,
    pub(super) errors: u32,
    pub(super) median: Duration,
}

/// Fewer requests say nothing.
const REQUESTS_MIN: u32 = 20;

/// Below this, a backend is fast enough, whatever the others do.
const SLOW: Duration = Duration::from_millis(100);

/// Whether the first sample is an outlier among the others, and why. With session affinity, an
/// ejection costs clients their backend, so another one must be known to do better.
pub(super) fn outlier(one: Sample, others: &[Sample], has_affinity: bool) -> Option<&'static str> {
    if one.requests < REQUESTS_MIN || others.is_empty() {
        return None;
    }
    let mut medians =
        Vec::from_iter(others.iter().filter(|it| it.requests >= REQUESTS_MIN).map(|it| it.median));
    medians.sort_unstable();
    let typical = medians.get(medians.len() / 2);
    if has_affinity && typical.is_none() {
        return None;
    }
    let (requests, errors) = others.iter().fold((0, 0), |sum, it| (sum.0 + it.requests, sum.1 + it.errors));
    // If the others fail too, the fault is elsewhere. They may have no requests at all: a backend
    // that fails fast looks best to most algorithms.
    if one.errors * 2 >= one.requests && (errors == 0 || errors * 10 < requests) {
        Some("most of its responses are server errors")
    } else if one.median > SLOW && typical.is_some_and(|typical| one.median > *typical * 4) {
        Some("it is more than 4 times slower than the others")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(requests: u32, errors: u32, millis: u64) -> Sample {
        Sample { requests, errors, median: Duration::from_millis(millis) }
    }

    #[test]
    fn only_who_does_far_worse_than_the_others_is_an_outlier() {
        let good = [sample(100, 1, 10), sample(100, 0, 12)];
        for (one, others, expected) in [
            (sample(100, 60, 10), &good[..], true),
            (sample(100, 40, 10), &good[..], false),
            (sample(10, 10, 10), &good[..], false),
            (sample(100, 0, 400), &good[..], true),
            (sample(100, 0, 90), &good[..], false),
            (sample(100, 60, 10), &[sample(100, 60, 10)], false),
            (sample(100, 100, 400), &[], false),
            (sample(100, 60, 10), &[sample(0, 0, 0)], true),
            (sample(100, 60, 10), &[sample(3, 3, 10)], false),
            (sample(100, 0, 400), &[sample(3, 0, 10)], false),
        ] {
            assert_eq!(outlier(one, others, false).is_some(), expected, "{one:?} among {others:?}");
        }
        assert!(outlier(sample(100, 60, 10), &good, true).is_some());
        assert!(outlier(sample(100, 60, 10), &[sample(3, 0, 10)], true).is_none());
    }
}
