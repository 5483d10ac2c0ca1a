//! A WebSocket whose texts are read by a task: for protocols that are not ours.

use std::sync::Arc;

use super::connection_traits::ConnectionHandler;
use super::link::Link;
use super::mailbox::Mailbox;
use super::unread::{Backlog, Unread};
use protocol::CloseCode;

/// Boxed, so that the connection is not compiled again for each protocol.
type Serve = Box<dyn FnOnce(Arc<Link>, SocketMessages)>;

/// Passes the texts of a socket to its handler, which starts when the socket is open.
pub struct MessageSocket {
    serve: Option<Serve>,
    link: Option<Arc<Link>>,
    backlog: Arc<Backlog>,
    texts: Arc<Mailbox<Unread<String>>>,
}

/// The texts of a socket. While many wait, the socket is not read.
#[derive(Debug)]
pub struct SocketMessages(Arc<Mailbox<Unread<String>>>);

impl std::fmt::Debug for MessageSocket {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("MessageSocket").field("link", &self.link).finish_non_exhaustive()
    }
}

impl MessageSocket {
    /// Creates the handler. `serve` must not block.
    pub fn new(serve: impl FnOnce(Arc<Link>, SocketMessages) + 'static) -> Self {
        Self { serve: Some(Box::new(serve)), link: None, backlog: Arc::default(), texts: Arc::default() }
    }
}

impl SocketMessages {
    /// Waits for the next text; `None` once the socket is closed.
    pub async fn next(&self) -> Option<String> {
        self.0.receive().await.map(|unread| unread.item)
    }
}

impl Drop for SocketMessages {
    fn drop(&mut self) {
        self.0.abandon();
    }
}

impl ConnectionHandler for MessageSocket {
    fn opened(&mut self, link: &Arc<Link>) {
        self.link = Some(Arc::clone(link));
        self.backlog.read_from(Some(Arc::clone(link)));
        if let Some(serve) = self.serve.take() {
            serve(Arc::clone(link), SocketMessages(Arc::clone(&self.texts)));
        }
    }

    fn text(&mut self, text: &str) {
        // A connection that is closing is not read any more.
        let _ = self.texts.send(self.backlog.count(text.to_owned(), text.len()));
    }

    fn binary(&mut self, _: &[u8]) {
        if let Some(link) = &self.link {
            link.close(CloseCode::ProtocolError, "messages of this protocol are texts");
        }
    }

    fn too_long(&mut self, _: u64, _: &[u8]) {
        if let Some(link) = &self.link {
            link.close(CloseCode::TooBig, "the message is too long");
        }
    }

    fn is_full(&self) -> bool {
        self.backlog.is_full()
    }

    fn buffered_bytes(&self) -> usize {
        self.backlog.bytes()
    }

    fn closed(&mut self, _: u16) {
        self.backlog.read_from(None);
        self.texts.close();
    }
}
