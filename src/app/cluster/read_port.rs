//! The read port of a node (`cluster.read_listen`). It has threads of its own, and stays open
//! whichever node leads.

use std::io;
use std::sync::Arc;

use actix_server::ServerHandle;
use listener::{ListenError, ListeningSocket};
use session::DrainPhase;
use tokio::sync::oneshot;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::MakeBuilder;
use super::read_replica::ReadReplica;
use crate::app::shutdown::{CALM, NOTICE_PERIOD, wait_until};
use crate::app::start::StartError;
use crate::config::Config;
use crate::gateway::{self, ForwardedConnections, GatewayServer, GatewayState};

/// The open port. It closes when this is dropped.
pub(super) struct ReadPort {
    open: DropGuard,
    ended: oneshot::Receiver<()>,
}

impl ReadPort {
    /// Listens on the address of the port, if it has one.
    pub(super) fn bind(config: &Config) -> Result<Option<ListeningSocket>, ListenError> {
        config.cluster.read_address().map(|address| config.gateway.bind(address)).transpose()
    }

    /// Serves reads. The port begins to close when `stop` is cancelled.
    pub(super) async fn open(
        socket: ListeningSocket,
        replica: ReadReplica,
        make: Arc<MakeBuilder>,
        stop: &CancellationToken,
    ) -> Result<Self, StartError> {
        let ((started, starting), (end, ended)) = (oneshot::channel(), oneshot::channel());
        let stop = stop.child_token();
        let open = stop.clone().drop_guard();
        let run = move || {
            actix_rt::System::new().block_on(async move {
                let listen = |state| Ok((gateway::listen(&state, socket.try_clone()?)?, state));
                match replica.start(make().hooks).and_then(listen) {
                    Ok((GatewayServer { handle, server, .. }, state)) => {
                        let workers = gateway::workers_started(&handle, &actix_rt::spawn(server)).await;
                        drop(started.send(workers.map_err(Into::into)));
                        serve(&handle, &socket, &state, &stop).await;
                    }
                    Err(error) => drop(started.send(Err(error))),
                }
                drop(end);
            });
        };
        std::thread::Builder::new().name("helios-reads".into()).spawn(run).map_err(ListenError::Start)?;
        starting.await.map_err(|_| ListenError::Start(io::ErrorKind::BrokenPipe.into()))??;
        Ok(Self { open, ended })
    }

    /// Completes when the reads that have begun are answered.
    pub(super) async fn close(self) {
        drop(self.open);
        // The thread only drops its side.
        let _ = self.ended.await;
    }
}

async fn serve(
    server: &ServerHandle,
    socket: &ListeningSocket,
    gateway: &GatewayState,
    stop: &CancellationToken,
) {
    stop.cancelled().await;
    gateway.shared.drain(DrainPhase::Draining);
    gateway.http.end_keep_alive().await;
    socket.finish_handshakes().await;
    let backlog = ForwardedConnections::on_threads(gateway, 1);
    match &backlog {
        Ok(backlog) => backlog.shut_down_port(server, socket).await,
        Err(_) => server.pause().await,
    }
    tokio::time::sleep(NOTICE_PERIOD).await;
    wait_until(CALM, || !gateway.http.owes_responses()).await;
    gateway.close_idle_connections().await;
    server.stop(false).await;
}
