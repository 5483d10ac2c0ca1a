//! Requests of the consensus library to other nodes. How they get there is up to a [`Dial`]: over
//! TCP, or in a simulation.

use std::collections::BTreeMap;
use std::future::Future;
use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use futures_util::Stream;
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable};
use openraft::network::{RPCOption, RPCTypes, RaftNetworkFactory, RaftNetworkV2, stream_append_sequential};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, StreamAppendResult, TransferLeaderError,
    TransferLeaderRequest, TransferLeaderResponse, VoteResponse,
};
use openraft::type_config::alias::{SnapshotOf, VoteOf};
use openraft::{OptionalSend, raft};
use parking_lot::Mutex;
use store::{FlushMode, SnapshotFile, encode_entries};
use tokio::time::Instant;

use crate::append_stream::join_commits;
use crate::follower_report::FollowerReport;
use crate::free_space::FreeSpace;
use crate::lagging::LaggingFollowers;
use crate::lease::FollowerLeases;
use crate::log_reversion::ConfirmedEntries;
use crate::raft_types::{Member, RaftTypes, entry, log_id, position, raft_vote, vote};
use crate::replication_stall::ReplicationHealth;
use crate::statistics::{RequestKind, Statistics};
use crate::wire::{Appended, NodeRequest, NodeResponse, VoteRequest};

/// How long the other node may take to flush entries. Openraft suggests less than a heartbeat for
/// any size, in which a large entry would never arrive.
const FLUSH_TIMEOUT: Duration = Duration::from_millis(500);

/// How long the network may take for so many bytes: a microsecond each (8 Mbit/s).
pub(crate) fn transmission_time(bytes: usize) -> Duration {
    Duration::from_micros(bytes as u64)
}

/// Reaches other nodes.
pub(crate) trait Dial: Send + Sync + 'static {
    /// A way to one node.
    type Link: NodeLink;

    /// Returns a way to a node, or to whichever has the address. It connects when it is used.
    /// Only a way to a named node takes its connection from the pool.
    fn dial(&self, node: Option<u64>, address: &str) -> Self::Link;
}

/// A way to one node: a connection that is opened again whenever it is needed.
pub(crate) trait NodeLink: Send + Sync + 'static {
    /// Sends a request and waits for its response. After an error it may have been executed.
    fn call(
        &mut self,
        request: NodeRequest,
        bytes: Vec<u8>,
    ) -> impl Future<Output = io::Result<(NodeResponse, Bytes)>> + Send;
}

/// The current members. Openraft reuses its client for a node whose address has changed, so each
/// request looks the address up here.
pub(crate) type CurrentMembers = Arc<Mutex<BTreeMap<u64, Member>>>;

/// Makes the ways to other nodes.
pub(crate) struct Network<D> {
    pub(crate) node: u64,
    pub(crate) dial: Arc<D>,
    pub(crate) members: CurrentMembers,
    pub(crate) lagging: Arc<LaggingFollowers>,
    pub(crate) free_space: Arc<FreeSpace>,
    pub(crate) leases: Arc<FollowerLeases>,
    pub(crate) health: Arc<ReplicationHealth>,
    pub(crate) confirmed: ConfirmedEntries,
    pub(crate) mode: FlushMode,
    pub(crate) statistics: Arc<Statistics>,
    /// Whether this node leads without a majority. Set once the node exists.
    pub(crate) is_partitioned: OnceLock<Box<dyn Fn() -> bool + Send + Sync>>,
}

/// The way to one node.
pub(crate) struct RaftPeer<D: Dial> {
    network: Arc<Network<D>>,
    target: u64,
    /// The node, at the address that `link` leads to.
    member: Member,
    link: D::Link,
}

impl<D: Dial> RaftNetworkFactory<RaftTypes> for Arc<Network<D>> {
    type Network = RaftPeer<D>;

    async fn new_client(&mut self, target: u64, member: &Member) -> Self::Network {
        let link = self.dial.dial(Some(target), &member.address);
        RaftPeer { network: Arc::clone(self), target, member: member.clone(), link }
    }
}

