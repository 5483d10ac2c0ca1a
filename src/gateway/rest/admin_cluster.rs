//! `/admin/cluster/*`: the nodes of a cluster. The query parameter `node` names the one that is asked; without
//! it, it is the leader.

use actix_web::http::StatusCode;
use actix_web::web::{self, Path, Payload, ServiceConfig};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value as Json, json};

use super::answer::{RestError, RestResult, bare};
use super::request::RestRequest;
use super::shapes::ErrorAnswer;
use super::{at, body, get_or_head};
use crate::api::{self, AboutNode, AnyNode, ClusterResetParams, Signature};

pub(super) fn routes(to: &mut ServiceConfig) {
    let peers = [get_or_head().to(peers), web::post().to(add_peer), web::delete().to(remove_peer)];
    to.service(at("/cluster/status", "GET", [get_or_head().to(status)]))
        .service(at("/cluster/peers", "GET, POST, DELETE", peers))
        .service(at("/cluster/latency", "GET", [get_or_head().to(latency)]))
        .service(at("/cluster/uptime", "GET", [get_or_head().to(uptime)]))
        .service(at("/cluster/uptime/history", "GET", [get_or_head().to(uptime_history)]))
        .service(at("/cluster/snapshot", "GET", [get_or_head().to(snapshot)]))
        .service(at("/cluster/snapshot/history", "GET", [get_or_head().to(snapshot_history)]))
        .service(at("/cluster/{statistics}/reset", "POST", [web::post().to(reset)]))
        .service(at("/cluster/transfer", "POST", [web::post().to(transfer)]));
}

/// The node that is asked, and how much is listed.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NodeQuery {
    node: Option<String>,
    max_events: Option<usize>,
    max_sessions: Option<usize>,
}

async fn about<A: DeserializeOwned>(
    rest: &RestRequest,
    method: Signature<Option<AboutNode>, A>,
) -> Result<A, RestError> {
    let NodeQuery { node, max_events: events, max_sessions: sessions } = body::query(&rest.request)?;
    rest.call(method.with(&AboutNode { node, events, sessions })).await
}

