//! Connection pools: each voter keeps a few connections to each other one open in advance. Every
//! step of an election or a handover needs a connection of its own, and opening one takes three
//! round trips (decision 0050).

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{join, join_all, pending, try_join_all};
use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;
use tokio::io::AsyncReadExt;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::node::RaftNode;
use crate::tcp::{Dialer, Stream};

/// A node that wins an election takes so many connections before the first is replaced: for its
/// pre-vote, its vote, its entries and its heartbeats.
const POOL_SIZE: usize = 4;

/// How often the oldest connection is replaced. That shows whether the node can still be reached.
const RENEWAL: Duration = Duration::from_secs(2);

/// Time between attempts to reach a node.
const RETRY: Duration = Duration::from_millis(500);

/// What `ulimit -n 1024` leaves to clients. Nodes with less have no pools: these would use up the
/// file descriptors that the others reserve for connections of nodes.
const DESCRIPTORS_MIN: usize = 768;

/// The id and the address of a node.
type Target = (u64, String);

/// The pools of a node. Each lives as long as it is kept filled.
#[derive(Default)]
pub(crate) struct ConnectionPools(Mutex<BTreeMap<Target, Weak<ConnectionPool>>>);

/// Unused connections to one node. One that was taken is never put back.
#[derive(Default)]
pub(crate) struct ConnectionPool {
    /// The newest one first.
    idle: Mutex<VecDeque<Box<dyn Stream>>>,
    /// Wakes the task that fills the pool.
    taken: Notify,
}

impl ConnectionPools {
    pub(crate) fn get(&self, node: u64, address: &str) -> Weak<ConnectionPool> {
        self.0.lock().get(&(node, address.to_owned())).cloned().unwrap_or_default()
    }

    /// Keeps a pool for each of the `targets`, and for no other node.
    async fn keep_filled(&self, targets: &[Target], dialer: &Dialer) {
        self.0.lock().clear();
        let pools = targets.iter().map(async |target @ (node, address)| {
            let pool = Arc::new(ConnectionPool::default());
            self.0.lock().insert(target.clone(), Arc::downgrade(&pool));
            pool.keep_filled(|| dialer.connect(address, Some(*node))).await;
        });
        join(join_all(Vec::from_iter(pools)), pending::<()>()).await;
    }
}

impl ConnectionPool {
    /// Takes the newest connection that the node has not closed.
    pub(crate) fn take(&self) -> Option<Box<dyn Stream>> {
        self.remove_closed();
        self.taken.notify_one();
        self.idle.lock().pop_front()
    }

    /// A node says nothing unasked, so a connection that is readable has ended.
    fn remove_closed(&self) {
        self.idle.lock().retain_mut(|idle| idle.read_u8().now_or_never().is_none());
    }

    async fn keep_filled<F: Future<Output = io::Result<Box<dyn Stream>>>>(&self, open: impl Fn() -> F) {
        loop {
            self.remove_closed();
            let missing = POOL_SIZE - self.idle.lock().len();
            let Ok(opened) = try_join_all((0..missing.max(1)).map(|_| open())).await else {
                self.idle.lock().clear();
                sleep(RETRY).await;
                continue;
            };
            self.add(opened);
            drop(timeout(RENEWAL, self.taken.notified()).await);
        }
    }

    pub(crate) fn add(&self, opened: Vec<Box<dyn Stream>>) {
        let mut idle = self.idle.lock();
        opened.into_iter().for_each(|connection| idle.push_front(connection));
        idle.truncate(POOL_SIZE);
    }
}

impl RaftNode {
    /// Keeps the pools of `dialer` filled for the other voters, while this node is one.
    pub(crate) async fn keep_pools(self: Arc<Self>, dialer: Dialer) {
        if listener::client_descriptors() < DESCRIPTORS_MIN {
            return;
        }
        let (dialer, mut changes) = (dialer.without_reserve(), self.raft.server_metrics());
        loop {
            let voters = self.fellow_voters();
            let changed = async {
                while self.fellow_voters() == voters {
                    changes.changed().await.ok()?;
                }
                Some(())
            };
            tokio::select! {
                () = dialer.pools.keep_filled(&voters, &dialer) => {}
                changed = changed => if changed.is_none() { return },
            }
        }
    }

    fn fellow_voters(&self) -> Vec<Target> {
        let members = self.server_metrics().membership_config;
        let (own, others): (Vec<_>, Vec<_>) = members.voter_ids().partition(|id| *id == self.id());
        let target = |id| Some((id, members.membership().get_node(&id)?.address.clone()));
        if own.is_empty() { Vec::new() } else { others.into_iter().filter_map(target).collect() }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use tokio::io::{AsyncWriteExt, DuplexStream, duplex};

    use super::*;

    /// The node at the other end of a pool.
    #[derive(Default)]
    struct Node {
        /// In the order of their opening.
        accepted: Mutex<Vec<DuplexStream>>,
        is_unreachable: AtomicBool,
    }

    const MOMENT: Duration = Duration::from_millis(1);

    impl Node {
        fn accept(&self) -> io::Result<Box<dyn Stream>> {
            if self.is_unreachable.load(Ordering::Relaxed) {
                return Err(io::ErrorKind::TimedOut.into());
            }
            let (own, other) = duplex(8);
            self.accepted.lock().push(own);
            Ok(Box::new(other))
        }

        /// The numbers of the connections on which a read returns so many bytes, or would wait.
        fn reading(&self, bytes: Option<usize>) -> Vec<usize> {
            let read = |stream: &mut DuplexStream| stream.read(&mut [0]).now_or_never().map(Result::unwrap);
            let mut accepted = self.accepted.lock();
            (0..accepted.len()).filter(|at| read(&mut accepted[*at]) == bytes).collect()
        }
    }

    async fn filled() -> (Arc<ConnectionPool>, Arc<Node>) {
        let both = <(Arc<ConnectionPool>, Arc<Node>)>::default();
        let (pool, node) = both.clone();
        tokio::spawn(async move { pool.keep_filled(|| std::future::ready(node.accept())).await });
        sleep(MOMENT).await;
        both
    }

    #[tokio::test(start_paused = true)]
    async fn the_newest_connection_is_taken_and_replaced_at_once() {
        let (pool, node) = filled().await;
        pool.take().unwrap().write_all(b"x").await.unwrap();
        assert_eq!(node.reading(Some(1)), [3]);
        sleep(MOMENT).await;
        assert_eq!(node.reading(None), [0, 1, 2, 4]);
    }

    #[tokio::test(start_paused = true)]
    async fn no_connection_grows_old() {
        let (_pool, node) = filled().await;
        sleep(4 * RENEWAL).await;
        assert_eq!(node.reading(None), [4, 5, 6, 7]);
    }

    #[tokio::test(start_paused = true)]
    async fn the_connections_to_a_node_that_has_restarted_are_not_used() {
        let (pool, node) = filled().await;
        node.accepted.lock().clear();
        assert!(pool.take().is_none());
        sleep(MOMENT).await;
        assert_eq!(node.reading(None).len(), POOL_SIZE);
    }

    #[tokio::test(start_paused = true)]
    async fn the_pool_is_empty_while_a_node_cannot_be_reached() {
        let (pool, node) = filled().await;
        node.is_unreachable.store(true, Ordering::Relaxed);
        sleep(RENEWAL).await;
        assert_eq!(node.reading(Some(0)), [0, 1, 2, 3]);
        node.is_unreachable.store(false, Ordering::Relaxed);
        sleep(RETRY).await;
        assert!(pool.take().is_some());
    }
}
