//! Custom metrics: counters, gauges and histograms that an application defines while the server
//! runs.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use prometheus::Registry;

use super::custom_metric::{CustomMetric, CustomMetricError, CustomMetricKind};
use super::custom_series::DefinedMetric;

/// The most custom metrics.
const METRICS_MAX: usize = 200;

/// The custom metrics of a server.
#[derive(Debug)]
pub struct CustomMetrics {
    registry: Registry,
    metrics: Mutex<BTreeMap<String, DefinedMetric>>,
}

impl CustomMetrics {
    pub(super) fn new(registry: &Registry) -> Self {
        Self { registry: registry.clone(), metrics: Mutex::default() }
    }

    /// Returns all definitions, ordered by name.
    pub fn list(&self) -> Vec<CustomMetric> {
        self.metrics.lock().values().map(|metric| (*metric.definition).clone()).collect()
    }

    /// Defines a metric. Defining it again as it is changes nothing.
    ///
    /// # Errors
    /// If the definition is invalid, its name is taken, or there are too many.
    pub fn define(&self, definition: CustomMetric) -> Result<(), CustomMetricError> {
        definition.check()?;
        let mut metrics = self.metrics.lock();
        if metrics.get(&definition.name).is_some_and(|known| *known.definition == definition) {
            return Ok(());
        }
        if metrics.len() >= METRICS_MAX {
            return Err(CustomMetricError::Full("custom metrics", METRICS_MAX));
        }
        let names = sample_names(&definition);
        let overlaps =
            |known: &&DefinedMetric| sample_names(&known.definition).iter().any(|it| names.contains(it));
        if let Some(known) = metrics.values().find(overlaps) {
            return Err(CustomMetricError::Taken(known.definition.name.clone()));
        }
        let (name, metric) = (definition.name.clone(), DefinedMetric::new(definition)?);
        self.registry
            .register(Box::new(metric.clone()))
            .map_err(|_| CustomMetricError::Taken(name.clone()))?;
        metrics.insert(name, metric);
        Ok(())
    }

    /// Adds a value to a counter, sets a gauge, or observes a value of a histogram.
    ///
    /// # Errors
    /// If there is no such metric, the labels are not its own, or the value does not fit.
    pub fn record(
        &self,
        name: &str,
        labels: &BTreeMap<String, String>,
        value: f64,
    ) -> Result<(), CustomMetricError> {
        let metrics = self.metrics.lock();
        let metric = metrics.get(name).ok_or_else(|| CustomMetricError::Unknown(name.to_owned()))?;
        metric.record(labels, value)
    }

    /// Removes a metric.
    ///
    /// # Errors
    /// If there is no such metric.
    pub fn remove(&self, name: &str) -> Result<(), CustomMetricError> {
        let removed = self.metrics.lock().remove(name);
        let metric = removed.ok_or_else(|| CustomMetricError::Unknown(name.to_owned()))?;
        // It was registered when it was defined.
        let _ = self.registry.unregister(Box::new(metric));
        Ok(())
    }

    /// Forgets the values of one metric, or of all.
    ///
    /// # Errors
    /// If there is no such metric.
    pub fn reset(&self, name: Option<&str>) -> Result<(), CustomMetricError> {
        let metrics = self.metrics.lock();
        if let Some(name) = name.filter(|name| !metrics.contains_key(*name)) {
            return Err(CustomMetricError::Unknown(name.to_owned()));
        }
        let chosen = metrics.iter().filter(|(known, _)| name.is_none_or(|name| name == *known));
        chosen.for_each(|(_, metric)| metric.reset());
        Ok(())
    }

    /// Forgets the values of gauges, which the next leader of a cluster records from now on.
    pub fn server_ended(&self) {
        for gauge in self.list().iter().filter(|metric| metric.kind == CustomMetricKind::Gauge) {
            // It may have been removed meanwhile.
            drop(self.reset(Some(&gauge.name)));
        }
    }
}

