//! What a server has received from one origin: puts its publications in order, drops duplicates,
//! and decides when to fetch and when to report a gap. Pure.
//!
//! It keeps nothing that arrives early: after a hole, everything is fetched again from there
//! (go-back-N).

use std::mem;
use std::ops::Range;

use crate::wire::{Encoded, Fetch, OriginMessage, SequenceRange};

/// The heartbeats of an origin that may be missing before a gap is reported.
pub(crate) const PATIENCE_HEARTBEATS: u64 = 5;

/// How long a silent origin is remembered.
const FORGET_MS: u64 = 600_000;

/// The oldest publications that a server asks an unknown origin for. It is less than [`FORGET_MS`],
/// so that one which was forgotten brings no duplicates.
const AGE_MAX_MS: u64 = FORGET_MS / 2;

/// What the first fetch asks for from before this server began: clocks drift, and an older
/// origin measures the age a moment later.
const MARGIN_MS: u64 = 500;

/// How a message has come.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Arrival {
    /// To all servers.
    Broadcast,
    /// As the answer to a fetch.
    Fetched,
}

/// What a message means for subscribers.
#[derive(Debug, Default)]
pub(crate) struct Accepted {
    /// Whether publications are lost before these.
    pub(crate) gap: bool,
    pub(crate) publications: Vec<Encoded>,
}

/// The state of one origin. Times are milliseconds of a monotonic clock that began when this server
/// did.
#[derive(Debug)]
pub(crate) struct ReceiveWindow {
    /// The number that subscribers get next; unknown until the first fetch is answered.
    next: Option<u64>,
    /// The numbers that the origin is known to have sent.
    known: Option<Range<u64>>,
    /// Where the first fetch begins, by the clock of the origin.
    since_ms: Option<u64>,
    /// Whether the last answer began with a gap, and did not catch up.
    lagging: bool,
    closed: bool,
    heartbeat_ms: u64,
    first_heard_ms: u64,
    heard_ms: u64,
    /// When nothing was missing last, or something missing arrived; `None` once a gap was reported
    /// for it.
    progress_ms: Option<u64>,
    /// When the fetch was sent that is not answered yet.
    fetched_ms: Option<u64>,
}

impl ReceiveWindow {
    pub(crate) fn new(now_ms: u64) -> Self {
        let (next, known, progress_ms, fetched_ms) = (None, None, Some(now_ms), None);
        Self {
            next,
            known,
            since_ms: None,
            lagging: false,
            closed: false,
            heartbeat_ms: 0,
            first_heard_ms: now_ms,
            heard_ms: now_ms,
            progress_ms,
            fetched_ms,
        }
    }

    /// Takes a message of the origin.
    pub(crate) fn receive(&mut self, message: OriginMessage, arrival: Arrival, now_ms: u64) -> Accepted {
        let OriginMessage { segment, closed, heartbeat_ms, now_ms: sent_ms, .. } = message;
        // A message that was delayed makes it earlier than necessary, never later.
        self.since_ms =
            self.since_ms.max(sent_ms.map(|sent_ms| sent_ms.saturating_sub(first_age_ms(now_ms))));
        (self.heard_ms, self.heartbeat_ms) = (now_ms, u64::from(heartbeat_ms));
        self.closed |= closed;
        let known = self.known.take().unwrap_or(segment.first..segment.first);
        let known = known.start.min(segment.first)..known.end.max(segment.end());
        let before = self.next;
        if before.is_none() && arrival == Arrival::Fetched {
            self.next = Some(known.start);
        }
        let mut accepted = self.accept(segment);
        if before != self.next && arrival == Arrival::Fetched {
            // The origin publishes faster than this server fetches: it goes on with what is new.
            if mem::replace(&mut self.lagging, accepted.gap) && accepted.gap {
                (self.next, self.lagging, accepted.publications) = (Some(known.end), false, Vec::new());
            }
            // The first fetch is limited in age, so it has left out publications from the lifetime
            // of this server.
            accepted.gap |= before.is_none() && now_ms > AGE_MAX_MS && known.start > 0;
        }
        self.known = Some(known);
        self.lagging &= !self.is_complete();
        if before != self.next || self.is_complete() {
            (self.progress_ms, self.fetched_ms) = (Some(now_ms), None);
        }
        // An origin that is heard but never answers is a gap again and again.
        self.expect_again(now_ms);
        accepted
    }

