//! The rate limits of job types, as sliding windows. The commit of a lease counts it in the store
//! too, for the next process.

use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use parking_lot::Mutex;

use super::ids::JobType;
use super::keys;
use super::lease::Lease;
use super::options::QueueOptions;
use super::shares::counter;
use super::step::JobStep;
use store::{Expiry, Value, View};

/// The rate limits of all types that have one.
#[derive(Debug, Default)]
pub(super) struct RateLimits(Mutex<HashMap<JobType, Window>>);

/// The sliding window of one type: the leases that began in the last time span. A token bucket
/// would let through up to twice as many in one span.
#[derive(Debug, Default)]
struct Window {
    /// How many leases began in each slice of time, with the last moment of the slice. The oldest
    /// comes first.
    slices: VecDeque<(u64, u64)>,
    /// Reserved for leases that are about to be given out.
    reserved: u64,
}

/// Slices of a time span. A lease leaves the window with the last moment of its slice, at most a
/// hundredth late.
const SLICES: u64 = 100;

/// The last moment of the slice that has `at_ms`.
fn end_of_slice(per_ms: u64, at_ms: u64) -> u64 {
    let slice = (per_ms / SLICES).max(1);
    at_ms - at_ms % slice + slice - 1
}

impl Window {
    fn count(&mut self, per_ms: u64, now_ms: u64) -> u64 {
        // If the clock was set back, leases in the far future do not count.
        self.slices.retain(|(last, _)| last + per_ms > now_ms && *last <= now_ms + per_ms);
        self.reserved + self.slices.iter().map(|(_, began)| began).sum::<u64>()
    }

    fn begin(&mut self, per_ms: u64, at_ms: u64) {
        let last = end_of_slice(per_ms, at_ms);
        match self.slices.back_mut().filter(|(there, _)| *there >= last) {
            Some((_, began)) => *began += 1,
            None => self.slices.push_back((last, 1)),
        }
    }
}

/// What is reserved for leases that are about to be given out, by type.
pub(super) type Reserved = HashMap<JobType, u64>;

impl JobStep<'_> {
    /// Adds the leases of a type to the stored slice of its rate limit.
    pub(super) fn count_leases(&mut self, kind: &JobType, given: &[(u64, Lease)]) {
        let began = given.iter().filter(|(_, lease)| lease.job.kind == *kind).count();
        let Some((_, per_ms)) = self.options.rate_of(kind).filter(|_| began > 0) else { return };
        let last = end_of_slice(per_ms, self.now_ms);
        let key = keys::rate(kind, last);
        let count = counter(self.view, &key) + began;
        self.put(key, Value::json(count.to_string().as_bytes()), Expiry::At(last.saturating_add(per_ms)));
    }
}

impl RateLimits {
    /// Continues the windows that are in the store.
    pub(super) fn load(view: &View) -> Self {
        let slices = view.prefix(keys::RATES.as_bytes()).filter_map(|(key, _)| {
            let key = str::from_utf8(key).ok()?;
            let (kind, last) = key.strip_prefix(keys::RATES)?.rsplit_once('/')?;
            Some((kind.parse().ok()?, (last.parse().ok()?, counter(view, key) as u64)))
        });
        let mut windows = HashMap::<JobType, Window>::new();
        slices.for_each(|(kind, slice)| windows.entry(kind).or_default().slices.push_back(slice));
        Self(Mutex::new(windows))
    }

    /// Reserves what at most `most` leases need.
    pub(super) fn reserve(&self, options: &QueueOptions, most: usize, now_ms: u64) -> Reserved {
        let mut reserved = Reserved::new();
        if options.types.is_empty() {
            return reserved;
        }
        let mut windows = self.0.lock();
        for kind in options.types.keys().filter_map(|name| name.parse::<JobType>().ok()) {
            let Some((rate, per_ms)) = options.rate_of(&kind) else { continue };
            let window = windows.entry(kind.clone()).or_default();
            let free = rate.saturating_sub(window.count(per_ms, now_ms)).min(most as u64);
            window.reserved += free;
            reserved.insert(kind, free);
        }
        reserved
    }

    /// Counts the leases that were given out, and returns the rest of the reservation.
    pub(super) fn confirm(&self, options: &QueueOptions, reserved: Reserved, given: &[(u64, Lease)]) {
        if reserved.is_empty() {
            return;
        }
        let mut windows = self.0.lock();
        for (kind, reserved) in reserved {
            let (Some(window), Some((_, per_ms))) = (windows.get_mut(&kind), options.rate_of(&kind)) else {
                continue;
            };
            window.reserved = window.reserved.saturating_sub(reserved);
            for (_, lease) in given.iter().filter(|(_, lease)| lease.job.kind == kind) {
                window.begin(per_ms, lease.job.last_updated);
            }
        }
    }
}

/// The longest time until one more job of a type may be leased.
pub(super) fn next_in(options: &QueueOptions, kind: &JobType) -> Option<Duration> {
    options.rate_of(kind).map(|(rate, per_ms)| Duration::from_millis((per_ms / rate).max(1)))
}

#[cfg(test)]
mod tests {
    use super::super::options::TypeOptions;
    use super::*;
    use base::DurationOption;

    #[test]
    fn no_span_of_time_has_more_than_its_rate_wherever_it_begins() {
        let (mut options, rate_limits) = (QueueOptions::default(), RateLimits::default());
        let kind: JobType = "a".parse().unwrap();
        let ten = TypeOptions { rate: 10, per: DurationOption::secs(5), ..TypeOptions::default() };
        options.types.insert("a".into(), ten);
        let mut began: Vec<u64> = Vec::new();
        for now_ms in (1_000_000..1_030_000).step_by(7) {
            let free = rate_limits.reserve(&options, 3, now_ms)[&kind];
            let mut windows = rate_limits.0.lock();
            let window = windows.get_mut(&kind).unwrap();
            window.reserved -= free;
            (0..free).for_each(|_| window.begin(5_000, now_ms));
            began.extend((0..free).map(|_| now_ms));
        }
        for from in &began {
            let within = began.iter().filter(|at| (*from..from + 5_000).contains(at)).count();
            assert!(within <= 10, "{within} within 5 s from {from} on");
        }
        assert_eq!(began.len(), 60, "and no fewer than may");
    }
}
