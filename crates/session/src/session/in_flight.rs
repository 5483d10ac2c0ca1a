//! The number and size of the in-flight requests of a session.

use std::sync::atomic::{AtomicU64, Ordering};

/// The in-flight requests of a session: their number in the upper bits, their bytes in the lower
/// ones, so that one atomic addition counts both.
#[derive(Debug, Default)]
pub(crate) struct InFlightRequests(AtomicU64);

const ONE_REQUEST: u64 = 1 << 40;

impl InFlightRequests {
    /// Adds a request of `bytes` bytes. `false` if a limit is reached.
    pub(crate) fn add(&self, bytes: usize, count_max: usize, bytes_max: usize) -> bool {
        let before = self.0.fetch_add(ONE_REQUEST + bytes as u64, Ordering::Relaxed);
        let (count, held) = (before / ONE_REQUEST, before % ONE_REQUEST);
        // A single request passes, however large it is.
        let fits = count < count_max as u64 && (count == 0 || held + bytes as u64 <= bytes_max as u64);
        if !fits {
            self.remove(bytes);
        }
        fits
    }

    /// The number of in-flight requests.
    pub(crate) fn count(&self) -> u64 {
        self.0.load(Ordering::Relaxed) / ONE_REQUEST
    }

    /// The size of their payloads.
    pub(crate) fn bytes(&self) -> usize {
        (self.0.load(Ordering::Relaxed) % ONE_REQUEST) as usize
    }

    /// Whether there is no in-flight request.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.load(Ordering::Relaxed) < ONE_REQUEST
    }

    pub(crate) fn remove(&self, bytes: usize) {
        self.0.fetch_sub(ONE_REQUEST + bytes as u64, Ordering::Relaxed);
    }
}
