//! Custom metrics: counters, gauges and histograms that an application defines while the server
//! runs.

use std::collections::{BTreeMap, HashMap, HashSet};

use parking_lot::Mutex;
use prometheus::core::{Collector, Desc};
use prometheus::proto::MetricFamily;
use prometheus::{CounterVec, GaugeVec, HistogramOpts, HistogramVec, Opts, Registry};

use super::custom_metric::{CustomMetric, CustomMetricError, CustomMetricKind, TEXT_BYTES_MAX};

/// The most custom metrics.
const METRICS_MAX: usize = 200;

/// The most combinations of label values of one metric. Each takes memory here and in Prometheus.
const SERIES_MAX: usize = 1_000;

/// The custom metrics of a server.
#[derive(Debug)]
pub struct CustomMetrics {
    registry: Registry,
    metrics: Mutex<BTreeMap<String, DefinedMetric>>,
}

#[derive(Debug)]
struct DefinedMetric {
    definition: CustomMetric,
    values: MetricValues,
    /// The combinations of label values that it has.
    series: HashSet<Vec<String>>,
}

#[derive(Clone, Debug)]
enum MetricValues {
    Counter(CounterVec),
    Gauge(GaugeVec),
    Histogram(HistogramVec),
}

/// Registers a metric by its name alone. The registry remembers labels and help texts for ever, and
/// would refuse other ones after a removal.
struct NamedCollector(Desc, MetricValues);

impl CustomMetrics {
    pub(super) fn new(registry: &Registry) -> Self {
        Self { registry: registry.clone(), metrics: Mutex::default() }
    }

    /// Returns all definitions, ordered by name.
    pub fn list(&self) -> Vec<CustomMetric> {
        self.metrics.lock().values().map(|metric| metric.definition.clone()).collect()
    }

    /// Defines a metric. Defining it again as it is changes nothing.
    ///
    /// # Errors
    /// If the definition is invalid, its name is taken, or there are too many.
    pub fn define(&self, definition: CustomMetric) -> Result<(), CustomMetricError> {
        definition.check()?;
        let mut metrics = self.metrics.lock();
        if metrics.get(&definition.name).is_some_and(|known| known.definition == definition) {
            return Ok(());
        }
        if metrics.len() >= METRICS_MAX {
            return Err(CustomMetricError::Full("custom metrics", METRICS_MAX));
        }
        let values = MetricValues::new(&definition)?;
        let taken = |_| CustomMetricError::Taken(definition.name.clone());
        self.registry.register(values.collector(&definition.name)?).map_err(taken)?;
        let series = HashSet::new();
        metrics.insert(definition.name.clone(), DefinedMetric { definition, values, series });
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
        let mut metrics = self.metrics.lock();
        let metric = metrics.get_mut(name).ok_or_else(|| CustomMetricError::Unknown(name.to_owned()))?;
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
        let _ = self.registry.unregister(metric.values.collector(name)?);
        Ok(())
    }

    /// Forgets the values of one metric, or of all.
    ///
    /// # Errors
    /// If there is no such metric.
    pub fn reset(&self, name: Option<&str>) -> Result<(), CustomMetricError> {
        let mut metrics = self.metrics.lock();
        if let Some(name) = name.filter(|name| !metrics.contains_key(*name)) {
            return Err(CustomMetricError::Unknown(name.to_owned()));
        }
        let chosen = metrics.iter_mut().filter(|(known, _)| name.is_none_or(|name| name == *known));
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

impl MetricValues {
    fn new(definition: &CustomMetric) -> Result<Self, CustomMetricError> {
        let CustomMetric { name, kind, help, labels, buckets } = definition;
        let labels: Vec<&str> = labels.iter().map(String::as_str).collect();
        let made = match kind {
            CustomMetricKind::Counter => CounterVec::new(Opts::new(name, help), &labels).map(Self::Counter),
            CustomMetricKind::Gauge => GaugeVec::new(Opts::new(name, help), &labels).map(Self::Gauge),
            CustomMetricKind::Histogram => {
                let options = HistogramOpts::new(name, help);
                let options = if buckets.is_empty() { options } else { options.buckets(buckets.clone()) };
                HistogramVec::new(options, &labels).map(Self::Histogram)
            }
        };
        made.map_err(|error| CustomMetricError::Invalid("name", error.to_string()))
    }

    fn collector(&self, name: &str) -> Result<Box<dyn Collector>, CustomMetricError> {
        let description = Desc::new(name.to_owned(), name.to_owned(), Vec::new(), HashMap::new());
        let description =
            description.map_err(|error| CustomMetricError::Invalid("name", error.to_string()))?;
        Ok(Box::new(NamedCollector(description, self.clone())))
    }

    fn reset(&self) {
        match self {
            Self::Counter(values) => values.reset(),
            Self::Gauge(values) => values.reset(),
            Self::Histogram(values) => values.reset(),
        }
    }

    /// Records a value under these label values, in the order of the definition.
    fn record(&self, labels: &[&str], value: f64) {
        match self {
            Self::Counter(values) => values.with_label_values(labels).inc_by(value),
            Self::Gauge(values) => values.with_label_values(labels).set(value),
            Self::Histogram(values) => values.with_label_values(labels).observe(value),
        }
    }
}

impl Collector for NamedCollector {
    fn desc(&self) -> Vec<&Desc> {
        vec![&self.0]
    }

    fn collect(&self) -> Vec<MetricFamily> {
        match &self.1 {
            MetricValues::Counter(values) => values.collect(),
            MetricValues::Gauge(values) => values.collect(),
            MetricValues::Histogram(values) => values.collect(),
        }
    }
}

impl DefinedMetric {
    fn record(&mut self, labels: &BTreeMap<String, String>, value: f64) -> Result<(), CustomMetricError> {
        let CustomMetric { kind, labels: names, .. } = &self.definition;
        let wanted = || {
            let text = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
            CustomMetricError::Invalid("labels", format!("the labels of this metric are: {text}"))
        };
        if labels.len() != names.len() {
            return Err(wanted());
        }
        let values = names.iter().map(|name| labels.get(name).map(String::as_str).ok_or_else(wanted));
        let values = values.collect::<Result<Vec<&str>, _>>()?;
        if values.iter().any(|value| value.len() > TEXT_BYTES_MAX) {
            let text = format!("a value has at most {TEXT_BYTES_MAX} bytes");
            return Err(CustomMetricError::Invalid("labels", text));
        }
        if *kind == CustomMetricKind::Counter && value < 0.0 {
            return Err(CustomMetricError::Invalid("value", "a counter never decreases".to_owned()));
        }
        let series: Vec<String> = values.iter().map(|value| (*value).to_owned()).collect();
        if self.series.len() >= SERIES_MAX && !self.series.contains(&series) {
            return Err(CustomMetricError::Full("combinations of labels", SERIES_MAX));
        }
        self.series.insert(series);
        self.values.record(&values, value);
        Ok(())
    }

    fn reset(&mut self) {
        self.series.clear();
        self.values.reset();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Metrics;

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
}
