//! Limits of HTTP connections, and load shedding when there are too many.
//!
//! One client could otherwise occupy all connections, by not reading responses, by idling, or by
//! long polling. So each address has a share; a new connection replaces an idle one, the longest
//! idle first; a response that the client does not read ends with a timeout; requests that wait for
//! an event (long polls, event streams) are counted separately; and some slots are reserved for
//! health checks and handshakes.

mod connection;
mod draining;
mod load_shedding;
mod memory;
mod metered_body;
mod share_owner;
mod stream;
mod turn_away;
mod waiting_queues;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use slab::Slab;
use tokio::sync::Notify;

pub(super) use self::connection::{ActiveRequest, HttpConnection};
use self::draining::{Draining, LastResponse};
pub(super) use self::load_shedding::shed_load;
pub(super) use self::memory::MemoryReservation;
use self::share_owner::ShareOwner;
pub(super) use self::stream::HttpStream;
pub(super) use self::turn_away::turn_away;
use self::waiting_queues::WaitingQueues;
use super::options::GatewayOptions;
use base::{Cidr, Live};
use listener::client_descriptors;

/// A connection may be evicted if it has no running request and no bytes moved for this long.
const IDLE_AFTER: Duration = Duration::from_secs(2);

/// How often a connection that waits for a slot looks for idle ones.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// Slots beyond the limit, reserved for health checks and handshakes, and how many of them one
/// address may have.
const RESERVED_SLOTS: usize = 64;
const RESERVED_SLOTS_PER_ADDRESS: usize = 16;

/// All connections that are in HTTP. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct HttpConnections(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    table: Mutex<Table>,
    /// Notified when a connection ends.
    slot_freed: Notify,
    queues: WaitingQueues,
    draining: Draining,
    began: Instant,
    limit: usize,
    share: usize,
    waiting_limit: usize,
    /// For the write timeout, which may change while the server runs.
    options: Live<GatewayOptions>,
    /// Maximum bytes of requests and responses in memory.
    memory_max: usize,
    /// Trusted proxies, which carry the connections of many clients.
    proxies: Vec<Cidr>,
}

#[derive(Debug, Default)]
struct Table {
    sockets: Slab<Arc<HttpConnection>>,
    by_owner: HashMap<ShareOwner, Counts>,
    all: Counts,
    /// Bytes of responses beyond the memory limits. `all` does not include them.
    overdraft_bytes: usize,
    /// When the last search found no idle connection. It is not repeated at once, because each
    /// search visits all.
    idle_checked_ms: u64,
}

#[derive(Clone, Copy, Debug, Default)]
struct Counts {
    /// With a regular slot.
    admitted: usize,
    /// With a slot reserved for health checks and handshakes.
    reserved: usize,
    /// Waiting for an event (long polls, event streams).
    waiting: usize,
    /// Bytes of requests and responses.
    bytes: usize,
}

impl Counts {
    fn of(&mut self, class: Class) -> &mut usize {
        match class {
            Class::Admitted => &mut self.admitted,
            Class::Reserved => &mut self.reserved,
            Class::Waiting => &mut self.waiting,
        }
    }

