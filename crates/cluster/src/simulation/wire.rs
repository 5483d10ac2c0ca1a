//! The simulated network: messages take a while, get lost, and arrive twice.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::sleep;

use super::world::{Rule, World};
use crate::network::{Dial, NodeLink};
use crate::node::RaftNode;
use crate::wire::{NodeRequest, NodeResponse};

/// The longest that a message usually takes.
const DELAY: Duration = Duration::from_millis(20);

/// The longest that a doubled message takes.
pub(super) const LATE: Duration = Duration::from_secs(2);

#[derive(Clone)]
pub(super) struct Wire {
    pub(super) world: Arc<World>,
    pub(super) from: usize,
}

pub(super) struct WireTo {
    wire: Wire,
    to: usize,
    node: Option<u64>,
}

impl Dial for Wire {
    type Link = WireTo;

    fn dial(&self, node: Option<u64>, address: &str) -> WireTo {
        WireTo { wire: self.clone(), to: address.parse().unwrap(), node }
    }
}

impl WireTo {
    fn target(&self) -> io::Result<Arc<RaftNode>> {
        let node = self.wire.world.node(self.to).filter(|node| self.node.is_none_or(|id| id == node.id()));
        node.ok_or_else(|| io::ErrorKind::ConnectionRefused.into())
    }
}

impl NodeLink for WireTo {
    async fn call(&mut self, request: NodeRequest, bytes: Vec<u8>) -> io::Result<(NodeResponse, Bytes)> {
        let (world, from, to) = (Arc::clone(&self.wire.world), self.wire.from, self.to);
        let slow = world.slow.lock().get(&to).map(|delay| delay(&request, bytes.len()));
        sleep(world.delay(DELAY) + slow.unwrap_or_default()).await;
        let is_too_large = !bytes.is_empty() && [Some(from), Some(to)].contains(&world.black_hole.lock());
        if is_too_large || world.firewall.lock().contains(&(from, to)) || !world.passes(from, to) {
            // Nobody tells the sender.
            return std::future::pending().await;
        }
        let (target, bytes) = (self.target()?, Bytes::from(bytes));
        let twice = world.doubles();
        if twice && !matches!(request, NodeRequest::Snapshot { .. }) {
            let (target, request, bytes) = (Arc::clone(&target), request.clone(), bytes.clone());
            let late = world.delay(LATE);
            tokio::spawn(async move {
                sleep(late).await;
                target.handle(request, bytes).await
            });
        }
        let wanted = if let NodeRequest::Vote(wanted) = &request { Some(wanted.vote) } else { None };
        let (mut response, report) = target.answer(request, bytes).await;
        if let NodeResponse::Vote { vote, granted, .. } = &mut response {
            if world.breaks(Rule::OneVote) {
                (*vote, *granted) = (wanted.unwrap_or(*vote), true);
            } else if *granted && wanted.is_some() {
                world.voted(to, from).await;
            }
        }
        sleep(world.delay(DELAY)).await;
        if !world.passes(to, from) {
            return std::future::pending().await;
        }
        Ok((response, report.into()))
    }
}
