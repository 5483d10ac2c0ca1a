//! One client of Engine.IO 4: its transport, the packets that wait for it, and the heartbeat.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use serde_json::json;
use tokio::sync::Notify;

use super::binary::Assembler;
use super::connect::ClientEvents;
use super::engine_packet::EnginePacket;
use super::heartbeat;
use super::packet::Packet;
use super::polling_client::PollingClient;
use super::repeated_poll::CacheBuster;
use super::server::{SocketIo, SocketIoHandshake};
use super::transport::{
    PAYLOAD_BYTES_MAX, PAYLOAD_PACKETS_MAX, PacketTransport, PollError, TransportState, write,
};
use identity::Principal;
use session::{Backlog, ConnectionSlot, Link, TrafficCounter, wait_for_room};

/// Sends each message back, as the test suite of Engine.IO wants it: HELIOS_TEST_ENGINE_ECHO. Not
/// in release builds.
#[cfg(debug_assertions)]
static ECHOES: std::sync::LazyLock<bool> =
    std::sync::LazyLock::new(|| std::env::var_os("HELIOS_TEST_ENGINE_ECHO").is_some());

/// A client, whichever transport it uses.
#[derive(Debug)]
pub struct Engine {
    id: String,
    pub(super) io: SocketIo,
    pub(super) principal: Principal,
    pub(super) address: Option<IpAddr>,
    /// The place of the connection. A client that may come back keeps it meanwhile.
    pub(super) slot: Mutex<Option<ConnectionSlot>>,
    /// The client of a namespace that needs no place of its own.
    pub(super) slot_user: Mutex<Option<ClientEvents>>,
    pub(super) state: Mutex<TransportState>,
    /// Something waits for a long-polling request, or its end has come.
    pub(super) changed: Notify,
    pub(super) pong: Notify,
    pub(super) ended: Notify,
    /// The events of each namespace that the client is connected to.
    pub(super) namespaces: Mutex<HashMap<String, ClientEvents>>,
    /// One of our own clients, which has no namespaces.
    pub(super) own: Option<Arc<PollingClient>>,
    /// What the client has sent, and nobody has read.
    pub(super) backlog: Arc<Backlog>,
    pub(super) traffic: TrafficCounter,
    /// The client has connected to a namespace.
    pub(super) connected: AtomicBool,
    /// The client has said that it leaves, so that nobody waits for it to come back.
    left: AtomicBool,
    /// The server has ended a session of this connection, or its last session has ended.
    pub(super) dismissed: AtomicBool,
    pub(super) assembler: Mutex<Assembler>,
    /// The WebSocket that is being probed.
    pub(super) probe: Mutex<Option<Arc<Link>>>,
    /// The client has opened a WebSocket for an upgrade.
    pub(super) was_probed: AtomicBool,
    /// Its WebSocket ends once all calls are answered.
    pub(super) is_draining: AtomicBool,
    /// Its WebSocket has ended with the follower that forwarded it.
    pub(super) has_lost_forwarder: AtomicBool,
}

impl Engine {
    /// Opens a connection. `link` is its WebSocket, if it begins with one.
    pub(super) fn open(
        io: &SocketIo,
        id: String,
        handshake: SocketIoHandshake,
        link: Option<Arc<Link>>,
        own: Option<Arc<PollingClient>>,
    ) -> Arc<Self> {
        let SocketIoHandshake { principal, address, slot } = handshake;
        let options = io.options();
        let upgrades = if link.is_some() || own.is_some() { &[][..] } else { &["websocket"] };
        let mut hello = json!({
            "sid": id, "upgrades": upgrades, "pingInterval": options.ping_interval.as_ms(),
            "pingTimeout": options.ping_timeout.as_ms(), "maxPayload": PAYLOAD_BYTES_MAX,
        });
        if own.is_some() {
            hello["sidInBody"] = true.into();
        }
        let backlog = Arc::<Backlog>::default();
        backlog.read_from(link.clone());
        let transport = link.map_or_else(PacketTransport::default, PacketTransport::WebSocket);
        let engine = Arc::new(Self {
            id,
            io: io.clone(),
            principal,
            address,
            slot: Mutex::new(slot),
            slot_user: Mutex::default(),
            state: Mutex::new(TransportState::new(transport)),
            changed: Notify::new(),
            pong: Notify::new(),
            ended: Notify::new(),
            namespaces: Mutex::default(),
            connected: AtomicBool::new(own.is_some()),
            own,
            backlog,
            traffic: TrafficCounter::default(),
            left: AtomicBool::new(false),
            dismissed: AtomicBool::new(false),
            assembler: Mutex::default(),
            probe: Mutex::default(),
            was_probed: AtomicBool::new(false),
            is_draining: AtomicBool::new(false),
            has_lost_forwarder: AtomicBool::new(false),
        });
        engine.send(EnginePacket::Open(hello.to_string()));
        actix_rt::spawn(heartbeat::beat(Arc::clone(&engine)));
        engine
    }

    /// The id that the client names with each request.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Sends a packet, or keeps it for the next long-polling request.
    pub(super) fn send(&self, packet: EnginePacket) {
        let mut state = self.state.lock();
        match &state.transport {
            PacketTransport::WebSocket(link) if !state.upgrading => write(&Arc::clone(link), &packet),
            PacketTransport::Ended(_) => {}
            _ => {
                let bytes = packet.len();
                let too_slow = state.push(packet) > self.io.queue_bytes_max();
                drop(state);
                self.count_traffic(bytes);
                self.changed.notify_one();
                if too_slow {
                    tracing::debug!(sid = self.id, "a client that polls too slowly is disconnected");
                    self.end(None);
                }
            }
        }
    }

