//! Counters for what happens with every message. Each thread adds to a cell of its own, and a
//! scrape adds up the cells, so that workers do not contend for a cache line (a sharded counter).

use std::sync::atomic::{AtomicU64, Ordering};

use prometheus::core::{Atomic, GenericCounter, GenericCounterVec};
use thread_local::ThreadLocal;

/// A counter with a cell for each thread.
pub type PerThreadCounter = GenericCounter<PerThread>;

/// Such counters, with labels.
pub type PerThreadCounterVec = GenericCounterVec<PerThread>;

/// The value of a [`PerThreadCounter`]. What a thread has counted stays after its end.
#[derive(Debug, Default)]
pub struct PerThread(ThreadLocal<CacheLine<AtomicU64>>);

/// A value that shares its cache line with no other.
#[derive(Debug, Default)]
#[repr(align(64))]
pub(super) struct CacheLine<T>(pub(super) T);

impl Atomic for PerThread {
    type T = u64;

    fn new(value: u64) -> Self {
        let counter = Self::default();
        counter.set(value);
        counter
    }

    fn set(&self, value: u64) {
        self.inc_by(value.wrapping_sub(self.get()));
    }

    fn get(&self) -> u64 {
        self.0.iter().fold(0, |sum, cell| sum.wrapping_add(cell.0.load(Ordering::Relaxed)))
    }

    fn inc_by(&self, delta: u64) {
        self.0.get_or_default().0.fetch_add(delta, Ordering::Relaxed);
    }

    fn dec_by(&self, delta: u64) {
        self.inc_by(delta.wrapping_neg());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_threads_have_counted_outlives_them() {
        let counter = PerThreadCounter::new("counted_total", "Counted").unwrap();
        for round in 1..=3 {
            std::thread::scope(|scope| {
                (0..4).for_each(|_| drop(scope.spawn(|| (0..1_000).for_each(|_| counter.inc()))));
            });
            assert_eq!(counter.get(), round * 4_000);
        }
        counter.reset();
        assert_eq!(counter.get(), 0);
    }
}