    fn is_empty(self) -> bool {
        self.admitted + self.reserved + self.waiting + self.bytes == 0
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Class {
    Admitted,
    Reserved,
    Waiting,
}

impl HttpConnections {
    pub(super) fn new(live: &Live<GatewayOptions>) -> Self {
        let options = live.get();
        let limit = limit(&options);
        let share = match options.http_connections_per_address {
            0 => (limit / 2).max(8),
            share => share,
        };
        Self(Arc::new(Inner {
            table: Mutex::default(),
            slot_freed: Notify::new(),
            queues: WaitingQueues::default(),
            draining: Draining::default(),
            began: Instant::now(),
            limit,
            share,
            waiting_limit: options.http_waiting_max.min(client_descriptors() / 4),
            options: live.clone(),
            memory_max: options.http_memory_max.0,
            proxies: options.proxies(),
        }))
    }

    /// The most connections that are accepted, including those that wait for a slot.
    pub(super) fn accepted_max(options: &GatewayOptions) -> usize {
        2 * limit(options) + options.http_waiting_max + RESERVED_SLOTS
    }

    fn now_ms(&self) -> u64 {
        // Never 0, which means that no time is set.
        self.0.began.elapsed().as_millis() as u64 + 1
    }

    fn try_admit(&self, owner: ShareOwner) -> Option<Arc<HttpConnection>> {
        let now_ms = self.now_ms();
        let mut table = self.0.table.lock();
        let class = match self.has_room(&mut table, owner, now_ms) {
            true => Class::Admitted,
            false => {
                let mine = table.counts_of(owner).reserved;
                if mine >= RESERVED_SLOTS_PER_ADDRESS || table.all.reserved >= RESERVED_SLOTS {
                    return None;
                }
                Class::Reserved
            }
        };
        let socket = Arc::new(HttpConnection::new(self, owner, class, now_ms));
        *socket.key.lock() = Some(table.sockets.insert(Arc::clone(&socket)));
        table.count(owner, class, 1);
        Some(socket)
    }

    /// Whether an address may have another connection. May evict an idle one to make room.
    fn has_room(&self, table: &mut Table, owner: ShareOwner, now_ms: u64) -> bool {
        let mine = table.counts_of(owner).admitted;
        // A drain waits only a second for the requests of those that have no slot yet.
        let is_idle = |it: &HttpConnection| it.is_idle(now_ms) || self.is_draining() && it.is_quiet(now_ms);
        if mine >= self.share_of(owner) {
            table.evict_idle(now_ms, |socket| socket.owner() == owner && is_idle(socket))
        } else {
            table.all.admitted < self.0.limit || table.evict_idle(now_ms, is_idle)
        }
    }

    /// The number of slots for one address.
    fn share_of(&self, owner: ShareOwner) -> usize {
        if owner.is_proxy() { self.0.limit } else { self.0.share }
    }

    /// Moves a connection from a reserved slot to a regular one. Waits briefly for one to be free.
    pub(super) async fn promote(&self, socket: &HttpConnection) -> bool {
        let waiting = async {
            while !self.try_promote(socket) {
                tokio::time::sleep(IDLE_CHECK_INTERVAL).await;
            }
        };
        tokio::time::timeout(2 * IDLE_AFTER, waiting).await.is_ok()
    }

    fn try_promote(&self, socket: &HttpConnection) -> bool {
        let now_ms = self.now_ms();
        let mut table = self.0.table.lock();
        if !self.has_room(&mut table, socket.owner(), now_ms) || socket.key.lock().is_none() {
            return false;
        }
        table.count(socket.owner(), Class::Reserved, -1);
        table.count(socket.owner(), Class::Admitted, 1);
        *socket.class.lock() = Class::Admitted;
        true
    }

    /// Enforces the write timeout: closes connections whose clients do not read their responses.
    pub(super) async fn enforce_write_timeouts(self) {
        let inner = Arc::downgrade(&self.0);
        drop(self);
        while let Some(connections) = inner.upgrade().map(Self) {
            connections.close_blocked();
            drop(connections);
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }

    fn close_blocked(&self) {
        let (now_ms, longest) = (self.now_ms(), self.0.options.get().write_timeout.as_ms());
        if longest == 0 {
            return;
        }
        let mut table = self.0.table.lock();
        let stuck = |socket: &Arc<HttpConnection>| match socket.write_blocked_ms.load(Ordering::Relaxed) {
            0 => false,
            since => now_ms.saturating_sub(since) > longest,
        };
        let stuck: Vec<_> =
            table.sockets.iter().filter(|(_, it)| stuck(it)).map(|(_, it)| Arc::clone(it)).collect();
        for socket in stuck {
            table.remove(&socket);
            socket.close();
        }
        drop(table);
        self.0.slot_freed.notify_waiters();
    }
}

/// The most connections with a regular slot: idle ones are closed for new ones before descriptors
/// run out.
fn limit(options: &GatewayOptions) -> usize {
    options.http_connections_max.min(client_descriptors() / 4)
}

impl Table {
    fn counts_of(&self, owner: ShareOwner) -> Counts {
        self.by_owner.get(&owner).copied().unwrap_or_default()
    }

    fn count(&mut self, owner: ShareOwner, class: Class, by: isize) {
        let mine = self.by_owner.entry(owner).or_default();
        let add = |count: &mut usize| *count = count.saturating_add_signed(by);
        add(mine.of(class));
        let gone = mine.is_empty();
        add(self.all.of(class));
        if gone {
            self.by_owner.remove(&owner);
        }
    }

    /// Evicts the connection that `fits` and has been silent for longest, if there is one.
    fn evict_idle(&mut self, now_ms: u64, fits: impl Fn(&HttpConnection) -> bool) -> bool {
        if now_ms.saturating_sub(self.idle_checked_ms) < IDLE_CHECK_INTERVAL.as_millis() as u64 / 4 {
            return false;
        }
        let admitted =
            |socket: &&Arc<HttpConnection>| *socket.class.lock() == Class::Admitted && fits(socket);
        let all = self.sockets.iter().map(|(_, socket)| socket).filter(admitted);
        let oldest = all.min_by_key(|socket| socket.active_ms.load(Ordering::Relaxed)).map(Arc::clone);
        let Some(oldest) = oldest else {
            self.idle_checked_ms = now_ms;
            return false;
        };
        self.remove(&oldest);
        oldest.close();
        true
    }

    fn remove(&mut self, socket: &HttpConnection) {
        if let Some(key) = socket.key.lock().take() {
            self.sockets.try_remove(key);
            self.count(socket.owner(), *socket.class.lock(), -1);
        }
    }
}
