//! Who belongs to the cluster: how it begins (bootstrap), and how a node asks to join it.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use openraft::Membership;

use crate::admin_request::AdminRequest;
use crate::admission::has_duplicate_name;
use crate::description::Description;
use crate::error::ClusterError;
use crate::handler::error;
use crate::network::{Dial, NodeLink};
use crate::node::RaftNode;
use crate::raft_types::Member;
use crate::wire::{NodeRequest, NodeResponse};

/// Time between attempts to find the others.
const RETRY: Duration = Duration::from_millis(250);

/// How long another node may take to answer.
pub(crate) const ANSWER: Duration = Duration::from_secs(2);

/// How long it may take to write a snapshot.
const SNAPSHOT: Duration = Duration::from_secs(600);

/// What to do about a node whose data no cluster takes.
const UNUSED_STORE_ADVICE: &str = "start it with an empty directory, or begin a new cluster with that store \
    (without --join, and with new nodes only)";

type PendingResponse = BoxFuture<'static, io::Result<NodeResponse>>;

/// Sends one request, to a node that is chosen as in [`Dial::dial`].
pub(crate) type AskAnyone = Box<dyn Fn(Option<u64>, &str, NodeRequest) -> PendingResponse + Send + Sync>;

pub(crate) fn ask_anyone<D: Dial>(dial: &Arc<D>) -> AskAnyone {
    let dial = Arc::clone(dial);
    Box::new(move |node, address, request| {
        let mut link = dial.dial(node, address);
        async move { ask(&mut link, request).await }.boxed()
    })
}

impl RaftNode {
    /// Begins a cluster or joins one, until this node has its place in it. Harmless at every start.
    pub(crate) async fn find_cluster(&self) {
        let (mut reported, mut since) = (String::new(), tokio::time::Instant::now());
        loop {
            let waiting_for = self.try_to_belong().await;
            match waiting_for {
                None => return,
                // Each reason once.
                Some(reason) if reason != reported => {
                    match self.is_member() {
                        true => tracing::info!(reason, "this node waits for its cluster"),
                        false => tracing::warn!(reason, "this node does not belong to a cluster yet"),
                    }
                    (reported, since) = (reason, tokio::time::Instant::now());
                }
                Some(reason) if has_duplicate_name(&reason, since.elapsed()) && !self.votes_by_its_log() => {
                    tracing::error!(
                        reason,
                        "this node gives up joining: rename it or stop the other, then restart it"
                    );
                    // The process stays, or a service manager would start it again.
                    return;
                }
                Some(_) => {}
            }
            tokio::time::sleep(RETRY).await;
        }
    }

    /// Returns what is missing, or `None` once this node has its place.
    async fn try_to_belong(&self) -> Option<String> {
        if self.is_voter() {
            return None;
        }
        if self.leads() {
            // Its address or its version has changed.
            return match self.admit(self.id(), self.member.clone()).await {
                NodeResponse::Error { text, .. } => Some(text),
                _ => None,
            };
        }
        let (peers, known) = (self.options.peers(), self.known_addresses());
        let new = match self.discover(&known).await {
            Ok(new) => new,
            Err(reason) => return Some(reason),
        };
        if known.is_empty() && peers.is_empty() {
            return Some(
                "it is new: name all nodes of a new cluster (cluster.peers), let it join one (cluster.join), or \
                add it there (helios cluster add)"
                    .to_owned(),
            );
        }
        if let Some(reason) = conflicting_stores(&new) {
            return Some(reason);
        }
        let founder = founder(&peers, &new);
        if !self.options.join.is_empty()
            || founder.is_some_and(|name| name != self.member.name)
            || self.belongs()
        {
            let founder = founder.unwrap_or("another node");
            return Some(match self.replica.imported() {
                true => {
                    format!(
                        "its directory holds a store, and another node begins the cluster: {UNUSED_STORE_ADVICE}"
                    )
                }
                false => format!("it waits for {founder} to begin the cluster"),
            });
        }
        if let Some(reason) = self.risk_of_split_brain(known.is_empty()) {
            return Some(reason.to_owned());
        }
        // All nodes are new: one begins, and the others join it.
        self.begin().await.err()
    }

