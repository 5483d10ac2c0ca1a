//! Keeps the notifications of a peer for other peers in order, although the hook that chooses their
//! receivers runs for several at once.

use std::time::Duration;

use tokio::time::{Instant, timeout_at};

use super::session::Session;
use crate::dispatch::{Peer, Turn, TurnQueue};

/// How long later requests wait for the hook. It may be calling the sender, whose response is
/// queued behind them.
const HOOK_WAIT: Duration = Duration::from_secs(1);

/// The notifications of a session that are being forwarded.
#[derive(Clone, Default)]
struct Forwards {
    queue: TurnQueue,
    /// From then on, later requests do not wait for them.
    overdue_at: Option<Instant>,
}

impl Forwards {
    /// When they become overdue, unless they are that already, or there are none.
    fn awaited_until(&self) -> Option<Instant> {
        self.overdue_at.filter(|at| !self.queue.is_empty() && Instant::now() < *at)
    }
}

impl Session {
    /// Takes the place behind the last notification.
    pub(super) fn next_forward(&self) -> Turn {
        self.extensions().with(|forwards: &mut Forwards| {
            // Otherwise each notification behind a slow hook would delay requests anew.
            if forwards.queue.is_empty() || forwards.awaited_until().is_some() {
                forwards.overdue_at = Some(Instant::now() + HOOK_WAIT);
            }
            forwards.queue.join()
        })
    }

    fn forwards(&self) -> Forwards {
        match self.shared.hooks.proxy {
            Some(_) => self.extensions().with(|forwards: &mut Forwards| forwards.clone()),
            None => Forwards::default(),
        }
    }

    /// Whether the notifications so far are forwarded, refused or overdue.
    pub(super) fn has_forwarded(&self) -> bool {
        self.forwards().awaited_until().is_none()
    }

    /// Waits until the notifications so far are forwarded, refused or overdue.
    pub(super) async fn wait_for_forwards(&self) {
        let forwards = self.forwards();
        if let Some(deadline) = forwards.awaited_until() {
            let _ = timeout_at(deadline, forwards.queue.emptied()).await;
        }
    }
}
