//! Tombstones of removed members. A node that was removed or replaced may start again with its old
//! directory: it is refused, as in etcd, or it would vote again and evict its replacement.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::{join, join_all, pending};
use serde::Deserialize;
use store::Members;

use crate::node::{HOUSEKEEPING, RaftNode};
use crate::raft_types::{members, membership};
use crate::wire::{NodeRequest, NodeResponse};

/// What a removed node is told.
const REMOVED: &str = "this node was removed from its cluster or replaced: to add it again, start it with an \
    empty directory and --join ADDRESS";

/// The field of the applied members with the ids of all former ones. It is in snapshots, but not in
/// the log: each node derives it. Older versions ignore and forget it.
const TOMBSTONES: &str = "removed";

/// Time between the questions of a node that hears no leader.
const INTERVAL: Duration = Duration::from_secs(2);

/// How long the leader may be silent before a node asks whether it was removed: well before the
/// relay would disconnect its clients.
const SILENCE: Duration = Duration::from_secs(1);

/// Adds to the `next` members the ids that were removed before, or are removed by them.
pub(crate) fn add_tombstones(previous: &Members, next: &mut Members) {
    let (before, after) = (membership(previous), membership(next));
    let mut removed = tombstones(previous);
    removed.extend(before.nodes().map(|(id, _)| *id));
    removed.retain(|id| after.get_node(id).is_none());
    if let Some(fields) = next.as_object_mut().filter(|_| !removed.is_empty()) {
        fields.insert(TOMBSTONES.to_owned(), removed.into_iter().collect());
    }
}

fn tombstones(members: &Members) -> BTreeSet<u64> {
    BTreeSet::deserialize(&members[TOMBSTONES]).unwrap_or_default()
}

impl RaftNode {
    /// Whether this node has applied the removal of `node`.
    pub(crate) fn was_removed(&self, node: u64) -> bool {
        tombstones(&self.replica.applied().2).contains(&node)
    }

    /// Whether the applied members name `node`, or have ever.
    pub(crate) fn is_or_was_member(&self, node: u64) -> bool {
        membership(&self.replica.applied().2).get_node(&node).is_some() || self.was_removed(node)
    }

    /// On the leader: refuses a node whose removal is in the log, applied or not.
    pub(crate) async fn check_not_removed(&self, node: u64) -> Result<(), String> {
        let (_, _, applied) = self.replica.applied();
        let mut newest = members(&self.newest_members().await.map_err(|error| error.to_string())?);
        add_tombstones(&applied, &mut newest);
        if tombstones(&newest).contains(&node) { Err(REMOVED.to_owned()) } else { Ok(()) }
    }

    /// Finds the cluster of this node, and stops the node if it is removed from there.
    pub(crate) async fn watch_membership(self: Arc<Self>) {
        tokio::select! {
            biased;
            () = self.removal() => tracing::error!("{REMOVED}"),
            _ = join(self.find_cluster(), pending::<()>()) => {}
        }
        // A leader that has removed itself still has to answer that request.
        tokio::time::sleep(HOUSEKEEPING).await;
        self.is_removed.store(true, Ordering::Relaxed);
        self.replica.close();
    }

    /// Why this node has ended, if that is its removal.
    pub(crate) fn removal_reason(&self) -> Option<String> {
        self.is_removed.load(Ordering::Relaxed).then(|| REMOVED.to_owned())
    }

    /// A leader sends nothing to a node that it has removed, not even the removal, so it asks.
    async fn removal(&self) {
        while !self.was_removed(self.id()) {
            tokio::time::sleep(HOUSEKEEPING).await;
            let heard = self.heard.lock().unwrap_or(self.started);
            if heard.elapsed() < SILENCE || self.leads() {
                continue;
            }
            if self.others_have_removed_it().await {
                return;
            }
            tokio::time::sleep(INTERVAL).await;
        }
    }

    async fn others_have_removed_it(&self) -> bool {
        let members = self.peers().into_iter().map(|peer| peer.address);
        let known = BTreeSet::from_iter(members.chain(self.known_addresses()));
        let request = NodeRequest::WasRemoved { node: self.id() };
        let answers =
            join_all(Vec::from_iter(known.iter().map(|address| self.ask(address, request.clone()))));
        answers.await.into_iter().flatten().any(|answer| answer == NodeResponse::Done(true.into()))
    }
}
