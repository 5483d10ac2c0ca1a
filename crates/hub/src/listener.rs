//! The receiving side of a subscription, as an event listener that sessions implement.

use std::sync::Arc;

use bytes::Bytes;
use thiserror::Error;

use super::backlog::BacklogBytes;
use super::multicast::RemoteSocket;
use super::publication::Publication;
use protocol::Dialect;

/// An encoded message as it goes to a socket: written once, shared by all receivers.
#[derive(Clone, Debug)]
pub struct Frame {
    pub(super) bytes: Bytes,
    pub(super) payload_at: usize,
}

impl Frame {
    /// Returns the whole frame.
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// Returns the message inside the frame.
    pub fn payload(&self) -> &[u8] {
        &self.bytes[self.payload_at..]
    }
}

/// Several consecutive frames, joined for all subscribers that get exactly these.
#[derive(Debug)]
pub struct FrameBatch<'a> {
    /// All of them are encoded for the dialect.
    pub(super) publications: &'a [Arc<Publication>],
    pub(super) dialect: Dialect,
    pub(super) bytes: &'a Bytes,
}

impl FrameBatch<'_> {
    /// Returns the frames, in order.
    pub fn frames(&self) -> impl Iterator<Item = &Frame> {
        self.publications.iter().filter_map(|publication| publication.encoded(self.dialect))
    }

    /// Returns the number of frames.
    pub fn count(&self) -> usize {
        self.publications.len()
    }

    /// Returns the joined bytes of all frames.
    pub fn bytes(&self) -> &Bytes {
        self.bytes
    }
}

/// Why a message was not delivered to a peer.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum DeliveryError {
    /// The peer is not connected.
    #[error("the peer is not connected")]
    Closed,
    /// The peer is a slow consumer, and its connection is closed.
    #[error("the peer reads too slowly")]
    SlowConsumer,
    /// The peer is disconnected and its replay buffer is full.
    #[error("the peer is disconnected and its replay buffer is full")]
    Full,
}

/// Receives the frames of a subscription. Called on the thread on which the subscription was made.
pub trait Listener: Send + Sync + 'static {
    /// Queues a frame.
    ///
    /// # Errors
    /// If it cannot be delivered.
    fn deliver(&self, frame: &Frame) -> Result<(), DeliveryError>;

    /// Queues several frames.
    ///
    /// # Errors
    /// If at least one of them cannot be delivered.
    fn deliver_all(&self, bundle: &FrameBatch<'_>) -> Result<(), DeliveryError> {
        bundle.frames().try_for_each(|frame| self.deliver(frame))
    }

    /// Returns the bytes that its socket has not accepted yet.
    fn waiting(&self) -> usize;

    /// Closes the connection because it reads too slowly.
    fn close_slow(&self);

    /// Returns the counter by which the hub bounds the memory of all its backlogs. Without one,
    /// only the number of publications is bounded.
    fn backlog_bytes(&self) -> Option<&BacklogBytes> {
        None
    }

    /// Calls `join` with its socket, if that is on another node and nothing waits for it. Returns
    /// `false` if it will never be called.
    fn with_remote_socket(&self, _join: &mut dyn FnMut(&dyn RemoteSocket)) -> bool {
        false
    }
}
