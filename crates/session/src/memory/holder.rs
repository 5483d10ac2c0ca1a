//! What holds memory for a client, and what a measurement of it says.

use std::net::IpAddr;
use std::num::NonZeroUsize;
use std::sync::Weak;
use std::sync::atomic::{AtomicU32, Ordering};

use bytes::Bytes;

use super::UNCOUNTED_BYTES;
use crate::session::Session;
use crate::user_shares::UserKey;

/// A connection, or another transport that holds memory for a client.
pub trait MemoryHolder: Send + Sync {
    /// Measures the memory, after a [`TrafficCounter::reset`].
    fn measure(&self) -> Footprint;

    /// Drops what only a resume would need.
    fn trim(&self) {}

    /// Closes the connection, so that its client reconnects. A second call gives the transport up
    /// without waiting for the client. Returns whether the connection was open.
    fn evict(&self) -> bool;
}

/// The memory that a [`MemoryHolder`] has, and for whom.
#[derive(Debug, Default)]
pub struct Footprint {
    pub(crate) address: Option<IpAddr>,
    pub(crate) user: UserKey,
    /// Its own memory, in bytes.
    pub(crate) bytes: usize,
    /// The part of it that [`MemoryHolder::trim`] frees.
    pub(crate) trimmable_bytes: usize,
    /// Frames that other connections may have as well. Each counts once.
    pub(crate) frames: Vec<FrameBuffer>,
}

/// A reference-counted buffer, identified by the address of its end, which a partial write keeps.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct FrameBuffer {
    /// `None` if nobody else has the buffer.
    end: Option<NonZeroUsize>,
    pub(crate) bytes: usize,
}

/// The bytes that a connection has received and sent since it was measured.
#[derive(Debug, Default)]
pub struct TrafficCounter(AtomicU32);

impl Footprint {
    /// So many bytes are held for the user of a session, at this address.
    pub fn new(address: Option<IpAddr>, owner: &Weak<Session>, bytes: usize) -> Self {
        let user = owner.upgrade().map(|session| session.user_key()).unwrap_or_default();
        Self { address, user, bytes, ..Self::default() }
    }

    /// Says that [`MemoryHolder::trim`] frees all of them.
    #[must_use]
    pub fn all_trimmable(self) -> Self {
        Self { trimmable_bytes: self.bytes, ..self }
    }
}

impl FrameBuffer {
    pub(crate) fn of(buffer: &Bytes) -> Self {
        let end = NonZeroUsize::new(buffer.as_ptr_range().end.addr()).filter(|_| !buffer.is_unique());
        Self { end, bytes: buffer.len() }
    }

    pub(super) fn is_shared(self) -> bool {
        self.end.is_some()
    }
}

impl TrafficCounter {
    /// Counts bytes. Returns `true`, once until a reset, if the connection is to be measured.
    #[inline]
    pub fn add(&self, bytes: usize) -> bool {
        // Without an atomic addition: a race loses or repeats a few bytes, but never a `true`.
        let before = self.0.load(Ordering::Relaxed) as usize;
        if before >= UNCOUNTED_BYTES {
            return false;
        }
        let after = (before + bytes).min(UNCOUNTED_BYTES);
        self.0.store(after as u32, Ordering::Relaxed);
        after == UNCOUNTED_BYTES
    }

    /// Starts to count again.
    pub fn reset(&self) {
        self.0.store(0, Ordering::Relaxed);
    }
}
