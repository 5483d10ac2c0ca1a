//! The port of its own that the console may have.

use std::net::SocketAddr;

use actix_server::ServerHandle;

use super::console_options::ConsoleOptions;
use super::listen::listen;
use super::state::GatewayState;
use listener::ListenError;

/// The port of the console. It closes when this is dropped.
#[derive(Debug)]
pub struct ConsolePort {
    address: SocketAddr,
    handle: ServerHandle,
}

impl ConsolePort {
    /// Opens the port, if the console has one of its own.
    ///
    /// # Errors
    /// If the address is in use, or TLS cannot be set up.
    pub fn open(options: &ConsoleOptions, gateway: &GatewayState) -> Result<Option<Self>, ListenError> {
        let Some(address) = options.address() else { return Ok(None) };
        let socket = listener::bind(address, 64).map_err(|source| ListenError::Bind { address, source })?;
        socket.set_nonblocking(true).map_err(ListenError::Start)?;
        let server = listen(&GatewayState { console: true, ..gateway.clone() }, socket)?;
        actix_rt::spawn(server.server);
        Ok(Some(Self { address: server.address, handle: server.handle }))
    }

    /// The address on which it listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

impl Drop for ConsolePort {
    fn drop(&mut self) {
        // The order is given by the call; only its end would have to be awaited.
        drop(self.handle.stop(false));
    }
}
