//! Clients move to another node of a cluster, because their follower or the leader stops.

use std::sync::Arc;
use std::time::Duration;

use super::Starlings;
use crate::link::Link;
use crate::session::Session;
use base::Random;
use protocol::CloseCode;

/// How long a server that stops waits for a blocked handler. After that, the next server tells its
/// client that it does not know what was received.
const LAST_HANDLERS: Duration = Duration::from_secs(1);

/// Clients that keep a socket without a session here, until they have resumed on the next leader.
#[derive(Debug)]
pub struct MovingClients(Vec<Arc<Link>>);

impl MovingClients {
    /// How many of them still have that socket.
    pub fn count(&mut self) -> usize {
        self.0.retain(|link| link.is_deferred());
        self.0.len()
    }

    /// Closes the sockets of those that have not moved.
    pub fn close(self) {
        self.0.iter().for_each(|link| link.close(CloseCode::Restart, "the server restarts"));
    }
}

impl Starlings {
    /// Asks the peers whose connections a node of a cluster forwards to move to another one, each
    /// at a random time within `window`. Those that cannot move are closed with code 1012, once
    /// they have their answers. `urls` names nodes that can take them, and may be empty.
    pub fn announce_move(&self, node: u64, window: Duration, urls: &[String]) {
        let mut random = Random::from_system();
        for session in self.sessions() {
            session.announce_move(node, random.up_to(window), urls);
        }
    }

    /// Before another node leads: asks all peers that can move to do so within `window`, and closes
    /// the connections of the others. `urls` is as for [`Starlings::announce_move`].
    pub fn hand_over(&self, window: Duration, urls: &[String]) -> MovingClients {
        let mut random = Random::from_system();
        MovingClients(
            self.sessions()
                .iter()
                .filter_map(|session| session.hand_over(random.up_to(window), urls))
                .collect(),
        )
    }

    /// Detaches the sessions whose connections have not ended since [`Starlings::hand_over`].
    pub fn detach_all(&self) {
        self.sessions().iter().for_each(Session::detach_now);
    }

    /// Ignores further messages of all connections, and waits a second at most for those that other
    /// threads are handling. Call it before [`Starlings::persist_or_end_all`], and before anything
    /// that handlers use is closed.
    pub async fn stop_receiving(&self) {
        let sessions = self.sessions();
        sessions.iter().for_each(|session| session.fence_connection());
        let handled = async {
            for backlog in sessions.iter().filter_map(|session| session.backlog()) {
                backlog.handled().await;
            }
        };
        if tokio::time::timeout(LAST_HANDLERS, handled).await.is_err() {
            tracing::warn!("the server stops although the handler of a message has not returned");
        }
    }
}