    /// Takes what is new in a segment, unless there is a hole before it.
    fn accept(&mut self, mut segment: SequenceRange) -> Accepted {
        let Some(next) = self.next.filter(|next| segment.first <= *next) else { return Accepted::default() };
        self.next = Some(next.max(segment.end()));
        let sent_from = segment.first.saturating_add(segment.lost);
        let duplicates = next.saturating_sub(sent_from).min(segment.publications.len() as u64);
        Accepted { gap: sent_from > next, publications: segment.publications.split_off(duplicates as usize) }
    }

    /// The number of the next publication; `None` until the first fetch is answered.
    pub(crate) fn next(&self) -> Option<u64> {
        self.next
    }

    fn is_complete(&self) -> bool {
        self.known.as_ref().is_some_and(|known| self.next == Some(known.end))
    }

    /// Whether the origin has stopped, and nothing of it is missing.
    pub(crate) fn is_over(&self) -> bool {
        self.closed && self.is_complete()
    }

    /// Returns what to ask the origin for now. A fetch without an answer is repeated after a
    /// heartbeat.
    pub(crate) fn fetch(&mut self, now_ms: u64) -> Option<Fetch> {
        // An origin that was not heard since the last fetch would not hear this one.
        let waits = |sent_ms| now_ms < sent_ms + self.heartbeat_ms || self.heard_ms <= sent_ms;
        if self.is_complete() || self.fetched_ms.is_some_and(waits) {
            return None;
        }
        self.fetched_ms = Some(now_ms);
        let first = self.since_ms.map_or(Fetch::WithinMs(first_age_ms(now_ms)), Fetch::SinceMs);
        Some(self.next.map_or(first, Fetch::From))
    }

    /// Whether a gap is to be reported now, because the origin is silent or does not answer.
    /// Returns `true` once for each outage.
    pub(crate) fn times_out(&mut self, now_ms: u64) -> bool {
        let is_late = |since_ms: &mut u64| now_ms > *since_ms + PATIENCE_HEARTBEATS * self.heartbeat_ms;
        !self.is_over() && self.progress_ms.take_if(is_late).is_some()
    }

    /// Whether the origin has neither stopped nor timed out.
    pub(crate) fn is_awaited(&self) -> bool {
        !self.closed && self.progress_ms.is_some()
    }

    /// Starts the timeout anew if it has ended: an origin that stays silent then is another gap.
    pub(crate) fn expect_again(&mut self, now_ms: u64) {
        self.progress_ms.get_or_insert(now_ms);
    }

    /// Whether the origin is heard now, and has been for so long that its predecessor is not.
    pub(crate) fn is_established(&self, now_ms: u64) -> bool {
        let is_heard = !self.closed && now_ms <= self.heard_ms + 2 * self.heartbeat_ms;
        is_heard && now_ms > self.first_heard_ms + PATIENCE_HEARTBEATS * self.heartbeat_ms
    }

    /// Whether the origin has been silent for so long that it can be forgotten.
    pub(crate) fn is_forgotten(&self, now_ms: u64) -> bool {
        now_ms > self.heard_ms + FORGET_MS
    }
}

