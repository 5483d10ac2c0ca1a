//! Connections to other nodes: over TCP, with TLS that both sides verify.

use std::io;
use std::sync::Arc;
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
        let stream = race_attempts(attempts, sleep).await;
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
        TcpLink { dialer: self.clone(), node, address: address.to_owned(), stream: None, preparing: None }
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
}

impl NodeLink for TcpLink {
    async fn call(&mut self, request: NodeRequest, bytes: Vec<u8>) -> io::Result<(NodeResponse, Bytes)> {
        let Some(mut stream) = self.stream.take() else { return self.connect_and_call(request, bytes).await };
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
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    async fn listen() -> TcpListener {
        TcpListener::bind("127.0.0.1:0").await.unwrap()
    }

    /// Accepts a connection, whose opening takes so long.
    async fn accept(listener: &TcpListener, opening: Duration) -> TcpStream {
        let (mut stream, _) = listener.accept().await.unwrap();
        receive(&mut stream).await;
        sleep(opening).await;
        wire::send(&mut stream, &NodeResponse::Hello { version: VERSION }, &[]).await.unwrap();
        stream
    }

    async fn receive(stream: &mut TcpStream) -> Option<Bytes> {
        Some(wire::receive::<NodeRequest>(stream).await.unwrap()?.1)
    }

    async fn respond(stream: &mut TcpStream, bytes: &[u8]) {
        wire::send(stream, &NodeResponse::Done(true.into()), bytes).await.unwrap();
    }

    /// Returns a link whose first call has ended without a response, and the other end.
    async fn cut_short(listener: &TcpListener, opening: Duration) -> (TcpLink, TcpStream) {
        let mut link = Dialer::new(None).dial(None, &listener.local_addr().unwrap().to_string());
        let asked = async {
            let mut stream = accept(listener, opening).await;
            receive(&mut stream).await;
            stream
        };
        let stream = tokio::select! {
            stream = asked => stream,
            ended = link.call(NodeRequest::Call, Vec::new()) => panic!("{ended:?}"),
        };
        (link, stream)
    }

    #[tokio::test]
    async fn a_call_that_has_spent_its_time_on_connecting_leaves_the_connection_to_the_next() {
        let (mut link, mut stream) = cut_short(&listen().await, Duration::from_millis(500)).await;
        respond(&mut stream, b"late").await;
        let answer = async {
            assert_eq!(receive(&mut stream).await.expect("the connection is kept"), "second");
            respond(&mut stream, b"its own").await;
        };
        let (response, ()) = tokio::join!(link.call(NodeRequest::Call, b"second".into()), answer);
        assert_eq!(response.unwrap().1, "its own");
    }

    #[tokio::test]
    async fn a_new_connection_that_stays_silent_is_closed_and_does_not_fail_the_next_call() {
        let listener = listen().await;
        let (mut link, mut stream) = cut_short(&listener, Duration::ZERO).await;
        assert_eq!(receive(&mut stream).await, None);
        tokio::spawn(async move {
            let mut stream = accept(&listener, Duration::ZERO).await;
            receive(&mut stream).await;
            respond(&mut stream, b"its own").await;
        });
        assert_eq!(link.call(NodeRequest::Call, Vec::new()).await.unwrap().1, "its own");
    }
}
