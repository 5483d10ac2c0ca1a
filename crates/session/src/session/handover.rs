//! Make before break: the client of a session opens a connection to another node of the cluster before it
//! gives up the one that it has.

use std::sync::Arc;
use std::time::Duration;

use serde_json::json;

use super::Session;
use crate::link::Link;
use protocol::{CloseCode, TOPIC_DRAINING};

impl Session {
    /// Asks a peer that knows our extensions to move after a while, if `node` forwards its connection.
    pub(crate) fn announce_move(self: &Arc<Self>, node: u64, after: Duration) {
        if self.dialect.extensions && self.link().is_some_and(|link| link.forwarding_node() == Some(node)) {
            self.ask_to_move(after);
        }
    }

    fn ask_to_move(self: &Arc<Self>, after: Duration) {
        let advice = json!({ "reconnect_after_ms": after.as_millis() as u64, "move": true });
        // Fails for a peer that has disconnected meanwhile.
        let _ = self.starling().notify(TOPIC_DRAINING, &advice);
    }

    /// Before another server continues the session: a client that can move is asked to, and keeps its socket, which
    /// is returned. Any other connection is closed.
    pub(crate) fn hand_over(self: &Arc<Self>, after: Duration) -> Option<Arc<Link>> {
        let link = self.link()?;
        if !(link.can_move() && self.dialect.extensions && self.is_resumable()) {
            link.close(CloseCode::Restart, "the server restarts");
            return None;
        }
        self.ask_to_move(after);
        link.defer_close();
        self.detach_now();
        Some(link)
    }

    /// Detaches a connection that is being closed, without waiting for its end. Otherwise this server could
    /// report the disconnect after the next one has reported the resume.
    pub(crate) fn detach_now(self: &Arc<Self>) {
        let Some(link) = self.link() else { return };
        // A message that is being read now is not counted, so the client sends it again.
        self.state.lock().inbound.take_over();
        if !self.dialect.extensions && self.is_resumable() {
            // What is not written yet is replayed, and this client could not recognise it.
            link.mute_if_behind();
        }
        self.detach(&link, CloseCode::Restart.code());
    }
}
