//! Linearizable reads: a node answers from its own memory, once it knows that its version includes
//! every write that was answered before the question. All reads that wait share one round of the
//! cluster (ReadIndex).

use std::mem;

use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use super::Replica;
use crate::error::StoreError;
use crate::outcome::WorkResult;
use crate::reply_batching::{self, ReplyTo};

/// A read that waits.
#[derive(Debug)]
enum Waiting {
    /// Of the published version.
    View(oneshot::Sender<Result<(), StoreError>>),
    /// Requests that were executed without changing anything: what they saw could be outdated too.
    Replies(HeldReplies),
}

/// Replies to requests that a node has executed as the leader of a term, without changing anything.
/// They are valid if it still leads in that term.
#[derive(Debug)]
pub(super) struct HeldReplies {
    pub(super) term: u64,
    /// Whether a write is among them, such as the deletion of a key that this node does not have.
    pub(super) has_writes: bool,
    pub(super) replies: Vec<(ReplyTo, Vec<WorkResult>)>,
}

/// Reads that wait until the version of this node is recent enough.
#[derive(Debug)]
pub(crate) struct ReadGate {
    /// `None` once the store is closed.
    waiting: Mutex<Option<Vec<Waiting>>>,
    arrived: Notify,
}

impl Default for ReadGate {
    fn default() -> Self {
        Self { waiting: Mutex::new(Some(Vec::new())), arrived: Notify::new() }
    }
}

/// Reads that share one round.
#[derive(Debug)]
pub struct PendingReads(Vec<Waiting>);

impl ReadGate {
    pub(crate) async fn pass(&self) -> Result<(), StoreError> {
        let (answer, answered) = oneshot::channel();
        self.push(Waiting::View(answer));
        answered.await.unwrap_or(Err(StoreError::Closed))
    }

    /// Holds replies back until they are known to be recent enough.
    pub(super) fn hold(&self, held: HeldReplies) {
        if !held.replies.is_empty() {
            self.push(Waiting::Replies(held));
        }
    }

    fn push(&self, waiting: Waiting) {
        // Callers that wait for a closed store get `StoreError::Closed`, because `waiting` is
        // dropped.
        if let Some(all) = &mut *self.waiting.lock() {
            all.push(waiting);
        }
        self.arrived.notify_one();
    }

    pub(super) fn close(&self) {
        drop(self.waiting.lock().take());
    }
}

impl PendingReads {
    /// Lets the reads go on, or fails them. `leads` is the term in which this node leads.
    pub fn answer(self, leads: &Result<u64, StoreError>) {
        self.release(leads, false);
    }

    /// Lets reads see whatever this node has applied. Only writes that changed nothing depend on
    /// the term in which it `leads`.
    pub fn answer_locally(self, leads: &Result<u64, StoreError>) {
        self.release(leads, true);
    }

    fn release(self, leads: &Result<u64, StoreError>, is_local: bool) {
        let mut replies = Vec::new();
        for waiting in self.0 {
            match waiting {
                // The caller may be gone.
                Waiting::View(waiting) => {
                    drop(waiting.send(if is_local { Ok(()) } else { leads.clone().map(drop) }));
                }
                Waiting::Replies(held) => {
                    let reply = |done| match leads {
                        _ if is_local && !held.has_writes => Ok(done),
                        Ok(term) if *term == held.term => Ok(done),
                        Ok(_) => Err(StoreError::NotLeader { leader: None }),
                        Err(error) => Err(error.clone()),
                    };
                    replies.extend(held.replies.into_iter().map(|(answer, done)| (answer, reply(done))));
                }
            }
        }
        reply_batching::send_replies(replies.into_iter());
    }
}

impl Replica {
    /// Waits for reads. Those that arrive later need another round: a write may come between.
    pub async fn pending_reads(&self) -> PendingReads {
        let Some(gate) = &self.0.shared.reads else { return std::future::pending().await };
        loop {
            let waiting = gate.waiting.lock().as_mut().map(mem::take).unwrap_or_default();
            if !waiting.is_empty() {
                return PendingReads(waiting);
            }
            gate.arrived.notified().await;
        }
    }
}
