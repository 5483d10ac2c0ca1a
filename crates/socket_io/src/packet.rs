//! Packets of Socket.IO 5, the protocol of version 4.

use serde_json::Value;

/// What a packet says.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum PacketKind {
    Connect,
    Disconnect,
    Event,
    Ack,
    ConnectError,
}

/// A packet. Its binary attachments follow as messages of their own.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Packet {
    pub(super) kind: PacketKind,
    pub(super) namespace: String,
    /// The number of the acknowledgement that it asks for, or is.
    pub(super) ack: Option<u64>,
    pub(super) data: Option<Value>,
    /// How many binary messages follow.
    pub(super) attachments: usize,
}

/// A packet that waits, with its data as text: parsed, it may take a hundred times the memory that
/// the limits count.
#[derive(Debug)]
pub(super) struct WaitingPacket {
    pub(super) attachments: usize,
    rest: Packet,
    data: Option<String>,
}

impl From<Packet> for WaitingPacket {
    fn from(mut packet: Packet) -> Self {
        let data = packet.data.take().map(|data| data.to_string());
        Self { attachments: packet.attachments, rest: packet, data }
    }
}

impl From<WaitingPacket> for Packet {
    fn from(WaitingPacket { rest, data, .. }: WaitingPacket) -> Self {
        Self { data: data.and_then(|text| protocol::parse_json(&text).ok()), ..rest }
    }
}

/// The most attachments of one packet, as in the client.
pub(super) const ATTACHMENTS_MAX: usize = 10;

/// Names of events that only the libraries themselves emit.
const RESERVED: [&str; 6] =
    ["connect", "connect_error", "disconnect", "disconnecting", "newListener", "removeListener"];

impl Packet {
    pub(super) fn new(kind: PacketKind, namespace: &str, ack: Option<u64>, data: Option<Value>) -> Self {
        Self { kind, namespace: namespace.to_owned(), ack, data, attachments: 0 }
    }

    /// Reads a packet, or `None` if the text is none.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (kind, mut rest) = text.split_at_checked(1)?;
        let (kind, is_binary) = match kind {
            "0" => (PacketKind::Connect, false),
            "1" => (PacketKind::Disconnect, false),
            "2" => (PacketKind::Event, false),
            "3" => (PacketKind::Ack, false),
            "4" => (PacketKind::ConnectError, false),
            "5" => (PacketKind::Event, true),
            "6" => (PacketKind::Ack, true),
            _ => return None,
        };
        let mut attachments = 0;
        if is_binary {
            let (count, behind) = rest.split_once('-')?;
            attachments = count.parse().ok().filter(|count| (1..=ATTACHMENTS_MAX).contains(count))?;
            rest = behind;
        }
        let mut namespace = "/";
        if rest.starts_with('/') {
            (namespace, rest) = rest.split_once(',').unwrap_or((rest, ""));
        }
        let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
        let ack = rest[..digits].parse().ok();
        let data = match &rest[digits..] {
            "" => None,
            data => Some(protocol::parse_json(data).ok()?),
        };
        // A query in the name of a namespace is of older clients.
        let namespace = namespace.split('?').next()?.to_owned();
        Some(Self { kind, namespace, ack, data, attachments }).filter(Self::is_valid)
    }

    fn is_valid(&self) -> bool {
        match (self.kind, &self.data) {
            (PacketKind::Connect, data) => data.as_ref().is_none_or(Value::is_object),
            (PacketKind::Disconnect, data) => data.is_none(),
            // Only servers send it.
            (PacketKind::ConnectError, _) => false,
            (PacketKind::Ack, Some(Value::Array(_))) => self.ack.is_some(),
            (PacketKind::Event, Some(Value::Array(arguments))) => match arguments.first() {
                Some(Value::String(name)) => !is_reserved(name),
                name => name.is_some_and(Value::is_number),
            },
            _ => false,
        }
    }

    /// Writes the packet.
    pub(super) fn to_text(&self) -> String {
        let kind = match (self.kind, self.attachments) {
            (PacketKind::Connect, _) => "0".to_owned(),
            (PacketKind::Disconnect, _) => "1".to_owned(),
            (PacketKind::Event, 0) => "2".to_owned(),
            (PacketKind::Ack, 0) => "3".to_owned(),
            (PacketKind::ConnectError, _) => "4".to_owned(),
            (PacketKind::Event, count) => format!("5{count}-"),
            (PacketKind::Ack, count) => format!("6{count}-"),
        };
        let namespace = if self.namespace == "/" { String::new() } else { format!("{},", self.namespace) };
        let ack = self.ack.map(|number| number.to_string()).unwrap_or_default();
        let data = self.data.as_ref().map(Value::to_string).unwrap_or_default();
        format!("{kind}{namespace}{ack}{data}")
    }
}

/// Whether clients do not accept an event with this name.
pub(super) fn is_reserved(event: &str) -> bool {
    RESERVED.contains(&event)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packets_are_read_as_they_are_written() {
        for text in [
            "0",
            "0{\"token\":\"123\"}",
            "0/admin,{\"a\":1}",
            "1",
            "1/admin,",
            "2[\"hey\",\"Jude\"]",
            "212[\"foo\"]",
            "2/admin,[\"bar\"]",
            "3/admin,13[\"bar\"]",
            "51-[\"baz\",{\"_placeholder\":true,\"num\":0}]",
            "61-/admin,15[{\"_placeholder\":true,\"num\":0}]",
            "2[7]",
        ] {
            let packet = Packet::parse(text).unwrap_or_else(|| panic!("{text}"));
            assert_eq!(packet.to_text(), text);
        }
        assert_eq!(Packet::parse("0/custom").unwrap().namespace, "/custom");
        for wrong in [
            "",
            "abc",
            "2",
            "2{}",
            "2[]",
            "2[null]",
            "2abc[\"a\"]",
            "2[\"connect\"]",
            "3[1]",
            "31",
            "0[]",
            "1[]",
            "5[\"a\"]",
            "50-[\"a\"]",
            "59999999-[\"a\"]",
            "é",
        ] {
            assert_eq!(Packet::parse(wrong), None, "{wrong}");
        }
    }
}
