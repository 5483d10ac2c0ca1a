//! `metrics:define` and the others for custom metrics: counters, gauges and histograms of the
//! application, which Prometheus reads with those of the server. Their definitions outlive a
//! restart, their values do not.

use std::sync::Arc;

use accounts::{Accounts, AuditEntry};
use serde_json::json;
use tokio::sync::Mutex;

use super::accounts::audit;
use super::errors;
use super::namespace::MethodNamespace;
use crate::api::{
    self, DONE, Done, EmptyParams, MetricDefinitions, MetricsRecordParams, MetricsRemoveParams,
    MetricsResetParams,
};
use session::dispatch::{Context, MethodError, MethodOptions, RegistryBuilder};
use store::{Command, Store, Value};
use telemetry::{CustomMetric, CustomMetricError, Metrics};

const PERMISSION: &str = "admin:metrics";

/// Where the definitions are in the store.
const DEFINITIONS: &str = "cluster:metric:";

/// The state that the methods share.
#[derive(Clone, Debug)]
struct MetricDeps {
    metrics: Arc<Metrics>,
    store: Store,
    accounts: Option<Accounts>,
    /// Held while a definition changes, so that the store and the registry agree.
    changing: Arc<Mutex<()>>,
}

pub(super) fn add(
    to: &mut RegistryBuilder,
    metrics: &Arc<Metrics>,
    store: &Store,
    accounts: Option<&Accounts>,
) {
    let deps = MetricDeps {
        metrics: Arc::clone(metrics),
        store: store.clone(),
        accounts: accounts.cloned(),
        changing: Arc::default(),
    };
    deps.load();
    // Those of an earlier time as leader: another leader may have reset them since.
    drop(deps.metrics.custom().reset(None));
    let mut space = MethodNamespace { to, deps: &deps, everyone: false };
    let about = |text: &str| MethodOptions::described(text).idempotent().run_to_completion();
    let text = "Lists the custom metrics.";
    space.method(api::METRICS_DEFINITIONS, PERMISSION, about(text).read_only(), definitions);
    space.method(api::METRICS_DEFINE, PERMISSION, about("Defines a custom metric."), define);
    space.method(api::METRICS_REMOVE, PERMISSION, about("Removes a custom metric."), remove);
    let text = "Forgets the values of one custom metric, or of all.";
    space.method(api::METRICS_RESET, PERMISSION, about(text), reset);
    let text = "Records a value of a custom metric: adds to a counter, sets a gauge, or observes a value of a histogram.";
    space.method(api::METRICS_RECORD, "metrics:record", MethodOptions::described(text), record);
}

async fn definitions(
    _: Context,
    deps: MetricDeps,
    _: Option<EmptyParams>,
) -> Result<MetricDefinitions, MethodError> {
    Ok(MetricDefinitions { metrics: deps.metrics.custom().list() })
}

async fn define(ctx: Context, deps: MetricDeps, metric: CustomMetric) -> Result<Done, MethodError> {
    let key = format!("{DEFINITIONS}{}", metric.name);
    let stored = Value::json(json!(metric).to_string().into_bytes());
    let entry = AuditEntry::done("metric.define", format!("metric:{}", metric.name));
    let entry = entry.with_change(None, Some(json!(metric)));
    let _changing = deps.changing.lock().await;
    deps.metrics.custom().define(metric).map_err(|error| errors::custom_metric(&error))?;
    let written = async {
        audit(deps.accounts.as_ref(), &ctx, entry).await?;
        deps.write(Command::set(key.into_bytes(), stored)).await
    };
    written.await.inspect_err(|_| deps.load())
}

async fn remove(
    ctx: Context,
    deps: MetricDeps,
    MetricsRemoveParams { name }: MetricsRemoveParams,
) -> Result<Done, MethodError> {
    let (custom, _changing) = (deps.metrics.custom(), deps.changing.lock().await);
    if !custom.list().iter().any(|metric| metric.name == name) {
        return Err(errors::custom_metric(&CustomMetricError::Unknown(name)));
    }
    audit(deps.accounts.as_ref(), &ctx, AuditEntry::done("metric.remove", format!("metric:{name}"))).await?;
    deps.write(Command::delete(format!("{DEFINITIONS}{name}").into_bytes())).await?;
    custom.remove(&name).map_err(|error| errors::custom_metric(&error))?;
    Ok(DONE)
}

async fn reset(
    _: Context,
    deps: MetricDeps,
    params: Option<MetricsResetParams>,
) -> Result<Done, MethodError> {
    let name = params.unwrap_or_default().name;
    deps.metrics.custom().reset(name.as_deref()).map_err(|error| errors::custom_metric(&error))?;
    Ok(DONE)
}

async fn record(_: Context, deps: MetricDeps, params: MetricsRecordParams) -> Result<Done, MethodError> {
    let MetricsRecordParams { name, labels, value } = params;
    deps.metrics.custom().record(&name, &labels, value).map_err(|error| errors::custom_metric(&error))?;
    Ok(DONE)
}

impl MetricDeps {
    /// Makes the definitions those of the store. A node keeps its registry while others lead.
    fn load(&self) {
        let (view, custom) = (self.store.view(), self.metrics.custom());
        for metric in custom.list() {
            let stored = view.get(format!("{DEFINITIONS}{}", metric.name).as_bytes());
            let stored =
                stored.and_then(|entry| serde_json::from_slice::<CustomMetric>(entry.value.as_bytes()).ok());
            if stored.as_ref() != Some(&metric) {
                drop(custom.remove(&metric.name));
            }
        }
        for (key, entry) in view.prefix(DEFINITIONS.as_bytes()) {
            let read = serde_json::from_slice(entry.value.as_bytes()).map_err(|error| error.to_string());
            let defined = read.and_then(|metric| custom.define(metric).map_err(|error| error.to_string()));
            if let Err(error) = defined {
                let key = String::from_utf8_lossy(key);
                tracing::warn!(%key, error, "a custom metric cannot be defined");
            }
        }
    }

    async fn write(&self, command: Command) -> Result<Done, MethodError> {
        let done = self.store.run(command).await.map_err(|error| errors::store(&error))?;
        done.map(|_| DONE).map_err(|refusal| errors::refusal("/name", &refusal))
    }
}
