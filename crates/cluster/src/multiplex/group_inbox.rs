//! The multicast groups of a link, as the follower knows them, and the chunks on their way to the
//! members. Without I/O.

use std::collections::{BTreeSet, HashMap};

use bytes::Bytes;
use foldhash::fast::RandomState;

use super::frame::{GroupId, LinkFrame, StreamId};

/// The members of each group. Consecutive chunks for one group are joined, so that its members are
/// visited once for all of them.
#[derive(Debug, Default)]
pub(super) struct GroupInbox {
    /// In the order in which they have connected, which is roughly that of their memory.
    members: HashMap<GroupId, BTreeSet<StreamId>, RandomState>,
    /// The chunks that wait, and their group.
    chunks: Vec<Bytes>,
    group: GroupId,
}

impl GroupInbox {
    pub(super) fn join(&mut self, group: GroupId, stream: StreamId) {
        self.members.entry(group).or_default().insert(stream);
    }

    pub(super) fn leave(&mut self, group: GroupId, stream: StreamId) {
        if self.members.get_mut(&group).is_some_and(|members| members.remove(&stream) && members.is_empty()) {
            self.members.remove(&group);
        }
    }

    pub(super) fn is_group(&self, id: GroupId) -> bool {
        self.members.contains_key(&id)
    }

    /// Whether the chunks that wait must be delivered before this frame is handled.
    pub(super) fn precedes(&self, id: StreamId, frame: LinkFrame<'_>) -> bool {
        let is_member = || self.members.get(&self.group).is_some_and(|members| members.contains(&id));
        !self.chunks.is_empty()
            && id != self.group
            && (matches!(frame, LinkFrame::Join(_)) || self.is_group(id) || is_member())
    }

    /// Adds a chunk. Those of another group were taken before.
    pub(super) fn push(&mut self, group: GroupId, chunk: Bytes) {
        self.group = group;
        self.chunks.push(chunk);
    }

    /// Takes the chunks that wait, in one piece, with the streams that get them.
    pub(super) fn take(&mut self) -> Option<(Bytes, impl ExactSizeIterator<Item = StreamId>)> {
        let joined = match self.chunks.len() {
            0 | 1 => self.chunks.pop()?,
            _ => std::mem::take(&mut self.chunks).concat().into(),
        };
        Some((joined, self.members.get(&self.group)?.iter().copied()))
    }

    #[cfg(test)]
    pub(super) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }
}
