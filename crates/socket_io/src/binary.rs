//! Binary attachments. In the data of a session, which is JSON, bytes are `{"$binary": "base64"}`.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::engine::Engine;
use super::packet::{ATTACHMENTS_MAX, Packet, WaitingPacket};

const BINARY: &str = "$binary";
const PLACE: &str = "_placeholder";

/// The JavaScript client disconnects if a packet with attachments is nested deeper.
const DEPTH_MAX: usize = 100;

/// Puts packets together, whose attachments follow them.
#[derive(Debug, Default)]
pub(super) struct Assembler {
    packet: Option<WaitingPacket>,
    attachments: Vec<Option<Vec<u8>>>,
    bytes: usize,
}

/// A packet and its size.
type Assembled = Option<(Packet, usize)>;

impl Engine {
    /// Handles a packet if it is complete. Returns whether it was expected.
    pub(super) fn assemble(
        self: &Arc<Self>,
        add: impl FnOnce(&mut Assembler) -> Result<Option<(Packet, usize)>, Unexpected>,
    ) -> bool {
        if self.has_ended() {
            return true;
        }
        let added = add(&mut self.assembler.lock());
        match added {
            Ok(complete) => complete.into_iter().for_each(|(packet, bytes)| self.handle(packet, bytes)),
            Err(Unexpected) => return false,
        }
        true
    }
}

impl Assembler {
    /// The size of the incomplete packet.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Takes a packet, and returns it if it is complete. Fails while another one is not.
    pub(super) fn packet(&mut self, packet: Packet, bytes: usize) -> Result<Assembled, Unexpected> {
        match (&self.packet, packet.attachments) {
            (Some(_), _) => Err(Unexpected),
            (None, 0) => Ok(Some((packet, bytes))),
            (None, _) => {
                *self = Self { packet: Some(packet.into()), attachments: Vec::new(), bytes };
                Ok(None)
            }
        }
    }

    /// Takes an attachment, and returns the packet with the last one. Together they have at most
    /// `limit` bytes.
    pub(super) fn attachment(&mut self, bytes: Vec<u8>, limit: usize) -> Result<Assembled, Unexpected> {
        let Some(packet) = &self.packet else { return Err(Unexpected) };
        self.bytes += bytes.len();
        if self.bytes > limit {
            return Err(Unexpected);
        }
        self.attachments.push(Some(bytes));
        if self.attachments.len() < packet.attachments {
            return Ok(None);
        }
        let Self { packet, mut attachments, bytes } = std::mem::take(self);
        let mut packet = Packet::from(packet.ok_or(Unexpected)?);
        packet.data.as_mut().and_then(|data| insert(data, &mut attachments)).ok_or(Unexpected)?;
        Ok(Some((packet, bytes)))
    }
}

/// A packet or an attachment that may not come now.
#[derive(Debug)]
pub(super) struct Unexpected;

/// Puts attachments in the places that data has for them, each in one. Fails if one is missing.
fn insert(data: &mut Value, attachments: &mut [Option<Vec<u8>>]) -> Option<()> {
    match data {
        Value::Object(members) if members.get(PLACE) == Some(&Value::Bool(true)) => {
            let number = members.get("num")?.as_u64()? as usize;
            *data = json!({ BINARY: STANDARD.encode(attachments.get_mut(number)?.take()?) });
            Some(())
        }
        Value::Object(members) => members.values_mut().try_for_each(|member| insert(member, attachments)),
        Value::Array(items) => items.iter_mut().try_for_each(|item| insert(item, attachments)),
        _ => Some(()),
    }
}

/// Takes the bytes out of data, and leaves a place for each. Data that clients could not read then
/// stays as it is.
pub(super) fn extract(data: &mut Value) -> Vec<Vec<u8>> {
    let mut attachments = Vec::new();
    if places_in(data, 0).is_some_and(|places| places <= ATTACHMENTS_MAX) {
        take(data, &mut attachments);
    }
    attachments
}

/// How many bytes are in data, or `None` if it is too deep or has a member that only places have.
fn places_in(data: &Value, depth: usize) -> Option<usize> {
    let below = |inner| places_in(inner, depth + 1);
    match data {
        _ if depth >= DEPTH_MAX => None,
        _ if base64_of(data).is_some() => Some(1),
        Value::Object(members) if members.contains_key(PLACE) => None,
        Value::Object(members) => members.values().map(below).sum(),
        Value::Array(items) => items.iter().map(below).sum(),
        _ => Some(0),
    }
}

fn base64_of(data: &Value) -> Option<&str> {
    data.as_object().filter(|members| members.len() == 1)?.get(BINARY)?.as_str()
}

fn take(data: &mut Value, attachments: &mut Vec<Vec<u8>>) {
    if let Some(bytes) = base64_of(data).and_then(|text| STANDARD.decode(text).ok()) {
        *data = json!({ PLACE: true, "num": attachments.len() });
        return attachments.push(bytes);
    }
    match data {
        Value::Object(members) => members.values_mut().for_each(|member| take(member, attachments)),
        Value::Array(items) => items.iter_mut().for_each(|item| take(item, attachments)),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(data: &Value, attachments: usize) -> Packet {
        Packet::parse(&format!("5{attachments}-{data}")).unwrap()
    }

    #[test]
    fn bytes_come_back_to_their_places() {
        let place = |number: usize| json!({ PLACE: true, "num": number });
        let packet = json!(["photo", { "small": place(0), "all": [place(1), 5] }]);
        let mut assembler = Assembler::default();
        assert!(assembler.packet(text(&packet, 2), 10).unwrap().is_none());
        assert!(assembler.packet(text(&packet, 2), 10).is_err(), "the first is not complete");
        assert!(assembler.attachment(vec![1, 2, 3], 100).unwrap().is_none());
        let (packet, bytes) = assembler.attachment(vec![4], 100).unwrap().unwrap();
        let mut data = packet.data.unwrap();
        assert_eq!((bytes, &data[1]["small"]), (14, &json!({ "$binary": "AQID" })));
        // The order of members is that of their names.
        assert_eq!(extract(&mut data), [vec![4], vec![1, 2, 3]]);
        assert_eq!(data[1]["all"][0], place(0));
    }

    #[test]
    fn an_attachment_has_one_place_and_all_have_a_limit() {
        let place = json!({ PLACE: true, "num": 0 });
        let mut assembler = Assembler::default();
        assembler.packet(text(&json!(["a", place, place]), 1), 10).unwrap();
        assert!(assembler.attachment(vec![0; 10], 100).is_err());
        let mut assembler = Assembler::default();
        assembler.packet(text(&json!(["a", place]), 2), 10).unwrap();
        assert!(assembler.attachment(vec![0; 91], 100).is_err());
    }

    #[test]
    fn data_that_clients_cannot_read_with_attachments_has_none() {
        let bytes = json!({ BINARY: "AA==" });
        let (many, forged) = (json!(vec![&bytes; 11]), json!({ PLACE: true, "num": 99 }));
        let deep = (0..DEPTH_MAX).fold(json!(1), |inner, _| json!([inner]));
        for data in [many, json!([bytes, forged]), json!([bytes, { BINARY: forged }]), json!([bytes, deep])] {
            let mut written = data.clone();
            assert!(extract(&mut written).is_empty());
            assert_eq!(written, data);
        }
    }
}
