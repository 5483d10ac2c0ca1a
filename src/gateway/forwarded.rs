//! Serves clients whose connections end at another node of the cluster.

use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use actix_rt::Arbiter;
use actix_server::ServerHandle;
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::{broadcast, mpsc};
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::client_acceptor::ClientAcceptor;
use super::http_connections::HttpConnections;
use super::listen::{ForwardedConnection, serve_connections};
use super::state::GatewayState;
use super::thread_runtime::ThreadRuntime;
use cluster::Departure;
use listener::ListeningSocket;

/// Time for the accept thread of actix to pause, which it does not confirm. If its listener is shut
/// down before, it logs two harmless errors.
const ACCEPTOR_PAUSE: Duration = Duration::from_millis(2);

/// How long the end of a server waits for its threads. One that is blocked is left behind, as actix
/// does with its workers. Once the next server starts, the store refuses its writes.
const JOIN_WAIT: Duration = Duration::from_secs(2);

/// The threads that serve forwarded connections.
#[derive(Debug)]
pub struct ForwardedConnections {
    threads: Vec<ServingThread>,
    /// The thread that gets the next one.
    turn: AtomicUsize,
    http: HttpConnections,
}

#[derive(Debug)]
struct ServingThread {
    arbiter: Arbiter,
    connections: mpsc::UnboundedSender<(ForwardedConnection, TaskTrackerToken)>,
    _runtime: ThreadRuntime,
}

impl ServingThread {
    fn start(gateway: GatewayState) -> io::Result<Self> {
        let ((connections, arriving), (_runtime, for_thread)) =
            (mpsc::unbounded_channel(), ThreadRuntime::new()?);
        let arbiter = Arbiter::try_with_tokio_rt(|| Ok(for_thread))?;
        arbiter.spawn_fn(move || drop(actix_rt::spawn(serve_connections(gateway, arriving))));
        Ok(Self { arbiter, connections, _runtime })
    }

    fn join(self) {
        if self.arbiter.join().is_err() {
            tracing::error!("a thread of forwarded connections has panicked");
        }
    }
}

impl ForwardedConnections {
    /// Starts the threads. The clients of nodes in `departures` are asked to move.
    ///
    /// # Errors
    /// If a thread cannot be started.
    pub fn start(gateway: &GatewayState, departures: broadcast::Receiver<Departure>) -> io::Result<Self> {
        actix_rt::spawn(move_clients(gateway.clone(), departures));
        Self::on_threads(gateway, gateway.options.get().worker_threads())
    }

    /// Starts a thread for clients of the console's own port.
    ///
    /// # Errors
    /// If it cannot be started.
    pub fn start_console(gateway: &GatewayState) -> io::Result<Self> {
        Self::on_threads(&GatewayState { console: true, ..gateway.clone() }, 1)
    }

    pub(crate) fn on_threads(gateway: &GatewayState, count: usize) -> io::Result<Self> {
        // If one fails, dropping this stops the others.
        let mut all = Self { threads: Vec::new(), turn: AtomicUsize::new(0), http: gateway.http.clone() };
        for _ in 0..count {
            all.threads.push(ServingThread::start(gateway.clone())?);
        }
        Ok(all)
    }

    /// Serves a client. It speaks HTTP, without TLS: the node that it is connected to has ended
    /// that.
    pub fn serve(&self, connection: ForwardedConnection) {
        if let Some(thread) = self.next_thread() {
            // If the server is stopping, the client sees the end of its connection.
            let _ = thread.connections.send((connection, self.http.expect_connection()));
        }
    }

    /// Makes the port of an HTTP server refuse new connections, and serves its backlog here.
    pub(crate) async fn shut_down_port(&self, server: &ServerHandle, socket: &ListeningSocket) {
        server.pause().await;
        tokio::time::sleep(ACCEPTOR_PAUSE).await;
        let acceptor = ClientAcceptor::new(socket, usize::MAX);
        let is_shut_down = socket.shut_down(|tcp, peer| {
            let Some(connections) = self.next_thread().map(|thread| thread.connections.clone()) else {
                return;
            };
            let (accepted, expected) = (acceptor.clone().accept(tcp, peer), self.http.expect_connection());
            actix_rt::spawn(async move {
                if let Ok((stream, client)) = accepted.await {
                    drop(connections.send(((stream, client, None), expected)));
                }
            });
        });
        // Otherwise new clients would wait in its backlog.
        if !is_shut_down {
            server.resume().await;
        }
    }

    fn next_thread(&self) -> Option<&ServingThread> {
        self.threads.get(self.turn.fetch_add(1, Ordering::Relaxed) % self.threads.len().max(1))
    }
}

async fn move_clients(gateway: GatewayState, mut departures: broadcast::Receiver<Departure>) {
    loop {
        match departures.recv().await {
            Ok(Departure { node, window_ms, urls, .. }) => {
                gateway.http.disable_keep_alive_via(node);
                let window = Duration::from_millis(window_ms);
                gateway.starlings.announce_move(node, window, &urls);
                gateway.socket_io.iter().for_each(|io| io.announce_move(node, window));
            }
            // Their clients reconnect as after any lost connection.
            Err(RecvError::Lagged(_)) => {}
            Err(RecvError::Closed) => return,
        }
    }
}

impl Drop for ForwardedConnections {
    fn drop(&mut self) {
        // All of them first: each takes a moment.
        for thread in &self.threads {
            thread.arbiter.stop();
        }
        let (threads, (ended, end)) = (std::mem::take(&mut self.threads), std::sync::mpsc::channel());
        let join = move || {
            threads.into_iter().for_each(ServingThread::join);
            // Nobody waits any more if it is late.
            let _ = ended.send(());
        };
        // If it cannot be started, the threads end without being waited for.
        let joining = std::thread::Builder::new().name("helios-join".into()).spawn(join);
        if joining.is_ok() && end.recv_timeout(JOIN_WAIT).is_err() {
            tracing::warn!("a handler blocks a thread of the server, which ends without it");
        }
    }
}
