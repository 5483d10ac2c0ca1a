//! `/admin/*` except accounts, the cluster and the proxy: configuration, sessions, topics, metrics,
//! rate limits.

use actix_web::http::StatusCode;
use actix_web::http::header::CONTENT_TYPE;
use schemars::JsonSchema;
use serde::Deserialize;

use super::answer::{RestResult, no_store};
use super::body;
use super::method_route::{MethodRoute, renamed, verbatim};
use super::own_handler::{OwnHandler, own};
use super::request::RestRequest;
use crate::api::{self, EmptyParams, TopicList, TopicListParams, TopicStats};

pub(super) const ROUTES: &[MethodRoute] = &[
    verbatim("admin_config", "get", "/config", api::CONFIG_GET.name),
    verbatim("admin_apply_config", "post", "/config", api::CONFIG_APPLY.name),
    verbatim("admin_diff_config", "post", "/config/diff", api::CONFIG_DIFF.name),
    verbatim("admin_config_history", "get", "/config/history", api::CONFIG_HISTORY.name),
    verbatim("admin_rollback_config", "post", "/config/rollback", api::CONFIG_ROLLBACK.name),
    verbatim("sessions", "get", "/sessions", api::SESSIONS_LIST.name),
    verbatim("disconnect", "delete", "/sessions/{id}", api::SESSIONS_DISCONNECT.name)
        .renaming(&[renamed("id", "session")]),
    verbatim("topics", "get", "/topics", api::TOPIC_STATS.name).handled_by(TOPICS),
    verbatim("metrics", "get", "/metrics", api::METRICS_DEFINITIONS.name).handled_by(METRICS),
    verbatim("bucket", "get", "/limits/{policy}/{client}", api::LIMITS_GET.name),
    verbatim("reset", "delete", "/limits/{policy}/{client}", api::LIMITS_RESET.name),
];

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct TopicsQuery {
    /// The first segment of the topic names.
    namespace: Option<String>,
    /// The last topic of an earlier response.
    after: Option<String>,
    /// The maximum number of topics.
    limit: Option<usize>,
}

#[derive(JsonSchema)]
#[serde(untagged)]
#[expect(dead_code, reason = "it describes the answer for OpenAPI")]
enum TopicsAnswer {
    Stats(TopicStats),
    List(TopicList),
}

const TOPICS: OwnHandler = own(
    |route| route.to(topics),
    "Returns counts of all topics together, or lists the topics of a namespace.",
)
.taking::<TopicsQuery>()
.answering::<TopicsAnswer>();

async fn topics(rest: RestRequest) -> RestResult {
    let TopicsQuery { namespace, after, limit } = body::query(&rest.request)?;
    let Some(namespace) = namespace else { return rest.forward(api::TOPIC_STATS.without_params()).await };
    let (prefix, after) = (String::new(), after.unwrap_or_default());
    rest.forward(api::TOPIC_LIST.with(&TopicListParams { namespace, prefix, after, limit })).await
}

const METRICS: OwnHandler =
    own(|route| route.to(metrics), "Returns the metrics of the server in the Prometheus text format.")
        .taking::<EmptyParams>()
        .answering::<String>()
        .media_type("text/plain");

async fn metrics(rest: RestRequest) -> RestResult {
    rest.need("admin:metrics")?;
    Ok(no_store(StatusCode::OK)
        .insert_header((CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8"))
        .body(rest.gateway.shared.metrics.render()))
}
