//! Connections to other nodes: over TCP, with TLS that both sides verify.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use base::race_attempts;
use bytes::Bytes;
use tokio::io::{AsyncRead, AsyncWrite, BufReader};
use tokio::net::TcpStream;
use tokio_util::task::AbortOnDropHandle;

use crate::network::{Dial, NodeLink};
use crate::options::ClusterTls;
use crate::resolver::NodeResolver;
use crate::tls::{self, NodeTls};
use crate::wire::{self, NodeRequest, NodeResponse, VERSION};

/// How long a connection may take to open.
pub(crate) const CONNECT: Duration = Duration::from_secs(2);

/// A connection, with TLS or without.
pub trait Stream: AsyncRead + AsyncWrite + Unpin + Send + Sync {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send + Sync> Stream for S {}

/// Opens connections to other nodes.
#[derive(Clone)]
pub(crate) struct Dialer {
    tls: Option<Arc<NodeTls>>,
    resolver: Arc<NodeResolver>,
    /// Whether clients ask for the connections, which must leave file descriptors for other things.
    for_clients: bool,
}

/// A way to one node.
pub(crate) struct TcpLink {
    dialer: Dialer,
    node: Option<u64>,
    address: String,
    /// The open connection, unless a call was cut short: its response could be taken for that of
    /// the next one.
    stream: Option<BufReader<Box<dyn Stream>>>,
    /// The connection that is being opened. It outlives a call: its round trips may take longer
    /// than a heartbeat.
    connecting: Option<AbortOnDropHandle<io::Result<Box<dyn Stream>>>>,
}

impl Dialer {
    pub(crate) fn new(tls: Option<Arc<NodeTls>>) -> Self {
        Self { tls, resolver: Arc::default(), for_clients: false }
    }

    pub(crate) fn for_clients(&self) -> Self {
        Self { for_clients: true, ..self.clone() }
    }

    pub(crate) async fn connect(&self, address: &str, node: Option<u64>) -> io::Result<Box<dyn Stream>> {
        let opened = tokio::time::timeout(CONNECT, self.open(address, node)).await?;
        if let (Err(error), Some(tls)) = (&opened, &self.tls) {
            tls.report(address, error);
        }
        opened
    }

    async fn open(&self, address: &str, node: Option<u64>) -> io::Result<Box<dyn Stream>> {
        let attempts = self.resolver.resolve(address).await?.into_iter().map(TcpStream::connect);
        let stream = race_attempts(attempts, tokio::time::sleep).await;
        let stream = stream.ok_or_else(|| io::Error::other("the name has no address"))??;
        if self.for_clients && !listener::leaves_descriptors(&stream) {
            return Err(io::Error::other("too many clients are connected to this node"));
        }
        stream.set_nodelay(true)?;
        listener::set_keepalive(&stream)?;
        let mut stream: Box<dyn Stream> = match &self.tls {
            None => Box::new(stream),
            Some(tls) => Box::new(tls.connector().connect(tls::node_name(), stream).await?),
        };
        match exchange(&mut stream, &NodeRequest::Hello { version: VERSION, node }, &[]).await?.0 {
            NodeResponse::Hello { .. } => Ok(stream),
            other => Err(other.into_error()),
        }
    }
}

pub(crate) async fn exchange(
    stream: &mut impl Stream,
    request: &NodeRequest,
    bytes: &[u8],
) -> io::Result<(NodeResponse, Bytes)> {
    wire::send(stream, request, bytes).await?;
    wire::receive(stream).await?.ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
}

impl Dial for Dialer {
    type Link = TcpLink;

    fn dial(&self, node: Option<u64>, address: &str) -> TcpLink {
        TcpLink { dialer: self.clone(), node, address: address.to_owned(), stream: None, connecting: None }
    }
}

impl TcpLink {
    async fn connect(&mut self) -> io::Result<Box<dyn Stream>> {
        let connecting = self.connecting.get_or_insert_with(|| {
            let (dialer, address, node) = (self.dialer.clone(), self.address.clone(), self.node);
            AbortOnDropHandle::new(tokio::spawn(async move { dialer.connect(&address, node).await }))
        });
        let connected = connecting.await;
        self.connecting = None;
        connected?
    }
}

impl NodeLink for TcpLink {
    async fn call(&mut self, request: NodeRequest, bytes: Vec<u8>) -> io::Result<(NodeResponse, Bytes)> {
        let mut stream = match self.stream.take() {
            Some(stream) => stream,
            None => BufReader::new(self.connect().await?),
        };
        let response = exchange(&mut stream, &request, &bytes).await?;
        self.stream = Some(stream);
        Ok(response)
    }
}

/// Sends one request to a node, for the command line.
///
/// # Errors
/// If the node cannot be reached.
pub async fn call(address: &str, tls: &ClusterTls, request: NodeRequest) -> io::Result<NodeResponse> {
    let dialer = Dialer::new(NodeTls::open(tls).map_err(io::Error::other)?);
    dialer.dial(None, address).call(request, Vec::new()).await.map(|(response, _)| response)
}
