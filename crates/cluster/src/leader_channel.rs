//! Remote procedure calls to whichever node leads, which may be this one.

use std::fmt::{self, Debug};
use std::io;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use serde_json::Value as Json;
use tokio::time::timeout;

use crate::network::{Dial, NodeLink};
use crate::relay::Relay;
use crate::tcp::TcpLink;
use crate::wire::{NodeRequest, NodeResponse};

/// The way to the leader. It connects when it is used.
pub struct LeaderChannel {
    pub(crate) relay: Relay,
    /// The connection to the leader that has answered last, and its id.
    leader: Option<(u64, TcpLink)>,
}

impl LeaderChannel {
    /// Creates it for the node of a relay.
    pub fn new(relay: Relay) -> Self {
        Self { relay, leader: None }
    }

    /// Sends a request once to the receiver of [`Administrator::leader_calls`], and returns its
    /// response.
    ///
    /// # Errors
    /// If the leader changes or refuses, or after two election timeouts.
    ///
    /// [`Administrator::leader_calls`]: crate::Administrator::leader_calls
    pub fn call(&mut self, request: Vec<u8>) -> BoxFuture<'_, io::Result<Bytes>> {
        async move { Ok(self.ask(NodeRequest::CallLeader, request).await?.1) }.boxed()
    }

    pub(crate) async fn ask(&mut self, request: NodeRequest, body: Vec<u8>) -> io::Result<(Json, Bytes)> {
        let limit = 2 * self.relay.node.options.election_timeout.get();
        let leader_changed = self.relay.leader_changed();
        tokio::select! {
            answer = timeout(limit, self.exchange(request, body)) => {
                match answer.map_err(|_| io::Error::other("the leader does not answer"))?? {
                    (NodeResponse::Done(head), body) => Ok((head, body)),
                    (other, _) => Err(other.into_error()),
                }
            }
            _ = leader_changed => Err(io::Error::other("the leader has changed")),
        }
    }

    async fn exchange(&mut self, request: NodeRequest, body: Vec<u8>) -> io::Result<(NodeResponse, Bytes)> {
        let Relay { node, dialer, .. } = &self.relay;
        let (id, member) = node.leader().ok_or_else(|| io::Error::other("the cluster has no leader"))?;
        if id == node.id() {
            let (response, body) = node.answer(request, body.into()).await;
            return Ok((response, body.into()));
        }
        let known = self.leader.take().filter(|(known, _)| *known == id);
        let mut link = known.map_or_else(|| dialer.dial(Some(id), &member.address), |(_, link)| link);
        let response = link.call(request, body).await?;
        self.leader = Some((id, link));
        Ok(response)
    }
}

impl Debug for LeaderChannel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("LeaderChannel").field(&self.relay).finish()
    }
}
