//! `/admin/*` except accounts: sessions, topics, metrics, rate limits.

use actix_web::http::StatusCode;
use actix_web::http::header::CONTENT_TYPE;
use actix_web::web::{self, Path, ServiceConfig};
use serde::Deserialize;
use serde_json::Value as Json;

use super::answer::{RestResult, no_store};
use super::request::RestRequest;
use super::shapes::ErrorAnswer;
use super::{at, body, get_or_head};
use crate::api::{self, LimitBucket, SessionsDisconnectParams, SessionsListParams, TopicListParams};

pub(super) fn routes(to: &mut ServiceConfig) {
    let bucket = [get_or_head().to(bucket), web::delete().to(reset)];
    to.service(at("/sessions", "GET", [get_or_head().to(sessions)]))
        .service(at("/sessions/{id}", "DELETE", [web::delete().to(disconnect)]))
        .service(at("/topics", "GET", [get_or_head().to(topics)]))
        .service(at("/metrics", "GET", [get_or_head().to(metrics)]))
        .service(at("/limits/{policy}/{client}", "GET, DELETE", bucket));
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SessionsQuery {
    cursor: Option<String>,
    limit: Option<usize>,
    user: Option<String>,
}

/// Lists sessions, connected or not, ordered by id.
#[utoipa::path(
    get, path = "/admin/sessions", tag = "admin", security(("bearer" = []), ("key" = [])),
    params(
        ("cursor" = Option<String>, Query, description = "The cursor of an earlier response"),
        ("limit" = Option<u16>, Query, description = "Maximum number of sessions, up to 1000"),
        ("user" = Option<String>, Query, description = "Only sessions of the user with this name"),
    ),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn sessions(rest: RestRequest) -> RestResult {
    let SessionsQuery { cursor, limit, user } = body::query(&rest.request)?;
    rest.forward(api::SESSIONS_LIST.with(&SessionsListParams { cursor, limit, user, ..Default::default() }))
        .await
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct DisconnectQuery {
    end: Option<bool>,
}

/// Closes the connection of a session. The client may reconnect, unless the session is ended.
#[utoipa::path(
    delete, path = "/admin/sessions/{id}", tag = "admin", security(("bearer" = []), ("key" = [])),
    params(
        ("id" = String, Path, description = "The id of the session"),
        ("end" = Option<bool>, Query, description = "Whether to end the session for good"),
    ),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn disconnect(rest: RestRequest, id: Path<String>) -> RestResult {
    let DisconnectQuery { end } = body::query(&rest.request)?;
    rest.forward(
        api::SESSIONS_DISCONNECT
            .with(&SessionsDisconnectParams { session: id.into_inner(), end: end.unwrap_or_default() }),
    )
    .await
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct TopicsQuery {
    namespace: Option<String>,
    after: Option<String>,
    limit: Option<usize>,
}

/// Returns counts of all topics together, or lists the topics of a namespace.
#[utoipa::path(
    get, path = "/admin/topics", tag = "admin", security(("bearer" = []), ("key" = [])),
    params(
        ("namespace" = Option<String>, Query, description = "The first segment of the topic names"),
        ("after" = Option<String>, Query, description = "The last topic of an earlier response"),
        ("limit" = Option<u16>, Query, description = "Maximum number of topics"),
    ),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn topics(rest: RestRequest) -> RestResult {
    let TopicsQuery { namespace, after, limit } = body::query(&rest.request)?;
    let Some(namespace) = namespace else { return rest.forward(api::TOPIC_STATS.without_params()).await };
    let (prefix, after) = (String::new(), after.unwrap_or_default());
    rest.forward(api::TOPIC_LIST.with(&TopicListParams { namespace, prefix, after, limit })).await
}

/// Returns the metrics of the server in the Prometheus text format.
#[utoipa::path(
    get, path = "/admin/metrics", tag = "admin", security(("bearer" = []), ("key" = [])),
    responses((status = 200, body = String, content_type = "text/plain"), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn metrics(rest: RestRequest) -> RestResult {
    rest.need("admin:metrics")?;
    Ok(no_store(StatusCode::OK)
        .insert_header((CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8"))
        .body(rest.gateway.shared.metrics.render()))
}

/// Returns the state of a client's rate limit under a policy.
#[utoipa::path(
    get, path = "/admin/limits/{policy}/{client}", tag = "admin", security(("bearer" = []), ("key" = [])),
    params(
        ("policy" = String, Path, description = "The name of the policy"),
        ("client" = String, Path, description = "user:ID, name:NAME, address:ADDRESS or all"),
    ),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn bucket(rest: RestRequest, both: Path<(String, String)>) -> RestResult {
    let (policy, client) = both.into_inner();
    rest.forward(api::LIMITS_GET.with(&LimitBucket { policy, client })).await
}

/// Resets a client's rate limit under a policy.
#[utoipa::path(
    delete, path = "/admin/limits/{policy}/{client}", tag = "admin", security(("bearer" = []), ("key" = [])),
    params(
        ("policy" = String, Path, description = "The name of the policy"),
        ("client" = String, Path, description = "user:ID, name:NAME, address:ADDRESS or all"),
    ),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn reset(rest: RestRequest, both: Path<(String, String)>) -> RestResult {
    let (policy, client) = both.into_inner();
    rest.forward(api::LIMITS_RESET.with(&LimitBucket { policy, client })).await
}
