//! Listens for other nodes, and for clients that they forward.

use std::fmt::{self, Debug};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use listener::{ListenError, PendingConnections};
use rustls::client::verify_server_name;
use rustls::pki_types::ServerName;
use rustls::server::ParsedCertificate;
use tokio::io::BufReader;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, mpsc};

use crate::handler;
use crate::multiplex::{ForwardingNode, LinkDriver, ServedLinks};
use crate::node::RaftNode;
use crate::tcp::{CONNECT, Stream};
use crate::tls::NodeTls;
use crate::wire::{self, ClientPort, NodeRequest, NodeResponse};

/// A connection of a client that another node has forwarded.
pub struct Forwarded {
    /// The connection.
    pub stream: Box<dyn Stream>,
    /// The address of the client.
    pub client: SocketAddr,
    /// The port that it has connected to.
    pub port: ClientPort,
    /// The node that forwards it, if it comes over a link.
    pub via: Option<ForwardingNode>,
}

impl Debug for Forwarded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Forwarded").field("client", &self.client).field("port", &self.port).finish()
    }
}

/// Clients of one link that wait for the server.
const OPENING_MAX: usize = 1_000;

/// Connections in their TLS handshake.
const HANDSHAKES_MAX: usize = 1_000;

/// How long a new connection may take until its first request.
const FIRST_REQUEST: Duration = Duration::from_secs(5);

pub(crate) fn bind(address: &str) -> Result<std::net::TcpListener, ListenError> {
    let address: SocketAddr = address.parse().map_err(|error| ListenError::Start(io::Error::other(error)))?;
    let bind = |source| ListenError::Bind { address, source };
    let listener = listener::bind(address, 128).map_err(bind)?;
    listener.set_nonblocking(true).map_err(bind)?;
    Ok(listener)
}

/// Answers other nodes.
pub(crate) struct NodeServer {
    pub(crate) node: Arc<RaftNode>,
    pub(crate) tls: Option<Arc<NodeTls>>,
    pub(crate) forward: mpsc::Sender<Forwarded>,
    /// Free places for connections.
    pub(crate) connections: Semaphore,
    pub(crate) links: ServedLinks,
}

impl NodeServer {
    pub(crate) async fn run(self, listener: std::net::TcpListener) {
        let (server, handshakes) = (Arc::new(self), PendingConnections::new(HANDSHAKES_MAX));
        let on_reserve = PendingConnections::for_reserve();
        let listener = match TcpListener::from_std(listener) {
            Ok(listener) => listener,
            Err(error) => return tracing::error!(%error, "this node cannot listen for others"),
        };
        loop {
            let accepted = tokio::select! {
                accepted = listener.accept() => accepted,
                () = server.node.closing.cancelled() => return,
            };
            match accepted {
                Ok((stream, address)) if !listener::leaves_descriptors_to_files(&stream) => {
                    tracing::warn!(%address, "no file descriptors are left: a connection was refused");
                }
                Ok((stream, address)) => {
                    let handshakes =
                        if listener::leaves_descriptors(&stream) { &handshakes } else { &on_reserve };
                    let (server, handshakes) = (Arc::clone(&server), handshakes.clone());
                    tokio::spawn(async move {
                        if let Err(error) = server.serve(stream, address, &handshakes).await {
                            tracing::debug!(%error, %address, "a connection of another node has failed");
                        }
                    });
                }
                Err(error) => {
                    // Most likely out of file descriptors: other connections must end first.
                    tracing::warn!(%error, "a connection of another node was not accepted");
                    tokio::time::sleep(Duration::from_millis(50)).await;
                }
            }
        }
    }