    /// Returns all nodes if they are new. If some belong to a cluster, it asks there for a place
    /// instead. The error is what this node waits for.
    async fn discover(&self, known: &[String]) -> Result<Vec<Description>, String> {
        let (mut missing, mut new) = (Vec::new(), vec![self.describe()]);
        // After a recovery, old nodes may answer too. A cluster that was named excludes others.
        let (mut named_history, mut refusal) = (None, None);
        for address in known {
            match self.ask(address, NodeRequest::Describe).await {
                Ok(NodeResponse::Description(found)) if !found.belongs => new.push(found),
                Ok(NodeResponse::Description(found))
                    if named_history.is_none_or(|it| it == found.history) =>
                {
                    if self.join_addresses().contains(address) {
                        named_history = Some(found.history);
                    }
                    match self.join(address, found).await {
                        Ok(()) => return Err("it receives the data".to_owned()),
                        Err(reason) => refusal = refusal.or(Some(reason)),
                    }
                }
                Ok(_) => {}
                Err(_) => missing.push(address.as_str()),
            }
        }
        let silence = || (!missing.is_empty()).then(|| format!("no answer from {}", missing.join(", ")));
        refusal.or_else(silence).map_or(Ok(new), Err)
    }

    /// The nodes whose cluster this one was told to join.
    fn join_addresses(&self) -> Vec<String> {
        self.invited.lock().iter().chain(&self.options.join).cloned().collect()
    }

    /// The other nodes: those to join, its peers, then those that it remembers.
    pub(crate) fn known_addresses(&self) -> Vec<String> {
        let peers = self.options.peers().into_iter().filter(|(name, _)| *name != self.member.name);
        let mut known = self.join_addresses();
        known.extend(peers.map(|(_, address)| address));
        let now = self.server_metrics();
        let members = now.membership_config.membership();
        if members.get_node(&self.id()).is_none() {
            // It was removed, and must not ask for its place again.
            return known;
        }
        for (id, member) in members.nodes() {
            if *id != self.id() && !known.contains(&member.address) {
                known.push(member.address.clone());
            }
        }
        known
    }

    /// Asks whichever node has the address, over a new connection.
    pub(crate) async fn ask(&self, address: &str, request: NodeRequest) -> io::Result<NodeResponse> {
        (self.ask)(None, address, request).await
    }

    /// Asks the member with this id, over a pooled connection if there is one.
    pub(crate) fn ask_member(&self, id: u64, address: &str, request: NodeRequest) -> PendingResponse {
        (self.ask)(Some(id), address, request)
    }

    async fn begin(&self) -> Result<(), String> {
        self.replica.begin_history().map_err(|error| error.to_string())?;
        let members = BTreeMap::from([(self.id(), self.member.clone())]);
        self.raft.initialize(members).await.map_err(|error| error.to_string())?;
        tracing::info!(node = self.member.name, "the cluster was bootstrapped");
        Ok(())
    }

    /// Asks the leader for a place. It gives this node the data first.
    async fn join(&self, address: &str, found: Description) -> Result<(), String> {
        if self.replica.imported() {
            return Err(format!(
                "its directory holds a store, which joining would replace: {UNUSED_STORE_ADVICE}"
            ));
        }
        if self.replica.history().zip(found.history).is_some_and(|(own, other)| own != other) {
            return Err(format!(
                "its data directory belongs to another cluster than the node at {address}: check the address, or \
                start it with an empty directory"
            ));
        }
        let leader = found.leader.as_deref().unwrap_or(address);
        let request = NodeRequest::Join { node: self.id(), member: self.member.clone() };
        match self.ask(leader, request).await {
            Ok(NodeResponse::Done(_)) => Ok(()),
            Ok(NodeResponse::Error { text, .. }) => Err(text),
            Ok(_) | Err(_) => Err(format!("no answer from {leader}")),
        }
    }

