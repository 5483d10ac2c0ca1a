//! Listening sockets and their TLS certificates: what the HTTP server and the port of the store
//! have in common.

mod certificates;
mod descriptors;
mod expiry;
mod pending;
pub mod pipelining;
mod proxy_protocol;
mod refusal;
mod reloading;
mod socket;
mod tls;
mod worker_thread;

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::os::fd::AsFd;
use std::time::Duration;

use socket2::{Domain, SockRef, Socket, TcpKeepalive, Type};
use thiserror::Error;

pub use certificates::CertificateStore;
pub use descriptors::{
    DescriptorReserve, client_descriptors, leaves_descriptors, leaves_descriptors_to_files,
    probe_leaves_descriptors,
};
pub use expiry::CertificateExpiry;
pub use pending::PendingConnections;
pub use proxy_protocol::ProxyProtocol;
pub use refusal::{HANDSHAKE_WAIT, refuse_new_connections};
pub use reloading::ReloadingTls;
pub use socket::ListeningSocket;
pub use tls::{TlsError, TlsOptions};
pub use worker_thread::spawn_worker;

/// Why the server could not start to listen.
#[derive(Debug, Error)]
pub enum ListenError {
    /// The address cannot be listened on.
    #[error("cannot listen on {address}")]
    Bind {
        /// The address.
        address: SocketAddr,
        /// The error of the operating system.
        #[source]
        source: io::Error,
    },
    /// TLS cannot be set up.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The workers could not be started.
    #[error("the worker threads cannot be started")]
    Start(#[source] io::Error),
}

/// Opens a listening socket with a configurable backlog, which the standard library does not offer.
///
/// # Errors
/// If the system does not allow it, for example because the address is in use.
pub fn bind(address: SocketAddr, backlog: u32) -> io::Result<TcpListener> {
    let socket = bind_without_listening(address)?;
    socket.listen(i32::try_from(backlog).unwrap_or(i32::MAX))?;
    Ok(socket.into())
}

fn bind_without_listening(address: SocketAddr) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(socket2::Protocol::TCP))?;
    socket.set_reuse_address(true)?;
    // Accepted connections inherit the keepalive option.
    set_keepalive(&socket)?;
    socket.bind(&address.into())?;
    Ok(socket)
}

/// Turns TCP keepalive on: an idle connection to a vanished peer fails after about three minutes,
/// and a firewall does not forget a quiet one.
///
/// # Errors
/// If the system does not allow it.
pub fn set_keepalive(socket: &impl AsFd) -> io::Result<()> {
    let probes =
        TcpKeepalive::new().with_time(Duration::from_secs(60)).with_interval(Duration::from_secs(15));
    SockRef::from(socket).set_tcp_keepalive(&probes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepted_connections_have_keepalive() {
        let listener = bind(([127, 0, 0, 1], 0).into(), 1).unwrap();
        let _client = std::net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        assert!(SockRef::from(&listener.accept().unwrap().0).keepalive().unwrap());
    }
}
