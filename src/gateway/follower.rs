//! A follower that forwards a client, as the connection of that client and its topics see it.

use std::sync::Arc;

use bytes::Bytes;

use cluster::{ForwardingNode, LinkGroup};
use hub::{MulticastGroup, RemoteSocket};
use session::{ConnectionMetrics, Forwarder};

#[derive(Debug)]
pub(super) struct Follower {
    pub(super) node: ForwardingNode,
    pub(super) metrics: Arc<ConnectionMetrics>,
}

/// The follower of a client with another protocol: what its session sends is translated first, so
/// nothing is written through.
#[derive(Debug)]
pub(super) struct IndirectFollower(pub(super) ForwardingNode);

/// A multicast group that counts what its members get.
#[derive(Debug)]
struct FollowerGroup {
    group: LinkGroup,
    metrics: Arc<ConnectionMetrics>,
}

impl Forwarder for Follower {
    fn node(&self) -> u64 {
        self.node.id
    }

    fn is_lost(&self) -> bool {
        self.node.is_lost()
    }

    fn count_request(&self) {
        self.node.count_request();
    }

    fn try_write_shared(&self, frames: &Bytes) -> bool {
        self.node.try_write_shared(frames)
    }

    fn remote_socket(&self) -> Option<&dyn RemoteSocket> {
        self.node.has_groups.then_some(self)
    }

    fn leave_groups(&self) {
        self.node.leave_groups();
    }
}

impl Forwarder for IndirectFollower {
    fn node(&self) -> u64 {
        self.0.id
    }

    fn is_lost(&self) -> bool {
        self.0.is_lost()
    }

    fn count_request(&self) {
        self.0.count_request();
    }

    fn try_write_shared(&self, _: &Bytes) -> bool {
        false
    }

    fn remote_socket(&self) -> Option<&dyn RemoteSocket> {
        None
    }

    fn leave_groups(&self) {}
}

impl RemoteSocket for Follower {
    fn link(&self) -> usize {
        self.node.link_id()
    }

    fn open_group(&self) -> Box<dyn MulticastGroup> {
        Box::new(FollowerGroup { group: self.node.open_group(), metrics: Arc::clone(&self.metrics) })
    }

    fn join(&self, group: u32, member: usize) -> bool {
        self.node.join(group, member)
    }
}

impl MulticastGroup for FollowerGroup {
    fn id(&self) -> u32 {
        self.group.id()
    }

    fn send(&self, frames: &[&Bytes]) -> Vec<usize> {
        let (members, dropped) = self.group.send(frames);
        let bytes: usize = frames.iter().map(|frame| frame.len()).sum();
        self.metrics.messages_sent.inc_by((members * frames.len()) as u64);
        self.metrics.sent_bytes.inc_by((members * bytes) as u64);
        dropped
    }

    fn remove(&self, member: usize) {
        self.group.remove(member);
    }
}
