//! The change of a connection from polling to a WebSocket.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::sleep;

use super::engine::Engine;
use super::transport::PacketTransport;
use protocol::CloseCode;
use session::Link;

/// How long the change may take.
const PROBE_MAX: Duration = Duration::from_secs(10);

impl Engine {
    /// Counts a WebSocket for an upgrade. Returns whether it is the first one, which needs no place
    /// among the connections of the server: that of the polling client covers it.
    pub fn count_probe(&self) -> bool {
        !self.was_probed.swap(true, Ordering::Relaxed)
    }

    /// Lets a WebSocket probe the connection: one at a time, and not for long. Our own clients
    /// never upgrade.
    pub(super) fn begin_probe(self: &Arc<Self>, link: &Arc<Link>) -> bool {
        let mut probe = self.probe.lock();
        if !self.is_polling() || self.own.is_some() || probe.is_some() {
            return false;
        }
        *probe = Some(Arc::clone(link));
        drop(probe);
        let (engine, link) = (Arc::downgrade(self), Arc::downgrade(link));
        actix_rt::spawn(async move {
            sleep(PROBE_MAX).await;
            let Some((engine, link)) = engine.upgrade().zip(link.upgrade()) else { return };
            let is_used = matches!(&engine.state.lock().transport, PacketTransport::WebSocket(used) if Arc::ptr_eq(used, &link));
            if !is_used {
                engine.cancel_upgrade(&link);
                link.close(CloseCode::Policy, "the upgrade was not completed");
            }
        });
        true
    }

    /// The client has sent a ping over the probed WebSocket.
    pub(super) fn begin_upgrade(&self) {
        self.state.lock().upgrading = true;
        self.changed.notify_one();
    }

    /// The probed WebSocket was closed.
    pub(super) fn cancel_upgrade(&self, link: &Arc<Link>) {
        let mut probe = self.probe.lock();
        if probe.as_ref().is_some_and(|probed| Arc::ptr_eq(probed, link)) {
            *probe = None;
            self.state.lock().upgrading = false;
        }
    }

    /// Switches to a WebSocket, with the packets that wait. Returns `false` if it polls no more.
    pub(super) fn complete_upgrade(&self, link: &Arc<Link>) -> bool {
        let mut state = self.state.lock();
        if !matches!(state.transport, PacketTransport::Polling { .. }) {
            return false;
        }
        state.change_to(link);
        self.backlog.read_from(Some(Arc::clone(link)));
        drop(state);
        *self.probe.lock() = None;
        self.changed.notify_one();
        true
    }
}
