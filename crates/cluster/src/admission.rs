//! Membership changes on the leader: a new node is a learner first, then a voter, and replaces the
//! nodes that had its name.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::errors::{ClientWriteError, RaftError};
use openraft::{ChangeMembers, Instant, Membership};

use crate::error::ClusterError;
use crate::handler::error;
use crate::members::ANSWER;
use crate::node::RaftNode;
use crate::raft_types::{Member, RaftTypes};
use crate::reports::ClusterPeer;
use crate::wire::NodeResponse;

/// A node that has not answered for so long may be replaced by another one of its name.
const LOST: Duration = Duration::from_secs(2);

/// How the refusal of a duplicate name begins. Nodes of all versions know it by this text.
const NAME_TAKEN: &str = "another node is named";

/// A new node votes once it lacks no more than so many entries.
const LAG_MAX: u64 = 100;

type Change = ChangeMembers<u64, Member>;
type Changed = Result<(), RaftError<RaftTypes, ClientWriteError<RaftTypes>>>;

impl RaftNode {
    /// Gives another node a place: first it only receives the log, then it votes. It asks until it
    /// does, so each call is one step.
    pub(crate) async fn admit(&self, node: u64, member: Member) -> NodeResponse {
        if !self.raft.is_leader() {
            return self.redirect();
        }
        let _changing = self.changing.lock().await;
        let changed = match self.next_step(node, &member).await {
            Ok(Some((change, retain))) => self.change(change, retain).await,
            Ok(None) => Ok(()),
            Err(problem) => return error(problem),
        };
        changed.map_or_else(error, |()| NodeResponse::Done(true.into()))
    }

    /// Takes the last step of [`RaftNode::admit`] without waiting for the learner to ask. The
    /// caller has the lock `changing`.
    pub(crate) async fn promote_learner(&self, peer: &ClusterPeer) -> Result<(), String> {
        self.check_eligible(peer).await?;
        let member = self.metrics().membership_config.membership().get_node(&peer.id).cloned();
        match self.next_step(peer.id, &member.ok_or("it was removed")?).await? {
            Some((change @ ChangeMembers::Batch(_), retain)) => {
                self.change(change, retain).await.map_err(|error| error.to_string())
            }
            _ => Err("it is still joining, and is promoted by itself then".to_owned()),
        }
    }

    async fn next_step(&self, node: u64, member: &Member) -> Result<Option<(Change, bool)>, String> {
        self.check_not_removed(node).await?;
        if self.log.state().purged.is_none() {
            // With a snapshot a new node gets the id of the history, and data from before the
            // cluster.
            if self.replica.snapshot_file().is_none() {
                self.take_snapshot().await.map_err(|error| error.to_string())?;
            }
            let snapshot = self.replica.snapshot_file().map_or(0, |file| file.meta.at.index);
            self.raft.trigger().purge_log(snapshot).await.map_err(|error| error.to_string())?;
            let purged = self.raft.wait(Some(ANSWER));
            purged.metrics(|now| now.purged.is_some(), "a purge").await.map_err(|error| error.to_string())?;
        }
        let now = self.metrics();
        let membership = now.membership_config.membership();
        let replicated = now.replication.as_ref().and_then(|all| all.get(&node)).copied().flatten();
        let is_close = |at: u64| at + LAG_MAX >= now.last_log_index.unwrap_or(0);
        // Nodes of the same name have lost their disks: several, if a replacement was interrupted.
        let former = membership.nodes().filter(|(id, other)| **id != node && other.name == member.name);
        let former: BTreeSet<u64> = former.map(|(id, _)| *id).collect();
        let lives = |id: &u64| {
            let contact = now.heartbeat.as_ref().and_then(|all| all.get(id)).copied().flatten();
            *id == self.id() || contact.is_some_and(|contact| contact.elapsed() < LOST)
        };
        if let Some(old) = former.iter().find(|old| lives(old)) {
            let known = membership.get_node(old).map_or("", |known| &known.address);
            return Err(format!("{NAME_TAKEN} {}, at {known}: each node needs its own name", member.name));
        }
        if member.level < self.level() {
            return Err(format!("{} runs an older version than the cluster already needs", member.name));
        }
        // A node that was left behind by a move does not know the new address, and cannot check.
        if let Some(known) = membership.get_node(&node)
            && let Some(original) = self.original_of(node, known, member).await
        {
            return Err(ClusterError::Duplicate { original }.to_string());
        }
        Ok(match membership.get_node(&node) {
            None => Some((ChangeMembers::AddNodes(BTreeMap::from([(node, member.clone())])), true)),
            Some(known) if known != member => {
                Some((ChangeMembers::SetNodes(BTreeMap::from([(node, member.clone())])), true))
            }
            Some(_) if membership.voter_ids().any(|id| id == node) => None,
            Some(_) if replicated.is_some_and(|at| is_close(at.index)) => {
                Some((promotion(membership, node, former), false))
            }
            Some(_) => None,
        })
    }

    /// Finishes a change of the voters whose leader failed between its two steps.
    pub(crate) async fn finish_change(self: Arc<Self>) {
        let now = self.server_metrics();
        let halfway = now.committed_membership_config.membership().get_joint_config().len() > 1;
        if halfway
            && self.raft.is_leader()
            && let Ok(_changing) = self.changing.try_lock()
        {
            // If it fails, the next attempt follows.
            let _ = self.change(ChangeMembers::AddVoterIds(BTreeSet::new()), false).await;
        }
    }

    /// Changes the members, in two steps if voters change (joint consensus).
    pub(crate) async fn change(&self, change: Change, retain: bool) -> Changed {
        tracing::info!(?change, "the members of the cluster change");
        self.raft.change_membership(change, retain).await.map(drop)
    }
}

/// Whether a new node that was refused for so long has the name of one that still runs. If it went
/// on asking, it would replace that node during its next restart.
pub(crate) fn has_duplicate_name(refusal: &str, lasted: Duration) -> bool {
    refusal.starts_with(NAME_TAKEN) && lasted > 3 * LOST
}

/// The next change by which a learner takes the place of the `former` nodes of its name.
fn promotion(members: &Membership<u64, Member>, node: u64, former: BTreeSet<u64>) -> Change {
    let learners: BTreeSet<u64> = members.learner_ids().filter(|id| former.contains(id)).collect();
    if !learners.is_empty() {
        return ChangeMembers::RemoveNodes(learners);
    }
    let vote = ChangeMembers::AddVoterIds(BTreeSet::from([node]));
    ChangeMembers::Batch(vec![vote, ChangeMembers::RemoveVoters(former)])
}
