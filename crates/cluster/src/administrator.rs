//! Administers the cluster from one of its nodes.

use std::fmt::{self, Debug};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use serde::de::DeserializeOwned;
use serde_json::Value;
use thiserror::Error;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

use crate::admin_request::AdminRequest;
use crate::drift::OptionDigests;
use crate::node::RaftNode;
use crate::reports::{ClusterStatus, LatencyReport, LeaderTransferred};
use crate::tcp::Dialer;
use crate::wire::{NodeRequest, NodeResponse};

/// How often a request follows the leader.
const REDIRECTS_MAX: usize = 3;

/// Executes requests of the operator of the cluster, on the node that they concern. Clones share
/// it.
#[derive(Clone)]
pub struct Administrator {
    pub(crate) node: Arc<RaftNode>,
    pub(crate) dialer: Dialer,
    /// Its timers run there.
    pub(crate) runtime: Handle,
}

/// Why a request of an administrator failed.
#[derive(Debug, Error)]
pub enum AdminError {
    /// It was refused.
    #[error("{0}")]
    Refused(String),
    /// No node has this name.
    #[error("no node is named {0}")]
    Unknown(String),
    /// The node that it concerns does not answer, or there is no leader.
    #[error("the node at {address} does not answer")]
    Unreachable {
        /// Its address.
        address: String,
        /// The reason.
        source: io::Error,
    },
}

impl Debug for Administrator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Administrator").field(&self.node.member.name).finish()
    }
}

impl Administrator {
    /// Returns this node and what it knows of the others.
    pub fn status(&self) -> ClusterStatus {
        self.node.status()
    }

    /// The number of nodes that vote.
    pub fn voter_count(&self) -> usize {
        self.node.server_metrics().membership_config.membership().voter_ids().count()
    }

    /// Whether this node follows a leader to which it cannot forward web clients
    /// ([`Relay::keep_link`](crate::Relay::keep_link)).
    pub fn lacks_link(&self) -> bool {
        self.node.lacks_link.load(Ordering::Relaxed) && !self.node.leads()
    }

    /// Whether this node has closed its ports for clients, because it stops.
    pub fn is_draining(&self) -> bool {
        self.node.draining.load(Ordering::Relaxed)
    }

    /// Returns when this node started, in milliseconds since the Unix epoch by the time of the
    /// cluster.
    pub fn started_ms(&self) -> u64 {
        self.node.started_ms()
    }

    /// Makes this node compare its options with those of the others every few seconds, and report
    /// differences in its log, status and metrics. `digest` hashes them with a salt; it may block.
    pub fn watch_drift(&self, digest: impl Fn(u64) -> OptionDigests + Send + Sync + 'static) {
        let _entered = self.runtime.enter();
        self.node.spawn(Arc::clone(&self.node).watch_drift(Arc::new(digest)));
    }

    /// Returns how fast the other nodes answer this one.
    pub fn latency(&self) -> LatencyReport {
        self.node.statistics.latency()
    }

    /// Executes a request on the named node, or on this one. What only the leader can do goes to
    /// it. `T` is the type of its answer in [`reports`](crate::reports).
    ///
    /// # Errors
    /// If the request is refused, or the node that it concerns does not answer.
    pub async fn run<T: DeserializeOwned>(
        &self,
        node: Option<&str>,
        request: AdminRequest,
    ) -> Result<T, AdminError> {
        let answer = self.spawn(node.map(str::to_owned), request).await;
        let answer = answer.map_err(|error| AdminError::Refused(error.to_string()))??;
        T::deserialize(answer).map_err(|error| AdminError::Refused(format!("an unexpected answer: {error}")))
    }

    /// Begins a leadership transfer on the leader, and returns the node that takes over. It is for
    /// requests to the server, which finishes those before the transfer. The log says if the
    /// transfer fails later.
    ///
    /// # Errors
    /// If that node is unknown, does not vote, does not answer, is behind or is stopping.
    pub async fn begin_transfer(&self, node: Option<&str>) -> Result<LeaderTransferred, AdminError> {
        let successor = self.node.successor(node).await.map_err(AdminError::Refused)?;
        let (own, leader) = (Arc::clone(&self.node), Some(successor.name.clone()));
        let name = node.map(str::to_owned);
        self.runtime.spawn(async move {
            if let Err(reason) = own.transfer_to(successor, name.as_deref()).await {
                tracing::warn!(reason, "leadership was not handed over");
            }
        });
        Ok(LeaderTransferred { leader })
    }

    /// No `async fn`: those are compiled again by each crate that awaits them.
    fn spawn(&self, node: Option<String>, request: AdminRequest) -> JoinHandle<Result<Value, AdminError>> {
        let own = Arc::clone(&self.node);
        self.runtime.spawn(async move { own.administer_at(node.as_deref(), request).await })
    }
}

impl RaftNode {
    async fn administer_at(&self, name: Option<&str>, request: AdminRequest) -> Result<Value, AdminError> {
        let other = match name.filter(|name| *name != self.member.name) {
            None => None,
            Some(name) => Some(self.find(name)?.address),
        };
        let mut address = other;
        for _ in 0..REDIRECTS_MAX {
            let response = match &address {
                None => self.administer(request.clone()).await,
                Some(address) => {
                    let answer = self.ask(address, NodeRequest::Admin(request.clone())).await;
                    answer.map_err(|source| AdminError::Unreachable { address: address.clone(), source })?
                }
            };
            match response {
                NodeResponse::Done(value) => return Ok(value),
                NodeResponse::Error { leader: Some(leader), .. } => address = Some(leader),
                NodeResponse::Error { text, .. } => return Err(AdminError::Refused(text)),
                other => return Err(AdminError::Refused(other.into_error().to_string())),
            }
        }
        Err(AdminError::Refused("the leader changes; try again".to_owned()))
    }
}
