//! The events that a client may have missed when it reconnects.

use std::collections::VecDeque;
use std::time::Instant;

use super::engine_packet::EnginePacket;
use base::Random;

/// The most events and bytes that are kept.
const EVENTS_MAX: usize = 1_000;
const BYTES_MAX: usize = 1 << 20;

/// The last events, each with its number. The client says which one it has seen last.
#[derive(Debug)]
pub(super) struct MissedEvents {
    /// The number before the first event. A client keeps that of its former session until it gets
    /// an event of this one.
    start: u64,
    /// The number of the last event.
    last: u64,
    events: VecDeque<MissedEvent>,
    bytes: usize,
}

#[derive(Debug)]
struct MissedEvent {
    number: u64,
    at: Instant,
    packets: Vec<EnginePacket>,
}

impl MissedEvent {
    fn len(&self) -> usize {
        self.packets.iter().map(EnginePacket::len).sum()
    }
}

impl Default for MissedEvents {
    fn default() -> Self {
        let start = Random::initial_sequence_number();
        Self { start, last: start, events: VecDeque::new(), bytes: 0 }
    }
}

impl MissedEvents {
    /// The number of the next event.
    pub(super) fn next(&self) -> u64 {
        self.last + 1
    }

    /// The size of the events.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Keeps the next event.
    pub(super) fn push(&mut self, packets: Vec<EnginePacket>) {
        self.last += 1;
        let event = MissedEvent { number: self.last, at: Instant::now(), packets };
        self.bytes += event.len();
        self.events.push_back(event);
        while self.events.len() > EVENTS_MAX || self.bytes > BYTES_MAX {
            self.forget_first();
        }
    }

    /// Forgets the events before this time: the client has them.
    pub(super) fn forget_until(&mut self, time: Instant) {
        while self.events.front().is_some_and(|event| event.at < time) {
            self.forget_first();
        }
        if self.events.is_empty() {
            self.events = VecDeque::new();
        }
    }

    fn forget_first(&mut self) {
        if let Some(event) = self.events.pop_front() {
            self.bytes -= event.len();
        }
    }

    /// The events after this number, or `None` if some of them are gone. A client with the number
    /// of another session has seen none.
    pub(super) fn after(&self, number: u64) -> Option<Vec<EnginePacket>> {
        let number = if (self.start..=self.last).contains(&number) { number } else { self.start };
        let first = self.events.front().map_or(self.last + 1, |event| event.number);
        let known = number + 1 >= first;
        let events = self.events.iter().filter(|event| event.number > number);
        known.then(|| events.flat_map(|event| event.packets.clone()).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_gets_what_it_has_not_seen_or_learns_that_it_is_gone() {
        let mut missed = MissedEvents { start: 0, last: 0, ..MissedEvents::default() };
        let event = |number: u64| vec![EnginePacket::Text(number.to_string())];
        (1..=3).for_each(|number| missed.push(event(number)));
        assert_eq!(missed.after(1), Some([event(2), event(3)].concat()));
        assert_eq!((missed.after(3), missed.after(4)), (Some(Vec::new()), missed.after(0)));
        (4..=2_000).for_each(|number| missed.push(event(number)));
        assert_eq!(missed.after(999), None);
        assert_eq!(missed.after(1_000).map(|packets| packets.len()), Some(1_000));
        missed.forget_until(Instant::now());
        assert_eq!((missed.after(1_999), missed.after(2_000), missed.bytes), (None, Some(Vec::new()), 0));
    }
}
