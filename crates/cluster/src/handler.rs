//! Answers the requests of other nodes.

use bytes::Bytes;
use openraft::errors::RaftError;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, TransferLeaderRequest, VoteRequest as RaftVoteRequest,
    VoteResponse,
};
use store::{LogPosition, Vote, decode_entries};

use crate::admin::done;
use crate::node::RaftNode;
use crate::raft_types::{RaftTypes, log_id, position, raft_entry, raft_vote, vote};
use crate::validation::{check_entries, check_leader};
use crate::wire::{Appended, NodeRequest, NodeResponse, VERSION, VoteRequest};

/// Why a request cannot be executed.
pub(crate) fn error(text: impl ToString) -> NodeResponse {
    NodeResponse::Error { text: text.to_string(), leader: None }
}

fn voted(result: Result<VoteResponse<RaftTypes>, RaftError<RaftTypes>>) -> NodeResponse {
    match result {
        Err(failed) => error(failed),
        Ok(VoteResponse { vote: own, vote_granted: granted, last_log_id }) => {
            NodeResponse::Vote { vote: vote(&own), granted, last: last_log_id.map(position) }
        }
    }
}

fn vote_request(VoteRequest { vote, last, transfer }: VoteRequest) -> RaftVoteRequest<RaftTypes> {
    let mut request = RaftVoteRequest::new(raft_vote(vote), last.map(log_id));
    request.leadership_transfer = transfer;
    request
}

impl RaftNode {
    /// Executes a request.
    pub(crate) async fn handle(&self, request: NodeRequest, bytes: Bytes) -> NodeResponse {
        match request {
            NodeRequest::Hello { node: Some(node), .. } if node != self.id() => {
                self.note_call_for(node);
                error("this is a new node: the one that had its address has lost its data")
            }
            NodeRequest::Hello { version, .. } => NodeResponse::Hello { version: version.min(VERSION) },
            NodeRequest::Append { vote, previous, commit, partitioned } => {
                let response = self.append(vote, previous, commit, bytes).await;
                let is_leader =
                    matches!(&response, NodeResponse::Appended(it) if !matches!(it, Appended::HigherVote(_)));
                if is_leader && !partitioned {
                    self.catch_up.hear(commit, vote.term, !self.has_majority());
                    *self.heard.lock() = Some(tokio::time::Instant::now());
                }
                response
            }
            NodeRequest::Vote(request) => voted(self.raft.vote(vote_request(request)).await),
            NodeRequest::PreVote(request) => voted(self.raft.pre_vote(vote_request(request)).await),
            NodeRequest::TransferLeader { vote, to, last } => {
                let request = TransferLeaderRequest::new(raft_vote(vote), to, last.map(log_id));
                match self.raft.handle_transfer_leader(request).await {
                    Ok(taken) => NodeResponse::Transfer { accepted: taken.is_ok() },
                    Err(failed) => error(failed),
                }
            }
            NodeRequest::Snapshot { vote, meta, offset, length } => {
                let at = meta.at;
                if let Err(wrong) = check_leader(vote, self.id(), Some(at)) {
                    return error(wrong);
                }
                let received = self.receive_snapshot(vote, *meta, (offset, length), &bytes).await;
                received.inspect_err(|error| self.arriving.report(at, error)).unwrap_or_else(error)
            }
            NodeRequest::Describe => NodeResponse::Description(self.describe()),
            NodeRequest::Options { checksum } => self.answer_options(checksum).await.map_or_else(error, done),
            NodeRequest::Invite { join } => self.invite(join),
            NodeRequest::Join { node, member } => self.admit(node, member).await,
            NodeRequest::Admin(request) => self.administer(request).await,
            NodeRequest::Leaving(departure) => NodeResponse::Done(self.note_departure(departure).into()),
            NodeRequest::ReadIndex => self.read_index().await.map_or_else(error, done),
            NodeRequest::ProbeLeader => done(self.reaches_majority_but_not_leader().await),
            // Without a leader, the tombstone may be stale: older versions readmit removed nodes.
            NodeRequest::WasRemoved { node } => done(self.has_majority() && self.was_removed(node)),
            NodeRequest::Call | NodeRequest::CallLeader => error("this node has no program"),
            NodeRequest::Client { .. } | NodeRequest::Link { .. } | NodeRequest::ResumeLink { .. } => {
                error("this node has no port for clients")
            }
        }
    }

    pub(crate) async fn append(
        &self,
        vote: Vote,
        previous: Option<LogPosition>,
        commit: Option<LogPosition>,
        bytes: Bytes,
    ) -> NodeResponse {
        let entries = match decode_entries(bytes) {
            Ok(entries) => entries,
            Err(wrong) => return error(wrong),
        };
        let last = check_entries(previous, &entries);
        if let Err(wrong) = last.and_then(|last| check_leader(vote, self.id(), last)) {
            return error(wrong);
        }
        let request = AppendEntriesRequest::<RaftTypes> {
            vote: raft_vote(vote),
            prev_log_id: previous.map(log_id),
            entries: entries.into_iter().map(raft_entry).collect(),
            leader_commit: commit.map(log_id),
        };
        match self.raft.append_entries(request).await {
            Ok(AppendEntriesResponse::Success) => NodeResponse::Appended(Appended::All),
            Ok(AppendEntriesResponse::PartialSuccess(at)) => {
                NodeResponse::Appended(Appended::Upto(at.map(position)))
            }
            Ok(AppendEntriesResponse::Conflict) => NodeResponse::Appended(Appended::Conflict),
            Ok(AppendEntriesResponse::HigherVote(higher)) => {
                NodeResponse::Appended(Appended::HigherVote(crate::raft_types::vote(&higher)))
            }
            Err(failed) => error(failed),
        }
    }
}
