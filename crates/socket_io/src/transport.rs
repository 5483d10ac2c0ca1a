//! The transport of a connection, and the packets that wait for it.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};

use super::engine_packet::EnginePacket;
use super::repeated_poll::AnsweredPoll;
use session::websocket::Opcode;
use session::{Link, Session};

/// The most bytes in the body of a request, as the handshake says.
pub(super) const PAYLOAD_BYTES_MAX: usize = 1_000_000;

/// The most packets in the answer to a poll of a Socket.IO client: those in Python accept no more.
pub(super) const PAYLOAD_PACKETS_MAX: usize = 16;

/// A transport, and the packets that wait for it.
#[derive(Debug)]
pub(super) struct TransportState {
    pub(super) transport: PacketTransport,
    queue: VecDeque<EnginePacket>,
    queued_bytes: usize,
    /// How many requests have waited for packets.
    polls: u64,
    pub(super) answered: AnsweredPoll,
    /// The client probes a WebSocket: polls end at once, so that it can go on there.
    pub(super) upgrading: bool,
    /// The follower that forwards the WebSocket or the last poll, until it announces its stop.
    pub(super) via: Option<u64>,
    /// The session for whose user its memory counts.
    pub(super) owner: Weak<Session>,
}

/// How packets reach the client.
#[derive(Debug)]
pub(super) enum PacketTransport {
    Polling {
        /// The request that waits for packets.
        waiting: Option<WaitingPoll>,
    },
    WebSocket(Arc<Link>),
    /// The connection has ended. This packet is still to be sent.
    Ended(Option<EnginePacket>),
}

/// A request that waits for packets.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct WaitingPoll {
    /// Tells it from all others of the connection.
    pub(super) id: u64,
    /// Its number from the client; 0 if it has none.
    number: u64,
}

impl Default for PacketTransport {
    fn default() -> Self {
        Self::Polling { waiting: None }
    }
}

/// Why a long-polling request gets no packets.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PollError {
    /// The connection has ended, or uses a WebSocket.
    Unknown,
    /// Another request is waiting, or this one was answered before.
    Twice,
}

impl TransportState {
    pub(super) fn new(transport: PacketTransport) -> Self {
        Self {
            transport,
            queue: VecDeque::new(),
            queued_bytes: 0,
            polls: 0,
            answered: AnsweredPoll::default(),
            upgrading: false,
            via: None,
            owner: Weak::new(),
        }
    }

    /// Lets a request wait for packets, and returns its id. It takes the place of an earlier one
    /// with the same number, which the network has repeated.
    pub(super) fn begin_poll(&mut self, number: u64) -> Result<u64, PollError> {
        let id = self.polls + 1;
        match &mut self.transport {
            PacketTransport::Polling { waiting: Some(other) } if number == 0 || other.number != number => {
                return Err(PollError::Twice);
            }
            PacketTransport::Polling { waiting } => *waiting = Some(WaitingPoll { id, number }),
            PacketTransport::WebSocket(_) => return Err(PollError::Unknown),
            PacketTransport::Ended(_) => {}
        }
        self.polls = id;
        Ok(id)
    }

    /// Whether no later request has taken the place of this one.
    pub(super) fn is_last_poll(&self, id: u64) -> bool {
        self.polls == id
    }

    /// A request waits no more.
    pub(super) fn end_poll(&mut self, id: u64) {
        if let PacketTransport::Polling { waiting } = &mut self.transport {
            *waiting = waiting.filter(|waiting| waiting.id != id);
        }
    }

    /// Keeps a packet for the next request. Returns how many bytes wait behind the first packet,
    /// which may have any length.
    pub(super) fn push(&mut self, packet: EnginePacket) -> usize {
        self.queued_bytes += packet.len();
        self.queue.push_back(packet);
        self.queued_bytes.saturating_sub(self.queue.front().map_or(0, EnginePacket::len))
    }

    pub(super) fn queued_bytes(&self) -> usize {
        self.queued_bytes
    }

    /// Drops the packets that wait.
    pub(super) fn clear(&mut self) {
        (self.queue, self.queued_bytes) = (VecDeque::new(), 0);
    }

    /// Whether the client has read enough that a message of `length` bytes may follow, or reads
    /// nothing any more. `queue_bytes_max` is the limit for clients that poll.
    pub(super) fn has_room(&self, length: usize, queue_bytes_max: usize) -> bool {
        match &self.transport {
            PacketTransport::Ended(_) => true,
            PacketTransport::WebSocket(link) if !self.upgrading => link.has_room(length),
            _ => self.queued_bytes == 0 || self.queued_bytes + length <= queue_bytes_max,
        }
    }

    /// Switches to a WebSocket, with the packets that wait.
    pub(super) fn change_to(&mut self, link: &Arc<Link>) {
        std::mem::take(&mut self.queue).iter().for_each(|packet| write(link, packet));
        (self.queued_bytes, self.upgrading) = (0, false);
        link.set_owner(self.owner.clone());
        self.transport = PacketTransport::WebSocket(Arc::clone(link));
    }

    /// The packets that wait, so many at most; `None` if there are none yet.
    pub(super) fn take(&mut self, packets_max: usize) -> Result<Option<Vec<EnginePacket>>, PollError> {
        let Self { transport, queue, queued_bytes, upgrading, .. } = self;
        let mut bytes = 0;
        let mut packets = Vec::new();
        while packets.len() < packets_max
            && let Some(packet) = queue.front()
            && (packets.is_empty() || bytes + packet.len() <= PAYLOAD_BYTES_MAX)
        {
            bytes += packet.len();
            packets.extend(queue.pop_front());
        }
        *queued_bytes = queued_bytes.saturating_sub(bytes);
        if queue.is_empty() {
            // An idle client does not keep the memory of a burst.
            queue.shrink_to(PAYLOAD_PACKETS_MAX);
        }
        if !packets.is_empty() {
            return Ok(Some(packets));
        }
        match transport {
            PacketTransport::Ended(last) => {
                last.take().map(|last| Some(vec![last])).ok_or(PollError::Unknown)
            }
            PacketTransport::WebSocket(_) => Ok(Some(vec![EnginePacket::Noop])),
            PacketTransport::Polling { .. } if *upgrading => Ok(Some(vec![EnginePacket::Noop])),
            PacketTransport::Polling { .. } => Ok(None),
        }
    }
}

/// Sends a packet over a WebSocket.
pub(super) fn write(link: &Link, packet: &EnginePacket) {
    // If the client does not read, the link closes itself.
    let _ = match packet {
        EnginePacket::Binary(bytes) => link.send(Opcode::Binary, bytes),
        packet => link.send(Opcode::Text, packet.to_text().as_bytes()),
    };
}
