//! `cluster:*`: the nodes of a cluster, for administrators.

use ::cluster::{AdminError, AdminRequest, Administrator};
use accounts::{Accounts, AuditEntry};
use serde_json::Value as Json;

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
    let mut read = |name, about, request: fn(&AboutNode) -> AdminRequest| {
        let options = MethodOptions::described(about).read_only();
        space.method(name, PERMISSION, options, move |_, deps: ClusterDeps, params: Option<AboutNode>| {
            let params = params.unwrap_or_default();
            async move { deps.run(params.node.as_deref(), request(&params)).await }
        });
    };
    read(
        api::CLUSTER_STATUS,
        "Returns the nodes of the cluster, the leader, and the replication progress of each node.",
        |_| AdminRequest::Status,
    );
    read(api::CLUSTER_LATENCY, "Returns the round-trip latency from a node to the others.", |_| {
        AdminRequest::Latency
    });
    read(api::CLUSTER_UPTIME, "Returns the uptime of a node and its time in each role.", |params| {
        AdminRequest::Uptime {
            events: params.events.unwrap_or(EVENTS),
            sessions: params.sessions.unwrap_or(SESSIONS),
        }
    });
    read(api::CLUSTER_SNAPSHOTS, "Returns the snapshots of a node.", |params| AdminRequest::Snapshots {
        events: params.events.unwrap_or(EVENTS),
    });
    let about = |text: &str| MethodOptions::described(text).idempotent();
    let text = "Takes a snapshot on a node, which shortens its log.";
    space.method(api::CLUSTER_SNAPSHOT, PERMISSION, about(text), snapshot);
    let text = "Resets statistics of a node.";
    space.method(api::CLUSTER_RESET, PERMISSION, about(text), reset);
    let text = "Adds a running, empty node as a learner. It becomes a voter once it has the data.";
    space.method(api::CLUSTER_ADD_NODE, PERMISSION, about(text), add_node);
    let text = "Lets a learner vote.";
    space.method(api::CLUSTER_PROMOTE_NODE, PERMISSION, about(text), promote_node);
    let text = "Removes a node. Stop it first, or it may join again.";
    space.method(api::CLUSTER_REMOVE_NODE, PERMISSION, about(text), remove_node);
    let text = "Transfers leadership to another node. All clients reconnect.";
    space.method(api::CLUSTER_TRANSFER, PERMISSION, MethodOptions::described(text), transfer);
}

async fn snapshot(_: Context, deps: ClusterDeps, params: Option<AnyNode>) -> Result<Json, MethodError> {
    let node = params.unwrap_or_default().node;
    deps.run(node.as_deref(), AdminRequest::Snapshot).await
}

async fn reset(ctx: Context, deps: ClusterDeps, params: ClusterResetParams) -> Result<Json, MethodError> {
    let ClusterResetParams { node, statistics } = params;
    deps.note(&ctx, "cluster.reset", &statistics).await?;
    deps.run(node.as_deref(), AdminRequest::Reset { statistics }).await
}

async fn add_node(
    ctx: Context,
    deps: ClusterDeps,
    params: ClusterAddNodeParams,
) -> Result<Json, MethodError> {
    let ClusterAddNodeParams { node, address } = params;
    deps.note(&ctx, "cluster.add", &address).await?;
    deps.run(None, AdminRequest::Add { node, address }).await
}

async fn promote_node(ctx: Context, deps: ClusterDeps, params: OneNode) -> Result<Json, MethodError> {
    deps.note(&ctx, "cluster.promote", &params.node).await?;
    deps.run(None, AdminRequest::Promote { node: params.node }).await
}

async fn remove_node(ctx: Context, deps: ClusterDeps, params: OneNode) -> Result<Json, MethodError> {
    deps.note(&ctx, "cluster.remove", &params.node).await?;
    deps.run(None, AdminRequest::Remove { node: params.node }).await
}

async fn transfer(ctx: Context, deps: ClusterDeps, params: Option<AnyNode>) -> Result<Json, MethodError> {
    let node = params.unwrap_or_default().node;
    deps.note(&ctx, "cluster.transfer", node.as_deref().unwrap_or("")).await?;
    deps.run(None, AdminRequest::Transfer { node }).await
}

impl ClusterDeps {
    async fn run(&self, node: Option<&str>, request: AdminRequest) -> Result<Json, MethodError> {
        let administrator = self.administrator.as_ref().ok_or(ErrorCode::ClusterOff)?;
        administrator.run(node, request).await.map_err(|error| {
            let code = match error {
                AdminError::Refused(_) => ErrorCode::Conflict,
                AdminError::Unknown(_) => ErrorCode::NotFound,
                AdminError::Unreachable { .. } => ErrorCode::StoreUnavailable,
            };
            MethodError::of(code, error.to_string())
        })
    }

    /// Records a change in the audit log first, so that nothing happens without an entry in it.
    async fn note(&self, ctx: &Context, action: &'static str, of: &str) -> Result<(), MethodError> {
        self.administrator.as_ref().ok_or(ErrorCode::ClusterOff)?;
        audit(self.accounts.as_ref(), ctx, AuditEntry::done(action, format!("cluster:{of}"))).await
    }
}
