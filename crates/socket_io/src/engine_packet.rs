//! Packets of Engine.IO 4, and several of them in the body of a long-polling request.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

/// A packet of the transport.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum EnginePacket {
    /// The handshake, with its JSON text.
    Open(String),
    /// Either side ends the connection. Our own clients learn the close code and the reason.
    Close(String),
    /// The server asks whether the client is alive. With a text, a client probes a new transport.
    Ping(String),
    /// The answer to a ping, with its text.
    Pong(String),
    /// A text message.
    Text(String),
    /// A binary message.
    Binary(Vec<u8>),
    /// The client switches to the transport that it has probed.
    Upgrade,
    /// Ends a long-polling request that has nothing else to say.
    Noop,
}

/// Separates packets in a body.
const SEPARATOR: char = '\u{1e}';

impl EnginePacket {
    /// Reads a packet in a text frame, or `None` if it is none.
    pub fn parse(text: &str) -> Option<Self> {
        let (kind, rest) = text.split_at_checked(1)?;
        Some(match kind {
            "0" => Self::Open(rest.to_owned()),
            "1" => Self::Close(rest.to_owned()),
            "2" => Self::Ping(rest.to_owned()),
            "3" => Self::Pong(rest.to_owned()),
            "4" => Self::Text(rest.to_owned()),
            "5" => Self::Upgrade,
            "6" => Self::Noop,
            "b" => Self::Binary(STANDARD.decode(rest).ok()?),
            _ => return None,
        })
    }

    /// Reads the packets in a body, or `None` if one of them is none, or there are too many.
    pub fn parse_all(body: &str) -> Option<Vec<Self>> {
        // A packet of two bytes takes fifty times as much in memory.
        const PACKETS_MAX: usize = 100_000;
        let packets = body.split(SEPARATOR).enumerate();
        packets.map(|(number, packet)| Self::parse(packet).filter(|_| number < PACKETS_MAX)).collect()
    }

    /// Writes the packet as text.
    pub fn to_text(&self) -> String {
        match self {
            Self::Open(text) => format!("0{text}"),
            Self::Close(text) => format!("1{text}"),
            Self::Ping(text) => format!("2{text}"),
            Self::Pong(text) => format!("3{text}"),
            Self::Text(text) => format!("4{text}"),
            Self::Binary(bytes) => format!("b{}", STANDARD.encode(bytes)),
            Self::Upgrade => "5".to_owned(),
            Self::Noop => "6".to_owned(),
        }
    }

    /// Writes packets as one body.
    pub fn to_body(packets: &[Self]) -> String {
        packets.iter().map(Self::to_text).collect::<Vec<_>>().join(&SEPARATOR.to_string())
    }

    /// About how many bytes it takes in a queue.
    pub(super) fn len(&self) -> usize {
        match self {
            Self::Open(text) | Self::Close(text) | Self::Ping(text) | Self::Pong(text) | Self::Text(text) => {
                text.len() + 1
            }
            Self::Binary(bytes) => bytes.len() * 4 / 3 + 4,
            Self::Upgrade | Self::Noop => 1,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bodies_are_read_as_they_are_written() {
        let body = "4hello\u{1e}bAQIDBA==\u{1e}2\u{1e}1";
        let packets = EnginePacket::parse_all(body).unwrap();
        assert_eq!(
            packets[..2],
            [EnginePacket::Text("hello".into()), EnginePacket::Binary(vec![1, 2, 3, 4])]
        );
        assert_eq!(EnginePacket::to_body(&packets), body);
        for wrong in ["", "abc", "4a\u{1e}", "b?", "é"] {
            assert_eq!(EnginePacket::parse_all(wrong), None, "{wrong}");
        }
    }
}
