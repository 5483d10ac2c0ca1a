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
}

/// The epoch of a connection: its right to add messages, until the next connection takes over.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct ConnectionEpoch(u32);

impl InboundCounter {
    /// Counts a message. `false` if another connection has taken the session over.
    pub(super) fn count(&mut self, epoch: ConnectionEpoch) -> bool {
        let is_current = self.is_current(epoch);
        self.counted = self.counted.wrapping_add(u64::from(is_current));
        is_current
    }

    /// Whether this connection still has the session.
    pub(super) fn is_current(&self, epoch: ConnectionEpoch) -> bool {
        self.epoch == epoch
    }

    /// Starts the epoch of a new connection. Returns it with the number of messages before.
    pub(super) fn take_over(&mut self) -> (ConnectionEpoch, u64) {
        self.epoch = ConnectionEpoch(self.epoch.0.wrapping_add(1));
        (self.epoch, self.counted)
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
}