    async fn serve(
        &self,
        stream: TcpStream,
        address: SocketAddr,
        handshakes: &PendingConnections,
    ) -> io::Result<()> {
        stream.set_nodelay(true)?;
        let has_room = listener::leaves_descriptors(&stream);
        let Some(tls) = &self.tls else { return self.answer(Box::new(stream), has_room, |_| true).await };
        let stream = handshakes.run(address.ip(), CONNECT, tls.acceptor().accept(stream)).await?;
        let certificate = stream.get_ref().1.peer_certificates().and_then(<[_]>::first).cloned();
        let proves = move |name: &str| {
            let parsed =
                certificate.as_ref().and_then(|certificate| ParsedCertificate::try_from(certificate).ok());
            let name = ServerName::try_from(name.to_owned()).ok();
            parsed.zip(name).is_some_and(|(parsed, name)| verify_server_name(&parsed, &name).is_ok())
        };
        self.answer(Box::new(stream), has_room, proves).await
    }

    /// Answers requests until the connection ends. `proves` tells whether the peer's certificate is
    /// that of a name. Unless it `has_room`, its file descriptor is one that is reserved for nodes.
    async fn answer(
        &self,
        stream: Box<dyn Stream>,
        has_room: bool,
        proves: impl Fn(&str) -> bool,
    ) -> io::Result<()> {
        // Only after the TLS handshake: strangers must not take the places of nodes.
        let Ok(_place) = self.connections.try_acquire() else {
            tracing::warn!("too many connections of other nodes: one was refused");
            return Ok(());
        };
        let mut stream = BufReader::new(stream);
        // A connection that says nothing must not keep its place.
        let mut next = tokio::time::timeout(FIRST_REQUEST, wire::receive(&mut stream)).await??;
        while let Some((request, bytes)) = next {
            let refusal = |text: &str| (handler::error(text), Vec::new());
            let (response, body) = match request {
                NodeRequest::Client { .. } if !has_room => refusal("too many clients are connected"),
                NodeRequest::Client { address: client, port } => match self.forward.reserve().await {
                    Ok(place) if self.node.takes_clients() => {
                        wire::send(&mut stream, &NodeResponse::Done(true.into()), &[]).await?;
                        // It says nothing before this response: the buffer is empty.
                        place.send(Forwarded { stream: stream.into_inner(), client, port, via: None });
                        return Ok(());
                    }
                    // The other node keeps the client until there is a leader.
                    _ => refusal("this node does not serve clients now"),
                },
                NodeRequest::Link { via, groups, deep } => {
                    return self.serve_link(stream.into_inner(), via, groups, deep).await;
                }
                NodeRequest::ResumeLink { link, received } => {
                    self.links.resume(link, (stream.into_inner(), received));
                    return Ok(());
                }
                NodeRequest::Join { member, .. } if !proves(&member.name) => {
                    refusal(&format!("the certificate is not that of {}", member.name))
                }
                request => self.node.answer(request, bytes).await,
            };
            wire::send(&mut stream, &response, &body).await?;
            next = wire::receive(&mut stream).await?;
        }
        Ok(())
    }

    /// Passes on the clients that another node forwards over a link, until that ends.
    async fn serve_link(
        &self,
        connection: Box<dyn Stream>,
        via: u64,
        groups: bool,
        deep: bool,
    ) -> io::Result<()> {
        let (opened, mut arriving) = mpsc::channel(OPENING_MAX);
        // A stream that is dropped is refused: the other node keeps its client, and tries again.
        let opened = move |stream, client| drop(opened.try_send((stream, client)));
        let driver = LinkDriver::new(self.node.store().metrics().group(), opened);
        if deep {
            driver.link().deepen_sent();
        }
        let link = self.links.serve(driver, connection);
        let admit = async {
            while let Some((stream, client)) = arriving.recv().await {
                if let Ok(place) = self.forward.reserve().await
                    && self.node.takes_clients()
                {
                    stream.accept();
                    let via = Some(stream.forwarding_node(via).with_groups(groups));
                    place.send(Forwarded { stream: Box::new(stream), client, port: ClientPort::Web, via });
                }
            }
            Ok(())
        };
        tokio::select! {
            ended = link => ended,
            ended = admit => ended,
        }
    }
}
