//! Calls of the server that a client has not answered.

use std::collections::BTreeMap;

use base::Random;
use protocol::RequestId;

/// The calls of the server, by the number that the client answers. A client that answers none does
/// not make it grow without end: the oldest are forgotten, and their callers get a timeout.
#[derive(Debug)]
pub(super) struct AskedCalls {
    waiting: BTreeMap<u64, RequestId>,
    last: u64,
}

/// The most calls that are remembered.
const WAITING_MAX: usize = 4_096;

impl Default for AskedCalls {
    /// A client may still answer a call of its former session.
    fn default() -> Self {
        Self { waiting: BTreeMap::new(), last: Random::initial_sequence_number() }
    }
}

impl AskedCalls {
    /// Adds a call and returns its number.
    pub(super) fn add(&mut self, id: RequestId) -> u64 {
        self.last += 1;
        self.waiting.insert(self.last, id);
        if self.waiting.len() > WAITING_MAX {
            self.waiting.pop_first();
        }
        self.last
    }

    /// Removes the call that a client has answered.
    pub(super) fn take(&mut self, number: u64) -> Option<RequestId> {
        self.waiting.remove(&number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_never_answered_is_forgotten() {
        let mut calls = AskedCalls::default();
        let first = calls.add(RequestId::generate());
        let last = (0..2 * WAITING_MAX).map(|_| calls.add(RequestId::generate())).last().unwrap();
        assert_eq!(calls.waiting.len(), WAITING_MAX);
        assert!(calls.take(first).is_none() && calls.take(last).is_some() && calls.take(last).is_none());
    }
}
