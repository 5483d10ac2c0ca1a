//! The port of its own that the console may have.

use std::net::SocketAddr;

use actix_server::ServerHandle;
use tokio::task::JoinHandle;

use super::listen::{listen, workers_started};
use super::state::GatewayState;
use listener::{ListenError, ListeningSocket};

/// The port of the console. It closes when this is dropped.
#[derive(Debug)]
pub struct ConsolePort {
    address: SocketAddr,
    handle: ServerHandle,
    task: JoinHandle<std::io::Result<()>>,
}

impl ConsolePort {
    /// Opens the port on a bound socket.
    ///
    /// # Errors
    /// If its threads cannot be started.
    pub fn open(socket: ListeningSocket, gateway: &GatewayState) -> Result<Self, ListenError> {
        let server = listen(&GatewayState { console: true, ..gateway.clone() }, socket)?;
        Ok(Self { address: server.address, handle: server.handle, task: actix_rt::spawn(server.server) })
    }

    pub(crate) async fn workers_started(&self) -> Result<(), ListenError> {
        workers_started(&self.handle, &self.task).await
    }

    /// The address on which it listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Closes it. Unlike a drop, this waits until the address is free.
    pub async fn close(self) {
        self.handle.stop(false).await;
    }
}

impl Drop for ConsolePort {
    fn drop(&mut self) {
        // The order is given by the call; only its end would have to be awaited.
        drop(self.handle.stop(false));
    }
}
