//! Proposes the changes of the leader's store to the cluster.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesOrdered;
use openraft::errors::ClientWriteError;
use openraft::impls::OneshotResponder;
use store::{Proposal, ReplicaEvent};
use tokio::time::timeout;

use crate::node::RaftNode;
use crate::raft_types::LogRecords;

/// Batches that wait for a majority at the same time. Requests gather meanwhile: with two, 64
/// clients wrote 17,000 times a second instead of 18,700.
const IN_FLIGHT_MAX: usize = 1;

/// Without a majority a batch waits for good, but requests are answered again once it is given up.
const RECHECK: Duration = Duration::from_millis(500);

/// Time between attempts to lead again.
const RESUME: Duration = Duration::from_millis(20);

impl RaftNode {
    /// Serves the users of the store.
    pub(crate) async fn propose(self: Arc<Self>) {
        let mut in_flight = FuturesOrdered::new();
        loop {
            tokio::select! {
                events = self.next_events(), if in_flight.len() < IN_FLIGHT_MAX || !self.replica.leads() => {
                    for event in events {
                        match event {
                            ReplicaEvent::Propose(proposal) => in_flight.push_back(self.submit(proposal).await),
                            other => self.serve(other),
                        }
                    }
                }
                outcome = timeout(RECHECK, in_flight.next()), if !in_flight.is_empty() => {
                    if let Ok(Some(Some(refused))) = outcome {
                        self.replica.proposal_refused(&refused);
                        self.resume();
                    }
                }
            }
        }
    }

    async fn next_events(&self) -> Vec<ReplicaEvent> {
        self.replica.next_events(self.wait_for_credit().await).await
    }

    /// Appends a batch to the log, and returns what waits for its outcome: the proposal, if it was
    /// not accepted.
    async fn submit(&self, proposal: Proposal) -> impl Future<Output = Option<Proposal>> + Send + use<> {
        let (responder, outcome) = OneshotResponder::new_pair();
        let pending = self.free_space.begin_append(proposal.records.len());
        let records = LogRecords(proposal.records.clone());
        let sent = self.raft.write(records).with_leader(proposal.term).responder(responder).await;
        async move {
            let refused = match outcome.await {
                Ok(Ok(_)) => false,
                // Another leader decides whether it stays in the log.
                Ok(Err(ClientWriteError::LogEntryDiscarded(_))) => false,
                Ok(Err(_)) => true,
                Err(_) => sent.is_err(),
            };
            drop(pending);
            refused.then_some(proposal)
        }
    }

    /// After a refusal this node may still lead, for example if it could not hand over. A blank
    /// entry then separates what was refused from what follows.
    pub(crate) fn resume(self: &Arc<Self>) {
        if !self.replica.waits_for_blank() || self.resuming.swap(true, Ordering::AcqRel) {
            return;
        }
        let node = Arc::clone(self);
        tokio::spawn(async move {
            // While leadership is handed over, nothing is accepted; the other node may not take it.
            while node.replica.waits_for_blank() && node.raft.write_blank().await.is_err() {
                tokio::time::sleep(RESUME).await;
            }
            node.resuming.store(false, Ordering::Release);
        });
    }

    fn serve(self: &Arc<Self>, event: ReplicaEvent) {
        let node = Arc::clone(self);
        tokio::spawn(async move {
            // The caller may be gone.
            match event {
                ReplicaEvent::Snapshot(answer) => drop(answer.send(node.take_snapshot().await)),
                ReplicaEvent::Close(answer) => {
                    node.stop().await;
                    drop(answer.send(Ok(())));
                }
                ReplicaEvent::Propose(_) => {}
            }
        });
    }
}
