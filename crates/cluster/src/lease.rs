//! The leader lease: for a while after a majority has answered the leader, no other node can be
//! elected.

use std::collections::BTreeMap;
use std::fmt::{self, Debug};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::{Instant as _, ReadPolicy};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::network::CurrentMembers;
use crate::node::RaftNode;

/// The end of a lease that has expired.
const EXPIRED: u64 = 0;

/// Tells a leader whether its state is still the newest. It is cheap enough for each request, which
/// must ask: after a pause of the process, requests run before any task has noticed the new leader.
pub struct LeaderLease {
    node: Arc<RaftNode>,
    term: u64,
    began: Instant,
    /// When it must be renewed, in microseconds since it began.
    ends_us: AtomicU64,
}

impl LeaderLease {
    /// Begins a lease in the current term. It has expired unless the node leads.
    pub(crate) fn new(node: Arc<RaftNode>) -> Self {
        let term = node.server_metrics().vote.leader_id.term;
        Self { node, term, began: Instant::now(), ends_us: AtomicU64::new(EXPIRED + 1) }
    }

    /// Whether no other node can lead yet. Once it is `false`, it stays so.
    pub fn is_valid(&self) -> bool {
        let now = self.began.elapsed();
        if (now.as_micros() as u64) < self.ends_us.load(Ordering::Relaxed) {
            return true;
        }
        let ends_us = self.node.lease_left(self.term).map_or(EXPIRED, |left| (now + left).as_micros() as u64);
        let renew = |before| (before != EXPIRED).then_some(ends_us);
        self.ends_us.fetch_update(Ordering::Relaxed, Ordering::Relaxed, renew).is_ok() && ends_us != EXPIRED
    }
}

impl Debug for LeaderLease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LeaderLease").field("term", &self.term).finish_non_exhaustive()
    }
}

/// For how long each follower votes for nobody else, in milliseconds. That is by its own election
/// timeout, which may be shorter than the leader's.
#[derive(Default, Debug)]
pub(crate) struct FollowerLeases(Mutex<BTreeMap<u64, u64>>);

impl FollowerLeases {
    /// Notes what a follower has reported, before its response counts for a lease.
    pub(crate) fn note(&self, follower: u64, lease_ms: u64, members: &CurrentMembers) {
        let (members, mut leases) = (members.lock(), self.0.lock());
        leases.retain(|id, _| members.contains_key(id));
        leases.insert(follower, lease_ms);
    }

    fn shortest(&self) -> Duration {
        self.0.lock().values().min().map_or(Duration::MAX, |ms| Duration::from_millis(*ms))
    }
}

impl RaftNode {
    /// Whether this node leads, and no other one can.
    pub(crate) fn leads(&self) -> bool {
        self.replica.leads() && self.has_majority()
    }

    /// Whether a majority has answered this node so recently that no other one can lead. If another
    /// one leads: whether it was heard recently, and had a majority then.
    pub(crate) fn has_majority(&self) -> bool {
        match self.leading_term() {
            Some(term) => self.lease_left(term).is_some(),
            None => self.heard.lock().is_some_and(|last| last.elapsed() < self.own_lease()),
        }
    }

    fn leading_term(&self) -> Option<u64> {
        let metrics = self.raft.metrics();
        let now = metrics.borrow_watched();
        now.state.is_leader().then_some(now.current_term)
    }

    /// For how long no other node can be elected, if this one leads in `term`.
    fn lease_left(&self, term: u64) -> Option<Duration> {
        self.lease_duration().checked_sub(self.majority_silence(term)?)
    }

    /// Whether this node is a leader in a network partition: its lease ended `grace` ago. Raft
    /// does not make it step down: it hears of no later term.
    pub(crate) fn is_partitioned(&self, grace: Duration) -> bool {
        let silence = self.leading_term().and_then(|term| self.majority_silence(term));
        silence.is_some_and(|silence| silence > self.lease_duration() + grace)
    }

    /// [`RaftNode::is_partitioned`] for the network, which must not keep the node alive.
    pub(crate) fn partition_probe(self: &Arc<Self>) -> impl Fn() -> bool + use<> {
        let node = Arc::downgrade(self);
        move || node.upgrade().is_some_and(|node| node.is_partitioned(Duration::ZERO))
    }

    /// How long ago a majority has answered this node, if it leads in `term`.
    fn majority_silence(&self, term: u64) -> Option<Duration> {
        let metrics = self.raft.metrics();
        let now = metrics.borrow_watched();
        if !now.state.is_leader() || now.current_term != term {
            return None;
        }
        // A leader that removes itself is no voter, but leads until that is committed.
        let is_alone = now.membership_config.voter_ids().all(|id| id == self.id());
        Some(if is_alone { Duration::ZERO } else { now.last_quorum_acked.as_ref()?.elapsed() })
    }

    /// Whether reads may go by this policy. Openraft's own lease ignores the timeouts of others.
    pub(crate) fn may_read_by(&self, policy: &ReadPolicy) -> bool {
        !matches!(policy, ReadPolicy::LeaseRead) || self.has_majority()
    }

    /// How long a response of a majority keeps any other node from being elected.
    fn lease_duration(&self) -> Duration {
        self.own_lease().min(self.follower_leases.shortest())
    }

    /// As a follower, this node votes for nobody for so long after it has heard its leader.
    pub(crate) fn own_lease(&self) -> Duration {
        2 * self.options.election_timeout.get()
    }
}
