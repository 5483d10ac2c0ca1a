//! Listening sockets and their TLS certificates: what the HTTP server and the port of the store
//! have in common.

mod certificates;
mod descriptors;
mod socket;
mod tls;

use std::io;
use std::net::{SocketAddr, TcpListener};

use socket2::{Domain, Socket, Type};
use thiserror::Error;

pub use certificates::CertificateStore;
pub use descriptors::{client_descriptors, leaves_descriptors, leaves_descriptors_to_files};
pub use socket::ListeningSocket;
pub use tls::{TlsError, TlsOptions};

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
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(socket2::Protocol::TCP))?;
    socket.set_reuse_address(true)?;
    socket.bind(&address.into())?;
    socket.listen(i32::try_from(backlog).unwrap_or(i32::MAX))?;
    Ok(socket.into())
}
