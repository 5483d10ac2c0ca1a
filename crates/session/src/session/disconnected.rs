//! The limits of disconnected sessions: their number, their memory, and the messages that wait for
//! them. No limit of connections covers these.

use std::collections::HashSet;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

use parking_lot::Mutex;

use super::state::SessionState;
use super::state_machine::LifecycleEvent;
use super::{Session, SessionOptions};
use crate::memory::{UNCOUNTED_BYTES, limit_or_quarter};
use crate::recovery::SessionEndReason;
use crate::shared::ServerState;
use crate::user_shares::{UserKey, UserShares};
use base::StarlingId;

/// What the disconnected sessions of a server take of each limit.
#[derive(Debug)]
pub(crate) struct DisconnectedUsage {
    hasher: RandomState,
    sessions: UserShares,
    memory: UserShares,
    messages: UserShares,
    /// Sessions whose memory is to be measured again.
    unsettled: Mutex<HashSet<StarlingId>>,
}

/// What one session counts in [`DisconnectedUsage`].
#[derive(Debug, Default)]
pub(super) struct DisconnectedShare {
    /// The user of the session at the time of the last disconnect.
    user: UserKey,
    /// Its memory when it was last measured, in bytes.
    memory: usize,
    is_waiting: bool,
    /// Whether `disconnected_bytes_max` can end the session. Not if a restart has disconnected it.
    is_limited: bool,
    /// The bytes of its replay buffer, while it has no connection.
    pub(super) message_bytes: usize,
}

impl DisconnectedUsage {
    pub(crate) fn new(options: &SessionOptions) -> Self {
        Self {
            hasher: RandomState::new(),
            sessions: UserShares::new(options.disconnected_max),
            memory: UserShares::new(limit_or_quarter(options.disconnected_bytes_max)),
            messages: UserShares::new(options.waiting_bytes_max.0),
            unsettled: Mutex::default(),
        }
    }

    /// Takes the sessions for [`Session::recount_memory`].
    pub(crate) fn take_unsettled(&self) -> HashSet<StarlingId> {
        std::mem::take(&mut self.unsettled.lock())
    }
}

impl SessionState {
    /// The memory that counts for the limit, given what the session keeps outside of its state.
    fn counted_memory(&self, retained_bytes: usize) -> usize {
        (retained_bytes + self.memory_bytes()).saturating_sub(UNCOUNTED_BYTES)
    }

    /// Counts the bytes that wait for a disconnected peer. Call it after a change of the link or of
    /// the replay buffer.
    pub(super) fn count_waiting(&mut self, shared: &ServerState) {
        let replay_buffer = self.replay_buffer.as_ref().filter(|_| self.lifecycle.link().is_none());
        let now = replay_buffer.map_or(0, |replay_buffer| replay_buffer.buffered_bytes());
        let before = std::mem::replace(&mut self.share.message_bytes, now);
        shared.disconnected.messages.change(self.share.user, before, now);
        shared.session_metrics.waiting_bytes.add(now as i64 - before as i64);
    }
}

impl DisconnectedShare {
    /// Whether another message of so many bytes may wait for the peer.
    pub(super) fn admits_message(&self, bytes: usize, shared: &ServerState) -> bool {
        shared.disconnected.messages.admits(self.user, bytes)
    }
}

impl Session {
    /// Measures a session that loses its connection. Returns whether it may wait for a resume.
    pub(super) fn may_wait(&self, state: &mut SessionState, retained_bytes: usize, is_restart: bool) -> bool {
        state.replay_buffer.iter_mut().for_each(|buffer| buffer.shrink_to_fit());
        let memory = state.counted_memory(retained_bytes);
        (state.share.memory, state.share.is_limited) = (memory, !is_restart);
        let (usage, user) = (&self.shared.disconnected, self.user_key());
        // Its last requests may have added something since it was measured, or still do.
        if self.is_resumable() {
            usage.unsettled.lock().insert(self.id);
        }
        (usage.sessions.admits(user, 1) && (memory == 0 || usage.memory.admits(user, memory)))
            || (is_restart && self.may_wait_for_restart())
    }

    /// Measures a waiting session again. It ends if it has grown beyond the limit.
    pub(crate) fn recount_memory(self: &Arc<Self>) {
        let usage = &self.shared.disconnected;
        let is_idle = self.is_idle(&self.state.lock());
        let retained_bytes = self.retained_bytes();
        let mut state = self.state.lock();
        let (before, now) = (state.share.memory, state.counted_memory(retained_bytes));
        let DisconnectedShare { user, is_waiting: true, is_limited, .. } = state.share else { return };
        if is_limited && now > before && !usage.memory.admits(user, now - before) {
            let effects = self.step(&mut state, LifecycleEvent::End(SessionEndReason::Crowded));
            drop(state);
            return self.complete(effects);
        }
        state.share.memory = now;
        usage.memory.change(user, before, now);
        if !is_idle {
            usage.unsettled.lock().insert(self.id);
        }
    }

    /// Whether the session may wait in a restart or a fail-over, where all that were connected do.
    pub(super) fn may_wait_for_restart(&self) -> bool {
        let shared = &self.shared;
        let max = shared.session_options.disconnected_max.saturating_add(shared.options.get().max);
        shared.disconnected.sessions.total() < max || shared.disconnected.sessions.admits(self.user_key(), 1)
    }

    /// Counts the session as disconnected.
    pub(super) fn begin_waiting(&self, share: &mut DisconnectedShare) {
        let (usage, user) = (&self.shared.disconnected, self.user_key());
        usage.messages.change(share.user, share.message_bytes, 0);
        (share.user, share.is_waiting) = (user, true);
        usage.messages.change(user, 0, share.message_bytes);
        usage.sessions.change(user, 0, 1);
        usage.memory.change(user, 0, share.memory);
        self.shared.session_metrics.disconnected.inc();
    }

    /// Stops counting the session as disconnected.
    pub(super) fn end_waiting(&self, share: &mut DisconnectedShare) {
        let usage = &self.shared.disconnected;
        share.is_waiting = false;
        usage.sessions.change(share.user, 1, 0);
        usage.memory.change(share.user, std::mem::take(&mut share.memory), 0);
        self.shared.session_metrics.disconnected.dec();
    }

    pub(crate) fn user_key(&self) -> UserKey {
        let owner = self.principal.load();
        UserKey(self.shared.disconnected.hasher.hash_one((owner.user(), owner.name())))
    }
}
