//! The connection of one client on a link.

use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::frame::{LinkFrame, StreamId};
use super::{LinkGroup, MultiplexedLink};

/// A stream of a link. It behaves like a TCP connection, and ends when it is dropped.
#[derive(Debug)]
pub(crate) struct LinkStream {
    pub(super) link: MultiplexedLink,
    pub(super) id: StreamId,
}

/// Which end has closed a stream.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ClosedBy {
    /// The other end has closed it, or the link has ended. What has arrived can still be read.
    Peer,
    /// It was evicted or dropped, and nothing is left to read.
    ThisNode,
}

/// The node that forwards a client, and a second way to write to that client.
#[derive(Clone, Debug)]
pub struct ForwardingNode {
    /// The id of the node.
    pub id: u64,
    /// Whether its version knows multicast groups. Otherwise they would break its link.
    pub has_groups: bool,
    link: MultiplexedLink,
    stream: StreamId,
}

impl ForwardingNode {
    pub(crate) fn with_groups(self, has_groups: bool) -> Self {
        Self { has_groups, ..self }
    }

    /// Writes bytes that many clients get, after all that were written to the connection of this
    /// one. Returns `false`, with nothing written, if it would have to wait or the connection has
    /// ended.
    pub fn try_write_shared(&self, bytes: &Bytes) -> bool {
        self.link.with(|link| link.try_write_shared(self.stream, bytes))
    }

    /// About how many bytes of this client are in memory here, and not read yet.
    pub fn buffered_bytes(&self) -> usize {
        self.link.0.lock().streams.get(&self.stream).map_or(0, |stream| stream.received_bytes)
    }

    /// Whether the link to the node has ended.
    pub fn is_lost(&self) -> bool {
        self.link.is_broken()
    }

    /// Counts a request of this client in the metrics.
    pub fn count_request(&self) {
        self.link.0.lock().metrics.requests.inc();
    }

    /// Identifies the link of this client, as long as anything of that link exists.
    pub fn link_id(&self) -> usize {
        Arc::as_ptr(&self.link.0).addr()
    }

    /// Opens an empty multicast group on the link of this client.
    pub fn open_group(&self) -> LinkGroup {
        LinkGroup { link: self.link.clone(), id: self.link.with(|link| link.groups.open()) }
    }

    /// Adds this client to a group of its link, under the number `member`. Returns `false` if it or
    /// the link is behind.
    pub fn join(&self, group: u32, member: usize) -> bool {
        self.link.with(|link| link.join(self.stream, group, member))
    }

    /// Makes this client drop out of all groups. Call it before bytes wait for its connection,
    /// which those of a group would overtake.
    pub fn leave_groups(&self) {
        self.link.with(|link| link.leave_groups(self.stream));
    }
}

impl LinkStream {
    /// The other end of this stream, which is the node with this id.
    pub(crate) fn forwarding_node(&self, id: u64) -> ForwardingNode {
        ForwardingNode { id, has_groups: false, link: self.link.clone(), stream: self.id }
    }

    /// Tells the other node that this one serves the client. To refuse it, drop the stream.
    pub(crate) fn accept(&self) {
        self.link.with(|link| link.send(self.id, LinkFrame::Accept));
    }

    /// Completes when the stream is closed.
    pub(crate) fn closed(&self) -> impl Future<Output = ClosedBy> + use<> {
        let (link, id) = (self.link.clone(), self.id);
        poll_fn(move |cx| link.with(|link| link.poll_closed(id, cx.waker())))
    }

    pub(super) async fn accepted(self) -> io::Result<Self> {
        poll_fn(|cx| self.link.with(|link| link.poll_accepted(self.id, cx.waker()))).await?;
        Ok(self)
    }
}

impl AsyncRead for LinkStream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, to: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.link.with(|link| link.poll_read(self.id, to, cx.waker()))
    }
}

impl AsyncWrite for LinkStream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.link.with(|link| link.poll_write(self.id, bytes, cx.waker()))
    }

    /// The task of the link sends everything as soon as it can.
    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.link.with(|link| link.send(self.id, LinkFrame::Finish));
        Poll::Ready(Ok(()))
    }
}

impl Drop for LinkStream {
    fn drop(&mut self) {
        self.link.with(|link| link.close(self.id));
    }
}