    /// Another cluster wants this node. Only a new one follows.
    pub(crate) fn invite(&self, join: String) -> NodeResponse {
        if self.belongs() {
            return error("this node belongs to a cluster already");
        }
        tracing::info!(join, "this node was invited to a cluster");
        *self.invited.lock() = vec![join];
        NodeResponse::Done(true.into())
    }

    /// The features that all nodes of the cluster have.
    pub(crate) fn level(&self) -> u32 {
        self.level_of(self.server_metrics().committed_membership_config.membership())
    }

    fn level_of(&self, members: &Membership<u64, Member>) -> u32 {
        members.nodes().map(|(_, member)| member.level).min().unwrap_or(self.member.level)
    }

    /// Refuses a downgrade: such a node could be elected, and would break what newer ones rely on.
    pub(crate) async fn check_level(&self) -> Result<(), ClusterError> {
        let (needed, own) = (self.level_of(&self.newest_members().await?), self.member.level);
        if own < needed { Err(ClusterError::Downgrade { needed, own }) } else { Ok(()) }
    }

    /// The newest members in the log. After a crash, the node may not know that they are committed.
    pub(crate) async fn newest_members(&self) -> Result<Membership<u64, Member>, ClusterError> {
        let newest =
            self.raft.with_raft_state(|state| state.membership_state.effective().membership().clone());
        newest.await.map_err(|error| ClusterError::Raft(error.to_string()))
    }

    /// Whether this node has the data of a cluster.
    pub(crate) fn belongs(&self) -> bool {
        self.replica.applied().0.is_some()
    }

    /// Whether the log of this node names it, as after a restart.
    fn is_member(&self) -> bool {
        self.server_metrics().membership_config.membership().get_node(&self.id()) == Some(&self.member)
    }

    /// Whether the newest members in the log, committed or not, have this node as a voter.
    fn votes_by_its_log(&self) -> bool {
        self.is_member() && self.server_metrics().membership_config.voter_ids().any(|id| id == self.id())
    }

    pub(crate) fn is_voter(&self) -> bool {
        let now = self.server_metrics();
        let membership = now.committed_membership_config.membership();
        membership.voter_ids().any(|id| id == self.id())
            && membership.get_node(&self.id()) == Some(&self.member)
    }

    pub(crate) fn leader(&self) -> Option<(u64, Member)> {
        let now = self.server_metrics();
        let leader = now.current_leader?;
        now.membership_config.membership().get_node(&leader).map(|member| (leader, member.clone()))
    }
}

/// Why new nodes begin no cluster if several have data: only the operator knows which is wanted.
fn conflicting_stores(nodes: &[Description]) -> Option<String> {
    let with_data = nodes.iter().filter(|node| node.imported == Some(true));
    let names = Vec::from_iter(BTreeSet::from_iter(with_data.map(|node| node.member.name.as_str())));
    (names.len() > 1).then(|| {
        format!(
            "{} each hold a store, and a cluster begins with one: start all but one of them with an empty \
            directory",
            names.join(" and ")
        )
    })
}

/// The name of the peer that begins a cluster of new nodes: the one that has data from before, or
/// else the first. Older versions always expect the first.
fn founder<'a>(peers: &'a [(String, String)], nodes: &[Description]) -> Option<&'a str> {
    let names = || peers.iter().map(|(name, _)| name.as_str());
    let all_agree = nodes.iter().all(|node| node.imported.is_some());
    let has_data =
        |name: &&str| nodes.iter().any(|node| node.member.name == *name && node.imported == Some(true));
    names().filter(has_data).min().filter(|_| all_agree).or_else(|| names().min())
}

async fn ask(link: &mut impl NodeLink, request: NodeRequest) -> io::Result<NodeResponse> {
    let limit = match request {
        // A snapshot takes as long as the data is large.
        NodeRequest::Admin(AdminRequest::Snapshot) => SNAPSHOT,
        // The node waits for two answers itself.
        NodeRequest::ProbeLeader => 3 * ANSWER,
        _ => ANSWER,
    };
    let answer = tokio::time::timeout(limit, link.call(request, Vec::new())).await;
    answer.map_err(io::Error::from)?.map(|(response, _)| response)
}
