//! The server while its node leads. It has a thread and a system of actors of its own: when they
//! end, so does everything that it has started.

use std::sync::Arc;
use std::time::Duration;

use ::cluster::Forwarded;
use futures_util::FutureExt;
use tokio::sync::{mpsc, oneshot};

use super::MakeBuilder;
use crate::app::RunningServer;
use crate::app::start::{self, ClusterPlace, StartError};
use crate::config::Config;
use crate::gateway::ThreadRuntime;
use hub::TopicMetrics;
use jobs::JobMetrics;
use listener::ListeningSocket;
use session::SessionMetrics;
use universes::UniverseMetrics;

/// Time between looks at who leads.
pub(super) const LOOK: Duration = Duration::from_millis(20);

/// A running server.
pub(super) struct Leading {
    commands: mpsc::UnboundedSender<Command>,
    ended: oneshot::Receiver<()>,
}

enum Command {
    /// Serves a client that another node has forwarded.
    Serve(Forwarded),
    /// Reads the configuration again. Says why.
    Reload(&'static str),
    /// Goes on serving, and says when the requests that run now are done.
    Prepare(oneshot::Sender<()>),
    /// Leaves everything to the next leader and says so, then stops once the clients have moved.
    HandOver { cause: HandoverCause, urls: Vec<String>, done: oneshot::Sender<()> },
    /// Ends all connections at once.
    Abandon,
}

/// Prepares a handover. It does not borrow the server, which gets new clients meanwhile.
pub(super) struct Preparation(mpsc::UnboundedSender<Command>);

/// Why a leader hands over.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum HandoverCause {
    /// The node stops, and refuses new clients.
    Stop,
    /// The node goes on as a follower, which forwards the clients that connect meanwhile.
    Transfer,
}

impl Leading {
    /// Starts the server.
    pub(super) async fn start(make: Arc<MakeBuilder>, place: ClusterPlace) -> Result<Self, StartError> {
        let (commands, asked) = mpsc::unbounded_channel();
        let (started, starting) = oneshot::channel();
        let (end, ended) = oneshot::channel();
        let metrics = Arc::clone(place.store.metrics());
        let listener = place.sockets.gateway.try_clone()?;
        let cannot_start = |error| StartError::Serve(listener::ListenError::Start(error));
        let run = move || {
            let (runtime, for_thread) = match ThreadRuntime::new() {
                Ok(runtime) => runtime,
                Err(error) => return drop(started.send(Err(cannot_start(error)))),
            };
            actix_rt::System::with_tokio_rt(|| for_thread).block_on(async move {
                match start::start_in_cluster(make(), place).await {
                    Ok(server) => {
                        drop(started.send(Ok(())));
                        work(server, listener, asked).await;
                    }
                    Err(error) => drop(started.send(Err(error))),
                }
            });
            drop(runtime);
            metrics.group::<SessionMetrics>().server_ended();
            metrics.group::<TopicMetrics>().server_ended();
            metrics.group::<JobMetrics>().server_ended();
            metrics.group::<UniverseMetrics>().server_ended();
            metrics.custom().server_ended();
            drop(end);
        };
        let thread = std::thread::Builder::new().name("helios-leader".into()).spawn(run);
        thread.map_err(cannot_start)?;
        starting.await.map_err(|_| cannot_start(std::io::ErrorKind::BrokenPipe.into()))??;
        Ok(Self { commands, ended })
    }

    pub(super) fn serve(&self, client: Forwarded) {
        // If the server has ended, the client sees the end of its connection.
        let _ = self.commands.send(Command::Serve(client));
    }

    /// Makes the server read its configuration again.
    pub(super) fn reload(&self, source: &'static str) {
        let _ = self.commands.send(Command::Reload(source));
    }

    /// Completes when the server has ended, or cannot continue.
    pub(super) async fn ended(&mut self) {
        let _ = (&mut self.ended).await;
    }

    /// Returns what prepares a handover.
    pub(super) fn preparation(&self) -> Preparation {
        Preparation(self.commands.clone())
    }

    /// Finishes running requests, and completes when the store has everything for the next leader.
    /// The server ends when its clients have moved there. They are told of the nodes at `urls`.
    pub(super) async fn hand_over(&self, cause: HandoverCause, urls: Vec<String>) {
        let (done, handed_over) = oneshot::channel();
        let _ = self.commands.send(Command::HandOver { cause, urls, done });
        // If the server has ended, there is nothing to wait for.
        let _ = handed_over.await;
    }

    /// Makes the server end all connections at once.
    pub(super) fn abandon(&self) {
        let _ = self.commands.send(Command::Abandon);
    }
}

impl Preparation {
    /// Takes as long as the requests that run now.
    pub(super) async fn run(self) {
        let (done, prepared) = oneshot::channel();
        let _ = self.0.send(Command::Prepare(done));
        // If the server has ended, there is nothing to wait for.
        let _ = prepared.await;
    }
}

/// The number of worker threads that a node starts when it leads.
pub(super) fn worker_threads(Config { gateway, atlas, console, .. }: &Config) -> usize {
    // One pool for its own clients, and one for those of other nodes.
    let pools = 2 + usize::from(console.address().is_some());
    pools * gateway.worker_threads() + atlas.address().map_or(0, |_| atlas.worker_threads())
}

async fn work(
    mut server: RunningServer,
    listener: ListeningSocket,
    mut asked: mpsc::UnboundedReceiver<Command>,
) {
    loop {
        tokio::select! {
            command = asked.recv() => match command {
                Some(Command::Serve(client)) => server.serve_forwarded(client),
                Some(Command::Reload(source)) => {
                    // It waits for a majority, which clients must not.
                    let config = server.config().clone();
                    actix_rt::spawn(async move { config.reload(source).await });
                }
                Some(Command::Prepare(done)) => {
                    let finished = server.finish_earlier_work();
                    actix_rt::spawn(finished.map(|_| done.send(())));
                }
                Some(Command::HandOver { cause, urls, done }) => {
                    let closing = (cause == HandoverCause::Stop).then_some(&listener);
                    // Only `Abandon` can follow.
                    let moving = tokio::select! {
                        moving = server.hand_over(closing, &urls) => moving,
                        _ = asked.recv() => return server.abandon().await,
                    };
                    let _ = done.send(());
                    return server.stop_when_moved(moving, asked.recv(), cause == HandoverCause::Stop).await;
                }
                Some(Command::Abandon) | None => return server.abandon().await,
            },
            () = server.broken() => {
                tracing::error!("the connection manager or the store has failed");
                return server.abandon().await;
            }
        }
    }
}
