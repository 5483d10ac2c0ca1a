//! A fixed-window rate limit by address, as front ends of `/api` expect it.

use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;

use base::BoundedTable;

/// The most addresses that are tracked. Beyond that, addresses with an expired window are removed,
/// and new ones share a window.
const ADDRESSES_MAX: usize = 100_000;

/// Request counters by address. Clones share them.
#[derive(Clone, Debug)]
pub(super) struct WindowLimiter(Arc<Mutex<BoundedTable<IpAddr, Window>>>);

impl Default for WindowLimiter {
    fn default() -> Self {
        Self(Arc::new(Mutex::new(BoundedTable::new(ADDRESSES_MAX))))
    }
}

#[derive(Clone, Copy, Debug)]
struct Window {
    ends_ms: u64,
    requests: u64,
}

/// What the limit still allows an address.
pub(super) struct WindowState {
    pub(super) allowed: bool,
    pub(super) remaining: u64,
    /// Seconds until the window ends.
    pub(super) reset_s: u64,
}

impl WindowLimiter {
    /// Counts a request.
    pub(super) fn take(&self, address: IpAddr, limit: u64, window_ms: u64, now_ms: u64) -> WindowState {
        let mut windows = self.0.lock();
        let fresh = || Window { ends_ms: 0, requests: 0 };
        let window = windows.entry(&address, fresh, |window| window.ends_ms <= now_ms);
        // A window that ends later than a new one would was started before the clock was set back.
        if window.ends_ms <= now_ms || window.ends_ms > now_ms + window_ms {
            *window = Window { ends_ms: now_ms + window_ms, requests: 0 };
        }
        window.requests = window.requests.saturating_add(1);
        WindowState {
            allowed: window.requests <= limit,
            remaining: limit.saturating_sub(window.requests),
            reset_s: (window.ends_ms - now_ms).div_ceil(1_000),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_window_lets_so_many_through_and_then_the_next_one_does() {
        let (rate, address) = (WindowLimiter::default(), IpAddr::from([127, 0, 0, 1]));
        let take = |now_ms| rate.take(address, 3, 1_000, now_ms);
        let first: Vec<_> = (0..4).map(|_| take(500)).map(|left| (left.allowed, left.remaining)).collect();
        assert_eq!(first, [(true, 2), (true, 1), (true, 0), (false, 0)]);
        assert_eq!((take(1_499).allowed, take(1_499).reset_s), (false, 1));
        assert!(take(1_500).allowed);
        assert!(rate.take(IpAddr::from([127, 0, 0, 2]), 3, 1_000, 500).allowed);
        rate.take(address, 3, 1_000, 3_600_000);
        let left = take(2_000);
        assert_eq!((left.allowed, left.reset_s), (true, 1), "after a clock that was an hour ahead");
    }
}