/// The names that a metric takes on the page, in the text format of Prometheus and in OpenMetrics.
fn sample_names(metric: &CustomMetric) -> Vec<String> {
    let (family, suffixes): (&str, &[&str]) = match metric.kind {
        CustomMetricKind::Counter => {
            (metric.name.strip_suffix("_total").unwrap_or(&metric.name), &["", "_total"])
        }
        CustomMetricKind::Gauge => (&metric.name, &[""]),
        CustomMetricKind::Histogram => (&metric.name, &["", "_bucket", "_sum", "_count"]),
    };
    suffixes.iter().map(|suffix| format!("{family}{suffix}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Metrics;
    use crate::custom_series::SERIES_MAX;

    fn metric(kind: CustomMetricKind, name: &str) -> CustomMetric {
        let labels = vec!["shop".to_owned()];
        CustomMetric { name: name.to_owned(), kind, help: "Orders".to_owned(), labels, buckets: Vec::new() }
    }

    #[test]
    fn values_are_in_the_metrics_until_they_are_reset_or_removed() {
        let metrics = Metrics::new();
        let custom = metrics.custom();
        let shop = |name: &str| BTreeMap::from([("shop".to_owned(), name.to_owned())]);
        for (kind, name) in [
            (CustomMetricKind::Counter, "orders_total"),
            (CustomMetricKind::Gauge, "carts"),
            (CustomMetricKind::Histogram, "pay_seconds"),
        ] {
            custom.define(metric(kind, name)).unwrap();
            custom.record(name, &shop("a"), 2.0).unwrap();
            custom.record(name, &shop("a"), 3.0).unwrap();
        }
        let page = metrics.render();
        for line in ["orders_total{shop=\"a\"} 5", "carts{shop=\"a\"} 3", "pay_seconds_count{shop=\"a\"} 2"] {
            assert!(page.contains(line), "{line}");
        }
        custom.reset(Some("carts")).unwrap();
        custom.remove("orders_total").unwrap();
        let page = metrics.render();
        assert!(!page.contains("carts{") && !page.contains("orders_total") && page.contains("pay_seconds"));
        custom.define(metric(CustomMetricKind::Gauge, "orders_total")).unwrap();
    }

    #[test]
    fn what_is_no_metric_is_refused_with_its_place() {
        let metrics = Metrics::new();
        let custom = metrics.custom();
        let error = |definition| custom.define(definition).unwrap_err().to_string();
        let counter = |name: &str| metric(CustomMetricKind::Counter, name);
        assert!(error(counter("a b")).starts_with("/name"));
        assert!(error(counter("helios_x")).starts_with("/name"));
        assert!(error(CustomMetric { help: String::new(), ..counter("a") }).starts_with("/help"));
        assert!(error(CustomMetric { buckets: vec![1.0], ..counter("a") }).starts_with("/buckets"));
        let histogram = || metric(CustomMetricKind::Histogram, "a");
        assert!(error(CustomMetric { buckets: vec![2.0, 1.0], ..histogram() }).contains("ascending"));
        assert!(error(CustomMetric { labels: vec!["le".into()], ..histogram() }).contains("reserved"));
        assert!(error(CustomMetric { labels: vec!["a".into(); 2], ..counter("a") }).contains("differ"));
        crate::register::counter(metrics.registry(), "rate_limiter_denied_total", "Of another crate");
        assert_eq!(
            error(counter("rate_limiter_denied_total")),
            "there is already a metric with the name rate_limiter_denied_total"
        );
        custom.define(counter("a")).unwrap();
        let record = |labels: &[(&str, &str)], value| {
            let labels =
                labels.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
            custom.record("a", &labels, value)
        };
        assert_eq!(record(&[], 1.0).unwrap_err().to_string(), "/labels: the labels of this metric are: shop");
        assert!(record(&[("shop", "a")], -1.0).unwrap_err().to_string().starts_with("/value"));
        (0..SERIES_MAX).for_each(|shop| record(&[("shop", &shop.to_string())], 1.0).unwrap());
        assert!(matches!(record(&[("shop", "more")], 1.0), Err(CustomMetricError::Full(..))));
        record(&[("shop", "1")], 1.0).unwrap();
    }

    #[test]
    fn label_values_that_read_the_same_together_are_different_series() {
        let (metrics, names) = (Metrics::new(), ["shop", "item"].map(str::to_owned));
        let orders =
            CustomMetric { labels: names.to_vec(), ..metric(CustomMetricKind::Counter, "orders_total") };
        metrics.custom().define(orders).unwrap();
        for (values, count) in [(["1", "12"], 1.0), (["11", "2"], 100.0)] {
            let labels = names.clone().into_iter().zip(values.map(str::to_owned)).collect();
            metrics.custom().record("orders_total", &labels, count).unwrap();
        }
        let series =
            "counter\norders_total{item=\"12\",shop=\"1\"} 1\norders_total{item=\"2\",shop=\"11\"} 100\n";
        assert!(metrics.render().contains(series), "{}", metrics.render());
    }

    #[test]
    fn a_name_that_another_metric_takes_on_the_page_is_refused() {
        let metrics = Metrics::new();
        let custom = metrics.custom();
        custom.define(metric(CustomMetricKind::Counter, "orders_total")).unwrap();
        custom.define(metric(CustomMetricKind::Histogram, "pay")).unwrap();
        for (name, is_free) in [("orders", false), ("pay_count", false), ("orders_count", true)] {
            assert_eq!(custom.define(metric(CustomMetricKind::Gauge, name)).is_ok(), is_free, "{name}");
        }
    }
}
