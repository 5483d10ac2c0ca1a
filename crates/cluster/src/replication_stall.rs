//! A leader whose heartbeats arrive but whose entries do not resigns. This gray failure comes from
//! an MTU black hole, or a firewall that admits no new connections. Raft would keep that leader for
//! good, and a transfer needs a follower with the whole log. So it falls silent, as in a partition,
//! and the others elect one of themselves.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use crate::node::{HOUSEKEEPING, RaftNode};

/// After so many election timeouts without a commit, replication counts as stalled.
const STALL_TIMEOUTS: u32 = 10;

/// For so many election timeouts at most, a leader that has resigned waits for a successor.
const SILENCE_TIMEOUTS: u32 = 10;

/// So many requests in a row must fail. The first may only have found an idle connection closed.
const FAILURES_MIN: u64 = 2;

/// What the network and the watchdog share.
#[derive(Debug, Default)]
pub(crate) struct ReplicationHealth {
    /// For each follower: the failed requests in a row, since the last commit.
    failures: Mutex<BTreeMap<u64, u64>>,
    has_resigned: AtomicBool,
}

impl ReplicationHealth {
    /// Notes the outcome of a request with entries or a piece of a snapshot.
    pub(crate) fn note(&self, follower: u64, has_arrived: bool) {
        let mut all = self.failures.lock();
        let failures = all.entry(follower).or_default();
        *failures = if has_arrived { 0 } else { *failures + 1 };
    }

    /// Checks that this node may send a request. That includes requests for votes: with the longest
    /// log, it would be elected again.
    pub(crate) fn check_not_resigned(&self) -> io::Result<()> {
        match self.has_resigned.load(Ordering::Relaxed) {
            true => Err(io::Error::other("this node has resigned as leader")),
            false => Ok(()),
        }
    }
}

impl RaftNode {
    /// Resigns (steps down) whenever replication is stalled and the other nodes can elect a leader.
    pub(crate) async fn watch_replication(self: Arc<Self>, health: Arc<ReplicationHealth>) {
        let limit = STALL_TIMEOUTS * self.options.election_timeout.get();
        let (mut committed, mut since) = (None, Instant::now());
        loop {
            sleep(HOUSEKEEPING).await;
            let now = self.indices();
            let waits = now.commit_index == committed && now.last_log > committed;
            // While followers are down, the time does not count: they need some to catch up.
            if !waits || !self.followers_are_majority() {
                (committed, since) = (now.commit_index, Instant::now());
                health.failures.lock().clear();
            } else if since.elapsed() >= limit && self.is_commit_blocked(&health) {
                self.resign(&health).await;
                since = Instant::now();
            }
        }
    }

    /// Whether failed requests prevent a commit. A large entry that is still on its way does not.
    fn is_commit_blocked(&self, health: &ReplicationHealth) -> bool {
        let (voters, failures) = (self.voters(), health.failures.lock());
        let failing = voters.iter().filter(|peer| failures.get(&peer.id) >= Some(&FAILURES_MIN));
        2 * failing.count() >= voters.len()
    }

    async fn resign(&self, health: &ReplicationHealth) {
        tracing::warn!(
            "this leader resigns: the other nodes get its heartbeats but not its entries; check the MTU, \
             the bandwidth and the firewalls between the nodes"
        );
        health.has_resigned.store(true, Ordering::Relaxed);
        let waiting = self.raft.wait(Some(SILENCE_TIMEOUTS * self.options.election_timeout.get()));
        // Without a successor, this node goes on.
        let _ = waiting.metrics(|now| now.current_leader.is_some_and(|id| id != now.id), "a successor").await;
        health.has_resigned.store(false, Ordering::Relaxed);
    }
}