impl<D: Dial> RaftPeer<D> {
    /// The link to the current address of the node.
    fn link(&mut self) -> &mut D::Link {
        if let Some(member) = self.network.members.lock().get(&self.target)
            && member.address != self.member.address
        {
            self.link = self.network.dial.dial(Some(self.target), &member.address);
            self.member = member.clone();
        }
        &mut self.link
    }

    async fn call(
        &mut self,
        action: RPCTypes,
        request: NodeRequest,
        bytes: Vec<u8>,
        option: &RPCOption,
    ) -> Result<NodeResponse, RPCError<RaftTypes>> {
        self.network.health.check_not_resigned().map_err(|error| unreachable(&error))?;
        let for_entries = match bytes.len() {
            0 => Duration::ZERO,
            length => FLUSH_TIMEOUT + transmission_time(length),
        };
        let (timeout, began) = (option.soft_ttl() + for_entries, Instant::now());
        let answered = tokio::time::timeout(timeout, self.link().call(request, bytes)).await;
        let kind = if action == RPCTypes::AppendEntries {
            RequestKind::AppendEntries
        } else {
            RequestKind::RequestVote
        };
        self.count(kind, began, matches!(answered, Ok(Ok(_))));
        match answered {
            Ok(Ok((response @ NodeResponse::Appended(_), report))) => {
                let report = FollowerReport::decode(&report);
                self.network.free_space.note_report(self.target, report);
                self.network.leases.note(self.target, report.lease_ms, &self.network.members);
                Ok(response)
            }
            Ok(Ok((response, _))) => Ok(response),
            Ok(Err(error)) => Err(unreachable(&error)),
            Err(_) => Err(Timeout { action, id: self.network.node, target: self.target, timeout }.into()),
        }
    }

    fn count(&self, kind: RequestKind, began: Instant, answered: bool) {
        self.network.statistics.called(
            (self.target, &self.member.name),
            kind,
            answered.then(|| began.elapsed()),
        );
    }

    async fn ask_vote(
        &mut self,
        rpc: &raft::VoteRequest<RaftTypes>,
        wrap: fn(VoteRequest) -> NodeRequest,
        option: &RPCOption,
    ) -> Result<VoteResponse<RaftTypes>, RPCError<RaftTypes>> {
        let last = rpc.last_log_id.map(position);
        let request = VoteRequest { vote: vote(&rpc.vote), last, transfer: rpc.leadership_transfer };
        match self.call(RPCTypes::Vote, wrap(request), Vec::new(), option).await? {
            NodeResponse::Vote { vote, granted, last } => {
                Ok(VoteResponse::new(raft_vote(vote), last.map(log_id), granted))
            }
            other => Err(unexpected(other)),
        }
    }
}

fn unreachable(error: &io::Error) -> RPCError<RaftTypes> {
    Unreachable::new(error).into()
}

fn unexpected(response: NodeResponse) -> RPCError<RaftTypes> {
    unreachable(&response.into_error())
}

/// What becomes of the entries that are sent to a follower.
type Responses<'s> = BoxStream<'s, Result<StreamAppendResult<RaftTypes>, RPCError<RaftTypes>>>;

