//! Load shedding for connections that hold a socket without being served, such as those in a TLS
//! handshake. A plain limit would let one client with idle connections (slowloris) take all places.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::{Instant, timeout};

use crate::client_descriptors;

/// A younger connection is not closed for a new one of its own address: in a storm of honest
/// clients, none would finish.
const STALE_AFTER: Duration = Duration::from_secs(2);

/// The most TLS handshakes of a port.
const HANDSHAKES_MAX: usize = 4_096;

/// The handshakes that begin between two looks at the sockets.
const TURNS: usize = 32;

/// A bounded set of pending connections. Beyond the limit, the address with the most of them loses
/// one: its oldest if that is stale, otherwise its newest. Clones share the set.
#[derive(Clone, Debug)]
pub struct PendingConnections {
    table: Arc<Mutex<Table>>,
    turns: Arc<Semaphore>,
    max: usize,
}

#[derive(Debug, Default)]
struct Table {
    /// The connections of each address, by their numbers.
    queues: HashMap<IpAddr, BTreeMap<u64, Pending>>,
    /// The addresses by their count of connections, then by the age of the oldest.
    ranks: BTreeSet<(usize, Reverse<u64>, IpAddr)>,
    count: usize,
    last_number: u64,
}

#[derive(Debug)]
struct Pending {
    since: Instant,
    /// Dropping it evicts the connection.
    _alive: oneshot::Sender<()>,
}

/// Removes a connection from the set when it is dropped.
struct Place {
    table: Arc<Mutex<Table>>,
    address: IpAddr,
    number: u64,
}

impl PendingConnections {
    /// Creates a set for `max` connections, or an eighth of the file descriptors if that is less.
    pub fn new(max: usize) -> Self {
        Self {
            table: Arc::default(),
            turns: Arc::new(Semaphore::new(TURNS)),
            max: max.min(client_descriptors() / 8).max(1),
        }
    }

    /// Creates a set for the TLS handshakes of a port, which may be half of its connections.
    pub fn for_handshakes(connections_max: usize) -> Self {
        Self::new(HANDSHAKES_MAX.min(connections_max / 2))
    }

    /// The most connections in the set.
    pub fn max(&self) -> usize {
        self.max
    }

    /// Runs a TLS handshake once the client has spoken and it is its turn; that wait and the
    /// handshake may each take `limit`. If thousands began at once, the second step of each would
    /// wait for the signatures of all, and none would finish in time (congestion collapse).
    ///
    /// # Errors
    /// As [`PendingConnections::run`].
    pub async fn handshake<T, F: Future<Output = io::Result<T>>>(
        &self,
        tcp: TcpStream,
        limit: Duration,
        accept: impl FnOnce(TcpStream) -> F,
    ) -> io::Result<T> {
        let address = tcp.peer_addr()?.ip();
        let turn = async {
            tcp.peek(&mut [0]).await?;
            let _turn = self.turns.acquire().await;
            tokio::task::yield_now().await;
            Ok(())
        };
        self.run(address, limit, turn).await?;
        // As the newest, so that it is not closed for its wait once it has cost a signature.
        let handshake = self.run(address, limit, accept(tcp));
        handshake.await
    }

    /// Counts a connection of `address` while `work` runs, for `limit` at most.
    ///
    /// # Errors
    /// If `work` fails or takes too long, or the connection has to make room. Close it then.
    pub fn run<T, F: Future<Output = io::Result<T>>>(
        &self,
        address: IpAddr,
        limit: Duration,
        work: F,
    ) -> impl Future<Output = io::Result<T>> + use<T, F> {
        let (address, (alive, evicted)) = (base::network(address), oneshot::channel());
        let number =
            self.table.lock().add(address, Pending { since: Instant::now(), _alive: alive }, self.max);
        let place = Place { table: Arc::clone(&self.table), address, number };
        // Boxed, or a task would keep the room for a handshake as long as its connection lasts.
        let work = Box::pin(timeout(limit, work));
        async move {
            let _place = place;
            tokio::select! {
                biased;
                _ = evicted => Err(io::Error::other("too many connections are pending")),
                done = work => done?,
            }
        }
    }
}