/// How far the first fetch reaches back.
fn first_age_ms(now_ms: u64) -> u64 {
    now_ms.min(AGE_MAX_MS) + MARGIN_MS
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::send_buffer::SendBuffer;

    /// A message whose publications are their own numbers.
    fn message(first: u64, lost: u64, count: u64) -> OriginMessage {
        let numbers = first + lost..first + lost + count;
        let publications = numbers.map(|it| serde_json::value::to_raw_value(&it).unwrap().into()).collect();
        OriginMessage {
            origin: String::new(),
            heartbeat_ms: 100,
            now_ms: None,
            closed: false,
            segment: SequenceRange { first, lost, publications },
        }
    }

    #[test]
    fn what_was_heard_before_a_late_first_answer_is_fetched() {
        let mut window = ReceiveWindow::new(0);
        window.receive(message(7, 0, 2), Arrival::Broadcast, 0);
        assert!(window.receive(message(9, 0, 1), Arrival::Fetched, 2_000).publications.is_empty());
        assert_eq!(window.fetch(2_000), Some(Fetch::From(7)));
    }

    #[test]
    fn an_origin_that_was_never_heard_for_long_is_a_gap_unless_it_is_whole() {
        let first_answer =
            |first| ReceiveWindow::new(FORGET_MS).receive(message(first, 0, 1), Arrival::Fetched, FORGET_MS);
        assert!(first_answer(5).gap && !first_answer(0).gap);
    }

    #[test]
    fn a_server_that_cannot_catch_up_goes_on_with_what_is_new() {
        let mut window = ReceiveWindow::new(0);
        window.receive(message(0, 0, 1), Arrival::Fetched, 0);
        window.receive(message(1_000, 0, 1), Arrival::Broadcast, 1);
        assert!(window.receive(message(1, 100, 10), Arrival::Fetched, 2).gap);
        assert!(window.receive(message(111, 100, 10), Arrival::Fetched, 3).gap);
        assert_eq!(window.receive(message(1_001, 0, 1), Arrival::Broadcast, 4).publications.len(), 1);
    }

    #[test]
    fn a_server_that_has_caught_up_gets_what_is_kept_after_the_next_loss() {
        let mut window = ReceiveWindow::new(0);
        window.receive(message(0, 0, 1), Arrival::Fetched, 0);
        for first in [1, 111] {
            let accepted = window.receive(message(first, 100, 10), Arrival::Fetched, 1);
            assert_eq!((accepted.gap, accepted.publications.len()), (true, 10));
        }
    }

    #[test]
    fn a_delayed_first_fetch_begins_with_the_start_of_this_server() {
        // This server has started at 50 s of the origin, and hears it a second later.
        let (mut buffer, mut window) = (SendBuffer::new(1_000), ReceiveWindow::new(1_000));
        for (publication, at_ms) in message(0, 0, 2).segment.publications.into_iter().zip([40_000, 50_001]) {
            buffer.push(Some(publication), at_ms);
        }
        window.receive(OriginMessage { now_ms: Some(51_000), ..message(2, 0, 0) }, Arrival::Broadcast, 1_000);
        let answer = buffer.read(window.fetch(1_000).unwrap(), 1_000, 54_000);
        assert_eq!((answer.first, answer.end()), (1, 2));
    }

    /// The timeouts in 20 heartbeats, if this happens before each.
    fn timeouts(happens: impl Fn(&mut ReceiveWindow, u64)) -> usize {
        let mut window = ReceiveWindow::new(0);
        window.receive(message(0, 0, 1), Arrival::Broadcast, 0);
        let times_out = |now_ms: &u64| {
            happens(&mut window, *now_ms);
            window.times_out(*now_ms)
        };
        (100..=2_000).step_by(100).filter(times_out).count()
    }

    #[test]
    fn an_origin_that_is_heard_but_never_answers_times_out_repeatedly() {
        assert_eq!(timeouts(|_, _| ()), 1);
        let broadcast = |window: &mut ReceiveWindow, now_ms| {
            window.receive(message(1, 0, 0), Arrival::Broadcast, now_ms);
        };
        assert_eq!(timeouts(broadcast), 3);
    }

    #[test]
    fn a_flapping_connection_does_not_postpone_the_timeout() {
        assert_eq!(timeouts(ReceiveWindow::expect_again), 3);
    }
}
