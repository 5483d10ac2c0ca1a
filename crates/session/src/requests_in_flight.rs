//! The count of a server's requests in flight, for which a drain waits.

use std::sync::atomic::{AtomicI64, AtomicU8, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use prometheus::IntGauge;
use prometheus::core::{Collector, Desc};
use prometheus::proto::MetricFamily;

/// The requests that one server has accepted and not answered yet.
#[derive(Debug, Default)]
pub struct RequestsInFlight {
    all: Arc<AtomicI64>,
    /// How many marks are set.
    marks: AtomicU8,
    /// For each mark, those that began after it. They change `all` under this lock, so that the
    /// difference is exact.
    later: Mutex<Vec<i64>>,
}

/// When a request began, for [`RequestsInFlight::end`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct RequestStart {
    after_marks: u8,
}

/// Counts as a request in flight until it is dropped.
#[derive(Debug)]
pub struct CountedRequest(Arc<RequestsInFlight>, RequestStart);

/// The requests that were in flight at [`RequestsInFlight::mark`].
#[derive(Debug)]
pub struct EarlierRequests(Arc<RequestsInFlight>, usize);

/// The metric of requests in flight: the sum over the servers of a node. A former leader's server
/// is among them while a request blocks one of its threads.
#[derive(Clone, Debug)]
pub struct InFlightGauge {
    servers: Arc<Mutex<Vec<Weak<AtomicI64>>>>,
    gauge: IntGauge,
}

impl RequestsInFlight {
    /// The number of requests in flight.
    pub fn get(&self) -> i64 {
        self.all.load(Ordering::Relaxed)
    }

    /// Counts a request until the result is dropped.
    pub fn track(self: &Arc<Self>) -> CountedRequest {
        CountedRequest(Arc::clone(self), self.begin())
    }

    /// Tells the requests so far from later ones, until the result is dropped. Marks nest: drop
    /// the last one first.
    pub fn mark(self: &Arc<Self>) -> EarlierRequests {
        let mut later = self.later.lock();
        let mark = usize::from(self.marks.fetch_add(1, Ordering::Relaxed));
        if mark == later.len() {
            later.push(0);
        }
        EarlierRequests(Arc::clone(self), mark)
    }

    /// [`RequestsInFlight::track`] for the hot path: it clones no `Arc` that all threads share.
    pub(crate) fn begin(&self) -> RequestStart {
        let start = RequestStart { after_marks: self.marks.load(Ordering::Relaxed) };
        self.add(start, 1);
        start
    }

    pub(crate) fn end(&self, start: RequestStart) {
        self.add(start, -1);
    }

    fn add(&self, start: RequestStart, count: i64) {
        match start.after_marks {
            0 => self.add_to_all(count),
            marks => self.add_later(marks.into(), count),
        }
    }

    #[cold]
    fn add_later(&self, marks: usize, count: i64) {
        let mut later = self.later.lock();
        later.iter_mut().take(marks).for_each(|it| *it += count);
        self.add_to_all(count);
    }

    fn add_to_all(&self, count: i64) {
        self.all.fetch_add(count, Ordering::Relaxed);
    }
}

impl EarlierRequests {
    /// Whether any of them is still in flight.
    pub fn are_running(&self) -> bool {
        let later = self.0.later.lock();
        self.0.get() > later[self.1]
    }

    /// Whether no later request is in flight.
    pub fn are_alone(&self) -> bool {
        self.0.later.lock()[self.1] == 0
    }
}

impl InFlightGauge {
    pub(crate) fn new() -> prometheus::Result<Self> {
        let gauge = IntGauge::new("helios_requests_in_flight", "Requests not yet answered")?;
        Ok(Self { servers: Arc::default(), gauge })
    }

    /// The number of requests in flight.
    pub fn get(&self) -> i64 {
        self.servers.lock().iter().filter_map(Weak::upgrade).map(|all| all.load(Ordering::Relaxed)).sum()
    }

    /// Begins the count of a new server.
    pub(crate) fn add_server(&self) -> Arc<RequestsInFlight> {
        let (requests, mut servers) = (Arc::<RequestsInFlight>::default(), self.servers.lock());
        servers.retain(|all| all.strong_count() > 0);
        servers.push(Arc::downgrade(&requests.all));
        requests
    }
}

impl Collector for InFlightGauge {
    fn desc(&self) -> Vec<&Desc> {
        self.gauge.desc()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        self.gauge.set(self.get());
        self.gauge.collect()
    }
}

impl Drop for CountedRequest {
    fn drop(&mut self) {
        self.0.end(self.1);
    }
}

impl Drop for EarlierRequests {
    fn drop(&mut self) {
        self.0.marks.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_counts_its_own_requests_and_the_metric_those_of_all() {
        let gauge = InFlightGauge::new().unwrap();
        let blocked = gauge.add_server().track();
        let next = gauge.add_server();
        let _running = next.track();
        assert_eq!((next.get(), gauge.get()), (1, 2));
        drop(blocked);
        assert_eq!((next.get(), gauge.get()), (1, 1));
    }

    #[test]
    fn a_mark_waits_only_for_earlier_requests_and_can_be_set_again() {
        let requests = Arc::<RequestsInFlight>::default();
        for _ in 0..2 {
            let early = requests.track();
            let earlier = requests.mark();
            let (late, brief) = (requests.track(), requests.track());
            drop(brief);
            assert_eq!((earlier.are_running(), requests.get()), (true, 2));
            drop(early);
            assert_eq!((earlier.are_running(), requests.get()), (false, 1));
            assert!(!earlier.are_alone());
            let second = requests.mark();
            assert!(second.are_running() && second.are_alone());
            drop(late);
            assert!(!second.are_running());
            assert!(earlier.are_alone());
        }
    }
}
