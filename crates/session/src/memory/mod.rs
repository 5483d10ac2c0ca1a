//! Client eviction: the memory limit of all connections together, like `maxmemory-clients` of
//! Redis. Each buffer of a connection has a limit, but their sum over all connections has none.
//!
//! The memory is sampled, which costs a message one addition and an idle connection nothing: a
//! connection is measured after [`UNCOUNTED_BYTES`] of traffic, and then for as long as it holds
//! more than that. `holder` is what is measured, `charge` what other layers add to it, `monitor`
//! the task, `victims` its choice.

mod charge;
mod holder;
mod monitor;
mod victims;

use std::sync::Weak;

use parking_lot::Mutex;

pub use charge::MemoryCharge;
pub(crate) use holder::FrameBuffer;
pub use holder::{Footprint, MemoryHolder, TrafficCounter};
pub(crate) use monitor::MemoryMonitor;

use base::ByteSize;

/// The reason in the close frame of an evicted connection.
pub const EVICTION_REASON: &str = "connections.memory_max";

/// What a connection or a disconnected session may hold without counting for a memory limit.
pub(crate) const UNCOUNTED_BYTES: usize = 16 << 10;

/// The connections whose traffic calls for a measurement.
#[derive(Debug, Default)]
pub struct UnmeasuredConnections(Mutex<Option<Vec<Weak<dyn MemoryHolder>>>>);

impl UnmeasuredConnections {
    /// Has a connection measured, when its [`TrafficCounter`] says so.
    #[cold]
    pub fn add(&self, holder: Weak<dyn MemoryHolder>) {
        if let Some(holders) = &mut *self.0.lock() {
            holders.push(holder);
        }
    }

    /// Takes the connections. None are collected before the first call: nobody might take them.
    fn take(&self) -> Vec<Weak<dyn MemoryHolder>> {
        self.0.lock().replace(Vec::new()).unwrap_or_default()
    }
}

/// The bytes of a memory limit whose 0 stands for a quarter of the memory.
pub(crate) fn limit_or_quarter(option: ByteSize) -> usize {
    telemetry::limit_or_share(option, 4)
}
