//! The memory of a connection and its session, for `connections.memory_max`.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use super::{CloseState, Link, wake};
use crate::memory::{EVICTION_REASON, Footprint, MemoryCharge, MemoryHolder, UNCOUNTED_BYTES};
use crate::session::Session;
use protocol::CloseCode;

impl Link {
    /// Counts bytes in either direction: they may have left something behind.
    #[inline]
    pub(super) fn count_traffic(&self, bytes: usize) {
        if self.traffic.add(bytes) {
            self.metrics.unmeasured.add(self.me.clone());
        }
    }

    /// Reports the bytes that the actor and its handler hold, after it has `received` so many more.
    #[inline]
    pub(crate) fn report_buffered(&self, bytes: usize, received: usize) {
        self.buffered_bytes.store(u32::try_from(bytes).unwrap_or(u32::MAX), Ordering::Relaxed);
        self.count_traffic(received);
    }

    /// Counts memory for this connection, until the result is dropped.
    pub(crate) fn charge(&self, bytes: usize) -> MemoryCharge {
        MemoryCharge::new(self.me.clone(), bytes)
    }

    pub(crate) fn change_charge(&self, before: usize, after: usize) {
        self.charged_bytes.fetch_add(after.wrapping_sub(before), Ordering::Relaxed);
        self.count_traffic(after.saturating_sub(before));
    }

    /// Whether a connection without a socket was closed for its memory.
    pub(crate) fn is_evicted(&self) -> bool {
        match self.state.lock().closing {
            CloseState::Requested { code, .. } => code == CloseCode::TryAgainLater.code(),
            CloseState::Expired { .. } => true,
            _ => false,
        }
    }

    /// Lets the memory of the connection count for the user of a session. That of the session
    /// counts too while it is attached to this connection.
    pub fn set_owner(&self, session: Weak<Session>) {
        self.state.lock().owner = session;
    }

    pub(crate) fn owner(&self) -> Weak<Session> {
        self.state.lock().owner.clone()
    }

    /// Has the connection measured, whatever its traffic.
    pub(crate) fn measure_soon(&self) {
        self.count_traffic(UNCOUNTED_BYTES);
    }

    fn session(&self) -> Option<Arc<Session>> {
        self.owner().upgrade().filter(|session| session.link().is_some_and(|link| link.id == self.id))
    }
}

impl MemoryHolder for Link {
    fn measure(&self) -> Footprint {
        self.traffic.reset();
        let buffered = self.buffered_bytes.load(Ordering::Relaxed) as usize;
        let charged = self.charged_bytes.load(Ordering::Relaxed);
        let mut footprint = Footprint::new(self.address, &self.owner(), buffered + charged);
        if let Some(session) = self.session() {
            session.measure(&mut footprint);
        }
        let state = self.state.lock();
        if matches!(state.closing, CloseState::Gone { .. }) {
            return Footprint::default();
        }
        state.outbox.measure(&mut footprint);
        // A handler frees its buffers without the actor, which reports them when it is woken.
        if buffered > 0 {
            wake(state);
        }
        footprint
    }

    fn trim(&self) {
        self.session().inspect(|session| session.trim());
    }

    fn evict(&self) -> bool {
        let mut state = self.state.lock();
        let (code, reason) = (CloseCode::TryAgainLater.code(), EVICTION_REASON.into());
        let was_open = state.closing == CloseState::Open;
        state.leave_groups();
        state.outbox.clear();
        state.closing = match std::mem::take(&mut state.closing) {
            CloseState::Open | CloseState::Deferred => CloseState::Requested { code, reason },
            CloseState::Muted => CloseState::Expired { code, reason },
            CloseState::Requested { code, reason } | CloseState::Sent { code, reason } => {
                CloseState::Expired { code, reason }
            }
            over @ (CloseState::Expired { .. } | CloseState::Gone { .. }) => over,
        };
        wake(state);
        was_open
    }
}
