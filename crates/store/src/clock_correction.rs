//! Clock corrections: detects that the clock was set back, and lets the time of the store follow.

use super::events;
use super::log;
use super::writer::{BATCH_BYTES_MAX, SWEEP_KEYS_MAX, StoreWriter};
use base::CLOCK_CORRECTION_MS;

/// Whether the clock was set back by more than a small step since the last commit.
pub(super) fn is_correction(now_ms: u64, known_ms: u64) -> bool {
    known_ms.saturating_sub(now_ms) > CLOCK_CORRECTION_MS
}

impl StoreWriter {
    /// Follows a clock that was set back. Otherwise time would stand still until the clock catches
    /// up, and nothing would expire or come due. Expired keys must stay expired, so they are
    /// deleted before time goes back.
    pub(super) fn follow_clock(&mut self) {
        let (now_ms, known_ms) = (self.shared.clock.now_ms(), self.engine.state.at);
        if !is_correction(now_ms, known_ms) || self.shared.health.get().check().is_err() {
            return;
        }
        while let Some(committed) = self.engine.sweep(known_ms, SWEEP_KEYS_MAX) {
            events::committed(&self.shared.atlas, &committed);
            log::encode(&committed, &mut self.buffer);
            self.commits.push(committed);
            if self.buffer.len() >= BATCH_BYTES_MAX
                && let Err(error) = self.flush()
            {
                return self.refuse(&error);
            }
        }
        let committed = self.engine.correct_clock(now_ms);
        log::encode(&committed, &mut self.buffer);
        self.commits.push(committed);
        self.commit();
        events::clock_went_back(known_ms - now_ms);
    }
}
