//! A retry budget: retries are a share of all requests, so that they cannot multiply the load on
//! backends that fail because of it.

use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

/// In fifths of a retry: each request earns one, so retries are up to 20 % of requests.
#[derive(Debug)]
pub(crate) struct RetryBudget(AtomicU32);

const PRICE: u32 = 5;

/// What a route begins with, and the most that it saves up: a backend that is lost may have had
/// hundreds of long polls.
const INITIAL: u32 = 100 * PRICE;
const SAVED_MAX: u32 = 1_000 * PRICE;

impl Default for RetryBudget {
    fn default() -> Self {
        Self(AtomicU32::new(INITIAL))
    }
}

impl RetryBudget {
    /// A request was received.
    pub(super) fn deposit(&self) {
        // Threads that collide may lose an earning or save one too many.
        let saved = self.0.load(Relaxed);
        if saved < SAVED_MAX {
            self.0.store(saved + 1, Relaxed);
        }
    }

    /// Asks for a retry.
    pub(super) fn withdraw(&self) -> bool {
        self.0.fetch_update(Relaxed, Relaxed, |saved| saved.checked_sub(PRICE)).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fifth_of_all_requests_may_be_repeated() {
        let budget = RetryBudget::default();
        assert_eq!((0..1_000).filter(|_| budget.withdraw()).count(), 100, "what it begins with");
        let repeated = (0..1_000).filter(|_| {
            budget.deposit();
            budget.withdraw()
        });
        assert_eq!(repeated.count(), 200);
        (0..10_000).for_each(|_| budget.deposit());
        assert_eq!((0..10_000).filter(|_| budget.withdraw()).count(), 1_000, "what was saved");
    }
}
