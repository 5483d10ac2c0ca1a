//! The end of a connection, and the time after it in which a client may poll for its last packets.

use std::sync::Arc;

use tokio::sync::Semaphore;

use super::binary::Assembler;
use super::engine::Engine;
use super::engine_packet::EnginePacket;
use super::transport::{PacketTransport, TransportState};
use protocol::CloseCode;

/// The memory for the last packets of all connections that have ended. These count for no limit
/// of connections any more.
static LINGERING_BYTES: Semaphore = Semaphore::const_new(64 << 20);

impl Engine {
    /// Ends the connection. A waiting request gets the last packet.
    pub(super) fn end(&self, last: Option<EnginePacket>) {
        self.end_after(last, |_| {});
    }

    /// The same, with a last change of its transport. Returns whether it had not ended yet.
    pub(super) fn end_after(
        &self,
        last: Option<EnginePacket>,
        change: impl FnOnce(&mut TransportState),
    ) -> bool {
        let lingers = last.is_some();
        let transport = {
            let mut state = self.state.lock();
            if matches!(state.transport, PacketTransport::Ended(_)) {
                return false;
            }
            change(&mut state);
            let is_polled = matches!(state.transport, PacketTransport::Polling { waiting: Some(_) });
            if !is_polled && (!lingers || self.has_left()) {
                state.clear();
            }
            std::mem::replace(&mut state.transport, PacketTransport::Ended(last))
        };
        *self.assembler.lock() = Assembler::default();
        self.backlog.read_from(None);
        if let PacketTransport::WebSocket(link) = transport {
            link.close(CloseCode::Normal, "");
        }
        let probe = self.probe.lock().take();
        probe.inspect(|link| link.close(CloseCode::Policy, "the connection has ended"));
        self.close_clients();
        self.changed.notify_one();
        match self.io.find(self.id()).filter(|_| lingers) {
            Some(engine) => engine.linger(),
            None => self.io.forget(self.id()),
        }
        self.ended.notify_one();
        true
    }

    fn close_clients(&self) {
        let namespaces = std::mem::take(&mut *self.namespaces.lock());
        if namespaces.is_empty() {
            self.release_slot();
        }
        namespaces.into_values().for_each(|events| events.close());
        if let Some(own) = &self.own {
            own.close();
        }
    }

    /// Stays for a while, so that a request that comes now still learns how it has ended. Without
    /// memory for the packets that wait, it learns only that it has.
    fn linger(self: Arc<Self>) {
        let room = LINGERING_BYTES.try_acquire_many(u32::try_from(self.outgoing_bytes()).unwrap_or(u32::MAX));
        if room.is_err() {
            let mut state = self.state.lock();
            state.clear();
            // Without a code, which our clients take for a lost connection.
            state.transport = PacketTransport::Ended(Some(EnginePacket::Close(String::new())));
            self.own.iter().for_each(|own| own.keep(0, ""));
        }
        actix_rt::spawn(async move {
            let _room = room;
            tokio::time::sleep(self.io.options().ping_timeout.get()).await;
            self.io.forget(self.id());
        });
    }
}
