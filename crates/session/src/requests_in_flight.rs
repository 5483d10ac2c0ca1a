//! The count of a server's requests in flight, for which a drain waits.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use prometheus::IntGauge;

/// Requests that were accepted and are not answered yet.
#[derive(Debug)]
pub struct RequestsInFlight {
    all: IntGauge,
    is_marked: AtomicBool,
    /// Those that began after [`RequestsInFlight::mark`]. They change `all` under this lock, so
    /// that the difference is exact.
    later: Mutex<i64>,
}

/// When a request began, for [`RequestsInFlight::end`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct RequestStart {
    after_mark: bool,
}

/// Counts as a request in flight until it is dropped.
#[derive(Debug)]
pub struct CountedRequest(Arc<RequestsInFlight>, RequestStart);

/// The requests that were in flight at [`RequestsInFlight::mark`].
#[derive(Debug)]
pub struct EarlierRequests(Arc<RequestsInFlight>);

impl RequestsInFlight {
    pub(crate) fn new(all: IntGauge) -> Self {
        Self { all, is_marked: AtomicBool::new(false), later: Mutex::new(0) }
    }

    /// The number of requests in flight.
    pub fn get(&self) -> i64 {
        self.all.get()
    }

    /// Counts a request until the result is dropped.
    pub fn track(self: &Arc<Self>) -> CountedRequest {
        CountedRequest(Arc::clone(self), self.begin())
    }

    /// Tells the requests so far from later ones, until the result is dropped. There can be one
    /// mark at a time.
    pub fn mark(self: &Arc<Self>) -> EarlierRequests {
        self.is_marked.store(true, Ordering::Relaxed);
        EarlierRequests(Arc::clone(self))
    }

    /// [`RequestsInFlight::track`] for the hot path: it clones no `Arc` that all threads share.
    pub(crate) fn begin(&self) -> RequestStart {
        let start = RequestStart { after_mark: self.is_marked.load(Ordering::Relaxed) };
        self.add(start, 1);
        start
    }

    pub(crate) fn end(&self, start: RequestStart) {
        self.add(start, -1);
    }

    fn add(&self, start: RequestStart, count: i64) {
        let mut later = start.after_mark.then(|| self.later.lock());
        if let Some(later) = &mut later {
            **later += count;
        }
        self.all.add(count);
    }
}

impl EarlierRequests {
    /// Whether any of them is still in flight.
    pub fn are_running(&self) -> bool {
        let later = self.0.later.lock();
        self.0.get() > *later
    }

    /// Whether no later request is in flight.
    pub fn are_alone(&self) -> bool {
        *self.0.later.lock() == 0
    }
}

impl Drop for CountedRequest {
    fn drop(&mut self) {
        self.0.end(self.1);
    }
}

impl Drop for EarlierRequests {
    fn drop(&mut self) {
        self.0.is_marked.store(false, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use crate::ConnectionMetrics;

    #[test]
    fn a_mark_waits_only_for_earlier_requests_and_can_be_set_again() {
        let requests = ConnectionMetrics::default().in_flight;
        for _ in 0..2 {
            let early = requests.track();
            let earlier = requests.mark();
            let (late, brief) = (requests.track(), requests.track());
            drop(brief);
            assert_eq!((earlier.are_running(), requests.get()), (true, 2));
            drop(early);
            assert_eq!((earlier.are_running(), requests.get()), (false, 1));
            assert!(!earlier.are_alone());
            drop(late);
            assert!(earlier.are_alone());
        }
    }
}
