//! The types of the consensus library, and how they relate to those of the store. Only the latter
//! are written to the disk and sent to other nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use bytes::Bytes;
use openraft::impls::leader_id_std::LeaderId;
use openraft::impls::{BoxedErrorSource, InlineBatch, OneshotResponder};
use openraft::type_config::alias::{
    CommittedLeaderIdOf, EntryOf, LogIdOf, SnapshotMetaOf, StoredMembershipOf, VoteOf,
};
use openraft::{EntryPayload, LogId, Membership, OptionalSend, RaftTypeConfig, TokioRuntime};
use serde::{Deserialize, Serialize};
use store::{LogEntry, LogPayload, LogPosition, Members, SnapshotMeta, Vote};

/// Standard Raft: one leader in a term.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct RaftTypes;

impl RaftTypeConfig for RaftTypes {
    type D = LogRecords;
    type R = ();
    type NodeId = u64;
    type Node = Member;
    type Term = u64;
    type LeaderId = LeaderId<u64, u64>;
    type Vote = openraft::impls::Vote<Self::LeaderId>;
    type Payload = EntryPayload<LogRecords, u64, Member>;
    type Entry = openraft::Entry<CommittedLeaderIdOf<Self>, Self::Payload>;
    type AsyncRuntime = TokioRuntime;
    type Responder<T>
        = OneshotResponder<Self, T>
    where
        T: OptionalSend + 'static;
    type Batch<T>
        = InlineBatch<T>
    where
        T: OptionalSend + 'static;
    type ErrorSource = BoxedErrorSource;
}

/// The records of a batch of commits.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct LogRecords(pub(crate) Bytes);

impl fmt::Display for LogRecords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

/// The features of this version of the program that all nodes must have before one may use them,
/// such as a new kind of entry. A change that adds one increases it, and asks `Node::level` before
/// using it.
///
/// 2: volatile topics have a standby, whose copy each new leader must invalidate.
pub(crate) const FEATURE_LEVEL: u32 = 2;

/// A node of the cluster, as the others know it.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Member {
    /// Its name.
    pub name: String,
    /// The address and port at which other nodes reach it.
    pub address: String,
    /// The address and port at which it serves clients of the store; "" is none.
    #[serde(default)]
    pub clients: String,
    /// The newest features that its program has ([`FEATURE_LEVEL`]).
    #[serde(default)]
    pub level: u32,
}

/// The members as they are stored: the voters (two sets while they change) and all nodes.
#[derive(Serialize, Deserialize)]
struct StoredMembers {
    voters: Vec<BTreeSet<u64>>,
    nodes: BTreeMap<u64, Member>,
}

pub(crate) fn position(log_id: LogIdOf<RaftTypes>) -> LogPosition {
    LogPosition { term: log_id.leader_id.term, index: log_id.index }
}

pub(crate) fn log_id(at: LogPosition) -> LogIdOf<RaftTypes> {
    LogId::new(at.term.into(), at.index)
}

pub(crate) fn vote(vote: &VoteOf<RaftTypes>) -> Vote {
    Vote { term: vote.leader_id.term, node: vote.leader_id.voted_for, committed: vote.committed }
}

pub(crate) fn raft_vote(Vote { term, node, committed }: Vote) -> VoteOf<RaftTypes> {
    VoteOf::<RaftTypes> { leader_id: LeaderId { term, voted_for: node }, committed }
}

/// Describes members for the store.
pub(crate) fn members(membership: &Membership<u64, Member>) -> Members {
    let voters = membership.get_joint_config().clone();
    let nodes = membership.nodes().map(|(id, member)| (*id, member.clone())).collect();
    serde_json::to_value(StoredMembers { voters, nodes }).unwrap_or_default()
}

/// Reads members back. Before the node belongs to a cluster there are none.
pub(crate) fn membership(members: &Members) -> Membership<u64, Member> {
    let stored = StoredMembers::deserialize(members);
    let read = stored.ok().and_then(|StoredMembers { voters, nodes }| Membership::new(voters, nodes).ok());
    read.unwrap_or_default()
}

pub(crate) fn entry(entry: EntryOf<RaftTypes>) -> LogEntry {
    let payload = match entry.payload {
        EntryPayload::Blank => LogPayload::Blank,
        EntryPayload::Normal(LogRecords(records)) => LogPayload::Records(records),
        EntryPayload::Membership(membership) => LogPayload::Members(members(&membership)),
    };
    LogEntry { at: position(entry.log_id), payload }
}

pub(crate) fn raft_entry(LogEntry { at, payload }: LogEntry) -> EntryOf<RaftTypes> {
    let payload = match payload {
        LogPayload::Blank => EntryPayload::Blank,
        LogPayload::Records(records) => EntryPayload::Normal(LogRecords(records)),
        LogPayload::Members(members) => EntryPayload::Membership(membership(&members)),
    };
    EntryOf::<RaftTypes> { log_id: log_id(at), payload }
}

pub(crate) fn raft_meta(meta: &SnapshotMeta) -> SnapshotMetaOf<RaftTypes> {
    SnapshotMetaOf::<RaftTypes> {
        last_log_id: Some(log_id(meta.at)),
        last_membership: stored_membership(meta.members_at, &meta.members),
    }
}

pub(crate) fn stored_membership(at: Option<LogPosition>, members: &Members) -> StoredMembershipOf<RaftTypes> {
    StoredMembershipOf::<RaftTypes>::new(at.map(log_id), membership(members))
}
