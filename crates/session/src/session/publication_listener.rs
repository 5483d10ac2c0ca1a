//! Delivers publications to a session: to its socket, or into its replay buffer.

use super::Session;
use crate::link::Link;
use hub::{BacklogBytes, DeliveryError, Frame, FrameBatch, Listener, RemoteSocket};
use protocol::CloseCode;

/// The listener of a disconnected session: the history keeps the publications.
pub(super) struct NullListener;

impl Listener for NullListener {
    fn deliver(&self, _: &Frame) -> Result<(), DeliveryError> {
        Err(DeliveryError::Closed)
    }

    fn waiting(&self) -> usize {
        0
    }

    fn close_slow(&self) {}
}

impl Listener for Link {
    fn deliver(&self, frame: &Frame) -> Result<(), DeliveryError> {
        self.send_shared(frame.bytes())
    }

    fn deliver_all(&self, bundle: &FrameBatch<'_>) -> Result<(), DeliveryError> {
        self.send_shared(bundle.bytes())
    }

    fn waiting(&self) -> usize {
        Link::waiting(self)
    }

    fn close_slow(&self) {
        self.close(CloseCode::SlowConsumer, "slow consumer");
    }

    fn backlog_bytes(&self) -> Option<&BacklogBytes> {
        Some(&self.backlog_bytes)
    }

    fn with_remote_socket(&self, join: &mut dyn FnMut(&dyn RemoteSocket)) -> bool {
        self.with_forwarder(join)
    }
}

impl Listener for Session {
    fn deliver(&self, frame: &Frame) -> Result<(), DeliveryError> {
        self.send_frame(frame.bytes(), frame.payload())
    }

    fn deliver_all(&self, bundle: &FrameBatch<'_>) -> Result<(), DeliveryError> {
        // A session with a replay buffer needs each message by itself.
        match self.send_unbuffered(bundle.bytes(), bundle.count()) {
            Some(sent) => sent,
            None => bundle.frames().try_for_each(|frame| self.deliver(frame)),
        }
    }

    fn waiting(&self) -> usize {
        self.link().map_or(0, |link| Link::waiting(&link))
    }

    fn close_slow(&self) {
        self.close_link(CloseCode::SlowConsumer, "slow consumer");
    }

    fn backlog_bytes(&self) -> Option<&BacklogBytes> {
        Some(&self.backlog_bytes)
    }

    fn with_remote_socket(&self, join: &mut dyn FnMut(&dyn RemoteSocket)) -> bool {
        let state = self.state.lock();
        !state.is_buffering() && state.lifecycle.link().is_some_and(|link| link.with_forwarder(join))
    }
}
