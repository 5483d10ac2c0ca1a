//! Counts the messages that a session has received, for one connection at a time. Without I/O.
//!
//! A peer that knows our extensions counts too, and after a resume it sends again what was not
//! counted here. The epoch changes at the moment when a connection takes the session over, so each
//! message of the old connection is either counted here or sent again: never both, never neither.

/// The number of received messages, and the epoch of the connection that may add to it.
#[derive(Debug, Default)]
pub(super) struct InboundCounter {
    counted: u64,
    epoch: ConnectionEpoch,
    /// The epoch at which the current client has reserved the session.
    client_since: ConnectionEpoch,
    /// Nothing more is counted until the next connection, on which the peer sends it again.
    is_stopped: bool,
}

/// The epoch of a connection: its right to add messages, until the next connection takes over.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ConnectionEpoch(u32);

impl InboundCounter {
    /// Counts a message. `false` if another connection has taken the session over, or the count is
    /// stopped.
    pub(super) fn count(&mut self, epoch: ConnectionEpoch) -> bool {
        let counts = self.is_current(epoch) && !self.is_stopped;
        self.counted = self.counted.wrapping_add(u64::from(counts));
        counts
    }

    /// Counts no more messages of this connection.
    pub(super) fn stop(&mut self, epoch: ConnectionEpoch) {
        self.is_stopped |= self.is_current(epoch);
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.is_stopped
    }

    /// Whether this connection still has the session.
    pub(super) fn is_current(&self, epoch: ConnectionEpoch) -> bool {
        self.epoch == epoch
    }

    /// Starts the epoch of a new connection. Returns it with the number of messages before.
    pub(super) fn take_over(&mut self) -> (ConnectionEpoch, u64) {
        (self.epoch, self.is_stopped) = (ConnectionEpoch(self.epoch.0.wrapping_add(1)), false);
        (self.epoch, self.counted)
    }

    /// Fences all connections so far, because another client has reserved the session.
    pub(super) fn change_client(&mut self) {
        self.client_since = self.take_over().0;
    }

    /// An epoch of the current client.
    pub(super) fn client_epoch(&self) -> ConnectionEpoch {
        self.client_since
    }

    /// Whether the client of this epoch still has the session, on whichever connection.
    pub(super) fn is_of_current_client(&self, epoch: ConnectionEpoch) -> bool {
        let age = |epoch: ConnectionEpoch| self.epoch.0.wrapping_sub(epoch.0);
        age(epoch) <= age(self.client_since)
    }

    /// Whether the current client has had no connection yet.
    pub(super) fn awaits_client(&self) -> bool {
        self.epoch == self.client_since
    }

    /// The number of received messages.
    pub(super) fn counted(&self) -> u64 {
        self.counted
    }

    /// Continues the count of the previous process.
    pub(super) fn resume_from(&mut self, counted: u64) {
        self.counted = counted;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_counts_for_the_connection_that_has_the_turn() {
        let mut inbound_counter = InboundCounter::default();
        let (first, before) = inbound_counter.take_over();
        assert_eq!(before, 0);
        assert!(
            inbound_counter.count(first) && inbound_counter.count(first) && inbound_counter.is_current(first)
        );
        let (second, before) = inbound_counter.take_over();
        assert_eq!(before, 2);
        assert!(
            !inbound_counter.count(first) && !inbound_counter.is_current(first),
            "the old connection is ignored"
        );
        assert!(inbound_counter.count(second));
        assert_eq!(inbound_counter.counted(), 3);
        inbound_counter.resume_from(10);
        assert!(inbound_counter.count(second));
        assert_eq!(inbound_counter.counted(), 11);
    }

    #[test]
    fn a_stop_holds_for_one_connection() {
        let mut counter = InboundCounter::default();
        let first = counter.take_over().0;
        counter.stop(first);
        assert!(!counter.count(first) && counter.is_current(first));
        let second = counter.take_over().0;
        counter.stop(first);
        assert!(counter.count(second));
    }

    #[test]
    fn a_client_keeps_the_epochs_of_all_its_connections_also_when_they_wrap() {
        let mut counter =
            InboundCounter { epoch: ConnectionEpoch(u32::MAX - 3), ..InboundCounter::default() };
        let former = counter.take_over().0;
        counter.change_client();
        assert!(counter.awaits_client() && !counter.count(former));
        let own = [counter.client_epoch(), counter.take_over().0, counter.take_over().0];
        assert!(own.iter().all(|epoch| counter.is_of_current_client(*epoch)));
        assert!(!counter.awaits_client() && !counter.is_of_current_client(former));
    }
}
