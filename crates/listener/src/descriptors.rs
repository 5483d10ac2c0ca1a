//! File descriptors: connections must not use up those that the store needs for its files.

use std::sync::atomic::{AtomicU64, Ordering};

/// Descriptors that connections leave to files and to connections with other servers, if the limit
/// allows.
#[cfg(unix)]
const RESERVED: u64 = 256;

/// What macOS accepts where it names no maximum.
#[cfg(unix)]
const UNLIMITED: u64 = 10_240;

/// The descriptors of a worker thread: four for its runtime, and a listening socket.
const PER_THREAD: usize = 5;

/// The descriptors of a node apart from its workers: files, ports and connections to other nodes.
/// The leader of three has about 45.
const BESIDE_THREADS: usize = 64;

/// The sum of all [`DescriptorReserve`]s.
static FOR_THREADS: AtomicU64 = AtomicU64::new(0);

/// A reserve of file descriptors for threads that start later. New clients cannot take them until
/// the reserve is dropped. All reserves together take at most half of [`client_descriptors`].
#[derive(Debug)]
pub struct DescriptorReserve(u64);

impl DescriptorReserve {
    /// Whether a node with so many worker threads would have file descriptors left for clients.
    pub fn is_possible_for(threads: usize) -> bool {
        threads.saturating_mul(PER_THREAD) < client_descriptors().saturating_sub(BESIDE_THREADS)
    }

    /// Reserves those of so many worker threads.
    pub fn for_threads(count: usize) -> Self {
        let descriptors = (PER_THREAD * count) as u64;
        FOR_THREADS.fetch_add(descriptors, Ordering::Relaxed);
        Self(descriptors)
    }
}

impl Drop for DescriptorReserve {
    fn drop(&mut self) {
        FOR_THREADS.fetch_sub(self.0, Ordering::Relaxed);
    }
}

/// Returns the limit of descriptors, and how many of them clients must leave. The first call raises
/// the limit of the process as far as the system allows without further rights.
#[cfg(unix)]
fn limits() -> (u64, u64) {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

    static LIMITS: std::sync::OnceLock<(u64, u64)> = std::sync::OnceLock::new();
    *LIMITS.get_or_init(|| {
        let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
        let (now, allowed) = (current.unwrap_or(u64::MAX), maximum.unwrap_or(UNLIMITED));
        let raised =
            now < allowed && setrlimit(Resource::Nofile, Rlimit { current: Some(allowed), maximum }).is_ok();
        let limit = if raised { allowed } else { now };
        (limit, RESERVED.min(limit / 4))
    })
}

/// Returns how many connections of clients the process can have at most. A port takes a part of
/// them, so that the idle clients of one do not shut out those of another.
pub fn client_descriptors() -> usize {
    #[cfg(unix)]
    {
        let (limit, reserved) = limits();
        usize::try_from(limit - reserved).unwrap_or(usize::MAX)
    }
    #[cfg(not(unix))]
    usize::MAX
}

/// Returns how many reserved descriptors the unauthenticated connections of one port may hold.
pub(crate) fn reserved_for_strangers() -> usize {
    #[cfg(unix)]
    return limits().1 as usize / 16;
    #[cfg(not(unix))]
    usize::MAX
}

/// Whether a new connection leaves enough file descriptors to the rest of the process
/// (`ulimit -n`). The system assigns the lowest free number, so the number of a new one tells how
/// many are open.
#[cfg(unix)]
pub fn leaves_descriptors(connection: &impl std::os::fd::AsRawFd) -> bool {
    let for_clients = client_descriptors() as u64;
    let for_threads = FOR_THREADS.load(Ordering::Relaxed).min(for_clients / 2);
    u64::try_from(connection.as_raw_fd()).is_ok_and(|number| number < for_clients - for_threads)
}

/// The same for a connection of another node, which has a part of what clients must leave.
#[cfg(unix)]
pub fn leaves_descriptors_to_files(connection: &impl std::os::fd::AsRawFd) -> bool {
    let (limit, reserved) = limits();
    u64::try_from(connection.as_raw_fd()).is_ok_and(|number| number < limit - reserved / 4 * 3)
}

/// The same for a probe or a monitor, which has some more: a busy node must not look dead.
#[cfg(unix)]
pub fn probe_leaves_descriptors(connection: &impl std::os::fd::AsRawFd) -> bool {
    let (limit, reserved) = limits();
    u64::try_from(connection.as_raw_fd()).is_ok_and(|number| number < limit - reserved / 8 * 5)
}

/// Whether a new connection of a probe or a monitor leaves enough file descriptors to files.
#[cfg(not(unix))]
pub fn probe_leaves_descriptors<T>(_: &T) -> bool {
    true
}

/// Whether a new connection leaves enough file descriptors to the rest of the process.
#[cfg(not(unix))]
pub fn leaves_descriptors<T>(_: &T) -> bool {
    true
}

/// Whether a new connection of another node leaves enough file descriptors to files.
#[cfg(not(unix))]
pub fn leaves_descriptors_to_files<T>(_: &T) -> bool {
    true
}
