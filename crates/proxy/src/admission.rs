//! Admission control: the limit of client connections. Its last eighth is a reserve of which each
//! address gets only a little, so that the idle connections of one cannot shut out all others.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;

use crate::shared::ProxyShared;

/// How many addresses it takes to fill the reserve.
const RESERVE_SHARES: usize = 64;

/// The open connections of clients.
#[derive(Debug, Default)]
pub(crate) struct OpenConnections {
    count: AtomicUsize,
    /// Those that were admitted to the reserve, by address.
    reserved: Mutex<HashMap<IpAddr, usize>>,
}

/// Counts a connection until it ends, however it ends.
#[derive(Debug)]
pub(crate) struct AdmittedConnection {
    shared: Arc<ProxyShared>,
    reserved_for: Option<IpAddr>,
    is_socket: bool,
}

impl OpenConnections {
    pub(crate) fn is_empty(&self) -> bool {
        self.count.load(Ordering::Relaxed) == 0
    }
}

impl AdmittedConnection {
    /// `None` if there are too many.
    pub(crate) fn new(shared: &Arc<ProxyShared>, address: IpAddr) -> Option<Self> {
        let mut connection = Self::for_stream(shared, address)?;
        shared.metrics.clients.inc();
        connection.is_socket = true;
        Some(connection)
    }

    /// A further request on an HTTP/2 connection counts as a client too: it may need a connection
    /// to a backend.
    pub(crate) fn for_stream(shared: &Arc<ProxyShared>, address: IpAddr) -> Option<Self> {
        let mut connection = Self { shared: Arc::clone(shared), reserved_for: None, is_socket: false };
        let before = shared.clients.count.fetch_add(1, Ordering::Relaxed);
        // Each client may need a connection to a backend.
        let max = shared.options.connections_max.min(listener::client_descriptors() / 2);
        let reserve = max / 8;
        if before < max - reserve || (before < max && connection.reserve(address, reserve)) {
            return Some(connection);
        }
        shared.metrics.refused.inc();
        None
    }

    /// Takes a place in the reserve. Returns `false` if the address has used up its share.
    fn reserve(&mut self, address: IpAddr, reserve: usize) -> bool {
        // A trusted proxy carries the connections of many clients.
        if self.shared.trusted.iter().any(|block| block.contains(address.to_canonical())) {
            return true;
        }
        let (address, mut reserved) = (base::network(address), self.shared.clients.reserved.lock());
        let taken = reserved.entry(address).or_default();
        *taken += 1;
        self.reserved_for = Some(address);
        *taken <= reserve.div_ceil(RESERVE_SHARES)
    }
}

impl Drop for AdmittedConnection {
    fn drop(&mut self) {
        if self.is_socket {
            self.shared.metrics.clients.dec();
        }
        self.shared.clients.count.fetch_sub(1, Ordering::Relaxed);
        let Some(address) = self.reserved_for else { return };
        let mut reserved = self.shared.clients.reserved.lock();
        if let Some(taken @ 2..) = reserved.remove(&address) {
            reserved.insert(address, taken - 1);
        }
    }
}