    /// Waits until the client has read enough that a message of `length` bytes may follow, as long
    /// as `is_wanted` returns true.
    pub(super) async fn wait_for_room(&self, length: usize, is_wanted: impl Fn() -> bool) {
        let limit = self.io.queue_bytes_max();
        wait_for_room(|| self.state.lock().has_room(length, limit) || !is_wanted()).await;
    }

    /// Waits for packets, as the body of a long-polling request. `request` is its number if the
    /// client has one, and `via` the follower that forwards it.
    ///
    /// # Errors
    /// If the connection is over. Or if another request waits already, or this one repeats the last
    /// that was answered: both end the connection.
    pub async fn poll(
        &self,
        request: u64,
        cache_buster: Option<&str>,
        via: Option<u64>,
    ) -> Result<String, PollError> {
        let (number, packets_max) =
            if self.own.is_some() { (request, usize::MAX) } else { (0, PAYLOAD_PACKETS_MAX) };
        let buster = cache_buster.and_then(|text| CacheBuster::of(text, self.io.shared().clock.now_ms()));
        let started = {
            let mut state = self.state.lock();
            if let Some(again) = self.own.as_ref().and_then(|own| own.answer_to(request)) {
                return Ok(again);
            }
            match state.answered.is_repeated_by(buster) {
                true => Err(PollError::Twice),
                false => state.begin_poll(number).inspect(|_| state.via = via),
            }
        };
        let id = started.inspect_err(|error| {
            if *error == PollError::Twice {
                self.end(Some(EnginePacket::Close(String::new())));
            }
        })?;
        let _waiting = Waiting { engine: self, id };
        // Wakes the request whose place it has taken.
        self.changed.notify_one();
        let body = self.next_body(id, request, packets_max).await?;
        self.state.lock().answered.record(buster);
        Ok(body)
    }

    async fn next_body(&self, id: u64, request: u64, packets_max: usize) -> Result<String, PollError> {
        loop {
            {
                let mut state = self.state.lock();
                if !state.is_last_poll(id) {
                    // What has woken this one up may have been for the other.
                    self.changed.notify_one();
                    return Err(PollError::Twice);
                }
                if let Some(packets) = state.take(packets_max)? {
                    let body = EnginePacket::to_body(&packets);
                    // Under the lock: a repeated request finds the packets or this answer.
                    self.own.iter().for_each(|own| own.keep(request, &body));
                    return Ok(body);
                }
            }
            self.changed.notified().await;
        }
    }

    /// Whether a request with packets is here for the first time. Only our own clients number them.
    pub fn is_new(&self, request: u64) -> bool {
        self.own.as_ref().is_none_or(|own| own.is_new(request))
    }

    /// Whether it is one of our own clients.
    pub fn is_own(&self) -> bool {
        self.own.is_some()
    }

    /// Whether so much waits to be read that nothing more may come.
    pub fn is_full(&self) -> bool {
        self.backlog.is_full()
    }

    /// Whether requests of this transport are still accepted.
    pub fn is_polling(&self) -> bool {
        matches!(self.state.lock().transport, PacketTransport::Polling { .. })
    }

    /// Handles a packet of the client. Returns whether it was one that a client may send.
    pub fn receive(self: &Arc<Self>, packet: EnginePacket) -> bool {
        #[cfg(debug_assertions)]
        if *ECHOES && matches!(packet, EnginePacket::Text(_) | EnginePacket::Binary(_)) {
            self.send(packet);
            return true;
        }
        let bytes = packet.len();
        let is_valid = match packet {
            EnginePacket::Pong(_) => {
                self.pong.notify_one();
                if let Some(own) = &self.own {
                    own.receive(self.backlog.count(None, 0));
                }
                true
            }
            EnginePacket::Close(_) => {
                self.left.store(true, Ordering::Relaxed);
                self.end(Some(EnginePacket::Noop));
                true
            }
            EnginePacket::Text(text) => self.receive_text(&text),
            EnginePacket::Binary(bytes) => {
                let limit = self.io.shared().options.get().message_bytes_max.0;
                self.assemble(|assembler| assembler.attachment(bytes, limit))
            }
            EnginePacket::Noop => true,
            EnginePacket::Open(_) | EnginePacket::Ping(_) | EnginePacket::Upgrade => false,
        };
        self.count_traffic(bytes);
        if !is_valid {
            self.end(None);
        }
        is_valid
    }

    /// Ends the connection of a client that has sent something else than packets.
    pub fn refuse(&self) {
        self.end(None);
    }

    fn receive_text(self: &Arc<Self>, text: &str) -> bool {
        if let Some(own) = &self.own {
            own.receive(self.backlog.count(Some(text.to_owned()), text.len()));
            return true;
        }
        Packet::parse(text)
            .is_some_and(|packet| self.assemble(|assembler| assembler.packet(packet, text.len())))
    }

    /// Gives the place of the connection up. Clients that may come back have taken it before.
    pub(super) fn release_slot(&self) {
        let slot = self.slot.lock().take();
        drop(slot);
    }

    /// Whether the connection is over.
    pub(super) fn has_ended(&self) -> bool {
        matches!(self.state.lock().transport, PacketTransport::Ended(_))
    }

    /// Whether the client has said that it leaves.
    pub(super) fn has_left(&self) -> bool {
        self.left.load(Ordering::Relaxed)
    }
}

/// A request that waits. The next one may come when it is gone.
struct Waiting<'a> {
    engine: &'a Engine,
    id: u64,
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.engine.state.lock().end_poll(self.id);
    }
}
