//! The handle of a connection. Its owner can write to the socket or close it, from any thread
//! and without a message through a mailbox.

mod actor;
mod backpressure;
mod close;
mod cluster;
mod frame_watcher;
mod memory;

use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize};
use std::sync::{Arc, Weak};
use std::task::Waker;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;

pub use backpressure::wait_for_room;
pub use cluster::Forwarder;
pub use frame_watcher::WatchedFrame;

use self::close::CloseState;
use self::frame_watcher::{FrameWatcher, QueuedPayload};
use super::heartbeat::Liveness;
use super::memory::TrafficCounter;
use super::outbox::Outbox;
use super::session::Session;
use super::websocket::Opcode;
use crate::ConnectionMetrics;
use base::ConnectionId;
use hub::{BacklogBytes, DeliveryError};
use protocol::CloseCode;

/// A thread-safe handle of a connection.
#[derive(Debug)]
pub struct Link {
    id: ConnectionId,
    me: Weak<Self>,
    address: Option<IpAddr>,
    outbox_bytes_max: usize,
    metrics: Arc<ConnectionMetrics>,
    state: Mutex<State>,
    liveness: AtomicU64,
    /// Grows with everything that is received from the peer.
    heard_count: AtomicU32,
    traffic: TrafficCounter,
    /// The bytes that the actor and its handler hold.
    buffered_bytes: AtomicU32,
    /// The sum of its memory charges.
    charged_bytes: AtomicUsize,
    /// Whether somebody watches its frames.
    is_watched: AtomicBool,
    /// Whether its client opens another connection when it is asked to move.
    can_move: AtomicBool,
    /// Whether it has a forwarder; saves other connections the lock.
    is_forwarded: AtomicBool,
    is_refusing: AtomicBool,
    pub(crate) backlog_bytes: BacklogBytes,
}

/// The interval at which a task looks at what the peer has done.
const PROBE_STEP: Duration = Duration::from_millis(10);

#[derive(Debug, Default)]
struct State {
    outbox: Outbox,
    waker: Option<Waker>,
    /// The actor is running, or its socket will wake it.
    awake: bool,
    closing: CloseState,
    /// The number of waiting bytes that the metric includes.
    reported: usize,
    watcher: Option<Box<FrameWatcher>>,
    forwarder: Option<Box<dyn Forwarder>>,
    /// The socket may be in multicast groups, so nothing may wait in the outbox.
    in_groups: bool,
    /// The session that it serves. That may be attached to another link.
    owner: Weak<Session>,
}

/// The next thing for the actor to write.
#[derive(Debug, PartialEq)]
pub(crate) enum NextWrite {
    /// These bytes.
    Bytes(Bytes),
    /// The close frame. Nothing is written after it.
    Close(Bytes),
    /// Nothing for now.
    Nothing,
}

impl Link {
    /// Creates the handle before its actor starts.
    pub(crate) fn new(
        address: Option<IpAddr>,
        outbox_bytes_max: usize,
        metrics: Arc<ConnectionMetrics>,
        now: Liveness,
    ) -> Arc<Self> {
        let (state, heard_count, is_watched, can_move, is_forwarded, is_refusing) = Default::default();
        Arc::new_cyclic(|me| Self {
            id: ConnectionId::next(),
            me: me.clone(),
            address,
            outbox_bytes_max,
            metrics,
            state,
            liveness: AtomicU64::new(now.pack()),
            heard_count,
            traffic: TrafficCounter::default(),
            buffered_bytes: AtomicU32::new(0),
            charged_bytes: AtomicUsize::new(0),
            is_watched,
            can_move,
            is_forwarded,
            is_refusing,
            backlog_bytes: BacklogBytes::default(),
        })
    }

    /// The number of the connection, for logs.
    pub fn id(&self) -> ConnectionId {
        self.id
    }

    /// The address of the peer, if it is known.
    pub fn address(&self) -> Option<IpAddr> {
        self.address
    }

    /// The metrics of the server.
    pub fn metrics(&self) -> &ConnectionMetrics {
        &self.metrics
    }

    /// The bytes that wait to be read by the peer.
    pub(crate) fn waiting_bytes(&self) -> usize {
        self.state.lock().reported
    }

    /// Queues one message.
    ///
    /// # Errors
    /// If the connection is closing, or its outbox is full; in that case it is closed as a slow
    /// consumer.
    pub fn send(&self, opcode: Opcode, payload: &[u8]) -> Result<(), DeliveryError> {
        self.push(&QueuedPayload::Message(opcode, payload), |outbox, limit| {
            outbox.push(opcode, payload, limit).is_ok()
        })
    }

