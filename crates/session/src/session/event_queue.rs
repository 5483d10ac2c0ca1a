//! The order in which listeners hear the events of a session.

use std::collections::VecDeque;
use std::sync::Arc;

use super::Session;
use crate::recovery::{SessionEvent, emit};

/// Events that were not emitted yet. A disconnect and the resume after it happen on two threads:
/// both add their events under the lock of the session, so that listeners hear them in the order in
/// which they happened. Without events it takes 8 bytes.
#[derive(Debug, Default)]
pub(super) struct EventQueue(Option<Box<Queued>>);

#[derive(Debug, Default)]
struct Queued {
    events: VecDeque<SessionEvent>,
    /// A thread emits them, also those that others add meanwhile.
    is_emitting: bool,
}

impl EventQueue {
    pub(super) fn push(&mut self, event: SessionEvent) {
        self.0.get_or_insert_default().events.push_back(event);
    }

    /// Returns whether the caller has to emit the events: there are some, and no other thread does
    /// it.
    fn begin(&mut self) -> bool {
        self.0.as_mut().is_some_and(|queued| !std::mem::replace(&mut queued.is_emitting, true))
    }

    /// Returns the next event. After the last one, another thread may begin.
    fn next(&mut self) -> Option<SessionEvent> {
        let event = self.0.as_mut()?.events.pop_front();
        if event.is_none() {
            self.0 = None;
        }
        event
    }
}

impl Session {
    /// Emits the events in the queue, unless another thread does. No lock is held while listeners
    /// run, so they can use the session.
    pub(super) fn emit_events(self: &Arc<Self>) {
        if !self.state.lock().events.begin() {
            return;
        }
        let next = || self.state.lock().events.next();
        while let Some(event) = next() {
            emit(&self.shared, &self.starling(), &event);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_thread_emits_what_others_add_meanwhile_in_order() {
        let mut queue = EventQueue::default();
        let disconnected = || SessionEvent::Disconnected { code: 1006, reason: String::new() };
        assert!(!queue.begin(), "there is nothing to emit");
        queue.push(disconnected());
        assert!(queue.begin());
        assert!(matches!(queue.next(), Some(SessionEvent::Disconnected { .. })));
        // Its listeners still run when the session is resumed on another thread.
        queue.push(SessionEvent::Connected);
        assert!(!queue.begin());
        assert!(matches!(queue.next(), Some(SessionEvent::Connected)));
        assert!(queue.next().is_none());
        queue.push(disconnected());
        assert!(queue.begin());
    }
}
