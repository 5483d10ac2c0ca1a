//! Checkpoints of the timeouts of disconnected sessions, so that a restart or a fail-over does not
//! start them again. See `docs/decisions/0042-timeouts-go-on-after-a-restart.md`.

use std::sync::Weak;
use std::time::Duration;

use super::DisconnectTime;
use crate::shared::{DrainPhase, ServerState};

/// Time between checkpoints. A shorter disconnect is not persisted at all.
const INTERVAL_MS: u64 = 1_000;

/// The most disconnects in one checkpoint. After a fail-over all sessions are disconnected, and
/// their resumes need the store more.
const DISCONNECTS_MAX: usize = 2_000;

/// Writes checkpoints as long as the server exists.
pub(crate) async fn write_checkpoints(shared: Weak<ServerState>) {
    // Whether a record refers to the uptime.
    let mut is_needed = false;
    loop {
        tokio::time::sleep(Duration::from_millis(INTERVAL_MS)).await;
        let Some(shared) = shared.upgrade() else { return };
        let Some(storage) = shared.journal.storage() else { return };
        // During a drain no client can resume.
        if shared.drain_phase() != DrainPhase::Running {
            continue;
        }
        let (uptime_ms, is_stored) = (shared.resume_timeouts.uptime_ms(), storage.uptime_ms().is_some());
        is_needed |= record_disconnects(&shared, uptime_ms) > 0 || is_stored;
        is_needed &= shared.session_metrics.disconnected.get() > 0;
        if (is_needed || is_stored)
            && let Err(error) = storage.write_uptime(is_needed.then_some(uptime_ms)).await
        {
            tracing::debug!(%error, "the checkpoint of disconnected sessions was not written");
        }
    }
}

/// Puts the disconnects that have lasted for an interval into their records. Returns how many.
fn record_disconnects(shared: &ServerState, uptime_ms: u64) -> usize {
    let now_ms = shared.clock.now_ms();
    let next = || shared.resume_timeouts.take_unrecorded(uptime_ms.saturating_sub(INTERVAL_MS));
    let recorded = std::iter::from_fn(next).filter(|disconnect| {
        let at_ms = now_ms.saturating_sub(uptime_ms - disconnect.uptime_ms);
        let time = DisconnectTime { at_ms, uptime_ms: disconnect.uptime_ms };
        let session = shared.table.read().get(disconnect.session);
        session.is_some_and(|session| session.record_disconnect(disconnect.number, time))
    });
    recorded.take(DISCONNECTS_MAX).count()
}
