//! The multicast groups of a link, as the leader knows them. Without I/O.

use std::collections::{HashMap, HashSet};

use foldhash::fast::RandomState;

use super::frame::{FIRST_GROUP, GroupId, StreamId};

/// Which streams are in which groups. Whoever has opened a group numbers its members.
#[derive(Debug, Default)]
pub(super) struct GroupTable {
    groups: HashMap<GroupId, Group, RandomState>,
    /// The groups of each stream that has any, with its numbers there.
    memberships: HashMap<StreamId, Vec<(GroupId, usize)>, RandomState>,
    last_id: GroupId,
}

#[derive(Debug, Default)]
struct Group {
    members: HashMap<usize, StreamId, RandomState>,
    /// Former members that the owner of the group has not heard of.
    dropped: HashSet<usize, RandomState>,
}

impl GroupTable {
    pub(super) fn open(&mut self) -> GroupId {
        loop {
            self.last_id = self.last_id.wrapping_add(1) | FIRST_GROUP;
            if !self.groups.contains_key(&self.last_id) {
                self.groups.insert(self.last_id, Group::default());
                return self.last_id;
            }
        }
    }

    /// Ends a group that has no members.
    pub(super) fn close(&mut self, group: GroupId) {
        self.groups.remove(&group);
    }

    /// Returns `false` if there is no such group.
    pub(super) fn join(&mut self, id: GroupId, member: usize, stream: StreamId) -> bool {
        let Some(group) = self.groups.get_mut(&id) else { return false };
        group.members.insert(member, stream);
        self.memberships.entry(stream).or_insert_with(|| Vec::with_capacity(1)).push((id, member));
        true
    }

    /// Removes a member. Returns its stream, unless it has dropped out before.
    pub(super) fn remove(&mut self, id: GroupId, member: usize) -> Option<StreamId> {
        let group = self.groups.get_mut(&id)?;
        group.dropped.remove(&member);
        let stream = group.members.remove(&member)?;
        self.forget(stream, id);
        Some(stream)
    }

    /// A stream drops out of all its groups. Returns them.
    pub(super) fn drop_stream(&mut self, stream: StreamId) -> Vec<GroupId> {
        let memberships = self.memberships.remove(&stream).unwrap_or_default();
        for (id, member) in &memberships {
            if let Some(group) = self.groups.get_mut(id) {
                group.members.remove(member);
                group.dropped.insert(*member);
            }
        }
        memberships.into_iter().map(|(id, _)| id).collect()
    }

    /// All members of a group drop out. Returns their streams.
    pub(super) fn drop_members(&mut self, id: GroupId) -> Vec<StreamId> {
        let Some(group) = self.groups.get_mut(&id) else { return Vec::new() };
        let members = std::mem::take(&mut group.members);
        group.dropped.extend(members.keys());
        members.values().for_each(|stream| self.forget(*stream, id));
        members.into_values().collect()
    }

    /// Returns the number of members, and takes those that have dropped out.
    pub(super) fn take_changes(&mut self, id: GroupId) -> (usize, Vec<usize>) {
        let Some(group) = self.groups.get_mut(&id) else { return (0, Vec::new()) };
        (group.members.len(), std::mem::take(&mut group.dropped).into_iter().collect())
    }

    fn forget(&mut self, stream: StreamId, group: GroupId) {
        let Some(memberships) = self.memberships.get_mut(&stream) else { return };
        memberships.retain(|(id, _)| *id != group);
        if memberships.is_empty() {
            self.memberships.remove(&stream);
        }
    }

    #[cfg(test)]
    pub(super) fn is_empty(&self) -> bool {
        self.groups.is_empty() && self.memberships.is_empty()
    }
}