/// Returns the nodes of the cluster, the leader, and the replication progress of each node.
#[utoipa::path(
    get, path = "/admin/cluster/status", tag = "cluster", operation_id = "admin_cluster_status", security(("bearer" = []), ("key" = [])),
    params(("node" = Option<String>, Query, description = "The node that is asked; the leader if absent")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn status(rest: RestRequest) -> RestResult {
    Ok(bare(StatusCode::OK, &about(&rest, api::CLUSTER_STATUS).await?))
}

/// Lists the nodes.
#[utoipa::path(
    get, path = "/admin/cluster/peers", tag = "cluster", operation_id = "admin_cluster_peers", security(("bearer" = []), ("key" = [])),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn peers(rest: RestRequest) -> RestResult {
    let status = about(&rest, api::CLUSTER_STATUS).await?;
    Ok(bare(StatusCode::OK, &json!({ "peers": status.peers })))
}

/// Adds a running, empty node: `{"id": its name, "address": its address for other nodes}`.
#[utoipa::path(
    post, path = "/admin/cluster/peers", tag = "cluster", operation_id = "admin_cluster_add_peer", security(("bearer" = []), ("key" = [])),
    request_body = Json,
    responses((status = 201, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn add_peer(rest: RestRequest, payload: Payload) -> RestResult {
    rest.check(api::CLUSTER_ADD_NODE.name)?;
    let peer = body::json(&rest.request, payload).await?;
    let peer = json!({ "node": peer["id"], "address": peer["address"] });
    let added = rest.call(api::CLUSTER_ADD_NODE.with_json(peer)).await?;
    Ok(bare(StatusCode::CREATED, &added))
}

/// Removes a node: `{"id": its name}`.
#[utoipa::path(
    delete, path = "/admin/cluster/peers", tag = "cluster", operation_id = "admin_cluster_remove_peer", security(("bearer" = []), ("key" = [])),
    request_body = Json,
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn remove_peer(rest: RestRequest, payload: Payload) -> RestResult {
    rest.check(api::CLUSTER_REMOVE_NODE.name)?;
    let peer = body::json(&rest.request, payload).await?;
    rest.forward(api::CLUSTER_REMOVE_NODE.with_json(json!({ "node": peer["id"] }))).await
}

/// Returns the round-trip latency from a node to the others, in milliseconds.
#[utoipa::path(
    get, path = "/admin/cluster/latency", tag = "cluster", operation_id = "admin_cluster_latency", security(("bearer" = []), ("key" = [])),
    params(("node" = Option<String>, Query, description = "The node that is asked; the leader if absent")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn latency(rest: RestRequest) -> RestResult {
    Ok(bare(StatusCode::OK, &about(&rest, api::CLUSTER_LATENCY).await?))
}

/// Returns the uptime of a node and its time in each role.
#[utoipa::path(
    get, path = "/admin/cluster/uptime", tag = "cluster", operation_id = "admin_cluster_uptime", security(("bearer" = []), ("key" = [])),
    params(("node" = Option<String>, Query, description = "The node that is asked; the leader if absent")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn uptime(rest: RestRequest) -> RestResult {
    let mut uptime = json!(about(&rest, api::CLUSTER_UPTIME).await?);
    without_history(&mut uptime);
    Ok(bare(StatusCode::OK, &uptime))
}

/// Lists what happened to a node, and its runs, newest first.
#[utoipa::path(
    get, path = "/admin/cluster/uptime/history", tag = "cluster", operation_id = "admin_cluster_uptime_history", security(("bearer" = []), ("key" = [])),
    params(
        ("node" = Option<String>, Query, description = "The node that is asked; the leader if absent"),
        ("max_events" = Option<usize>, Query, description = "The most events; 100 if absent"),
        ("max_sessions" = Option<usize>, Query, description = "The most runs; 50 if absent"),
    ),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn uptime_history(rest: RestRequest) -> RestResult {
    let uptime = about(&rest, api::CLUSTER_UPTIME).await?;
    Ok(bare(StatusCode::OK, &json!({ "events": uptime.events, "sessions": uptime.sessions })))
}

/// Returns the snapshots of a node: the last one, and how many there were.
#[utoipa::path(
    get, path = "/admin/cluster/snapshot", tag = "cluster", operation_id = "admin_cluster_snapshot", security(("bearer" = []), ("key" = [])),
    params(("node" = Option<String>, Query, description = "The node that is asked; the leader if absent")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn snapshot(rest: RestRequest) -> RestResult {
    let mut snapshots = json!(about(&rest, api::CLUSTER_SNAPSHOTS).await?);
    without_history(&mut snapshots);
    Ok(bare(StatusCode::OK, &snapshots))
}

/// Lists the snapshots of a node since its start, newest first.
#[utoipa::path(
    get, path = "/admin/cluster/snapshot/history", tag = "cluster", operation_id = "admin_cluster_snapshot_history", security(("bearer" = []), ("key" = [])),
    params(
        ("node" = Option<String>, Query, description = "The node that is asked; the leader if absent"),
        ("max_events" = Option<usize>, Query, description = "The most events; 100 if absent"),
    ),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn snapshot_history(rest: RestRequest) -> RestResult {
    let snapshots = about(&rest, api::CLUSTER_SNAPSHOTS).await?;
    Ok(bare(StatusCode::OK, &json!({ "events": snapshots.history })))
}

/// Resets statistics of a node: latency, uptime or snapshot.
#[utoipa::path(
    post, path = "/admin/cluster/{statistics}/reset", tag = "cluster", operation_id = "admin_cluster_reset", security(("bearer" = []), ("key" = [])),
    params(("statistics" = String, Path, description = "latency, uptime or snapshot")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn reset(rest: RestRequest, statistics: Path<String>) -> RestResult {
    let NodeQuery { node, .. } = body::query(&rest.request)?;
    let statistics = if *statistics == "snapshot" { "snapshots" } else { &**statistics }.to_owned();
    rest.forward(api::CLUSTER_RESET.with(&ClusterResetParams { node, statistics })).await
}

/// Transfers leadership to the named node, or to the one with the most entries.
#[utoipa::path(
    post, path = "/admin/cluster/transfer", tag = "cluster", operation_id = "admin_cluster_transfer", security(("bearer" = []), ("key" = [])),
    params(("node" = Option<String>, Query, description = "The next leader")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn transfer(rest: RestRequest) -> RestResult {
    let NodeQuery { node, .. } = body::query(&rest.request)?;
    rest.forward(api::CLUSTER_TRANSFER.with(&AnyNode { node })).await
}

fn without_history(report: &mut Json) {
    if let Some(report) = report.as_object_mut() {
        report.retain(|name, _| !["events", "sessions", "history"].contains(&name.as_str()));
    }
}
