//! Make before break: the client of a session opens a connection to another node of the cluster
//! before it gives up the one that it has.

use std::sync::Arc;
use std::time::Duration;

use serde_json::json;
use tokio::time::sleep;

use super::{ConnectionDrain, Session};
use crate::link::Link;
use base::ConnectionId;
use protocol::{CloseCode, TOPIC_DRAINING};

/// Time for a client to stop sending: a request that crosses the close frame gets no answer.
const NOTICE_PERIOD: Duration = Duration::from_millis(100);

/// How long a client waits for a silent address before it tries another one beside it. A follower
/// keeps its socket for 1.25 s, and a leader for 5 s. Until the next leader serves, all
/// addresses are silent, and more handshakes would only delay it.
const FOLLOWER_ATTEMPT_DELAY_MS: u64 = 400;
const LEADER_ATTEMPT_DELAY_MS: u64 = 3_000;

/// The last connection of a session whose follower has announced its stop, which it repeats.
#[derive(Default)]
struct Announced(Option<ConnectionId>);

impl Session {
    /// If `node` forwards the connection: asks a client that can move to do so after a while. Any
    /// other connection is drained and closed then.
    pub(crate) fn announce_move(self: Arc<Self>, node: u64, after: Duration, urls: &[String]) {
        let Some(link) = self.link().filter(|link| link.forwarding_node() == Some(node)) else { return };
        if self.extensions.with(|Announced(last)| last.replace(link.id())) == Some(link.id()) {
            return;
        }
        if link.can_move() && self.dialect.extensions {
            return self.ask_to_move(after, urls, FOLLOWER_ATTEMPT_DELAY_MS);
        }
        actix_rt::spawn(async move {
            sleep(after).await;
            if self.dialect.extensions {
                // Fails for a peer that has disconnected meanwhile.
                let _ = self.starling().notify(TOPIC_DRAINING, &json!({ "reconnect_after_ms": 0 }));
                sleep(NOTICE_PERIOD).await;
            }
            let drain = ConnectionDrain::new(self, Arc::clone(&link));
            drain.wait_for_calm().await;
            drain.finish().await;
            link.close(CloseCode::Restart, "the server restarts");
        });
    }

    /// Whether the follower of this connection has announced its stop.
    pub(super) fn is_forwarder_stopping(&self, link: &Link) -> bool {
        let mut is_stopping = false;
        self.extensions.if_present(|Announced(last)| is_stopping = *last == Some(link.id()));
        is_stopping
    }

    /// Whether the follower of one of its connections has announced its stop.
    pub(super) fn was_told_to_move(&self) -> bool {
        self.extensions.with(|Announced(last)| last.is_some())
    }

    fn ask_to_move(self: &Arc<Self>, after: Duration, urls: &[String], attempt_delay_ms: u64) {
        let advice = json!({
            "reconnect_after_ms": after.as_millis() as u64,
            "move": true,
            "urls": urls,
            "attempt_delay_ms": attempt_delay_ms,
        });
        // Fails for a peer that has disconnected meanwhile.
        let _ = self.starling().notify(TOPIC_DRAINING, &advice);
    }

    /// Before another server continues the session: a client that can move is asked to, and keeps
    /// its socket, which is returned. Any other connection is closed.
    pub(crate) fn hand_over(self: &Arc<Self>, after: Duration, urls: &[String]) -> Option<Arc<Link>> {
        let link = self.link()?;
        if !(link.can_move() && self.dialect.extensions && self.is_resumable()) {
            link.close(CloseCode::Restart, "the server restarts");
            return None;
        }
        // First, because another thread reads the socket, and the client may react at once.
        self.fence_connection();
        self.ask_to_move(after, urls, LEADER_ATTEMPT_DELAY_MS);
        link.defer_close();
        self.detach_now();
        Some(link)
    }

    /// Detaches a connection that is being closed, without waiting for its end. Otherwise this
    /// server could report the disconnect after the next one has reported the resume.
    pub(crate) fn detach_now(self: &Arc<Self>) {
        let Some(link) = self.link() else { return };
        self.fence_connection();
        if !self.dialect.extensions && self.is_resumable() {
            // What is not written yet is replayed, and this client could not recognise it.
            link.mute_if_behind();
        }
        self.detach(&link, CloseCode::Restart.code());
    }

    /// Further messages of the connection are neither handled nor counted, so the client sends them
    /// again on the next one.
    pub(crate) fn fence_connection(&self) {
        self.state.lock().inbound.take_over();
    }
}
