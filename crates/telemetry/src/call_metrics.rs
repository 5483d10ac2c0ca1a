//! The metrics of one method. Each thread counts its calls in a cell of its own; the cells are
//! merged into the metrics of all requests before those are read.

use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use prometheus::local::{LocalHistogram, LocalIntCounter};
use prometheus::{HistogramVec, IntCounterVec};
use thread_local::ThreadLocal;

use super::open_metrics::Exemplars;
use super::per_thread::CacheLine;
use super::trace::TraceContext;

/// The metrics of one method, with its labels resolved once.
#[derive(Clone, Debug)]
pub struct CallMetrics {
    endpoint: Box<str>,
    all: Arc<RequestMetrics>,
    /// From the first call on: hundreds of methods that nobody calls would be most of a page.
    cells: OnceLock<Arc<CallCells>>,
}

/// The metrics of all requests, over sockets and over HTTP.
#[derive(Debug)]
pub(super) struct RequestMetrics {
    /// Requests answered, by `method` (GET, WS …), `endpoint` (route or registered method) and
    /// `status`.
    pub(super) counts: IntCounterVec,
    /// Time from the complete request to its answer.
    pub(super) times: HistogramVec,
    pub(super) exemplars: Exemplars,
    called: Mutex<Vec<Weak<CallCells>>>,
}

type CallCells = ThreadLocal<CacheLine<Mutex<CallCell>>>;

/// The calls of one method on one thread that are not merged yet.
#[derive(Debug)]
struct CallCell {
    succeeded: LocalIntCounter,
    times: LocalHistogram,
}

impl CallMetrics {
    pub(super) fn new(endpoint: &str, all: &Arc<RequestMetrics>) -> Self {
        Self { endpoint: endpoint.into(), all: Arc::clone(all), cells: OnceLock::new() }
    }

    /// The name of the method in these metrics.
    pub fn endpoint(&self) -> &str {
        &self.endpoint
    }

    /// Counts the time of a call, and the call itself if it has succeeded. A failure is counted by
    /// its code.
    pub fn observe(&self, succeeded: bool, took: Duration, trace: Option<TraceContext>) {
        let cells = self.cells.get_or_init(|| self.all.new_cells());
        let cell = cells.get_or(|| self.new_cell()).0.lock();
        cell.succeeded.inc_by(succeeded.into());
        cell.times.observe(took.as_secs_f64());
        self.all.exemplars.record("WS", &self.endpoint, took, trace);
    }

    fn new_cell(&self) -> CacheLine<Mutex<CallCell>> {
        let succeeded = self.all.counts.with_label_values(&["WS", &self.endpoint, "ok"]).local();
        let times = self.all.times.with_label_values(&["WS", &self.endpoint]).local();
        CacheLine(Mutex::new(CallCell { succeeded, times }))
    }
}

impl RequestMetrics {
    pub(super) fn new(counts: IntCounterVec, times: HistogramVec) -> Self {
        Self { counts, times, exemplars: Exemplars::default(), called: Mutex::default() }
    }

    /// Merges what the threads have counted, and returns the metrics for reading.
    pub(super) fn merged(&self) -> &Self {
        for cells in self.called.lock().iter().filter_map(Weak::upgrade) {
            cells.iter().for_each(|cell| cell.0.lock().merge());
        }
        self
    }

    fn new_cells(&self) -> Arc<CallCells> {
        let (cells, mut called) = (Arc::default(), self.called.lock());
        // Methods come and go while the server runs.
        if called.len() == called.capacity() {
            called.retain(|cells| cells.strong_count() > 0);
        }
        called.push(Arc::downgrade(&cells));
        cells
    }
}

impl CallCell {
    fn merge(&self) {
        self.succeeded.flush();
        self.times.flush();
    }
}

impl Drop for CallCell {
    fn drop(&mut self) {
        self.merge();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Metrics;

    #[test]
    fn calls_count_whichever_thread_ran_them_and_after_their_method_is_gone() {
        let metrics = Metrics::new();
        let (stays, goes) = (metrics.call("a:stays"), metrics.call("a:goes"));
        std::thread::scope(|scope| {
            for method in [&stays, &stays, &goes] {
                scope.spawn(|| (0..100).for_each(|_| method.observe(true, Duration::from_secs(1), None)));
            }
        });
        drop(goes);
        assert_eq!(metrics.request_totals(), (300, 300.0));
        stays.observe(false, Duration::from_secs(1), None);
        let page = metrics.render();
        assert!(page.contains(r#"requests_total{endpoint="a:stays",method="WS",status="ok"} 200"#), "{page}");
        assert!(page.contains(r#"seconds_count{endpoint="a:stays",method="WS"} 201"#), "{page}");
    }
}
