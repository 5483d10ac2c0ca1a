//! The [PROXY protocol], versions 1 and 2: a TCP load balancer begins each connection with the
//! address of its client, before TLS.
//!
//! [PROXY protocol]: https://www.haproxy.org/download/2.6/doc/proxy-protocol.txt

use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use proxy_header::{ParseConfig, ProxyHeader};
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

use crate::PendingConnections;
use base::Cidr;

/// Version 2 has room for extensions (TLVs), which are skipped.
const HEADER_BYTES_MAX: usize = 4_096;

/// How long a header may take. Some balancers send it only with the first bytes of their client.
const HEADER_TIMEOUT: Duration = Duration::from_secs(10);

/// After this time without its header, a connection counts as pending. Until then all clients of a
/// balancer have one address, so silent ones would displace those whose header has arrived.
const PENDING_AFTER: Duration = Duration::from_millis(50);
const PENDING_MAX: usize = 1_024;

/// The time between warnings about wrong headers.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

/// The balancers in front of a port. Each of their connections must have a header, and no other one
/// is searched for one: otherwise a client could choose its address. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct ProxyProtocol(Option<Arc<Balancers>>);

#[derive(Debug)]
struct Balancers {
    blocks: Vec<Cidr>,
    pending: PendingConnections,
    warned_at: Mutex<Option<Instant>>,
}

impl ProxyProtocol {
    /// Expects a header from these addresses.
    pub fn new(blocks: Vec<Cidr>) -> Self {
        let (pending, warned_at) = (PendingConnections::new(PENDING_MAX), Mutex::default());
        Self((!blocks.is_empty()).then(|| Arc::new(Balancers { blocks, pending, warned_at })))
    }

    /// The most connections that wait long for their header.
    pub fn pending_max(&self) -> usize {
        self.0.as_ref().map_or(0, |balancers| balancers.pending.max())
    }

    /// Returns the address of the client of a new connection from `peer`. That is `peer` itself
    /// unless it is a balancer, and also for the health checks of one.
    ///
    /// # Errors
    /// If a balancer sends no valid header in time. Close the connection then.
    pub async fn client_address(&self, tcp: &mut TcpStream, peer: SocketAddr) -> io::Result<SocketAddr> {
        match self.0.as_ref().filter(|it| it.blocks.iter().any(|block| block.contains(peer.ip()))) {
            // Boxed, or each connection would keep the room for it.
            Some(balancers) => Box::pin(balancers.client_address(tcp, peer)).await,
            None => Ok(peer),
        }
    }
}

impl Balancers {
    async fn client_address(&self, tcp: &mut TcpStream, peer: SocketAddr) -> io::Result<SocketAddr> {
        let mut header = pin!(read_header(tcp));
        let client = match timeout(PENDING_AFTER, &mut header).await {
            Ok(client) => client,
            Err(_) => self.pending.run(peer.ip(), HEADER_TIMEOUT, header).await,
        };
        Ok(client.inspect_err(|error| self.warn(peer, error))?.unwrap_or(peer))
    }

    fn warn(&self, peer: SocketAddr, error: &io::Error) {
        let mut warned_at = self.warned_at.lock();
        if error.kind() == io::ErrorKind::InvalidData
            && warned_at.is_none_or(|at| at.elapsed() > WARNING_INTERVAL)
        {
            *warned_at = Some(Instant::now());
            tracing::warn!(%peer, %error, "a connection was refused: addresses in gateway.proxy_protocol must send a PROXY header");
        }
    }
}

/// Reads a header and nothing after it. Returns its source address, if it has one.
async fn read_header(tcp: &mut TcpStream) -> io::Result<Option<SocketAddr>> {
    let (mut bytes, mut read) = ([0; HEADER_BYTES_MAX], 0);
    while read < bytes.len() {
        let arrived = match tcp.peek(&mut bytes[read..]).await? {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            count => read + count,
        };
        match ProxyHeader::parse(&bytes[..arrived], ParseConfig::default()) {
            Ok((header, length)) => {
                let source = header.proxied_address().map(|addresses| addresses.source);
                tcp.read_exact(&mut bytes[..length.saturating_sub(read)]).await?;
                return Ok(source);
            }
            Err(proxy_header::Error::BufferTooShort) => {
                read += tcp.read_exact(&mut bytes[read..arrived]).await?
            }
            Err(error) => return Err(io::Error::new(io::ErrorKind::InvalidData, error)),
        }
    }
    Err(io::Error::new(io::ErrorKind::InvalidData, format!("the header has over {HEADER_BYTES_MAX} bytes")))
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;
    use tokio::net::TcpListener;

    use super::*;

    const V1: &[u8] = b"PROXY TCP6 2001:db8::1 ::1 5 80\r\n";
    /// With an extension of three bytes.
    const V2: &[u8] = b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0f\xc0\0\x02\x07\x7f\0\0\x01\0\x05\0\x50\x04\0\0";
    const HEALTH_CHECK: &[u8] = b"\r\n\r\n\0\r\nQUIT\n\x20\0\0\0";

    /// Sends bytes in pieces. Returns the address of the client, and what is left to read.
    async fn receive(balancers: &str, sent: &[u8], piece: usize) -> io::Result<(String, Vec<u8>)> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let mut client = TcpStream::connect(listener.local_addr()?).await?;
        client.set_nodelay(true)?;
        let ((mut tcp, peer), mut rest) = (listener.accept().await?, Vec::new());
        let send = async move {
            for piece in sent.chunks(piece) {
                client.write_all(piece).await?;
                tokio::task::yield_now().await;
            }
            Ok(())
        };
        let protocol = ProxyProtocol::new(vec![balancers.parse().unwrap()]);
        let ((), address) = tokio::try_join!(send, protocol.client_address(&mut tcp, peer))?;
        tcp.read_to_end(&mut rest).await?;
        Ok((address.ip().to_string(), rest))
    }

    #[tokio::test]
    async fn exactly_the_header_is_read_however_it_arrives() {
        let own = "127.0.0.1";
        for (header, client) in
            [(V1, "2001:db8::1"), (V2, "192.0.2.7"), (b"PROXY UNKNOWN\r\n", own), (HEALTH_CHECK, own)]
        {
            for piece in [1, 2, 7, 1_000] {
                // The second header is the client's.
                let received = receive("127.0.0.0/8", &[header, V1].concat(), piece).await;
                assert_eq!(received.unwrap(), (client.to_owned(), V1.to_vec()));
            }
        }
    }

    #[tokio::test]
    async fn nobody_else_can_choose_an_address() {
        assert_eq!(receive("10.0.0.0/8", V2, 1).await.unwrap(), ("127.0.0.1".to_owned(), V2.to_vec()));
    }

    #[tokio::test]
    async fn a_header_that_is_missing_cut_off_or_too_long_is_refused() {
        let long = [&V2[..14], &[0xff; 5_000]].concat();
        let cut = [V1, V2].into_iter().flat_map(|header| (0..header.len()).map(|end| &header[..end]));
        for wrong in cut.chain([&b"POST / HTTP/1.1\r\n\r\n"[..], b"\x16\x03\x01", &long]) {
            assert!(receive("127.0.0.1", wrong, 1_000).await.is_err(), "{wrong:?}");
        }
    }
}
