//! Backpressure for long answers: they wait for room in the outbox, where other messages would
//! close a slow consumer.

use std::time::Duration;

use super::{CloseState, Link, PROBE_STEP};
use crate::websocket::Opcode;
use hub::DeliveryError;

/// How long a message waits for a peer that reads slowly.
const ROOM_TIMEOUT: Duration = Duration::from_secs(10);

impl Link {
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
