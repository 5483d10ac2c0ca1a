//! What a client gets: events, acknowledgements, and what it has missed.

use std::sync::{Arc, Weak};

use serde_json::{Value, json};

use super::binary;
use super::engine::Engine;
use super::engine_packet::EnginePacket;
use super::memory::RecoveryBuffer;
use super::packet::{Packet, PacketKind, is_reserved};
use session::Session;

/// The packets to one client in one namespace.
pub(super) struct OutgoingPackets {
    namespace: String,
    /// Missing while the client has lost its connection.
    pub(super) engine: Option<Arc<Engine>>,
    /// With this id the client may come back.
    pub(super) private_id: Option<String>,
    /// The client knows that it is connected. Until then, events wait.
    pub(super) connected: bool,
    waiting: Vec<EnginePacket>,
    pub(super) missed: Arc<RecoveryBuffer>,
}

impl OutgoingPackets {
    pub(super) fn new(engine: &Arc<Engine>, namespace: &str, owner: Weak<Session>) -> Self {
        Self {
            namespace: namespace.to_owned(),
            engine: Some(Arc::clone(engine)),
            private_id: None,
            connected: false,
            waiting: Vec::new(),
            missed: RecoveryBuffer::new(engine, owner),
        }
    }

    /// Tells the client that it is connected, and how it may come back.
    pub(super) fn send_connected(&self, session: &str) {
        let mut data = json!({ "sid": session });
        if let Some(id) = &self.private_id {
            data["pid"] = id.as_str().into();
        }
        self.send(Packet::new(PacketKind::Connect, &self.namespace, None, Some(data)));
    }

    /// Sends what has happened since the client connected.
    pub(super) fn begin(&mut self) {
        self.connected = true;
        for packet in std::mem::take(&mut self.waiting) {
            self.transmit(packet);
        }
    }

    /// Forgets the events for a client that is not connected yet.
    pub(super) fn discard_waiting(&mut self) {
        (self.waiting, *self.missed.events.lock()) = Default::default();
    }

    /// Sends an event. With an acknowledgement it is not repeated to a client that reconnects.
    pub(super) fn emit(&mut self, event: &str, mut arguments: Vec<Value>, ack: Option<u64>) {
        if is_reserved(event) {
            return tracing::debug!(event, "clients of Socket.IO accept no event with this name");
        }
        arguments.insert(0, event.into());
        let is_persisted = self.private_id.is_some() && ack.is_none();
        if is_persisted {
            // The client remembers the last argument as its offset.
            arguments.push(self.missed.events.lock().next().to_string().into());
        }
        let packets = write(Packet::new(PacketKind::Event, &self.namespace, ack, Some(arguments.into())));
        match self.connected {
            true => packets.iter().for_each(|packet| self.transmit(packet.clone())),
            false => self.waiting.extend(packets.iter().cloned()),
        }
        if is_persisted {
            self.missed.push(packets);
        }
    }

    /// Answers an event.
    pub(super) fn acknowledge(&self, ack: u64, arguments: Vec<Value>) {
        let packet = Packet::new(PacketKind::Ack, &self.namespace, Some(ack), Some(arguments.into()));
        write(packet).into_iter().for_each(|packet| self.transmit(packet));
    }

    pub(super) fn send(&self, packet: Packet) {
        self.transmit(EnginePacket::Text(packet.to_text()));
    }

    pub(super) fn transmit(&self, packet: EnginePacket) {
        if let Some(engine) = &self.engine {
            engine.send(packet);
        }
    }
}

/// Writes a packet and its attachments.
fn write(mut packet: Packet) -> Vec<EnginePacket> {
    let attachments = packet.data.as_mut().map(binary::extract).unwrap_or_default();
    packet.attachments = attachments.len();
    let text = EnginePacket::Text(packet.to_text());
    [text].into_iter().chain(attachments.into_iter().map(EnginePacket::Binary)).collect()
}
