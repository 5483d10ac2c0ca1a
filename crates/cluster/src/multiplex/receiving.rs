//! The receiving half of a [`Multiplexer`]: frames of the other end, and the turns of the readers.

use std::io;
use std::task::{Poll, Waker};

use bytes::Bytes;
use tokio::io::ReadBuf;

use super::frame::{LinkFrame, StreamId, violation};
use super::multiplexer::{LinkPhase, Multiplexer, lost, wait};
use super::stream::ClosedBy;
use super::stream_state::PeerPhase;

/// The readers that are woken together. Each slice costs a system call. But with 64, a delivery
/// took 70 % more time, probably because a task that has yielded runs again after 61 others (the
/// `event_interval` of Tokio).
pub(super) const SLICE: usize = 32;

/// During a fan-out, the credits of so many slices share one write to the link.
const CREDIT_SLICES: usize = 8;

impl Multiplexer {
    /// Reads what has arrived; nothing at the end of the stream.
    pub(super) fn poll_read(
        &mut self,
        id: StreamId,
        to: &mut ReadBuf<'_>,
        waker: &Waker,
    ) -> Poll<io::Result<()>> {
        let stream = self.streams.get_mut(&id).ok_or_else(lost)?;
        if stream.unread.is_empty() && stream.peer < PeerPhase::Finished {
            return match self.phase {
                LinkPhase::Broken => Poll::Ready(Err(lost())),
                _ => wait(&mut stream.reader, waker),
            };
        }
        let credit = stream.read(to);
        if stream.end_congestion() {
            self.send(id, LinkFrame::Drained);
        }
        if let Some(credit) = credit {
            self.credits.push((id, credit));
            if self.readable.is_empty() {
                self.send_credits();
            }
        }
        Poll::Ready(Ok(()))
    }

    /// Waits until either end has closed the stream or the link has ended, whatever is still unread
    /// here.
    pub(super) fn poll_closed(&mut self, id: StreamId, waker: &Waker) -> Poll<ClosedBy> {
        let is_broken = self.is_broken();
        match self.streams.get_mut(&id) {
            Some(stream) if stream.peer != PeerPhase::Closed && !is_broken => {
                wait(&mut stream.close_watcher, waker)
            }
            Some(_) => Poll::Ready(ClosedBy::Peer),
            None => Poll::Ready(ClosedBy::ThisNode),
        }
    }

    /// Handles a frame of the other end. Frames of a stream that was closed here may still arrive.
    pub(super) fn receive(&mut self, id: StreamId, frame: LinkFrame<'_>) -> io::Result<()> {
        if self.inbox.precedes(id, frame) {
            self.fan_out();
        }
        match frame {
            LinkFrame::Open(_) if self.streams.contains_key(&id) => {
                return Err(violation("a stream is opened twice"));
            }
            LinkFrame::Open(_) => self.add(id, PeerPhase::Open),
            LinkFrame::Data(chunk) => {
                self.received.remember(Bytes::copy_from_slice(chunk));
                self.deliver(id, 0)?;
            }
            LinkFrame::Repeat(age) => self.deliver(id, age)?,
            LinkFrame::Credit(bytes) => {
                if let Some(stream) = self.streams.get_mut(&id) {
                    stream.credit(bytes as usize);
                    self.wakers.extend(stream.writer.take());
                }
            }
            LinkFrame::Accept => self.advance(id, PeerPhase::Open),
            LinkFrame::Finish => self.advance(id, PeerPhase::Finished),
            LinkFrame::Close => {
                self.advance(id, PeerPhase::Closed);
                self.leave_groups(id);
            }
            LinkFrame::Ping => {}
            LinkFrame::Join(group) => self.inbox.join(group, id),
            LinkFrame::Leave(group) => self.inbox.leave(group, id),
            LinkFrame::Congested => self.set_congested(id, true),
            LinkFrame::Drained => self.set_congested(id, false),
        }
        Ok(())
    }

    fn deliver(&mut self, id: StreamId, age: u32) -> io::Result<()> {
        let chunk = self.received.get(age).ok_or_else(|| violation("an unknown chunk is repeated"))?;
        if let Some(stream) = self.streams.get_mut(&id) {
            stream.receive(chunk)?;
            self.readable.extend(stream.reader.take());
        } else if self.inbox.is_group(id) {
            self.inbox.push(id, chunk.clone());
        }
        Ok(())
    }

    /// Wakes the readers whose turn it is. Returns whether more of them wait.
    pub(super) fn wake_readers(&mut self) -> bool {
        self.wakers.extend(self.readable.drain(..self.readable.len().min(SLICE)));
        self.slices = self.slices.wrapping_add(1);
        if self.readable.is_empty() || self.slices.is_multiple_of(CREDIT_SLICES) {
            self.send_credits();
        }
        !self.readable.is_empty()
    }

    fn send_credits(&mut self) {
        while let Some((id, bytes)) = self.credits.pop() {
            self.send(id, LinkFrame::Credit(bytes as u32));
        }
    }

    pub(super) fn advance(&mut self, id: StreamId, phase: PeerPhase) {
        if let Some(stream) = self.streams.get_mut(&id) {
            stream.peer = stream.peer.max(phase);
            self.wakers.extend(stream.reader.take().into_iter().chain(stream.writer.take()));
            self.wakers.extend(stream.close_watcher.take());
        }
    }
}
