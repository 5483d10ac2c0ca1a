//! The port of its own that the console may have.

use std::net::SocketAddr;

use actix_server::ServerHandle;

use super::listen::listen;
use super::state::GatewayState;
use listener::{ListenError, ListeningSocket};

/// The port of the console. It closes when this is dropped.
#[derive(Debug)]
pub struct ConsolePort {
    address: SocketAddr,
    handle: ServerHandle,
}

impl ConsolePort {
    /// Opens the port on a bound socket.
    ///
    /// # Errors
    /// If its threads cannot be started.
    pub fn open(socket: ListeningSocket, gateway: &GatewayState) -> Result<Self, ListenError> {
        let server = listen(&GatewayState { console: true, ..gateway.clone() }, socket)?;
        actix_rt::spawn(server.server);
        Ok(Self { address: server.address, handle: server.handle })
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
