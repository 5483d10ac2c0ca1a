//! Backpressure for long answers: they wait for room in the outbox or exceed its limit in a burst,
//! where other messages would close a slow consumer.

use std::time::Duration;

use super::{CloseState, Link, PROBE_STEP};
use crate::websocket::Opcode;
use hub::DeliveryError;

/// How long a message waits for a peer that reads slowly.
const ROOM_TIMEOUT: Duration = Duration::from_secs(10);

/// How many times its limit an outbox may hold in a burst of answers.
const BURST_FACTOR: usize = 16;

/// There are no bursts while all outboxes of the server have so many bytes.
const BURST_TOTAL_BYTES_MAX: i64 = 256 << 20;

impl Link {
    /// Queues an answer or a call, which may exceed the limit in a burst: handlers that end
    /// together answer before the socket has had a turn, however fast its peer reads.
    ///
    /// # Errors
    /// As [`Link::send`].
    pub(crate) fn send_answer(&self, opcode: Opcode, payload: &[u8]) -> Result<(), DeliveryError> {
        match self.admit_to_burst(payload.len()) {
            true => self.replay(opcode, payload),
            false => self.send_marked(opcode, payload),
        }
    }

    /// Begins or continues a burst, within its limits. It leaves the outbox to other messages.
    fn admit_to_burst(&self, length: usize) -> bool {
        let mut state = self.state.lock();
        let is_admitted = state.closing == CloseState::Open
            && (state.outbox.has_exempt() || !state.outbox.has_room(length, self.outbox_bytes_max))
            && state.outbox.waiting() + length <= self.outbox_bytes_max.saturating_mul(BURST_FACTOR)
            && self.metrics.outbox_bytes.get() < BURST_TOTAL_BYTES_MAX;
        if is_admitted {
            state.outbox.exempt_all();
            self.report_waiting(&mut state);
        }
        is_admitted
    }

    /// Queues an answer, which may be long: it waits until the peer has read enough of those before
    /// it, as long as it is `wanted`.
    ///
    /// # Errors
    /// As [`Link::send`], if there is no room after 10 seconds; [`DeliveryError::Closed`] if it is
    /// not wanted any more before that.
    pub async fn send_in_turn(
        &self,
        opcode: Opcode,
        payload: &[u8],
        wanted: impl Fn() -> bool,
    ) -> Result<(), DeliveryError> {
        let has_room = || self.has_room(payload.len());
        let _waiting = (!has_room()).then(|| self.charge(payload.len()));
        wait_for_room(|| has_room() || !wanted()).await;
        if !has_room() && !wanted() {
            return Err(DeliveryError::Closed);
        }
        self.send(opcode, payload)
    }

    /// Whether a message of `length` bytes leaves half of the outbox to others.
    pub(crate) fn has_spare_room(&self, length: usize) -> bool {
        self.has_room(length.saturating_add(self.outbox_bytes_max / 2))
    }

    /// Whether the outbox has room for a message of `length` bytes, or the connection is closing.
    pub fn has_room(&self, length: usize) -> bool {
        let state = self.state.lock();
        state.closing != CloseState::Open || state.outbox.has_room(length, self.outbox_bytes_max)
    }
}

/// Waits until there is room for a message to a peer that reads slowly, or 10 seconds have passed.
pub async fn wait_for_room(has_room: impl Fn() -> bool) {
    let end = tokio::time::Instant::now() + ROOM_TIMEOUT;
    while !has_room() && tokio::time::Instant::now() < end {
        tokio::time::sleep(PROBE_STEP).await;
    }
}
