//! The OpenMetrics text format, which has exemplars: for each bucket of the time of requests, the
//! trace of the last one in it. Source: <https://prometheus.io/docs/specs/om/open_metrics_spec/>

use std::collections::HashMap;
use std::fmt::Write;
use std::time::Duration;

use jiff::Timestamp;
use parking_lot::Mutex;
use prometheus::TextEncoder;
use prometheus::proto::{MetricFamily, MetricType};

use super::register::BUCKETS;
use super::trace::TraceContext;

/// Its content type.
pub(super) const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// The metric whose buckets have exemplars.
pub(super) const REQUEST_DURATION: &str = "helios_request_duration_seconds";

/// The last request with a trace in each bucket, by endpoint.
#[derive(Debug, Default)]
pub(super) struct Exemplars(Mutex<HashMap<String, Vec<Bucket>>>);

#[derive(Debug)]
struct Bucket {
    method: String,
    /// Its place in [`BUCKETS`]; the one behind them has no limit.
    index: usize,
    last: Exemplar,
}

#[derive(Clone, Copy, Debug)]
struct Exemplar {
    trace: TraceContext,
    seconds: f64,
    at: Timestamp,
}

impl Exemplars {
    /// Remembers a request, if its trace is recorded.
    #[inline]
    pub(super) fn record(&self, method: &str, endpoint: &str, took: Duration, trace: Option<TraceContext>) {
        if let Some(trace) = trace.filter(|trace| trace.is_sampled()) {
            self.replace(method, endpoint, took, trace);
        }
    }

    #[cold]
    fn replace(&self, method: &str, endpoint: &str, took: Duration, trace: TraceContext) {
        let last = Exemplar { trace, seconds: took.as_secs_f64(), at: Timestamp::now() };
        let index = BUCKETS.partition_point(|limit| *limit < last.seconds);
        let mut all = self.0.lock();
        match all.get_mut(endpoint).into_iter().flatten().find(|it| it.index == index && it.method == method)
        {
            Some(bucket) => bucket.last = last,
            None => {
                all.entry(endpoint.into()).or_default().push(Bucket { method: method.into(), index, last })
            }
        }
    }

    /// All of them, by their bucket as it is written on the page.
    fn by_series(&self) -> HashMap<String, Exemplar> {
        let mut series = HashMap::new();
        for (endpoint, buckets) in &*self.0.lock() {
            for Bucket { method, index, last } in buckets {
                let limit = BUCKETS.get(*index).map_or_else(|| "+Inf".to_owned(), f64::to_string);
                let labels = format!("endpoint=\"{endpoint}\",method=\"{method}\",le=\"{limit}\"");
                series.insert(format!("{REQUEST_DURATION}_bucket{{{labels}}}"), *last);
            }
        }
        series
    }
}

/// Writes all metrics.
pub(super) fn encode(families: &[MetricFamily], exemplars: &Exemplars) -> String {
    let (mut page, exemplars) = (String::new(), exemplars.by_series());
    for family in families {
        let Ok(text) = TextEncoder::new().encode_to_string(std::slice::from_ref(family)) else { continue };
        let name = family.name();
        let is_counter = family.get_field_type() == MetricType::COUNTER;
        // OpenMetrics names a counter without the suffix of its samples; one without that suffix is
        // no counter to it.
        let (called, kind) = match name.strip_suffix("_total") {
            Some(called) if is_counter => (called, None),
            _ => (name, is_counter.then_some("unknown")),
        };
        for line in text.lines() {
            if let Some(help) = line.strip_prefix("# HELP ").and_then(|rest| rest.strip_prefix(name)) {
                let _ = writeln!(page, "# HELP {called}{}", help.replace('"', "\\\""));
            } else if let Some(found) = line.strip_prefix("# TYPE ").and_then(|rest| rest.strip_prefix(name))
            {
                let _ = writeln!(page, "# TYPE {called} {}", kind.unwrap_or(found.trim_start()));
            } else {
                page.push_str(line);
                if name == REQUEST_DURATION {
                    write_exemplar(&mut page, line, &exemplars);
                }
                page.push('\n');
            }
        }
    }
    page.push_str("# EOF\n");
    page
}

fn write_exemplar(page: &mut String, sample: &str, exemplars: &HashMap<String, Exemplar>) {
    let series = sample.rsplit_once(' ').map_or("", |(series, _)| series);
    let Some(Exemplar { trace, seconds, at }) = exemplars.get(series) else { return };
    let (trace, at) = (trace.trace_id(), at.as_millisecond() as f64 / 1_000.0);
    let _ = write!(page, " # {{trace_id=\"{trace}\"}} {seconds} {at}");
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Metrics;

    #[test]
    fn a_bucket_has_the_last_trace_in_it() {
        let metrics = Metrics::new();
        let trace: TraceContext = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01".parse().unwrap();
        metrics.call("a:b").observe(true, Duration::from_micros(700), Some(trace));
        metrics.call("a:b").observe(true, Duration::from_secs(60), None);
        let (kind, page) = metrics.page("application/openmetrics-text;version=1.0.0,text/plain;q=0.5");
        assert_eq!(kind, OPEN_METRICS);
        assert!(page.contains(
            "method=\"WS\",le=\"0.001\"} 1 # {trace_id=\"0af7651916cd43dd8448eb211c80319c\"} 0.0007 "
        ));
        assert_eq!(page.matches("trace_id").count(), 1);
        assert!(
            page.contains("# TYPE helios_requests counter\nhelios_requests_total{")
                && page.ends_with("# EOF\n")
        );
        assert!(!metrics.page("text/plain").1.contains("# EOF"));
    }
}
