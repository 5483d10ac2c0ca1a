//! Multicast: the leader tells the follower which streams are in a group, and then sends what all
//! of them get once, whatever their number.
//!
//! These bytes are outside the windows of the streams. Instead, the follower reports a stream that
//! stays a window behind, and it drops out of its groups until it has caught up.

use bytes::Bytes;
use tokio::time::Instant;

use super::MultiplexedLink;
use super::frame::{CHUNK_BYTES_MAX, GroupId, LinkFrame, StreamId};
use super::multiplexer::Multiplexer;
use super::stream_state::PeerPhase;

/// Clients of one other node that get the same bytes. The group ends when it is dropped.
#[derive(Debug)]
pub struct LinkGroup {
    pub(super) link: MultiplexedLink,
    pub(super) id: GroupId,
}

impl LinkGroup {
    /// Its id, for [`ForwardingNode::join`](super::ForwardingNode::join).
    pub fn id(&self) -> u32 {
        self.id
    }

    /// Writes to all members, after everything that was written to their connections. Returns their
    /// number, and those that have dropped out since the last call: they get nothing of this.
    pub fn send(&self, pieces: &[&Bytes]) -> (usize, Vec<usize>) {
        self.link.with(|link| link.multicast(self.id, pieces))
    }

    /// Removes a member, also if it has dropped out.
    pub fn remove(&self, member: usize) {
        self.link.with(|link| {
            if let Some(stream) = link.groups.remove(self.id, member) {
                link.send(stream, LinkFrame::Leave(self.id));
            }
        });
    }
}

impl Drop for LinkGroup {
    fn drop(&mut self) {
        self.link.with(|link| {
            link.drop_members(self.id);
            link.groups.close(self.id);
        });
    }
}

impl Multiplexer {
    /// Adds a stream to a group, unless it or the link is behind.
    pub(super) fn join(&mut self, id: StreamId, group: GroupId, member: usize) -> bool {
        let is_ready =
            self.streams.get(&id).is_some_and(|it| it.peer != PeerPhase::Closed && !it.peer_congested);
        let joined = is_ready && self.has_room() && self.groups.join(group, member, id);
        if joined {
            self.send(id, LinkFrame::Join(group));
        }
        joined
    }

    /// Makes a stream drop out of all its groups.
    pub(super) fn leave_groups(&mut self, id: StreamId) {
        for group in self.groups.drop_stream(id) {
            self.send(id, LinkFrame::Leave(group));
        }
    }

    fn drop_members(&mut self, group: GroupId) {
        for id in self.groups.drop_members(group) {
            self.send(id, LinkFrame::Leave(group));
        }
    }

    fn multicast(&mut self, group: GroupId, pieces: &[&Bytes]) -> (usize, Vec<usize>) {
        // Backpressure is that of the streams.
        if !self.has_room() {
            self.drop_members(group);
        }
        let (members, dropped) = self.groups.take_changes(group);
        for bytes in pieces.iter().filter(|_| members > 0) {
            self.metrics.deduplicated_bytes.inc_by(((members - 1) * bytes.len()) as u64);
            // Not by content: only the buffers of the link bound what is on its way to a group.
            for chunk in bytes.chunks(CHUNK_BYTES_MAX) {
                self.send_chunk(group, (chunk, self.sent.age_of_shared(chunk)), || bytes.slice_ref(chunk));
            }
        }
        (members, dropped)
    }

    /// The other end says whether a stream is behind with its groups.
    pub(super) fn set_congested(&mut self, id: StreamId, congested: bool) {
        if let Some(stream) = self.streams.get_mut(&id) {
            stream.peer_congested = congested;
        }
        if congested {
            self.leave_groups(id);
        }
    }

    /// Passes the chunks that have arrived for a group to its members.
    pub(super) fn fan_out(&mut self) {
        let Some((chunk, members)) = self.inbox.take() else { return };
        let chunk = self.backlog.count(chunk, members.len());
        let (mut congested, now) = (Vec::new(), Instant::now());
        for id in members {
            let Some(stream) = self.streams.get_mut(&id) else { continue };
            congested.extend(stream.receive_multicast(&chunk, now).then_some(id));
            self.readable.extend(stream.reader.take());
        }
        congested.into_iter().for_each(|id| self.send(id, LinkFrame::Congested));
    }
}

#[cfg(test)]
#[path = "multicast_tests.rs"]
mod tests;