impl Table {
    /// Adds a connection and returns its number. It may be evicted at once.
    fn add(&mut self, address: IpAddr, pending: Pending, max: usize) -> u64 {
        self.last_number += 1;
        let number = self.last_number;
        self.edit(address, |queue| drop(queue.insert(number, pending)));
        if self.count > max {
            self.evict(address);
        }
        number
    }

    fn evict(&mut self, newcomer: IpAddr) {
        let Some(&(most, Reverse(oldest), heaviest)) = self.ranks.last() else { return };
        if self.queues[&heaviest][&oldest].since.elapsed() >= STALE_AFTER {
            return self.edit(heaviest, |queue| drop(queue.pop_first()));
        }
        let loser = if self.queues[&newcomer].len() == most { newcomer } else { heaviest };
        self.edit(loser, |queue| drop(queue.pop_last()));
    }

    /// Changes the queue of an address, and keeps its rank and the count right.
    fn edit(&mut self, address: IpAddr, change: impl FnOnce(&mut BTreeMap<u64, Pending>)) {
        let rank = |queue: &BTreeMap<u64, _>| Some((queue.len(), Reverse(*queue.keys().next()?), address));
        let mut queue = self.queues.remove(&address).unwrap_or_default();
        if let Some(before) = rank(&queue) {
            self.ranks.remove(&before);
        }
        self.count -= queue.len();
        change(&mut queue);
        self.count += queue.len();
        if let Some(after) = rank(&queue) {
            self.ranks.insert(after);
            self.queues.insert(address, queue);
        }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.table.lock().edit(self.address, |queue| drop(queue.remove(&self.number)));
    }
}

#[cfg(test)]
mod tests {
    use tokio::task::JoinHandle;
    use tokio::time::sleep;

    use super::*;

    /// Connections that never finish, each from the address with this last byte.
    fn silent(set: &PendingConnections, hosts: &[u8]) -> Vec<JoinHandle<io::Result<()>>> {
        let run =
            |host: &u8| set.run([10, 0, 0, *host].into(), Duration::from_secs(10), std::future::pending());
        hosts.iter().map(run).map(tokio::spawn).collect()
    }

    async fn closed(connections: &[JoinHandle<io::Result<()>>]) -> Vec<usize> {
        sleep(Duration::from_millis(1)).await;
        (0..connections.len()).filter(|at| connections[*at].is_finished()).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn a_flood_only_displaces_its_own_connections() {
        let connections = silent(&PendingConnections::new(4), &[2, 1, 1, 1, 1, 3, 1]);
        assert_eq!(closed(&connections).await, [3, 4, 6]);
    }

    #[tokio::test(start_paused = true)]
    async fn in_a_storm_newcomers_are_refused_until_others_are_stale() {
        let set = PendingConnections::new(2);
        let mut connections = silent(&set, &[1, 2, 3]);
        assert_eq!(closed(&connections).await, [2]);
        sleep(STALE_AFTER).await;
        connections.extend(silent(&set, &[4]));
        assert_eq!(closed(&connections).await, [0, 2]);
    }

    #[tokio::test(start_paused = true)]
    async fn nothing_is_left_of_connections_that_finish_or_time_out() {
        let set = PendingConnections::new(2);
        assert_eq!(set.run([10, 0, 0, 1].into(), STALE_AFTER, async { Ok(7) }).await.unwrap(), 7);
        let late = silent(&set, &[1]).remove(0).await.unwrap();
        assert_eq!(late.unwrap_err().kind(), io::ErrorKind::TimedOut);
        let table = set.table.lock();
        assert_eq!((table.count, table.queues.len(), table.ranks.len()), (0, 0, 0));
    }
}
