//! What the port needs to know of a cluster. On a node that does not lead, clients are forwarded to
//! the leader: whatever they send works as if they were connected to it.

use std::fmt::Debug;
use std::io;
use std::net::SocketAddr;

use futures_util::future::BoxFuture;
use serde_json::Value as Json;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_util::sync::CancellationToken;

/// A connection to a client.
pub trait ClientStream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> ClientStream for S {}

/// A client that is being forwarded. At the end it is returned if this node serves it after all.
pub type Forwarding<'a> = BoxFuture<'a, io::Result<Option<Box<dyn ClientStream>>>>;

/// The cluster that the node belongs to.
pub trait ClientRelay: Send + Sync + Debug {
    /// Whether this node serves clients itself at the moment.
    fn serves_here(&self) -> bool;

    /// Forwards a client to the leader until either side ends the connection.
    fn forward<'a>(
        &'a self,
        client: Box<dyn ClientStream>,
        address: SocketAddr,
        closing: &'a CancellationToken,
    ) -> Forwarding<'a>;

    /// Lists the nodes of the cluster or changes them.
    fn peers(&self, request: PeerRequest) -> BoxFuture<'_, Result<Json, String>>;
}

/// A command about the nodes of the cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PeerRequest {
    /// LISTPEERS: returns an object with the address and the state of each node.
    List,
    /// ADDPEER: adds a node that runs and is new.
    Add {
        /// Its name.
        name: String,
        /// Its address for other nodes.
        address: String,
    },
    /// REMOVEPEER: removes a node.
    Remove {
        /// Its name.
        name: String,
    },
}
