//! The server on the leader of a cluster: it also serves the clients of other nodes, and hands all
//! of them over when it stops or transfers leadership.

use std::cell::Cell;
use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::FutureExt;
use futures_util::future::{join, pending};
use tokio::io::AsyncWriteExt;
use tokio::sync::broadcast;
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use super::RunningServer;
use crate::app::shutdown::{
    NOTICE_PERIOD, finish_reports, finish_requests, reconnect_window, wait_for_connections, wait_until,
};
use crate::gateway::ForwardedConnections;
use ::cluster::{ClientPort, Departure, Forwarded};
use listener::{HANDSHAKE_WAIT, ListeningSocket, refuse_new_connections};
use protocol::CloseCode;
use session::{DrainPhase, MovingClients};

/// The answers to clients of other nodes if the leader has no port for them.
const NO_PORT: &[u8] = b"-ERR the leader of the cluster has no port for Redis clients\r\n";
const NO_CONSOLE: &[u8] =
    b"HTTP/1.1 502 Bad Gateway\r\nconnection: close\r\n\r\nthe leader has no console.listen\n";

/// After this time, long polls for jobs are ended again: one may have only begun to wait. It
/// doubles, because each time costs workers a request of their rate limit.
const LONG_POLL_RETRY: Duration = Duration::from_millis(250);

/// How long a drain waits for requests that have outlasted the lame duck period. That is enough for
/// [`Context::unless_draining`](session::dispatch::Context::unless_draining).
const STUCK_DRAIN: Duration = Duration::from_millis(2_500);

/// How long all clients wait for the connections of those that cannot move to end.
const CLOSING_WAIT: Duration = Duration::from_millis(100);

/// How long the next client may take to move to the next leader, and all of them.
const MOVE: Duration = Duration::from_secs(5);
const MOVE_MAX: Duration = Duration::from_secs(15);

/// How long connections may take to end if no other node takes over. The next server of this node
/// waits for that.
const LAST_WRITES: Duration = Duration::from_secs(1);

impl RunningServer {
    /// Starts the threads that serve clients of other nodes.
    pub(in crate::app) fn accept_forwarded(
        &mut self,
        departures: broadcast::Receiver<Departure>,
    ) -> io::Result<()> {
        self.forwarded = Some(ForwardedConnections::start(&self.gateway, departures)?);
        self.forwarded_console =
            self.console.as_ref().map(|_| ForwardedConnections::start_console(&self.gateway)).transpose()?;
        Ok(())
    }

    /// Serves a client that another node has forwarded.
    pub(in crate::app) fn serve_forwarded(&self, Forwarded { mut stream, client, port, via }: Forwarded) {
        let (key, refusal) = match (port, &self.forwarded, &self.forwarded_console, &self.port) {
            (ClientPort::Web, Some(web), _, _) | (ClientPort::Console, _, Some(web), _) => {
                return web.serve((stream, client, via));
            }
            (ClientPort::Store, _, _, Some(port)) => return port.serve(Box::new(stream), client),
            (ClientPort::Store, ..) => ("atlas.listen", NO_PORT),
            _ => ("console.listen", NO_CONSOLE),
        };
        warn!(key, "a forwarded client was refused: set this option on all nodes, or on none");
        actix_rt::spawn(async move { stream.write_all(refusal).await });
    }

    /// Ends all connections at once, without writing anything: another node serves the clients now.
    pub(in crate::app) async fn abandon(self) {
        // First, so that nobody reads what is old by now.
        self.gateway.shared.drain(DrainPhase::Refusing);
        self.port.iter().for_each(redis::AtlasPort::close);
        drop((self.forwarded, self.forwarded_console, self.console));
        self.gateway.starlings.close_all(CloseCode::Restart, "another node serves all clients now");
        self.gateway.shared.hub.close();
        self.handle.stop(false).await;
        // An error does not matter any more.
        let _ = self.server.await;
        self.gateway.starlings.abandon_all();
        if let Some(universes) = &self.domain.universes {
            universes.close().await;
        }
    }

    /// The lame duck period before a handover: waits for the requests and the own jobs that run
    /// now, and for a standby, while all clients are still served. Later, the whole cluster would
    /// wait with them. Then it ends the keep-alive connections of HTTP, which would go on leading
    /// to this server.
    pub(in crate::app) fn finish_earlier_work(&mut self) -> impl Future + use<> {
        let in_flight = &self.gateway.shared.in_flight;
        info!(requests = in_flight.get(), "preparing to hand over");
        let earlier = Arc::clone(self.earlier_requests.insert(Arc::new(in_flight.mark())));
        let (queue, replicator) = (self.domain.queue.clone(), self.domain.topic_replicator.clone());
        let work = async move {
            let mut retry = LONG_POLL_RETRY;
            while earlier.are_running() {
                queue.iter().for_each(jobs::JobQueue::end_long_polls);
                wait_until(retry, || !earlier.are_running()).await;
                retry *= 2;
            }
            if let Some(replicator) = replicator {
                replicator.wait_for_standby().await;
            }
        };
        let limit = self.gateway.options.get().drain_timeout.get();
        let http = self.gateway.http.clone();
        join(tokio::time::timeout(limit, work), self.workers.stop())
            .then(async move |_| http.end_keep_alive().await)
    }

