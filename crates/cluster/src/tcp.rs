//! Connections to other nodes: over TCP, with TLS that both sides verify.

use std::io;
use std::mem::take;
use std::sync::{Arc, Weak};
use std::time::Duration;

use base::race_attempts;
use bytes::Bytes;
use futures_util::FutureExt;
use tokio::io::{AsyncRead, AsyncWrite, BufReader};
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};
use tokio_util::task::AbortOnDropHandle;

use crate::network::{Dial, NodeLink};
use crate::options::ClusterTls;
use crate::pool::{ConnectionPool, ConnectionPools};
use crate::resolver::NodeResolver;
use crate::tls::{self, NodeTls};
use crate::wire::{self, NodeRequest, NodeResponse, VERSION};

/// How long a connection may take to open.
pub(crate) const CONNECT: Duration = Duration::from_secs(2);

/// The most bytes that a hedged request sends twice.
const HEDGED_BYTES_MAX: usize = 256 << 10;

/// A connection, with TLS or without.
pub trait Stream: AsyncRead + AsyncWrite + Unpin + Send + Sync {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send + Sync> Stream for S {}

/// Opens connections to other nodes.
#[derive(Clone)]
pub(crate) struct Dialer {
    tls: Option<Arc<NodeTls>>,
    resolver: Arc<NodeResolver>,
    pub(crate) pools: Arc<ConnectionPools>,
    /// Whether its connections may take the file descriptors that clients must leave.
    uses_reserve: bool,
}

/// A way to one node.
pub(crate) struct TcpLink {
    dialer: Dialer,
    node: Option<u64>,
    address: String,
    /// Serves the first call only: a link to an overloaded node would keep emptying the pool.
    pool: Weak<ConnectionPool>,
    /// The open connection, unless a call was cut short: its response could be taken for that of
    /// the next one.
    stream: Option<BufReader<Box<dyn Stream>>>,
    /// The connection that is being opened, or waits for a first response. It outlives a call: its
    /// round trips may take longer than a heartbeat.
    preparing: Option<AbortOnDropHandle<io::Result<Connection>>>,
}

struct Connection {
    stream: BufReader<Box<dyn Stream>>,
    /// At least two round trips.
    opened_in: Duration,
}

impl Dialer {
    pub(crate) fn new(tls: Option<Arc<NodeTls>>) -> Self {
        Self { tls, resolver: Arc::default(), pools: Arc::default(), uses_reserve: true }
    }

    /// Returns a dialer that fails rather than take a file descriptor of the reserve.
    pub(crate) fn without_reserve(&self) -> Self {
        Self { uses_reserve: false, ..self.clone() }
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
        let stream = race_attempts(attempts, sleep).await;
        let stream = stream.ok_or_else(|| io::Error::other("the name has no address"))??;
        if !self.uses_reserve && !listener::leaves_descriptors(&stream) {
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
        let pool = node.map(|node| self.pools.get(node, address)).unwrap_or_default();
        TcpLink {
            dialer: self.clone(),
            node,
            address: address.to_owned(),
            pool,
            stream: None,
            preparing: None,
        }
    }
}

impl TcpLink {
    /// Waits for the connection that is being prepared, or opens one.
    async fn connect(&mut self) -> io::Result<Connection> {
        let preparing = self.preparing.get_or_insert_with(|| {
            let (dialer, address, node) = (self.dialer.clone(), self.address.clone(), self.node);
            AbortOnDropHandle::new(tokio::spawn(async move {
                let began = Instant::now();
                let stream = BufReader::new(dialer.connect(&address, node).await?);
                Ok(Connection { stream, opened_in: began.elapsed() })
            }))
        });
        let prepared = preparing.await;
        self.preparing = None;
        prepared?
    }

    /// Makes a call that first has to wait for its connection, and so may have less than a round
    /// trip left. If that cost the connection, the same would happen to each following heartbeat
    /// (a livelock). So its response is awaited a little longer, and dropped.
    async fn connect_and_call(
        &mut self,
        request: NodeRequest,
        bytes: Vec<u8>,
    ) -> io::Result<(NodeResponse, Bytes)> {
        let is_of_earlier_call = self.preparing.is_some();
        let Connection { mut stream, opened_in } = match self.connect().await {
            Err(_) if is_of_earlier_call => self.connect().await?,
            connected => connected?,
        };
        let (mut answer, response) = oneshot::channel();
        self.preparing = Some(AbortOnDropHandle::new(tokio::spawn(async move {
            let given_up = answer.closed().then(|()| sleep(opened_in));
            let response = tokio::select! {
                biased;
                response = exchange(&mut stream, &request, &bytes) => response?,
                () = given_up => return Err(io::ErrorKind::TimedOut.into()),
            };
            drop(answer.send(response));
            Ok(Connection { stream, opened_in })
        })));
        self.stream = Some(self.connect().await?.stream);
        response.await.map_err(io::Error::other)
    }

    /// Takes a connection from the pool, if the request may be sent twice.
    fn take_pooled(&mut self, request: &NodeRequest, bytes: &[u8]) -> Option<Box<dyn Stream>> {
        let may_be_hedged = request.is_idempotent() && bytes.len() <= HEDGED_BYTES_MAX;
        take(&mut self.pool).upgrade().filter(|_| may_be_hedged)?.take()
    }

    /// Makes a call over a connection of the pool, and over a new one if that fails or is slow (a
    /// hedged request): a firewall may have forgotten it.
    async fn call_hedged(
        &mut self,
        pooled: Box<dyn Stream>,
        request: &NodeRequest,
        bytes: &[u8],
    ) -> io::Result<(NodeResponse, Bytes)> {
        let attempts = [Some(pooled), None].map(async |pooled| {
            let mut stream = BufReader::new(match pooled {
                Some(stream) => stream,
                None => self.dialer.connect(&self.address, self.node).await?,
            });
            exchange(&mut stream, request, bytes).await.map(|response| (stream, response))
        });
        let (stream, response) =
            race_attempts(attempts, sleep).await.ok_or(io::ErrorKind::NotConnected)??;
        self.stream = Some(stream);
        Ok(response)
    }
}

impl NodeLink for TcpLink {
    async fn call(&mut self, request: NodeRequest, bytes: Vec<u8>) -> io::Result<(NodeResponse, Bytes)> {
        let Some(mut stream) = self.stream.take() else {
            return match self.take_pooled(&request, &bytes) {
                Some(pooled) => Box::pin(self.call_hedged(pooled, &request, &bytes)).await,
                None => self.connect_and_call(request, bytes).await,
            };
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

#[cfg(test)]
#[path = "tcp_tests.rs"]
mod tests;
