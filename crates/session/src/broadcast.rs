//! Broadcasts: one notification to many sessions, encoded once for each codec.

use bytes::Bytes;
use serde::Serialize;

use super::session::opcode_of;
use super::shared::ServerState;
use super::websocket::write_frame;
use crate::dispatch::{Peer, SendError, Starling};
use protocol::{Codec, Outgoing, Payload, is_topic_name};

impl ServerState {
    /// Sends a notification to all sessions for which `filter` returns `true`. Returns the number
    /// of sessions that it was queued for.
    ///
    /// # Errors
    /// If the topic name is invalid or the data cannot be encoded.
    pub fn broadcast<T: Serialize + ?Sized>(
        &self,
        topic: &str,
        data: &T,
        filter: impl Fn(&Starling) -> bool,
    ) -> Result<usize, SendError> {
        if !is_topic_name(topic) {
            return Err(SendError::Topic(topic.to_owned()));
        }
        let (json, msgpack) =
            (self.notification(Codec::Json, topic, data)?, self.notification(Codec::MsgPack, topic, data)?);
        let chosen = self.sessions().into_iter().filter(|session| filter(&session.starling()));
        let reached = chosen.filter(|session| {
            let (frame, payload) = match session.dialect().codec {
                Codec::Json => &json,
                Codec::MsgPack => &msgpack,
            };
            session.send_frame(frame, payload).is_ok()
        });
        Ok(reached.count())
    }

    /// Encodes a notification. Returns the whole frame, and its payload.
    fn notification<T: Serialize + ?Sized>(
        &self,
        codec: Codec,
        topic: &str,
        data: &T,
    ) -> Result<(Bytes, Vec<u8>), SendError> {
        let data = Payload::write(codec, data)?;
        let data = Some(data.as_raw());
        let message = Outgoing::Notification { request_id: None, topic, progress: false, data, peer: None };
        let (mut payload, mut frame) = (Vec::new(), Vec::new());
        codec.encode(&message, self.clock.now_ms(), &mut payload)?;
        write_frame(opcode_of(codec), &payload, &mut frame);
        Ok((frame.into(), payload))
    }
}
