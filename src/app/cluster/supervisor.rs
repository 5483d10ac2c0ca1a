//! Failover: follows the leader election of the cluster, and runs the server where the leader is.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use ::cluster::{ClientPort, ClusterNode, Forwarded, TransferRequest};
use futures_util::FutureExt;
use listener::{DescriptorReserve, client_descriptors, refuse_new_connections};
use session::Leadership;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;
use tracing::{info, warn};

use super::arriving::Arriving;
use super::client_ports::{ClientPortListener, Clients};
use super::connection_limit::ConnectionLimit;
use super::leading::{HandoverCause, LOOK, Leading, Preparation, worker_threads};
use super::node_config::NodeConfig;
use super::read_port::ReadPort;
use super::serving::{Serving, end_of, step_down};
use super::{ClusterServerError, MakeBuilder, PortRelay};
use crate::adapters::LeaderTenure;
use crate::app::start::{ClusterPlace, ServerSockets};

/// Attempts to start the server. The first ones can fail because the leader has changed meanwhile.
const STARTS_MAX: u32 = 5;

/// A server ends sooner, unless the application blocks its main thread.
const SLOW_END: Duration = Duration::from_secs(5);

pub(super) struct Supervisor {
    pub(super) node: ClusterNode,
    pub(super) sockets: ServerSockets,
    pub(super) read_port: Option<ReadPort>,
    pub(super) config: NodeConfig,
    pub(super) make: Arc<MakeBuilder>,
    pub(super) stop: CancellationToken,
}

/// What this node does next.
enum Next {
    /// Another node leads: it forwards its clients.
    Follow,
    /// It serves all clients, beginning with this one.
    Lead(Option<Forwarded>),
    /// It was asked to stop, or is a follower that cannot go on.
    Stop(Serving),
}

/// What outlives a role of this node.
struct BetweenRoles {
    arriving: Arriving,
    transfers: mpsc::Receiver<TransferRequest>,
    /// Why the configuration is to be read again.
    reloads: watch::Receiver<&'static str>,
    /// The server of an earlier time as leader, while it ends.
    former: Option<Leading>,
}

impl Supervisor {
    pub(super) async fn run(
        self,
        others: mpsc::Receiver<Forwarded>,
        reloads: watch::Receiver<&'static str>,
    ) -> Result<(), ClusterServerError> {
        let (arriving, transfers) = (Arriving::new(others), self.node.transfer_requests());
        let mut state = BetweenRoles { arriving, transfers, reloads, former: None };
        let ended = self.serve(&mut state).await;
        let failed = self.node.store().ended().now_or_never().map(|()| self.stopped());
        // Also after a failure: this node may go on voting, but must not be ready or lead.
        self.node.relay().begin_drain();
        // Other nodes keep their clients until there is another leader. New ones are refused, so
        // that they and their balancers try the next node at once.
        drop((state.arriving, state.transfers, self.sockets));
        let ended = match ended {
            Ok(serving) => {
                serving.drain(&self.node, self.config.own().gateway.clone()).await;
                failed.map_or(Ok(()), Err)
            }
            Err(error) => Err(error),
        };
        if let Some(mut server) = state.former {
            server.ended().await;
        }
        self.node.hand_over().await;
        if let Some(port) = self.read_port {
            port.close().await;
        }
        self.node.guard_quorum().await;
        self.node.close().await;
        ended
    }

    /// Follows and leads until this node stops.
    async fn serve(&self, state: &mut BetweenRoles) -> Result<Serving, ClusterServerError> {
        let mut next = Next::Follow;
        loop {
            next = match next {
                Next::Follow => self.follow(state).await?,
                Next::Lead(first) => self.lead(first, state).await?,
                Next::Stop(serving) => return Ok(serving),
            };
        }
    }

