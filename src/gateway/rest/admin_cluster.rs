//! `/admin/cluster/*`: the nodes of a cluster, and the custom metrics of the application. The query
//! parameter `node` names the node that is asked; without it, it is the leader.

use actix_web::web::Path;

use super::answer::RestResult;
use super::body;
use super::method_route::{AnswerForm, MethodRoute, RenamedParam, RouteInput, renamed, verbatim};
use super::own_handler::{OwnHandler, own};
use super::request::RestRequest;
use crate::api::{self, AnyNode, ClusterResetParams};

pub(super) const ROUTES: &[MethodRoute] = &[
    verbatim("admin_metrics", "get", "/cluster/metrics", api::METRICS_DEFINITIONS.name),
    verbatim("admin_define_metric", "post", "/cluster/metrics", api::METRICS_DEFINE.name).status(201),
    verbatim("admin_record_metric", "put", "/cluster/metrics", api::METRICS_RECORD.name),
    verbatim("admin_remove_metric", "delete", "/cluster/metrics", api::METRICS_REMOVE.name)
        .input(RouteInput::Body),
    verbatim("admin_reset_metrics", "post", "/cluster/metrics/reset", api::METRICS_RESET.name),
    report("admin_cluster_status", "/cluster/status", api::CLUSTER_STATUS.name),
    report("admin_cluster_peers", "/cluster/peers", api::CLUSTER_STATUS.name)
        .form(AnswerForm::Part(&[("peers", "peers")])),
    verbatim("admin_cluster_add_peer", "post", "/cluster/peers", api::CLUSTER_ADD_NODE.name)
        .renaming(PEER)
        .status(201),
    verbatim("admin_cluster_remove_peer", "delete", "/cluster/peers", api::CLUSTER_REMOVE_NODE.name)
        .input(RouteInput::Body)
        .renaming(PEER)
        .ignoring(&["address"]),
    report("admin_cluster_latency", "/cluster/latency", api::CLUSTER_LATENCY.name),
    report("admin_cluster_uptime", "/cluster/uptime", api::CLUSTER_UPTIME.name)
        .form(AnswerForm::Without(&["events", "sessions"])),
    report("admin_cluster_uptime_history", "/cluster/uptime/history", api::CLUSTER_UPTIME.name)
        .form(AnswerForm::Part(&[("events", "events"), ("sessions", "sessions")])),
    report("admin_cluster_snapshot", "/cluster/snapshot", api::CLUSTER_SNAPSHOTS.name)
        .form(AnswerForm::Without(&["history"])),
    report("admin_cluster_snapshot_history", "/cluster/snapshot/history", api::CLUSTER_SNAPSHOTS.name)
        .form(AnswerForm::Part(&[("events", "history")])),
    verbatim("admin_cluster_reset", "post", "/cluster/{statistics}/reset", api::CLUSTER_RESET.name)
        .input(RouteInput::Query)
        .handled_by(RESET),
    verbatim("admin_cluster_transfer", "post", "/cluster/transfer", api::CLUSTER_TRANSFER.name)
        .input(RouteInput::Query),
];

const PEER: &[RenamedParam] = &[renamed("id", "node")];

/// A route for a report of one node.
const fn report(operation: &'static str, path: &'static str, method: &'static str) -> MethodRoute {
    const MAXIMA: &[RenamedParam] = &[renamed("max_events", "events"), renamed("max_sessions", "sessions")];
    verbatim(operation, "get", path, method).renaming(MAXIMA)
}

const RESET: OwnHandler =
    own(|route| route.to(reset), "Resets statistics of a node: latency, uptime or snapshot.");

async fn reset(rest: RestRequest, statistics: Path<String>) -> RestResult {
    let AnyNode { node } = body::query(&rest.request)?;
    let statistics = if *statistics == "snapshot" { "snapshots" } else { &**statistics }.to_owned();
    rest.forward(api::CLUSTER_RESET.with(&ClusterResetParams { node, statistics })).await
}
