//! The two interfaces of a connection: the socket below it, and the handler of its messages above.

use std::sync::Arc;

use tokio::io::{AsyncRead, AsyncWrite};

use super::link::Link;

/// A byte stream that an HTTP upgrade can leave behind.
pub trait SocketStream: AsyncRead + AsyncWrite + Unpin + 'static {}

impl<T: AsyncRead + AsyncWrite + Unpin + 'static> SocketStream for T {}

/// Handles the events of one connection.
pub trait ConnectionHandler: Unpin + 'static {
    /// The socket is ready. Called once, before every other method.
    fn opened(&mut self, link: &Arc<Link>);
    /// A text message has arrived.
    fn text(&mut self, text: &str);
    /// A binary message has arrived.
    fn binary(&mut self, bytes: &[u8]);
    /// A message over the size limit has arrived: its length and its first bytes.
    fn too_long(&mut self, bytes: u64, prefix: &[u8]);
    /// Backpressure: while this is `true`, nothing is read from the socket. Then call
    /// [`Link::resume_reading`].
    fn is_full(&self) -> bool {
        false
    }
    /// The bytes of messages that wait to be handled. They count for `connections.memory_max`.
    fn buffered_bytes(&self) -> usize {
        0
    }
    /// The socket is closed, with this close code. Called once, after every other method.
    fn closed(&mut self, code: u16);
}
