//! Periodic maintenance of sessions, for what no message of their clients triggers.

use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::time::sleep;

use super::link::Link;
use super::memory::MemoryMonitor;
use super::session::Session;
use super::shared::ServerState;

/// Time between two measurements of a disconnected session whose requests still run.
const RECOUNT_INTERVAL: Duration = Duration::from_millis(250);

/// Starts the maintenance on this thread. It ends with the server.
pub(crate) fn start_maintenance(shared: &Arc<ServerState>) {
    let interval = shared.session_options.calls_window.get() / 4;
    let interval = interval.clamp(Duration::from_secs(1), Duration::from_secs(60));
    actix_rt::spawn(prune_request_logs(Arc::downgrade(shared), interval));
    actix_rt::spawn(recount_disconnected(Arc::downgrade(shared)));
    MemoryMonitor::start(shared);
}

async fn recount_disconnected(shared: Weak<ServerState>) {
    while let Some(shared) = shared.upgrade() {
        let sessions = shared.disconnected.take_unsettled().into_iter().filter_map(|id| shared.session(id));
        sessions.for_each(|session| session.recount_memory());
        drop(shared);
        sleep(RECOUNT_INTERVAL).await;
    }
}

/// Prunes the request logs of idle clients, which would stay in memory and in the store. A client
/// must show that it is alive first: on a dead connection, it may still wait for a response.
async fn prune_request_logs(shared: Weak<ServerState>, interval: Duration) {
    while let Some(shared) = shared.upgrade() {
        let now_ms = shared.clock.now_ms();
        let watched: Vec<_> = shared.sessions().iter().filter_map(Watched::of).collect();
        drop(shared);
        sleep(interval).await;
        watched.iter().filter_map(Watched::if_heard).for_each(|session| session.prune_requests(now_ms));
    }
}

/// A session with requests in its log, and how often its connection had received something.
struct Watched {
    session: Weak<Session>,
    link: Weak<Link>,
    heard: u32,
}

impl Watched {
    fn of(session: &Arc<Session>) -> Option<Self> {
        let link = session.has_logged_requests().then(|| session.link())??;
        Some(Self {
            session: Arc::downgrade(session),
            heard: link.heard_count(),
            link: Arc::downgrade(&link),
        })
    }

    fn if_heard(&self) -> Option<Arc<Session>> {
        self.link
            .upgrade()
            .filter(|link| link.heard_count() != self.heard)
            .and_then(|_| self.session.upgrade())
    }
}
