//! Graceful drain of one connection, before the follower that forwards it stops. Its client cannot
//! move, so new requests are refused, and running ones in both directions get time to finish.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::Session;
use crate::link::Link;
use protocol::CloseCode;

/// How long to wait for a moment without requests, before new ones are refused. It is most of the
/// drain, or one slow request would have many others refused.
const CALM: Duration = Duration::from_secs(4);

const STEP: Duration = Duration::from_millis(5);

/// The drain of a connection. Dropping it makes an open connection accept requests again.
#[derive(Debug)]
pub struct ConnectionDrain {
    session: Arc<Session>,
    link: Arc<Link>,
    began: Instant,
}

impl ConnectionDrain {
    /// The longest drain. The follower waits longer.
    pub const TIMEOUT: Duration = Duration::from_secs(6);

    pub(crate) fn new(session: Arc<Session>, link: Arc<Link>) -> Self {
        Self { session, link, began: Instant::now() }
    }

    /// Goes on serving until no request runs. A client whose requests overlap has no such moment,
    /// and is served for four seconds.
    pub async fn wait_for_calm(&self) {
        self.wait_while(CALM, || self.is_busy()).await;
    }

    /// Refuses new requests, and waits until the others are answered and the outbox is empty.
    pub async fn finish(&self) {
        if !self.link.is_open() {
            return;
        }
        self.link.set_refusing(true);
        self.session.mark_sent_away();
        // Another thread may just have admitted a request, or chosen this provider.
        sleep(STEP).await;
        self.wait_while(Self::TIMEOUT, || self.is_busy() || self.link.waiting_bytes() > 0).await;
    }

    fn is_busy(&self) -> bool {
        let session = &self.session;
        let can_answer_later = session.dialect.extensions && session.is_resumable();
        session.has_compound_requests()
            || (!can_answer_later && session.owes_answers())
            || !session.is_idle(&session.state.lock())
    }

    async fn wait_while(&self, limit: Duration, holds: impl Fn() -> bool) {
        while self.link.is_open() && holds() && self.began.elapsed() < limit {
            sleep(STEP).await;
        }
    }
}

impl Drop for ConnectionDrain {
    fn drop(&mut self) {
        if self.session.state.lock().inbound.is_stopped() {
            // Its messages count again on the next connection only.
            self.link.close(CloseCode::Restart, "the server restarts");
        }
        if self.link.is_open() {
            self.link.set_refusing(false);
            self.session.forget_drain();
        }
    }
}
