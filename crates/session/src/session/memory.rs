//! The memory of a session, and the part of it that a connected one can do without.

use foldhash::HashSet;

use super::Session;
use super::request_log::RequestLogLimits;
use super::state::SessionState;
use crate::dispatch::Peer;
use crate::memory::Footprint;

/// About the memory of a subscription without options.
const SUBSCRIPTION_BYTES: usize = 256;

/// The memory that methods keep for a session, in bytes, as an extension of it. It counts for
/// `connections.memory_max` and `sessions.disconnected_bytes_max`.
#[derive(Debug, Default)]
pub struct RetainedBytes(pub usize);

impl SessionState {
    /// About the memory of the replay buffer and the request log.
    pub(super) fn memory_bytes(&self) -> usize {
        let messages = self.replay_buffer.as_ref().map_or(0, |buffer| buffer.memory_bytes());
        messages + self.resume.as_ref().map_or(0, |resume| resume.request_log.memory_bytes())
    }
}

impl Session {
    /// About the memory of the session outside of its state. Call it without the lock.
    pub(super) fn retained_bytes(&self) -> usize {
        let mut of_methods = 0;
        self.extensions().if_present(|RetainedBytes(bytes)| of_methods = *bytes);
        of_methods + self.subscription_bytes() + self.data.memory_bytes() + self.requests.bytes()
    }

    /// The subscriptions of one request share their filter and `about`.
    fn subscription_bytes(&self) -> usize {
        let (mut table, mut seen) = (self.subscriptions.0.lock(), HashSet::default());
        let Some(table) = table.as_mut() else { return 0 };
        let count = table.all.len();
        let options = table.all.iter_mut().filter_map(|(_, it)| it.options.as_deref());
        let distinct = options.filter(|kept| seen.insert(kept.options.allocations()));
        count * SUBSCRIPTION_BYTES + distinct.map(|kept| kept.bytes).sum::<usize>()
    }

    /// Adds the session to the memory of its connection.
    pub(crate) fn measure(&self, footprint: &mut Footprint) {
        footprint.bytes += self.retained_bytes();
        let mut state = self.state.lock();
        state.drop_written(self.dialect);
        state.replay_buffer.iter_mut().for_each(|buffer| buffer.release_if_empty());
        footprint.bytes += state.memory_bytes();
        let messages = state.replay_buffer.as_ref().filter(|_| self.dialect.extensions);
        footprint.trimmable_bytes = messages.map_or(0, |buffer| buffer.memory_bytes())
            + state.resume.as_ref().map_or(0, |resume| resume.request_log.response_bytes());
    }

    /// Drops unacknowledged messages and logged responses, as their own limits do. A peer that
    /// turns out to need them is told so; one that could not be told keeps its messages.
    pub(crate) fn trim(&self) {
        let mut state = self.state.lock();
        if !state.is_connected() {
            return;
        }
        if let Some(buffer) = state.replay_buffer.as_mut().filter(|_| self.dialect.extensions) {
            buffer.evict_all();
        }
        let limits = RequestLogLimits { bytes: 0, span_ms: u64::MAX, ..self.request_limits(&state) };
        self.prune_and_unlock(state, self.shared.clock.now_ms(), limits);
        self.schedule_write();
    }
}
