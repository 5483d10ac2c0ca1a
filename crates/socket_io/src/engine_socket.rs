//! The handler of a WebSocket that carries packets of Engine.IO.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::engine::Engine;
use super::engine_packet::EnginePacket;
use super::server::{SocketIo, SocketIoHandshake};
use protocol::CloseCode;
use session::websocket::Opcode;
use session::{ConnectionHandler, ConnectionSlot, Forwarder, Link};

/// Handles the messages of one WebSocket.
#[derive(Debug)]
pub struct EngineSocket {
    role: Role,
    link: Option<Arc<Link>>,
    /// Its place among the connections of the server, until it is the transport of one.
    slot: Option<ConnectionSlot>,
    via: Option<Box<dyn Forwarder>>,
}

#[derive(Debug)]
enum Role {
    /// A new connection begins when the socket opens.
    New(SocketIo, Option<Box<SocketIoHandshake>>),
    /// A connection that polls may go on over this socket.
    Probe(Arc<Engine>),
    /// The transport of a connection.
    Transport(Arc<Engine>),
    /// The connection that it names uses another socket.
    Refused,
}

impl EngineSocket {
    /// The socket of a new connection.
    pub fn new(io: &SocketIo, handshake: SocketIoHandshake) -> Self {
        Self { role: Role::New(io.clone(), Some(Box::new(handshake))), link: None, slot: None, via: None }
    }

    /// A socket to which an existing connection may change. See [`Engine::count_probe`].
    pub fn upgrading(engine: Arc<Engine>, slot: Option<ConnectionSlot>) -> Self {
        Self { role: Role::Probe(engine), link: None, slot, via: None }
    }

    /// Notes the follower that forwards the socket, in case it stops or is lost.
    #[must_use]
    pub fn via(self, via: Option<Box<dyn Forwarder>>) -> Self {
        Self { via, ..self }
    }

    fn receive(&mut self, packet: Option<EnginePacket>) {
        let Some(link) = &self.link else { return };
        let is_valid = match (&self.role, packet) {
            (Role::Transport(engine), Some(packet)) => engine.receive(packet),
            (Role::Probe(engine), Some(EnginePacket::Ping(text))) => {
                engine.begin_upgrade();
                link.send(Opcode::Text, EnginePacket::Pong(text).to_text().as_bytes()).is_ok()
            }
            (Role::Probe(engine), Some(EnginePacket::Upgrade)) => {
                if !engine.complete_upgrade(link) {
                    return link.close(CloseCode::Policy, "the connection has ended");
                }
                engine.state.lock().via = self.via.as_deref().map(Forwarder::node);
                (self.role, self.slot) = (Role::Transport(Arc::clone(engine)), None);
                true
            }
            _ => false,
        };
        if !is_valid {
            link.close(CloseCode::ProtocolError, "not a packet of Engine.IO");
        }
    }
}

impl ConnectionHandler for EngineSocket {
    fn opened(&mut self, link: &Arc<Link>) {
        self.link = Some(Arc::clone(link));
        match &mut self.role {
            Role::New(io, handshake) => {
                if let Some(handshake) = handshake.take() {
                    let engine = io.open(*handshake, Some(Arc::clone(link)));
                    engine.state.lock().via = self.via.as_deref().map(Forwarder::node);
                    self.role = Role::Transport(engine);
                }
            }
            Role::Probe(engine) => {
                if !engine.begin_probe(link) {
                    self.role = Role::Refused;
                    link.close(CloseCode::Policy, "the connection uses another socket");
                }
            }
            Role::Transport(_) | Role::Refused => {}
        }
    }

    fn text(&mut self, text: &str) {
        self.receive(EnginePacket::parse(text).filter(|packet| !matches!(packet, EnginePacket::Binary(_))));
    }

    fn binary(&mut self, bytes: &[u8]) {
        self.receive(Some(EnginePacket::Binary(bytes.to_owned())));
    }

    fn too_long(&mut self, _: u64, _: &[u8]) {
        if let Some(link) = &self.link {
            link.close(CloseCode::TooBig, "the message is too long");
        }
    }

    fn is_full(&self) -> bool {
        matches!(&self.role, Role::Transport(engine) if engine.is_full())
    }

    fn closed(&mut self, _: u16) {
        match &self.role {
            Role::Transport(engine) => {
                let is_lost = self.via.as_deref().is_some_and(Forwarder::is_lost);
                engine.has_lost_forwarder.store(is_lost, Ordering::Relaxed);
                engine.end(None);
            }
            Role::Probe(engine) => {
                if let Some(link) = &self.link {
                    engine.cancel_upgrade(link);
                }
            }
            Role::New(..) | Role::Refused => {}
        }
    }
}
