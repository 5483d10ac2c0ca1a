//! The queue of clients for the server of this node.

use ::cluster::Forwarded;
use tokio::sync::mpsc;

/// Clients that wait for the server of a new leader.
const WAITING_MAX: usize = 1_000;

/// Clients that do not come through the ports of the server.
pub(super) struct Arriving {
    /// They have connected to this node, just before it began to lead.
    here: mpsc::Receiver<Forwarded>,
    sender: mpsc::Sender<Forwarded>,
    /// Other nodes have forwarded them.
    others: mpsc::Receiver<Forwarded>,
}

impl Arriving {
    pub(super) fn new(others: mpsc::Receiver<Forwarded>) -> Self {
        let (sender, here) = mpsc::channel(WAITING_MAX);
        Self { here, sender, others }
    }

    /// Takes clients that have connected to this node.
    pub(super) fn sender(&self) -> mpsc::Sender<Forwarded> {
        self.sender.clone()
    }

    pub(super) async fn next(&mut self) -> Forwarded {
        tokio::select! {
            Some(client) = self.here.recv() => client,
            Some(client) = self.others.recv() => client,
            else => std::future::pending().await,
        }
    }

    /// Refuses new clients, and returns those that wait.
    pub(super) fn close(&mut self) -> impl Iterator<Item = Forwarded> {
        self.here.close();
        self.others.close();
        self.waiting()
    }

    /// Takes the clients that wait.
    pub(super) fn waiting(&mut self) -> impl Iterator<Item = Forwarded> {
        std::iter::from_fn(|| self.here.try_recv().or_else(|_| self.others.try_recv()).ok())
    }
}
