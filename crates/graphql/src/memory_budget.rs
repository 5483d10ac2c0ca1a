//! A memory budget, of all responses that are being built or of all parsed requests. The limit of
//! one is no bound for many at a time, and large ones need no permission. So that one client cannot
//! starve the others, its network may take half of what they leave.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;

/// What all may take together: four of the largest responses.
const BYTES_MAX: usize = 512 << 20;

/// What one network may take while no other one has anything.
pub(crate) const NETWORK_BYTES_MAX: usize = BYTES_MAX / 2;

/// What each may take without counting, so that small ones never fail.
const UNCOUNTED_BYTES: usize = 256 << 10;

/// The bytes of all its shares.
#[derive(Clone, Debug, Default)]
pub(crate) struct MemoryBudget(Arc<Mutex<Usage>>);

#[derive(Debug, Default)]
struct Usage {
    all: usize,
    by_network: HashMap<ClientNetwork, usize>,
}

/// In the data of a request: the network that it counts for. All unknown addresses are one.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct ClientNetwork(Option<IpAddr>);

/// The part of one request, which it gives back when it is dropped.
pub(crate) struct MemoryShare {
    budget: MemoryBudget,
    network: ClientNetwork,
    bytes: AtomicUsize,
}

impl MemoryBudget {
    pub(crate) fn share(&self, network: ClientNetwork) -> MemoryShare {
        MemoryShare { budget: self.clone(), network, bytes: AtomicUsize::new(0) }
    }
}

impl ClientNetwork {
    pub(crate) fn of(address: Option<IpAddr>) -> Self {
        Self(address.map(base::network))
    }
}

impl MemoryShare {
    /// Creates an empty share of the same budget and network.
    pub(crate) fn another(&self) -> Self {
        self.budget.share(self.network)
    }

    /// The bytes that count.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Counts that it has grown to `bytes`. Returns whether that is within the budget.
    pub(crate) fn grow_to(&self, bytes: usize) -> bool {
        let counted = bytes.saturating_sub(UNCOUNTED_BYTES);
        if counted <= self.bytes() {
            return true;
        }
        let Usage { all, by_network } = &mut *self.budget.0.lock();
        let more = counted.saturating_sub(self.bytes.fetch_max(counted, Ordering::Relaxed));
        let own = by_network.entry(self.network).or_default();
        (*all, *own) = (*all + more, *own + more);
        *own <= BYTES_MAX.saturating_sub(*all)
    }

    /// Gives the bytes back.
    pub(crate) fn release(&self) {
        if self.bytes() == 0 {
            return;
        }
        let Usage { all, by_network } = &mut *self.budget.0.lock();
        let bytes = self.bytes.swap(0, Ordering::Relaxed);
        let own = by_network.entry(self.network).or_default();
        (*all, *own) = (*all - bytes, *own - bytes);
        if *own == 0 {
            by_network.remove(&self.network);
        }
    }
}

impl Drop for MemoryShare {
    fn drop(&mut self) {
        self.release();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_network_may_take_half_of_what_the_others_leave() {
        let budget = MemoryBudget::default();
        let share = |address: &str| budget.share(ClientNetwork::of(address.parse().ok()));
        let first = share("2001:db8::1");
        assert!(first.grow_to(256 << 20));
        assert!(!share("2001:db8::2").grow_to(1 << 20), "the same network");
        assert!(!share("192.0.2.1").grow_to(129 << 20));
        assert!(share("192.0.2.1").grow_to(128 << 20));
        drop(first);
        assert!(budget.0.lock().by_network.is_empty() && share("192.0.2.1").grow_to(256 << 20));
    }
}