    /// Finishes running requests, and leaves sessions and topics to the next leader.
    /// Clients that can move keep their sockets (make before break). The server writes nothing
    /// after this. `closing` is its listener, if that is to refuse new clients; otherwise they wait
    /// in its backlog. `urls` are the nodes that can take clients.
    pub(in crate::app) async fn hand_over(
        &mut self,
        closing: Option<&ListeningSocket>,
        urls: &[String],
    ) -> MovingClients {
        self.domain.queue.iter().for_each(jobs::JobQueue::drain);
        let keeps_port = closing.is_some() && self.may_answer_by_polling().await;
        let started = Instant::now();
        let requests = self.finish_last_requests(closing, keeps_port).await;
        if requests > 0 {
            warn!(requests, "the drain timeout ended before all requests were done");
        }
        self.stop_work().await;
        // Before the topics end: its clients may publish on them.
        if let Some(port) = &self.port {
            port.drain().await;
        }
        if keeps_port {
            self.stop_accepting(closing).await;
        }
        let starlings = &self.gateway.starlings;
        let mut moving = starlings.hand_over(self.move_window(), urls);
        wait_until(CLOSING_WAIT, || starlings.count() <= moving.count()).await;
        starlings.detach_all();
        starlings.stop_receiving().await;
        let topics = async {
            // Its subscribers and their sessions refer to each other, and this process may go on.
            self.domain.hub.close();
            if let Some(replicator) = &self.domain.topic_replicator {
                replicator.flush().await;
            }
        };
        tokio::join!(starlings.persist_or_end_all(), topics);
        self.console = None;
        self.domain.close().await;
        self.storage.tasks.cancel();
        info!(moving = moving.count(), took_ms = started.elapsed().as_millis() as u64, "drained");
        moving
    }

    /// Stops accepting, unless it `keeps_port`, and waits for the requests that run or are on their
    /// way. Returns how many still run.
    async fn finish_last_requests(&mut self, closing: Option<&ListeningSocket>, keeps_port: bool) -> i64 {
        let earlier = self.earlier_requests.take();
        let refuses = !keeps_port && closing.is_some_and(|socket| refuse_new_connections(&socket.tcp));
        if !keeps_port && !refuses {
            self.stop_accepting(closing).await;
        }
        // Beside the drain, because the new clients of all nodes wait.
        let (started, awaits_handshakes) = (Instant::now(), Cell::new(refuses));
        let handshakes = async {
            if refuses {
                tokio::time::sleep(HANDSHAKE_WAIT).await;
                self.stop_accepting(closing).await;
                awaits_handshakes.set(false);
            }
        };
        let are_stuck =
            || started.elapsed() > STUCK_DRAIN && earlier.as_ref().is_some_and(|it| it.are_alone());
        let are_coming = || {
            awaits_handshakes.get() || started.elapsed() < NOTICE_PERIOD || self.gateway.http.owes_responses()
        };
        join(handshakes, finish_requests(&self.gateway, are_coming, are_stuck)).await.1
    }

    /// Whether a polling client may need new connections for the answers to its requests. To lose
    /// those is worse than the 503 that an open port means for other clients.
    async fn may_answer_by_polling(&self) -> bool {
        if !self.gateway.socket_io.as_ref().is_some_and(socket_io::SocketIo::has_polling_clients) {
            return false;
        }
        let in_flight = &self.gateway.shared.in_flight;
        let calm = wait_until(Duration::MAX, || in_flight.get() <= 0);
        tokio::time::timeout(NOTICE_PERIOD, calm).await.is_err()
    }

    async fn stop_accepting(&self, closing: Option<&ListeningSocket>) {
        match closing.zip(self.forwarded.as_ref()) {
            Some((socket, forwarded)) => forwarded.shut_down_port(&self.handle, socket).await,
            None => self.handle.pause().await,
        }
    }

    /// Shorter than after a shutdown: no client is served until it has moved.
    fn move_window(&self) -> Duration {
        reconnect_window(self.gateway.starlings.count() / 4, &self.gateway.options.get())
    }

    /// Stops after [`RunningServer::hand_over`], once the clients have moved or `no_leader`
    /// completes. Unless the node stops too, its next server waits for this one then.
    pub(in crate::app) async fn stop_when_moved(
        self,
        mut moving: MovingClients,
        no_leader: impl Future,
        node_stops: bool,
    ) {
        let abandoned = CancellationToken::new();
        let moved = async {
            tokio::select! {
                _ = tokio::time::timeout(self.move_window() + MOVE_MAX, all_moved(&mut moving, self.move_window())) => {}
                () = abandoned.cancelled() => {}
            }
            moving.close();
            wait_for_connections(&self.gateway).await;
        };
        let time_is_up = async {
            abandoned.cancelled().await;
            tokio::time::sleep(LAST_WRITES).await;
        };
        let closed = async {
            tokio::select! {
                _ = join(moved, self.gateway.close_idle_connections()) => {}
                () = time_is_up => {}
            }
        };
        let is_urgent = || abandoned.is_cancelled() && !node_stops;
        tokio::select! {
            _ = join(closed, finish_reports(&self.gateway, is_urgent)) => {}
            never = no_leader.map(|_| abandoned.cancel()).then(|()| pending::<Infallible>()) => match never {},
        }
        self.handle.stop(false).await;
        if let Ok(Err(error)) = self.server.await {
            tracing::error!(%error, "the server ended with an error");
        }
    }
}

/// Completes when all clients have moved, or none has for a while.
async fn all_moved(moving: &mut MovingClients, window: Duration) {
    let (mut before, mut patience) = (usize::MAX, window + MOVE);
    while (1..before).contains(&moving.count()) {
        before = moving.count();
        wait_until(patience, || moving.count() < before).await;
        patience = MOVE;
    }
}
