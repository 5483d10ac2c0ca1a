//! Graceful drain of the connections that a stopping follower forwards. Only their transport ends,
//! so that a client can recover its sessions through another node.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use tokio_util::task::task_tracker::TaskTrackerToken;
use tokio_util::task::{AbortOnDropHandle, TaskTracker};

use super::connect::ClientEvent;
use super::engine::Engine;
use super::engine_packet::EnginePacket;
use session::ConnectionDrain;

/// The part of one namespace in the drain of a WebSocket. Each token is dropped after its step.
#[derive(Debug)]
pub(super) struct NamespaceDrain {
    calm: TaskTrackerToken,
    finished: TaskTrackerToken,
}

impl NamespaceDrain {
    /// Drains the session, which then refuses requests until the result is dropped.
    pub(super) fn start(self, drain: ConnectionDrain) -> AbortOnDropHandle<()> {
        let Self { calm, finished } = self;
        AbortOnDropHandle::new(actix_rt::spawn(async move {
            drain.wait_for_calm().await;
            // An idle namespace is served for as long as a busy one.
            let all = calm.task_tracker().clone();
            drop(calm);
            all.wait().await;
            drain.finish().await;
            drop(finished);
            std::future::pending().await
        }))
    }
}

impl Engine {
    /// If `node` forwards the transport, makes the client leave it `after` a while.
    pub(super) fn announce_move(self: Arc<Self>, node: u64, after: Duration) {
        // Taken, because a follower repeats its notice.
        if self.state.lock().via.take_if(|via| *via == node).is_none() {
            return;
        }
        let is_polling = self.is_polling();
        actix_rt::spawn(async move {
            sleep(after).await;
            match is_polling {
                // The response ends its HTTP connection. Any node can forward the next request.
                true => self.send(EnginePacket::Noop),
                false => self.drain().await,
            }
        });
    }

    async fn drain(&self) {
        self.is_draining.store(true, Ordering::Relaxed);
        let (calm, finished) = (TaskTracker::new(), TaskTracker::new());
        for client in self.namespaces.lock().values() {
            let drain = NamespaceDrain { calm: calm.token(), finished: finished.token() };
            // A client that has ended has nothing to finish.
            let _ = client.send(self.backlog.count(ClientEvent::Drain(drain), 0));
        }
        calm.close();
        finished.close();
        let _late = timeout(ConnectionDrain::TIMEOUT, finished.wait()).await;
        self.end(None);
    }
}