    /// Forwards clients to the leader until this node is the one.
    async fn follow(&self, state: &mut BetweenRoles) -> Result<Next, ClusterServerError> {
        let BetweenRoles { arriving, transfers, reloads, .. } = state;
        let (relay, store) = (self.node.relay(), self.node.store());
        // If this node becomes the leader, it still has its clients when the workers start.
        let _reserve = DescriptorReserve::for_threads(worker_threads(&self.config.own()));
        let (clients, open) = self.forward_clients(arriving)?;
        let mut link = pin!(relay.keep_link(|| self.config.own().connections.memory_limit()));
        loop {
            tokio::select! {
                never = &mut link => match never {},
                () = tokio::time::sleep(LOOK) => match relay.leads() {
                    true => return Ok(Next::Lead(None)),
                    // One that was meant for an earlier time as leader is refused.
                    false => drop(transfers.try_recv()),
                },
                // Otherwise this node led until a moment ago, and the client tries again.
                client = arriving.next() => if relay.leads() {
                    return Ok(Next::Lead(Some(client)));
                },
                Ok(()) = reloads.changed() => self.config.reload((self.make)().sources),
                // This node was removed, or its disk has failed. It can still drain its clients.
                () = store.ended() => break,
                () = self.stop.cancelled() => break,
            }
        }
        // Before the wait: this node must not be chosen to lead, nor take clients if it has been.
        relay.begin_drain();
        arriving.close();
        self.sockets.finish_handshakes().await;
        drop(open);
        // Without free descriptors, the ports close a moment later.
        self.client_ports().into_iter().flatten().for_each(|port| port.shut_down(clients.clone()));
        Ok(Next::Stop(Serving::Follower(clients)))
    }

    /// Serves all clients until another node leads.
    async fn lead(
        &self,
        first: Option<Forwarded>,
        BetweenRoles { arriving, transfers, reloads, former }: &mut BetweenRoles,
    ) -> Result<Next, ClusterServerError> {
        // Two servers on one node would share its store.
        if let Some(mut server) = former.take() {
            server.abandon();
            if tokio::time::timeout(SLOW_END, server.ended()).await.is_err() {
                warn!("this node leads again, but its former server has not ended yet: it hands over");
                *former = Some(server);
                self.hand_over_without_server(transfers).await;
                return Ok(Next::Follow);
            }
        }
        let relay = self.node.relay();
        let Some((mut server, tenure)) = self.start_server().await? else { return Ok(Next::Follow) };
        info!("this node leads the cluster and serves all clients");
        first.into_iter().for_each(|client| server.serve(client));
        // Outside the loop, or a steady stream of clients would keep it from looking.
        let mut over = pin!(end_of(&tenure));
        let mut prepared = pin!(self.prepare_handover(transfers, server.preparation()));
        let store = self.node.store();
        loop {
            tokio::select! {
                () = &mut over => {
                    server.abandon();
                    break;
                }
                transfer = &mut prepared => {
                    // Other nodes keep new clients until there is another leader.
                    let Some(request) = transfer else {
                        arriving.close();
                        // The drain waits for the gateway's handshakes, and so for these too.
                        if let Some(console) = &self.sockets.console {
                            refuse_new_connections(&console.tcp);
                        }
                        arriving.drain(|client| server.serve(client)).await;
                        return Ok(Next::Stop(Serving::Leader(server, Arc::clone(&tenure))));
                    };
                    request.hold_clients();
                    arriving.drain(|client| server.serve(client)).await;
                    step_down(&relay, (&server, &tenure), HandoverCause::Transfer, request.proceed()).await;
                    break;
                }
                client = arriving.next() => server.serve(client),
                Ok(()) = reloads.changed() => server.reload(*reloads.borrow_and_update()),
                () = server.ended() => return Err(self.stopped()),
                () = store.ended() => return Err(self.stopped()),
            }
        }
        info!("this node does not lead any more: clients are forwarded");
        // It ends in the background; the ports are open again at once.
        *former = Some(server);
        Ok(Next::Follow)
    }

    /// Lets another node lead. A concurrent transfer holds the lock that this needs, and waits for
    /// the supervisor: it is let through, or both would deadlock.
    async fn hand_over_without_server(&self, transfers: &mut mpsc::Receiver<TransferRequest>) {
        let mut handover = pin!(self.node.hand_over());
        loop {
            tokio::select! {
                () = &mut handover => return,
                Some(request) = transfers.recv() => request.proceed().await,
            }
        }
    }

