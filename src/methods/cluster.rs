//! `cluster:*`: the nodes of a cluster, for administrators.

use ::cluster::reports::{
    ClusterStatus, LatencyReport, LeaderTransferred, NodeAdded, NodePromoted, NodeRemoved, SnapshotReport,
    SnapshotTaken, StatisticsReset, UptimeReport,
};
use ::cluster::{AdminError, AdminRequest, Administrator};
use accounts::{Accounts, AuditEntry};
use serde::de::DeserializeOwned;

use super::accounts::audit;
use super::namespace::MethodNamespace;
use crate::api::{self, AboutNode, AnyNode, ClusterAddNodeParams, ClusterResetParams, OneNode};
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError, MethodOptions, RegistryBuilder};

pub(super) const PERMISSION: &str = "admin:cluster";

/// The state that the methods share.
#[derive(Clone, Debug)]
struct ClusterDeps {
    /// Absent on a server that is not part of a cluster.
    administrator: Option<Administrator>,
    accounts: Option<Accounts>,
}

const EVENTS: usize = 100;
const SESSIONS: usize = 50;

pub(super) fn add(
    to: &mut RegistryBuilder,
    administrator: Option<&Administrator>,
    accounts: Option<&Accounts>,
) {
    if administrator.is_some() {
        super::cluster_events::add_access_rule(to);
    }
    let deps = ClusterDeps { administrator: administrator.cloned(), accounts: accounts.cloned() };
    let mut space = MethodNamespace { to, deps: &deps, everyone: false };
    let reads = |text: &str| MethodOptions::described(text).read_only();
    let text = "Returns the nodes of the cluster, the leader, and the replication progress of each node.";
    space.method(api::CLUSTER_STATUS, PERMISSION, reads(text), status);
    let text = "Returns the round-trip latency from a node to the others.";
    space.method(api::CLUSTER_LATENCY, PERMISSION, reads(text), latency);
    let text = "Returns the uptime of a node and its time in each role.";
    space.method(api::CLUSTER_UPTIME, PERMISSION, reads(text), uptime);
    space.method(api::CLUSTER_SNAPSHOTS, PERMISSION, reads("Returns the snapshots of a node."), snapshots);
    let about = |text: &str| MethodOptions::described(text).idempotent();
    let text = "Takes a snapshot on a node, which shortens its log.";
    space.method(api::CLUSTER_SNAPSHOT, PERMISSION, about(text), snapshot);
    let text = "Resets statistics of a node.";
    space.method(api::CLUSTER_RESET, PERMISSION, about(text), reset);
    let text = "Adds a running, empty node as a learner. It becomes a voter once it has the data.";
    space.method(api::CLUSTER_ADD_NODE, PERMISSION, about(text), add_node);
    let text = "Lets a learner vote.";
    space.method(api::CLUSTER_PROMOTE_NODE, PERMISSION, about(text), promote_node);
    let text = "Removes a node. Stop it first, unless there are only two.";
    space.method(api::CLUSTER_REMOVE_NODE, PERMISSION, about(text), remove_node);
    let text = "Begins to transfer leadership, and returns the node that takes over. All clients move there.";
    space.method(api::CLUSTER_TRANSFER, PERMISSION, MethodOptions::described(text), transfer);
}

async fn status(
    _: Context,
    deps: ClusterDeps,
    params: Option<AboutNode>,
) -> Result<ClusterStatus, MethodError> {
    deps.run(params.unwrap_or_default().node.as_deref(), AdminRequest::Status).await
}

async fn latency(
    _: Context,
    deps: ClusterDeps,
    params: Option<AboutNode>,
) -> Result<LatencyReport, MethodError> {
    deps.run(params.unwrap_or_default().node.as_deref(), AdminRequest::Latency).await
}

async fn uptime(
    _: Context,
    deps: ClusterDeps,
    params: Option<AboutNode>,
) -> Result<UptimeReport, MethodError> {
    let AboutNode { node, events, sessions } = params.unwrap_or_default();
    let (events, sessions) = (events.unwrap_or(EVENTS), sessions.unwrap_or(SESSIONS));
    deps.run(node.as_deref(), AdminRequest::Uptime { events, sessions }).await
}

async fn snapshots(
    _: Context,
    deps: ClusterDeps,
    params: Option<AboutNode>,
) -> Result<SnapshotReport, MethodError> {
    let AboutNode { node, events, .. } = params.unwrap_or_default();
    deps.run(node.as_deref(), AdminRequest::Snapshots { events: events.unwrap_or(EVENTS) }).await
}

async fn snapshot(
    _: Context,
    deps: ClusterDeps,
    params: Option<AnyNode>,
) -> Result<SnapshotTaken, MethodError> {
    let node = params.unwrap_or_default().node;
    deps.run(node.as_deref(), AdminRequest::Snapshot).await
}

async fn reset(
    ctx: Context,
    deps: ClusterDeps,
    params: ClusterResetParams,
) -> Result<StatisticsReset, MethodError> {
    let ClusterResetParams { node, statistics } = params;
    deps.note(&ctx, "cluster.reset", &statistics).await?;
    deps.run(node.as_deref(), AdminRequest::Reset { statistics }).await
}

async fn add_node(
    ctx: Context,
    deps: ClusterDeps,
    params: ClusterAddNodeParams,
) -> Result<NodeAdded, MethodError> {
    let ClusterAddNodeParams { node, address } = params;
    deps.note(&ctx, "cluster.add", &address).await?;
    deps.run(None, AdminRequest::Add { node, address }).await
}

async fn promote_node(ctx: Context, deps: ClusterDeps, params: OneNode) -> Result<NodePromoted, MethodError> {
    deps.note(&ctx, "cluster.promote", &params.node).await?;
    deps.run(None, AdminRequest::Promote { node: params.node }).await
}

async fn remove_node(ctx: Context, deps: ClusterDeps, params: OneNode) -> Result<NodeRemoved, MethodError> {
    deps.note(&ctx, "cluster.remove", &params.node).await?;
    deps.run(None, AdminRequest::Remove { node: params.node }).await
}

async fn transfer(
    ctx: Context,
    deps: ClusterDeps,
    params: Option<AnyNode>,
) -> Result<LeaderTransferred, MethodError> {
    let node = params.unwrap_or_default().node;
    deps.note(&ctx, "cluster.transfer", node.as_deref().unwrap_or("")).await?;
    deps.administrator()?.begin_transfer(node.as_deref()).await.map_err(method_error)
}

impl ClusterDeps {
    async fn run<T: DeserializeOwned>(
        &self,
        node: Option<&str>,
        request: AdminRequest,
    ) -> Result<T, MethodError> {
        self.administrator()?.run(node, request).await.map_err(method_error)
    }

    fn administrator(&self) -> Result<&Administrator, ErrorCode> {
        self.administrator.as_ref().ok_or(ErrorCode::ClusterOff)
    }

    /// Records a change in the audit log first, so that nothing happens without an entry in it.
    async fn note(&self, ctx: &Context, action: &'static str, of: &str) -> Result<(), MethodError> {
        self.administrator()?;
        audit(self.accounts.as_ref(), ctx, AuditEntry::done(action, format!("cluster:{of}"))).await
    }
}

fn method_error(error: AdminError) -> MethodError {
    let code = match error {
        AdminError::Refused(_) => ErrorCode::Conflict,
        AdminError::Unknown(_) => ErrorCode::NotFound,
        AdminError::Unreachable { .. } => ErrorCode::StoreUnavailable,
    };
    MethodError::of(code, error.to_string())
}
