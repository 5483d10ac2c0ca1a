//! Multicast: subscribers whose sockets are on another node of a cluster form groups there. A
//! publication is sent once to each group, and that node does the fan-out.
//!
//! A group gets a publication when it joins the [`Round`](super::round::Round), any other
//! subscriber when its turn comes. So a subscriber joins a group at its turn, when it has
//! everything. One that leaves skips what the group had by then.

use std::collections::HashMap;
use std::fmt::Debug;
use std::sync::Arc;

use bytes::Bytes;
use foldhash::fast::RandomState;
use slab::Slab;

use super::HubDeps;
use super::publication::Publication;
use super::round::RoundProgress;
use super::subscriber::{Membership, Subscriber};
use base::StarlingId;
use protocol::Dialect;

/// With fewer subscribers on a thread, groups are not worth their memory.
pub(super) const SUBSCRIBERS_MIN: usize = 8;

/// The socket of a subscriber, on another node.
pub trait RemoteSocket {
    /// Identifies the link to that node, while a group of it is open.
    fn link(&self) -> usize;

    /// Opens an empty group on that link.
    fn open_group(&self) -> Box<dyn MulticastGroup>;

    /// Adds the socket to a group of its link, under the number `member`. Returns `false` if that
    /// is not possible now.
    fn join(&self, group: u32, member: usize) -> bool;
}

/// Sockets on one other node that get the same frames. It ends when it is dropped.
pub trait MulticastGroup: Debug + Send {
    /// Returns its id on the link.
    fn id(&self) -> u32;

    /// Sends frames to all members. Returns those that have dropped out since the last call, such
    /// as slow readers: they have all earlier frames, and none of these.
    fn send(&self, frames: &[&Bytes]) -> Vec<usize>;

    /// Removes a member, also if it has dropped out.
    fn remove(&self, member: usize);
}

/// The groups of one topic on one thread. Members are numbered by their slots.
#[derive(Debug, Default)]
pub(super) struct TopicGroups {
    groups: Slab<Group>,
    /// The slot and the group of each member.
    members: HashMap<StarlingId, (usize, usize), RandomState>,
    /// The sequence number of the last publication that all members have.
    last: u64,
}

#[derive(Debug)]
struct Group {
    audience: Audience,
    remote: Box<dyn MulticastGroup>,
    size: usize,
}

/// What the members of a group have in common.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Audience {
    link: usize,
    dialect: Dialect,
    presence: bool,
}

impl TopicGroups {
    /// The number of members.
    pub(super) fn len(&self) -> usize {
        self.members.len()
    }

    /// Adds a subscriber to a group if it can be in one. It has just been offered everything up to
    /// the sequence number `last`.
    pub(super) fn admit(groups: &mut Option<Box<Self>>, sub: &mut Subscriber, slot: usize, last: u64) {
        let is_plain = sub.backlog.is_none() && sub.filter.is_none() && sub.after < last;
        let Some(session) = sub.session.filter(|_| is_plain) else { return };
        let mut joined = false;
        let is_remote = sub.listener.with_remote_socket(&mut |socket| {
            let audience = Audience { link: socket.link(), dialect: sub.dialect, presence: sub.presence };
            let groups = groups.get_or_insert_default();
            groups.last = last;
            joined = groups.join(socket, audience, session, slot);
        });
        sub.membership = match (joined, is_remote) {
            (true, _) => Membership::Member,
            (false, true) => Membership::Candidate,
            (false, false) => Membership::Never,
        };
    }

    fn join(
        &mut self,
        socket: &dyn RemoteSocket,
        audience: Audience,
        session: StarlingId,
        slot: usize,
    ) -> bool {
        if self.members.contains_key(&session) {
            return false;
        }
        let known = self.groups.iter().find(|(_, group)| group.audience == audience).map(|(index, _)| index);
        let index = known
            .unwrap_or_else(|| self.groups.insert(Group { audience, remote: socket.open_group(), size: 0 }));
        let group = &mut self.groups[index];
        let joined = socket.join(group.remote.id(), slot);
        if joined {
            group.size += 1;
            self.members.insert(session, (slot, index));
        } else if group.size == 0 {
            self.groups.remove(index);
        }
        joined
    }

    /// Takes a subscriber out of its group, if it is in one.
    pub(super) fn leave(&mut self, sub: &mut Subscriber) {
        let session = sub.session.filter(|_| sub.membership == Membership::Member);
        let Some((slot, index)) = session.and_then(|session| self.members.remove(&session)) else { return };
        (sub.membership, sub.after) = (Membership::Candidate, self.last);
        let group = &mut self.groups[index];
        group.remote.remove(slot);
        group.size -= 1;
        if group.size == 0 {
            self.groups.remove(index);
        }
    }

    /// Sends new publications to all groups, and counts them as delivered.
    pub(super) fn send(
        &mut self,
        (publications, progress): (&[Arc<Publication>], &mut [RoundProgress]),
        subscribers: &mut Slab<Subscriber>,
        deps: &HubDeps,
    ) {
        // A session that is left out of a publication is served by itself.
        for session in publications.iter().filter_map(|publication| publication.about.except) {
            if let Some(&(slot, _)) = self.members.get(&session) {
                self.leave(&mut subscribers[slot]);
            }
        }
        let mut dropped = Vec::new();
        for (_, group) in &self.groups {
            dropped.extend(group.send(publications, progress, deps));
        }
        dropped.into_iter().for_each(|slot| self.leave(&mut subscribers[slot]));
        self.last = publications.last().map_or(self.last, |publication| publication.sequence);
    }
}

impl Group {
    /// Returns the slots of the members that have dropped out.
    fn send(
        &self,
        publications: &[Arc<Publication>],
        progress: &mut [RoundProgress],
        deps: &HubDeps,
    ) -> Vec<usize> {
        let Audience { dialect, presence, .. } = self.audience;
        let wanted = publications.iter().zip(progress).filter(|(it, _)| it.kind.is_for(dialect, presence));
        let (frames, progress): (Vec<_>, Vec<_>) =
            wanted.filter_map(|(it, progress)| Some((it.frame(dialect, deps)?.bytes(), progress))).unzip();
        let dropped = self.remote.send(&frames);
        let reached = self.size - dropped.len();
        progress.into_iter().for_each(|progress| progress.delivered += reached);
        deps.metrics.deliveries.inc_by((reached * frames.len()) as u64);
        dropped
    }
}

#[cfg(test)]
#[path = "multicast_tests.rs"]
mod tests;
