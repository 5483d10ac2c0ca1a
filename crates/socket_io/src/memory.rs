//! The memory that no WebSocket holds, for `connections.memory_max`: the packets of an engine, and
//! the events that are kept for connection state recovery.

use std::net::IpAddr;
use std::sync::{Arc, Weak};
use std::time::Instant;

use parking_lot::Mutex;
use serde_json::json;

use super::engine::Engine;
use super::engine_packet::EnginePacket;
use super::missed::MissedEvents;
use super::transport::PacketTransport;
use protocol::CloseCode;
use session::{ConnectionMetrics, EVICTION_REASON, Footprint, MemoryHolder, Session, TrafficCounter};

/// The events that a client may have missed. Without them, it is not recovered, and is told so.
pub(super) struct RecoveryBuffer {
    pub(super) events: Mutex<MissedEvents>,
    traffic: TrafficCounter,
    address: Option<IpAddr>,
    owner: Weak<Session>,
    metrics: Arc<ConnectionMetrics>,
}

impl Engine {
    /// Counts a packet that may stay in memory.
    pub(super) fn count_traffic(&self, bytes: usize) {
        if self.traffic.add(bytes)
            && let Some(me) = self.io.find(self.id())
        {
            self.io.shared().connection_metrics.unmeasured.add(Arc::<Self>::downgrade(&me));
        }
    }

    /// Lets its memory count for the user of this session.
    pub(super) fn set_owner(&self, session: Weak<Session>) {
        let mut state = self.state.lock();
        if let PacketTransport::WebSocket(link) = &state.transport {
            link.set_owner(session.clone());
        }
        state.owner = session;
    }

    /// The size of the packets for a client that polls.
    pub(super) fn outgoing_bytes(&self) -> usize {
        self.state.lock().queued_bytes() + self.own.as_ref().map_or(0, |own| own.kept_bytes())
    }
}

impl MemoryHolder for Engine {
    fn measure(&self) -> Footprint {
        self.traffic.reset();
        if self.has_ended() {
            // Its last packets have a limit of their own.
            return Footprint::default();
        }
        let incoming = self.assembler.lock().bytes() + self.backlog.bytes();
        let owner = self.state.lock().owner.clone();
        Footprint::new(self.address, &owner, incoming + self.outgoing_bytes())
    }

    fn evict(&self) -> bool {
        let code = CloseCode::TryAgainLater;
        let text = self.own.as_ref().map(|_| json!([code.code(), EVICTION_REASON]).to_string());
        // All under one lock: a later packet must not follow those that are dropped.
        self.end_after(Some(EnginePacket::Close(text.unwrap_or_default())), |state| {
            state.clear();
            self.own.iter().for_each(|own| own.keep(0, ""));
            if let PacketTransport::WebSocket(link) = &state.transport {
                link.close(code, EVICTION_REASON);
            }
        })
    }
}

impl RecoveryBuffer {
    pub(super) fn new(engine: &Engine, owner: Weak<Session>) -> Arc<Self> {
        let (events, traffic) = Default::default();
        let metrics = Arc::clone(&engine.io.shared().connection_metrics);
        Arc::new(Self { events, traffic, address: engine.address, owner, metrics })
    }

    /// Keeps the next event.
    pub(super) fn push(self: &Arc<Self>, packets: Vec<EnginePacket>) {
        let bytes = packets.iter().map(EnginePacket::len).sum();
        self.events.lock().push(packets);
        if self.traffic.add(bytes) {
            self.metrics.unmeasured.add(Arc::<Self>::downgrade(self));
        }
    }
}

impl MemoryHolder for RecoveryBuffer {
    fn measure(&self) -> Footprint {
        self.traffic.reset();
        let bytes = self.events.lock().bytes();
        Footprint::new(self.address, &self.owner, bytes).all_trimmable()
    }

    fn trim(&self) {
        self.events.lock().forget_until(Instant::now());
    }

    fn evict(&self) -> bool {
        false
    }
}
