//! Load shedding for connections that hold a socket without being served, such as those in a TLS
//! handshake. A plain limit would let one client with idle connections (slowloris) take all places.
//! A small port can also count the connections that it serves, for their whole life.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::error::Elapsed;
use tokio::time::{Instant, timeout};

use crate::descriptors::{client_descriptors, reserved_for_strangers};

/// A younger connection is not closed for a new one of its own address: in a storm of honest
/// clients, none would finish.
const STALE_AFTER: Duration = Duration::from_secs(2);

/// The age at which a handshake that has begun is stale: later, because it has cost a signature.
const BEGUN_STALE_AFTER: Duration = Duration::from_secs(5);

/// A connection that is being served does not become stale.
const NEVER: Duration = Duration::from_secs(365 * 86_400);

/// The most TLS handshakes of a port that wait for their clients.
const HANDSHAKES_MAX: usize = 4_096;

/// The handshakes that begin between two looks at the sockets.
const TURNS: usize = 32;

/// A set of pending connections. Beyond its limit, the address with the most of them loses one: its
/// oldest if that is stale, otherwise its newest. Clones share the set.
#[derive(Clone, Debug)]
pub struct PendingConnections {
    table: Arc<Mutex<Table>>,
    /// Handshakes that wait for their turn. They cannot hold a place by silence, so only the share
    /// of an address is limited: a storm from many addresses is queued here, not refused.
    waiting: Arc<Mutex<Table>>,
    turns: Arc<Semaphore>,
    max: usize,
}

/// How many connections a table may have.
#[derive(Clone, Copy)]
enum Capacity {
    Total(usize),
    PerAddress(usize),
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
    /// From this time on, the oldest connection of the heaviest address yields to any new one.
    stale_at: Instant,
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
        Self { max: max.min(client_descriptors() / 8).max(1), ..Self::unbounded() }
    }

    /// Creates a set for a port that has a limit of its own, and calls
    /// [`PendingConnections::make_room`] when it is full.
    pub fn unbounded() -> Self {
        Self {
            table: Arc::default(),
            waiting: Arc::default(),
            turns: Arc::new(Semaphore::new(TURNS)),
            max: usize::MAX,
        }
    }

    /// Creates a set for the TLS handshakes of a port, which may be half of its connections.
    pub fn for_handshakes(connections_max: usize) -> Self {
        Self::new(HANDSHAKES_MAX.min(connections_max / 2))
    }

    /// Creates a set for the lingering closes of a port, which may be an eighth of its connections.
    pub fn for_closes(connections_max: usize) -> Self {
        Self::new(connections_max / 8)
    }

    /// Creates a set for connections on descriptors that are reserved for nodes or probes. It is
    /// smaller than that reserve, so that one address cannot take all of it.
    pub fn for_reserve() -> Self {
        Self::new(reserved_for_strangers())
    }

    /// The most connections in the set.
    pub fn max(&self) -> usize {
        self.max
    }

    /// Evicts a connection for a new one of `address`. Returns `false` if the new one has to yield.
    pub fn make_room(&self, address: IpAddr) -> bool {
        self.table.lock().make_room(base::network(address))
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
        address: IpAddr,
        limit: Duration,
        accept: impl FnOnce(TcpStream) -> F,
    ) -> io::Result<T> {
        let turn = async {
            self.run(address, Duration::MAX, tcp.peek(&mut [0])).await?;
            let wait = async {
                let _turn = self.turns.acquire().await;
                tokio::task::yield_now().await;
                Ok(())
            };
            count(&self.waiting, Capacity::PerAddress(self.max.div_ceil(2)), (address, STALE_AFTER), wait)
                .await
        };
        Box::pin(timeout(limit, turn)).await??;
        let handshake = count(
            &self.table,
            Capacity::Total(self.max),
            (address, BEGUN_STALE_AFTER),
            timeout(limit, accept(tcp)),
        );
        handshake.await?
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
        let counted =
            count(&self.table, Capacity::Total(self.max), (address, STALE_AFTER), timeout(limit, work));
        async move { counted.await? }
    }

    /// Counts a connection for its whole life. It yields only as the newest one of an address that
    /// has more than its share.
    ///
    /// # Errors
    /// If the connection has to make room.
    pub fn serve<F: Future>(
        &self,
        address: IpAddr,
        work: F,
    ) -> impl Future<Output = io::Result<F::Output>> + use<F> {
        count(&self.table, Capacity::Total(self.max), (address, NEVER), async { Ok(work.await) })
    }
}

/// Counts a connection in a table while `work` runs. Fails if it is evicted.
fn count<T, F: Future<Output = Result<T, Elapsed>>>(
    table: &Arc<Mutex<Table>>,
    capacity: Capacity,
    (address, stale_after): (IpAddr, Duration),
    work: F,
) -> impl Future<Output = io::Result<T>> + use<T, F> {
    let (address, (alive, evicted)) = (base::network(address), oneshot::channel());
    let pending = Pending { stale_at: Instant::now() + stale_after, _alive: alive };
    let place =
        Place { table: Arc::clone(table), address, number: table.lock().add(address, pending, capacity) };
    // Boxed, or a task would keep the room for a handshake as long as its connection lasts.
    let work = Box::pin(work);
    async move {
        let _place = place;
        tokio::select! {
            biased;
            _ = evicted => Err(io::Error::other("too many connections are pending")),
            done = work => Ok(done?),
        }
    }
}

impl Table {
    /// Adds a connection and returns its number. Without room, it is evicted at once.
    fn add(&mut self, address: IpAddr, pending: Pending, capacity: Capacity) -> u64 {
        self.last_number += 1;
        let number = self.last_number;
        let has_room = match capacity {
            Capacity::Total(max) => self.count < max || self.make_room(address),
            Capacity::PerAddress(max) => self.count_of(address) < max,
        };
        if has_room {
            self.edit(address, |queue| drop(queue.insert(number, pending)));
        }
        number
    }

    fn count_of(&self, address: IpAddr) -> usize {
        self.queues.get(&address).map_or(0, BTreeMap::len)
    }

    fn make_room(&mut self, newcomer: IpAddr) -> bool {
        let Some(&(most, Reverse(oldest), heaviest)) = self.ranks.last() else { return false };
        if self.queues[&heaviest][&oldest].stale_at <= Instant::now() {
            self.edit(heaviest, |queue| drop(queue.pop_first()));
        } else if self.count_of(newcomer) + 1 < most {
            self.edit(heaviest, |queue| drop(queue.pop_last()));
        } else {
            return false;
        }
        true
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
#[path = "pending_tests.rs"]
mod tests;
