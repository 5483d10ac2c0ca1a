//! The queue of clients for the server of this node.

use std::time::Duration;

use ::cluster::Forwarded;
use tokio::sync::mpsc;

use crate::app::shutdown::wait_until;

/// Clients that wait for the server of a new leader.
const WAITING_MAX: usize = 1_000;

/// How long a handover waits for a client that was accepted to be queued.
const QUEUING_MAX: Duration = Duration::from_millis(500);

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

    /// Refuses new clients.
    pub(super) fn close(&mut self) {
        self.here.close();
        self.others.close();
    }

    /// Serves the last clients, once this node accepts no more. Another thread may have accepted
    /// one without queuing it yet, and its follower would not take that to the next leader.
    pub(super) async fn drain(&mut self, mut serve: impl FnMut(Forwarded)) {
        wait_until(QUEUING_MAX, || {
            while let Ok(client) = self.here.try_recv().or_else(|_| self.others.try_recv()) {
                serve(client);
            }
            // Its place is reserved before it is accepted.
            self.others.capacity() == self.others.max_capacity()
        })
        .await;
    }
}

#[cfg(test)]
mod tests {
    use ::cluster::ClientPort;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_client_that_is_accepted_but_not_queued_yet_is_served() {
        for closes in [false, true] {
            let (sender, others) = mpsc::channel(16);
            let (mut arriving, place, mut served) =
                (Arriving::new(others), sender.reserve().await.unwrap(), 0);
            if closes {
                arriving.close();
            }
            let (stream, client) = (Box::new(tokio::io::empty()), ([127, 0, 0, 1], 1).into());
            let queue = async { place.send(Forwarded { stream, client, port: ClientPort::Web, via: None }) };
            let began = tokio::time::Instant::now();
            tokio::join!(biased; arriving.drain(|_| served += 1), queue);
            assert!(served == 1 && began.elapsed() < QUEUING_MAX);
        }
    }
}