impl<D: Dial> RaftNetworkV2<RaftTypes> for RaftPeer<D> {
    type SnapshotData = SnapshotFile;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<RaftTypes>,
        option: RPCOption,
    ) -> Result<AppendEntriesResponse<RaftTypes>, RPCError<RaftTypes>> {
        if !rpc.entries.is_empty()
            && self.network.lagging.is_given_up(rpc.prev_log_id.map_or(0, |id| id.index))
        {
            return Err(unreachable(&io::Error::other(
                "the follower is too far behind, and needs a snapshot",
            )));
        }
        let term = rpc.vote.leader_id.term;
        let last = rpc.entries.last().map(|entry| entry.log_id).or(rpc.prev_log_id).map(|id| id.index);
        let entries: Vec<_> = rpc.entries.into_iter().map(entry).collect();
        let mut bytes = Vec::new();
        encode_entries(&entries, &mut bytes);
        let (previous, commit) = (rpc.prev_log_id.map(position), rpc.leader_commit.map(position));
        let partitioned = self.network.is_partitioned.get().is_some_and(|is_partitioned| is_partitioned());
        let request = NodeRequest::Append { vote: vote(&rpc.vote), previous, commit, partitioned };
        let response = self.call(RPCTypes::AppendEntries, request, bytes, &option).await;
        if !entries.is_empty() {
            self.network.health.note(self.target, response.is_ok());
        }
        let response = response?;
        let NodeResponse::Appended(appended) = response else { return Err(unexpected(response)) };
        match appended {
            Appended::All => {
                self.network.confirmed.confirm(self.target, term, last);
                Ok(AppendEntriesResponse::Success)
            }
            // Openraft would count entries that were never sent, or panic.
            Appended::Upto(at) if at.map(|at| at.index) > last => Err(unexpected(response)),
            Appended::Conflict if previous.is_none() => Err(unexpected(response)),
            Appended::Upto(at) => Ok(AppendEntriesResponse::PartialSuccess(at.map(log_id))),
            Appended::Conflict => {
                self.network.confirmed.deny(
                    (self.target, &self.member.name),
                    term,
                    previous.map(|at| at.index),
                );
                Ok(AppendEntriesResponse::Conflict)
            }
            Appended::HigherVote(vote) => Ok(AppendEntriesResponse::HigherVote(raft_vote(vote))),
        }
    }

    fn stream_append<'s, S>(
        &'s mut self,
        requests: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<Responses<'s>, RPCError<RaftTypes>>>
    where
        S: Stream<Item = AppendEntriesRequest<RaftTypes>> + OptionalSend + Unpin + 'static,
    {
        stream_append_sequential(self, Box::pin(join_commits(requests)), option)
    }

    async fn vote(
        &mut self,
        rpc: raft::VoteRequest<RaftTypes>,
        option: RPCOption,
    ) -> Result<VoteResponse<RaftTypes>, RPCError<RaftTypes>> {
        self.ask_vote(&rpc, NodeRequest::Vote, &option).await
    }

    async fn pre_vote(
        &mut self,
        rpc: raft::VoteRequest<RaftTypes>,
        option: RPCOption,
    ) -> Result<VoteResponse<RaftTypes>, RPCError<RaftTypes>> {
        self.ask_vote(&rpc, NodeRequest::PreVote, &option).await
    }

    async fn full_snapshot(
        &mut self,
        from: VoteOf<RaftTypes>,
        snapshot: SnapshotOf<RaftTypes, SnapshotFile>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<RaftTypes>, StreamingError<RaftTypes>> {
        self.network.health.check_not_resigned().map_err(|error| Unreachable::new(&error))?;
        let (began, network) = (Instant::now(), Arc::clone(&self.network));
        let (follower, at) = ((self.target, self.link()), snapshot.snapshot.meta.at);
        let sent = tokio::select! {
            sent = network.send_snapshot(follower, vote(&from), snapshot.snapshot) => sent,
            () = network.lagging.transfer_is_aborted(at) => Err(io::Error::other("the snapshot was replaced")),
            closed = cancel => return Err(closed.into()),
        };
        self.count(RequestKind::InstallSnapshot, began, sent.is_ok());
        network.health.note(self.target, sent.is_ok());
        match sent {
            Ok(vote) => Ok(SnapshotResponse::new(raft_vote(vote))),
            Err(error) => Err(Unreachable::new(&error).into()),
        }
    }

    async fn transfer_leader(
        &mut self,
        rpc: TransferLeaderRequest<RaftTypes>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<RaftTypes>, RPCError<RaftTypes>> {
        let last = rpc.last_log_id().copied().map(position);
        let request =
            NodeRequest::TransferLeader { vote: vote(rpc.from_leader()), to: *rpc.to_node_id(), last };
        match self.call(RPCTypes::TransferLeader, request, Vec::new(), &option).await? {
            NodeResponse::Transfer { accepted: true } => Ok(Ok(())),
            NodeResponse::Transfer { accepted: false } => Ok(Err(TransferLeaderError::LogNotFlushed {
                expected: rpc.last_log_id().copied(),
                actual: None,
            })),
            other => Err(unexpected(other)),
        }
    }
}