    /// Queues a message of the application. It is included in the count of written messages.
    ///
    /// # Errors
    /// As [`Link::send`].
    pub(crate) fn send_marked(&self, opcode: Opcode, payload: &[u8]) -> Result<(), DeliveryError> {
        self.push(&QueuedPayload::Message(opcode, payload), |outbox, limit| {
            let pushed = outbox.push(opcode, payload, limit).is_ok();
            if pushed {
                outbox.mark();
            }
            pushed
        })
    }

    /// Queues a message of the application that `encode` writes into the outbox, and shows its
    /// payload to `queued`. Returns `false` if nothing was queued: [`Link::send_answer`] handles
    /// those cases.
    pub(crate) fn send_in_place(
        &self,
        opcode: Opcode,
        encode: impl FnOnce(&mut Vec<u8>) -> bool,
        queued: impl FnOnce(&[u8]),
    ) -> bool {
        let mut state = self.state.lock();
        let is_special = state.watcher.is_some() || state.in_groups || state.outbox.has_exempt();
        if state.closing != CloseState::Open || is_special {
            return false;
        }
        let Some(payload) = state.outbox.push_in_place(opcode, self.outbox_bytes_max, encode) else {
            return false;
        };
        queued(payload);
        self.count_traffic(payload.len());
        state.outbox.mark();
        if !state.awake {
            wake(state);
        }
        true
    }

    /// Queues a replayed message or an answer of a burst, even if the outbox is full.
    ///
    /// # Errors
    /// If the connection is closing.
    pub(crate) fn replay(&self, opcode: Opcode, payload: &[u8]) -> Result<(), DeliveryError> {
        self.push(&QueuedPayload::Message(opcode, payload), |outbox, _| {
            outbox.push_replayed(opcode, payload);
            outbox.mark();
            true
        })
    }

    /// Queues a notification about the connection, even if the outbox is full.
    pub(crate) fn announce(&self, opcode: Opcode, payload: &[u8]) {
        let queued = self.push(&QueuedPayload::Message(opcode, payload), |outbox, _| {
            outbox.push_replayed(opcode, payload);
            true
        });
        // If the connection is closed, there is no peer to notify.
        let _ = queued;
    }

    /// Starts to count the messages that the socket has taken.
    pub(crate) fn mark_from_now(&self) {
        let mut state = self.state.lock();
        state.leave_groups();
        state.outbox.mark_from_now();
    }

    /// How many counted messages the socket has taken.
    pub(crate) fn marked_written(&self) -> u64 {
        self.state.lock().outbox.marked_written()
    }

    /// Queues a whole frame that is shared with other connections.
    ///
    /// # Errors
    /// As [`Link::send`].
    pub fn send_shared(&self, frame: &Bytes) -> Result<(), DeliveryError> {
        self.push(&QueuedPayload::Frame(frame), |outbox, limit| {
            let pushed = outbox.push_shared(frame, limit).is_ok();
            if pushed {
                outbox.mark();
            }
            pushed
        })
    }

    /// Resumes reading after backpressure: wakes a connection whose handler has room again.
    pub fn resume_reading(&self) {
        wake(self.state.lock());
    }

    /// Whether the connection accepts messages.
    pub fn is_open(&self) -> bool {
        self.state.lock().closing == CloseState::Open
    }

    fn push(
        &self,
        frame: &QueuedPayload<'_>,
        queue: impl FnOnce(&mut Outbox, usize) -> bool,
    ) -> Result<(), DeliveryError> {
        let mut state = self.state.lock();
        if state.closing != CloseState::Open {
            return Err(DeliveryError::Closed);
        }
        self.count_traffic(frame.len());
        if state.forwarder.is_some() && self.write_through(&mut state, frame) {
            return Ok(());
        }
        if queue(&mut state.outbox, self.outbox_bytes_max) {
            if state.watcher.is_some() {
                self.show(&mut state, false, frame);
            }
            if !state.awake {
                wake(state);
            }
            return Ok(());
        }
        // A slow consumer would not read the queued messages in time. It gets the reason instead.
        state.outbox.clear();
        let code = CloseCode::SlowConsumer;
        state.closing = CloseState::Requested { code: code.code(), reason: "slow consumer".into() };
        wake(state);
        self.metrics.slow_consumers.inc();
        Err(DeliveryError::SlowConsumer)
    }
}

/// Wakes the actor, after the lock is released.
fn wake(mut state: parking_lot::MutexGuard<'_, State>) {
    state.awake = true;
    let waker = state.waker.clone();
    drop(state);
    if let Some(waker) = waker {
        waker.wake();
    }
}
