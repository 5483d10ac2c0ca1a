//! The methods of a link that its connection actor and the heartbeat use.

use std::sync::atomic::Ordering;
use std::task::Waker;
use std::time::Duration;

use super::cluster::FORWARDER_LOST;
use super::{CloseState, Link, NextWrite, PROBE_STEP, State, wake};
use crate::heartbeat::{HeartbeatAction, Liveness, Timing};
use crate::websocket::{Opcode, close_payload, write_frame};
use protocol::CloseCode;

impl Link {
    /// Stores the waker of the actor and marks it as running, so that a push need not wake it.
    pub(crate) fn arm(&self, waker: &Waker) {
        let mut state = self.state.lock();
        state.awake = true;
        if !state.waker.as_ref().is_some_and(|known| known.will_wake(waker)) {
            state.waker = Some(waker.clone());
        }
    }

    /// Reports `written` bytes and takes what is to be written next.
    pub(crate) fn next(&self, written: usize) -> NextWrite {
        let mut state = self.state.lock();
        state.outbox.written(written);
        if let Some(bytes) = state.outbox.take() {
            self.metrics().messages_sent.inc_by(state.outbox.count_messages().into());
            return NextWrite::Bytes(bytes);
        }
        match std::mem::take(&mut state.closing) {
            CloseState::Requested { code, reason } => {
                let mut frame = Vec::new();
                // 1005 stands for "no code" and is never written.
                let payload = if code == 1005 { Vec::new() } else { close_payload(code, &reason) };
                state.closing = CloseState::Sent { code, reason };
                write_frame(Opcode::Close, &payload, &mut frame);
                NextWrite::Close(frame.into())
            }
            other => {
                state.closing = other;
                NextWrite::Nothing
            }
        }
    }

    /// Prepares the actor to wait. `false` if there is something to write after all. While the
    /// socket is `blocked`, the socket wakes the actor, and a push need not.
    pub(crate) fn prepare_to_wait(&self, blocked: bool, written: usize) -> bool {
        let mut state = self.state.lock();
        state.outbox.written(written);
        let more = !state.outbox.is_empty() || matches!(state.closing, CloseState::Requested { .. });
        if more && !blocked {
            return false;
        }
        self.report_waiting(&mut state);
        state.awake = blocked;
        true
    }

    /// Updates the metric of the bytes in all outboxes.
    pub(super) fn report_waiting(&self, state: &mut State) {
        let waiting = state.outbox.waiting();
        if waiting != state.reported {
            self.metrics.outbox_bytes.add(waiting as i64 - state.reported as i64);
            state.reported = waiting;
        }
    }

    /// Bytes that wait to be written.
    pub(crate) fn waiting(&self) -> usize {
        self.state.lock().outbox.waiting()
    }

    /// Whether a close was requested, by either side.
    pub(crate) fn is_closing(&self) -> bool {
        !self.is_open()
    }

    /// Whether the close has timed out, so that the actor gives up the socket.
    pub(crate) fn is_expired(&self) -> bool {
        matches!(self.state.lock().closing, CloseState::Expired { .. })
    }

    /// Marks the actor as ended. Returns the close code: 1006 if no close frame was written.
    pub(crate) fn gone(&self, written: usize) -> u16 {
        let mut state = self.state.lock();
        state.outbox.written(written);
        let (code, reason) = match std::mem::take(&mut state.closing) {
            CloseState::Open | CloseState::Deferred | CloseState::Muted | CloseState::Requested { .. } => {
                let is_lost = state.forwarder.as_ref().is_some_and(|forwarder| forwarder.is_lost());
                (1006, if is_lost { FORWARDER_LOST } else { "" }.into())
            }
            CloseState::Sent { code, reason }
            | CloseState::Expired { code, reason }
            | CloseState::Gone { code, reason } => (code, reason),
        };
        state.closing = CloseState::Gone { code, reason };
        state.outbox.clear();
        self.metrics.outbox_bytes.sub(std::mem::take(&mut state.reported) as i64);
        (state.waker, state.forwarder) = (None, None);
        code
    }

    /// Records that something was received. `spoken` is `true` for a message of the application.
    pub(crate) fn heard(&self, spoken: bool, tick: u32) {
        let liveness = Liveness::unpack(self.liveness.load(Ordering::Relaxed)).heard(spoken, tick);
        self.liveness.store(liveness.pack(), Ordering::Relaxed);
        self.heard_count.fetch_add(1, Ordering::Relaxed);
    }

    /// How often something was received; it wraps around.
    pub(crate) fn heard_count(&self) -> u32 {
        self.heard_count.load(Ordering::Relaxed)
    }

    /// Pings the peer and returns whether anything is received from it within `limit`.
    pub(crate) async fn answers_within(&self, limit: Duration) -> bool {
        let before = self.heard_count();
        let asked = self.send(Opcode::Ping, b"").is_ok();
        let end = tokio::time::Instant::now() + limit;
        while asked && self.is_open() && tokio::time::Instant::now() < end {
            tokio::time::sleep(PROBE_STEP).await;
            if self.heard_count() != before {
                return self.is_open();
            }
        }
        false
    }

    /// Checks the heartbeat of the connection. Returns the tick of the next check, if there is one.
    pub(crate) fn on_tick(&self, now: u32, timing: &Timing) -> Option<u32> {
        {
            let mut state = self.state.lock();
            match &state.closing {
                CloseState::Open => {}
                CloseState::Deferred | CloseState::Muted => return Some(now + timing.close),
                CloseState::Requested { code, reason } | CloseState::Sent { code, reason } => {
                    let liveness = Liveness::unpack(self.liveness.load(Ordering::Relaxed));
                    let Some(due) = liveness.close_due(now, timing) else {
                        state.closing = CloseState::Expired { code: *code, reason: reason.clone() };
                        wake(state);
                        return None;
                    };
                    return Some(due);
                }
                CloseState::Expired { .. } | CloseState::Gone { .. } => return None,
            }
        }
        let (action, liveness) =
            Liveness::unpack(self.liveness.load(Ordering::Relaxed)).next_action(now, timing);
        self.liveness.store(liveness.pack(), Ordering::Relaxed);
        match action {
            HeartbeatAction::Wait(due) => Some(due),
            HeartbeatAction::Ping(due) => self.send(Opcode::Ping, b"").ok().map(|()| due),
            HeartbeatAction::Idle => {
                self.close(CloseCode::IdleTimeout, "idle");
                Some(now + timing.close)
            }
            HeartbeatAction::Dead(due) => {
                self.close(CloseCode::PingTimeout, "ping timeout");
                Some(due)
            }
        }
    }

    /// Records when the close began, so that the heartbeat can time it out.
    pub(crate) fn closing_since(&self, tick: u32) {
        let liveness = Liveness::unpack(self.liveness.load(Ordering::Relaxed)).closing(tick);
        self.liveness.store(liveness.pack(), Ordering::Relaxed);
    }
}