    /// Waits until this leader is to hand over, and then until it is prepared. Returns the
    /// transfer, unless the node stops.
    async fn prepare_handover(
        &self,
        transfers: &mut mpsc::Receiver<TransferRequest>,
        preparation: Preparation,
    ) -> Option<TransferRequest> {
        let transfer = tokio::select! {
            Some(request) = transfers.recv() => Some(request),
            () = self.stop.cancelled() => {
                // `/ready` of the node tells balancers.
                self.node.relay().begin_drain();
                None
            }
        };
        preparation.run().await;
        transfer
    }

    /// Starts the server. Returns `None` if another node leads by now.
    async fn start_server(&self) -> Result<Option<(Leading, Arc<LeaderTenure>)>, ClusterServerError> {
        let mut attempt = 1;
        loop {
            // What the server reads at its start is new as long as nobody else has led since.
            let Some(tenure) = LeaderTenure::begin(self.node.relay()).await.map(Arc::new) else {
                return Ok(None);
            };
            match Leading::start(Arc::clone(&self.make), self.place(&tenure)?).await {
                Ok(server) => return Ok(Some((server, tenure))),
                Err(_) if tenure.is_over() => return Ok(None),
                Err(error) if attempt == STARTS_MAX => return Err(error.into()),
                Err(error) => {
                    let error = telemetry::with_causes(&error);
                    warn!(error, attempt, "the server did not start on the leader: it is tried again");
                    tokio::time::sleep(10 * LOOK).await;
                    attempt += 1;
                }
            }
        }
    }

    fn stopped(&self) -> ClusterServerError {
        ClusterServerError::Stopped(self.node.failure().unwrap_or_else(|| "the server has failed".to_owned()))
    }

    /// What the server needs while this node leads.
    fn place(&self, tenure: &Arc<LeaderTenure>) -> Result<ClusterPlace, ClusterServerError> {
        Ok(ClusterPlace {
            sockets: self.sockets.try_clone()?,
            config: self.config.effective(),
            store: self.node.store_of(tenure.tenure),
            relay: PortRelay::new(&self.node, &self.config.own().atlas),
            administrator: self.node.administrator(),
            leadership: Arc::clone(tenure) as _,
        })
    }

    /// Forwards the clients of all ports to the leader. New ones are accepted until the guard is
    /// dropped.
    fn forward_clients(&self, arriving: &Arriving) -> Result<(Clients, DropGuard), ClusterServerError> {
        let (running, end, closed) = (TaskTracker::new(), CancellationToken::new(), CancellationToken::new());
        let (relay, config) = (self.node.relay(), self.config.clone());
        let clients = Clients { relay, config, here: arriving.sender(), running, end };
        for listener in self.client_ports()? {
            tokio::spawn(listener.open(clients.clone(), closed.clone()));
        }
        Ok((clients, closed.drop_guard()))
    }

    /// The ports that forward their clients.
    fn client_ports(&self) -> Result<Vec<ClientPortListener>, ClusterServerError> {
        let ServerSockets { gateway, atlas, console } = self.sockets.try_clone()?;
        let ports =
            [(Some(gateway), ClientPort::Web), (atlas, ClientPort::Store), (console, ClientPort::Console)];
        let listen = |(socket, port): (Option<_>, _)| {
            Some(ClientPortListener { socket: socket?, port, limit: self.limit_of(port) })
        };
        Ok(ports.into_iter().filter_map(listen).collect())
    }

    fn limit_of(&self, port: ClientPort) -> ConnectionLimit {
        let config = self.config.clone();
        ConnectionLimit::new(move || {
            let config = config.effective();
            // Long polls, and as many connections that wait for a slot on the leader.
            let waiting = config.gateway.http_waiting_max.saturating_mul(2);
            let web = config
                .connections
                .max
                .saturating_add(config.gateway.http_connections_max)
                .saturating_add(waiting);
            // Only web clients share a link. The others take two descriptors each, and must leave
            // some to them.
            match port {
                ClientPort::Web => web,
                ClientPort::Store => config.atlas.connections_max.min(client_descriptors() / 4),
                ClientPort::Console => web.min(client_descriptors() / 8),
            }
        })
    }
}
