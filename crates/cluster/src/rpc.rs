//! Remote procedure calls between the programs on the nodes, beside the log: opaque bytes over the
//! port and the TLS of the cluster.

use std::fmt::{self, Debug};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use crate::administrator::Administrator;
use crate::follower_report::FollowerReport;
use crate::handler;
use crate::network::{Dial, NodeLink, transmission_time};
use crate::node::RaftNode;
use crate::tcp::TcpLink;
use crate::wire::{Appended, NodeRequest, NodeResponse};

/// A call to the program on this node.
#[derive(Debug)]
pub struct NodeCall {
    /// What the caller has sent.
    pub request: Bytes,
    /// Takes the response, or the reason why there is none.
    pub reply: oneshot::Sender<Result<Vec<u8>, String>>,
}

/// The way to the program on one node, which may be this one. It connects when it is used.
pub struct NodeChannel {
    own: Arc<RaftNode>,
    to: u64,
    link: TcpLink,
}

impl Administrator {
    /// Returns a channel to the member with this id, if there is one.
    pub fn channel(&self, to: u64) -> Option<NodeChannel> {
        let members = self.node.server_metrics().membership_config;
        let link = self.dialer.dial(Some(to), &members.membership().get_node(&to)?.address);
        Some(NodeChannel { own: Arc::clone(&self.node), to, link })
    }

    /// Returns the calls that arrive through a [`LeaderChannel`](crate::LeaderChannel). The
    /// receiver of an earlier time as leader gets no more.
    pub fn leader_calls(&self) -> mpsc::Receiver<NodeCall> {
        self.node.leader_program.subscribe()
    }
}

impl NodeChannel {
    /// Sends a request once, and waits for its response: for `timeout` beside the time that the
    /// bytes of the request need.
    ///
    /// # Errors
    /// If the node has left the cluster, cannot be reached, refuses, or is late.
    pub async fn call(&mut self, request: Vec<u8>, timeout: Duration) -> io::Result<Bytes> {
        tokio::time::timeout(timeout + transmission_time(request.len()), self.exchange(request)).await?
    }

    async fn exchange(&mut self, request: Vec<u8>) -> io::Result<Bytes> {
        if self.to == self.own.id() {
            return self.own.program.call(request.into()).await.map(Bytes::from).map_err(io::Error::other);
        }
        if self.own.server_metrics().membership_config.membership().get_node(&self.to).is_none() {
            return Err(io::Error::other("the node has left the cluster"));
        }
        match self.link.call(NodeRequest::Call, request).await? {
            (NodeResponse::Done(_), response) => Ok(response),
            (other, _) => Err(other.into_error()),
        }
    }
}

impl Debug for NodeChannel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("NodeChannel").field(&self.to).finish()
    }
}

impl RaftNode {
    /// Executes a request, or passes it to its program. Returns the response and its bytes.
    pub(crate) async fn answer(&self, request: NodeRequest, bytes: Bytes) -> (NodeResponse, Vec<u8>) {
        let program = match request {
            NodeRequest::Call => &self.program,
            NodeRequest::CallLeader => &self.leader_program,
            NodeRequest::Append { .. } => return self.answer_append(request, bytes).await,
            request => return (self.handle(request, bytes).await, Vec::new()),
        };
        match program.call(bytes).await {
            Ok(response) => (NodeResponse::Done(true.into()), response),
            Err(text) => (handler::error(text), Vec::new()),
        }
    }

    async fn answer_append(&self, request: NodeRequest, entries: Bytes) -> (NodeResponse, Vec<u8>) {
        let bytes = entries.len();
        if self.must_refuse_entries(bytes) {
            self.arriving.supersede();
            return (handler::error("its disk is nearly full, and it compacts its log first"), Vec::new());
        }
        let _pending = self.free_space.begin_append(bytes);
        let response = self.handle(request, entries).await;
        if bytes > 0 && matches!(response, NodeResponse::Appended(Appended::All)) {
            self.arriving.supersede();
        }
        (response, self.follower_report().encode())
    }

    fn follower_report(&self) -> FollowerReport {
        FollowerReport {
            free: self.free_space.own().unwrap_or(u64::MAX),
            credit: self.own_credit(),
            lease_ms: self.own_lease().as_millis() as u64,
        }
    }
}

/// The calls on their way to a program.
#[derive(Default)]
pub(crate) struct CallQueue(Mutex<Option<mpsc::Sender<NodeCall>>>);

impl CallQueue {
    /// Only the last receiver gets the calls.
    pub(crate) fn subscribe(&self) -> mpsc::Receiver<NodeCall> {
        let (sender, calls) = mpsc::channel(1);
        *self.0.lock() = Some(sender);
        calls
    }

    async fn call(&self, request: Bytes) -> Result<Vec<u8>, String> {
        const NOBODY: &str = "the program on this node takes no calls";
        let (reply, response) = oneshot::channel();
        let program = self.0.lock().clone().ok_or(NOBODY)?;
        program.send(NodeCall { request, reply }).await.map_err(|_| NOBODY)?;
        response.await.map_err(|_| NOBODY)?
    }
}
