//! The time series of one custom metric. The vectors of `prometheus` cannot hold them: they join
//! label values without a separator, and so take "1", "12" for "11", "2".

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;
use prometheus::core::{Collector, Desc};
use prometheus::proto::MetricFamily;
use prometheus::{Counter, Gauge, Histogram, HistogramOpts, Opts};

use super::custom_metric::{CustomMetric, CustomMetricError, CustomMetricKind, TEXT_BYTES_MAX};

/// The most combinations of label values of one metric. Each takes memory here and in Prometheus.
pub(super) const SERIES_MAX: usize = 1_000;

/// A metric with its series. Clones share them.
#[derive(Clone, Debug)]
pub(super) struct DefinedMetric {
    pub(super) definition: Arc<CustomMetric>,
    /// It is registered by its name alone: the registry remembers labels and help texts for ever,
    /// and would refuse other ones after a removal.
    registered_as: Desc,
    /// By their label values, in the order of the definition.
    series: Arc<Mutex<HashMap<Vec<String>, TimeSeries>>>,
}

#[derive(Debug)]
enum TimeSeries {
    Counter(Counter),
    Gauge(Gauge),
    Histogram(Histogram),
}

fn invalid(error: prometheus::Error) -> CustomMetricError {
    CustomMetricError::Invalid("name", error.to_string())
}

impl DefinedMetric {
    pub(super) fn new(definition: CustomMetric) -> Result<Self, CustomMetricError> {
        TimeSeries::new(&definition, &definition.labels).map_err(invalid)?;
        let name = || definition.name.clone();
        let registered_as = Desc::new(name(), name(), Vec::new(), HashMap::new()).map_err(invalid)?;
        Ok(Self { definition: Arc::new(definition), registered_as, series: Arc::default() })
    }

    pub(super) fn record(
        &self,
        labels: &BTreeMap<String, String>,
        value: f64,
    ) -> Result<(), CustomMetricError> {
        let CustomMetric { kind, labels: names, .. } = &*self.definition;
        let wanted = || {
            let text = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
            CustomMetricError::Invalid("labels", format!("the labels of this metric are: {text}"))
        };
        if labels.len() != names.len() {
            return Err(wanted());
        }
        let values = names.iter().map(|name| labels.get(name).cloned().ok_or_else(wanted));
        let values = values.collect::<Result<Vec<String>, _>>()?;
        if values.iter().any(|value| value.len() > TEXT_BYTES_MAX) {
            let text = format!("a value has at most {TEXT_BYTES_MAX} bytes");
            return Err(CustomMetricError::Invalid("labels", text));
        }
        if *kind == CustomMetricKind::Counter && value < 0.0 {
            return Err(CustomMetricError::Invalid("value", "a counter never decreases".to_owned()));
        }
        let mut all = self.series.lock();
        if !all.contains_key(&values) {
            if all.len() >= SERIES_MAX {
                return Err(CustomMetricError::Full("combinations of labels", SERIES_MAX));
            }
            all.insert(values.clone(), TimeSeries::new(&self.definition, &values).map_err(invalid)?);
        }
        all.get(&values).inspect(|series| series.record(value));
        Ok(())
    }

    pub(super) fn reset(&self) {
        self.series.lock().clear();
    }
}

impl Collector for DefinedMetric {
    fn desc(&self) -> Vec<&Desc> {
        vec![&self.registered_as]
    }

    /// The registry joins the families of one name.
    fn collect(&self) -> Vec<MetricFamily> {
        self.series.lock().values().flat_map(TimeSeries::collect).collect()
    }
}

impl TimeSeries {
    fn new(definition: &CustomMetric, values: &[String]) -> prometheus::Result<Self> {
        let CustomMetric { name, kind, help, labels, buckets } = definition;
        let options =
            Opts::new(name, help).const_labels(labels.iter().cloned().zip(values.iter().cloned()).collect());
        match kind {
            CustomMetricKind::Counter => Counter::with_opts(options).map(Self::Counter),
            CustomMetricKind::Gauge => Gauge::with_opts(options).map(Self::Gauge),
            // Without buckets, it has the default ones.
            CustomMetricKind::Histogram => {
                Histogram::with_opts(HistogramOpts::from(options).buckets(buckets.clone()))
                    .map(Self::Histogram)
            }
        }
    }

    fn record(&self, value: f64) {
        match self {
            Self::Counter(counter) => counter.inc_by(value),
            Self::Gauge(gauge) => gauge.set(value),
            Self::Histogram(histogram) => histogram.observe(value),
        }
    }

    fn collect(&self) -> Vec<MetricFamily> {
        match self {
            Self::Counter(counter) => counter.collect(),
            Self::Gauge(gauge) => gauge.collect(),
            Self::Histogram(histogram) => histogram.collect(),
        }
    }
}
