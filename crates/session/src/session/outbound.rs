//! The outbound side of a session: sends messages, and adds them to the replay buffer.

use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use serde::Serialize;
use tokio_util::sync::CancellationToken;

use super::Session;
use super::replay_buffer::{BufferLimits, Durability, ReplayBuffer};
use super::state::SessionState;
use crate::dispatch::SendError;
use crate::link::Link;
use crate::shared::ServerState;
use crate::websocket::{Opcode, write_frame};
use hub::DeliveryError;
use protocol::{Codec, Dialect, Outgoing, Payload, is_about_connection};

/// How long a peer has to answer a ping, and the pause before the next one.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);
const ASK_AGAIN: Duration = Duration::from_millis(100);

/// Who a message is for, which decides whether it is numbered and buffered.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum MessageScope {
    /// The connection: the message is useless on another one, so it is not numbered.
    Connection,
    /// The application.
    Application(Durability),
}

impl MessageScope {
    /// A response or progress, which is created again or stored with its request.
    pub(crate) const ANSWER: Self = Self::Application(Durability::Transient);

    /// What the next process must not replay: a secret response, a refusal, or a request.
    pub(crate) const WITHHELD: Self = Self::Application(Durability::Withheld);

    pub(super) fn of(message: &Outgoing<'_>) -> Self {
        match message {
            Outgoing::Notification { request_id: None, topic, .. } if is_about_connection(topic) => {
                Self::Connection
            }
            Outgoing::Notification { request_id: None, .. } => Self::Application(Durability::Durable),
            // Its caller ends with this process.
            Outgoing::Request { .. } => Self::WITHHELD,
            _ => Self::ANSWER,
        }
    }
}

impl SessionState {
    /// Sends or buffers a message. Returns whether there is a change to persist.
    pub(super) fn send(
        &mut self,
        payload: &[u8],
        scope: MessageScope,
        dialect: Dialect,
        shared: &ServerState,
    ) -> Result<bool, DeliveryError> {
        let opcode = opcode_of(dialect.codec);
        let MessageScope::Application(kind) = scope else {
            let link = self.lifecycle.link().ok_or(DeliveryError::Closed)?;
            return link.send(opcode, payload).map(|()| false);
        };
        self.send_or_buffer(payload, kind, dialect, shared, |link| match kind {
            Durability::Durable | Durability::Volatile => link.send_marked(opcode, payload),
            _ => link.send_answer(opcode, payload),
        })
    }

    /// Sends an answer that `encode` writes into the outbox. Returns `false` if that is not
    /// possible, for whatever reason: [`SessionState::send`] then buffers it, or says why it cannot
    /// be sent.
    pub(super) fn answer_in_place(
        &mut self,
        encode: impl FnOnce(&mut Vec<u8>) -> bool,
        dialect: Dialect,
        shared: &ServerState,
    ) -> bool {
        self.drop_written(dialect);
        let Self { lifecycle, replay_buffer, sent, dormant: None, .. } = self else { return false };
        let count = |payload: &[u8]| match replay_buffer {
            Some(replay_buffer) => replay_buffer.push(payload, Durability::Transient, limits(shared)),
            None => *sent += 1,
        };
        lifecycle.link().is_some_and(|link| link.send_in_place(opcode_of(dialect.codec), encode, count))
    }

    /// Sends or buffers a message whose frame is shared with other sessions.
    pub(super) fn send_frame(
        &mut self,
        frame: &Bytes,
        payload: &[u8],
        dialect: Dialect,
        shared: &ServerState,
    ) -> Result<bool, DeliveryError> {
        self.send_or_buffer(payload, Durability::Durable, dialect, shared, |link| link.send_shared(frame))
    }

    fn send_or_buffer(
        &mut self,
        payload: &[u8],
        kind: Durability,
        dialect: Dialect,
        shared: &ServerState,
        send: impl FnOnce(&Link) -> Result<(), DeliveryError>,
    ) -> Result<bool, DeliveryError> {
        self.drop_written(dialect);
        if self.dormant.is_some() && self.replay_buffer.is_none() {
            self.replay_buffer = Some(Box::new(ReplayBuffer::after(0)));
        }
        let Self { lifecycle, replay_buffer, share, .. } = self;
        let sent = lifecycle.link().map_or(Err(DeliveryError::Closed), |link| send(link));
        let Some(replay_buffer) = replay_buffer else {
            self.sent += u64::from(sent.is_ok());
            return sent.map(|()| false);
        };
        let mut limits = limits(shared);
        if sent.is_ok() {
            replay_buffer.push(payload, kind, limits);
            return Ok(kind == Durability::Durable);
        }
        if !share.admits_message(payload.len(), shared) {
            limits.messages_max = 0;
        }
        if replay_buffer.try_push(payload, kind, limits, &shared.missed_messages).is_err() {
            shared.session_metrics.turned_away.inc();
            return Err(DeliveryError::Full);
        }
        self.count_waiting(shared);
        Ok(kind == Durability::Durable)
    }

    /// Sends several frames at once. `None` if the replay buffer needs each message by itself.
    pub(super) fn send_unbuffered(
        &mut self,
        frames: &Bytes,
        count: usize,
    ) -> Option<Result<(), DeliveryError>> {
        if self.is_buffering() {
            return None;
        }
        let sent = self.lifecycle.link().map_or(Err(DeliveryError::Closed), |link| link.send_shared(frames));
        if sent.is_ok() {
            self.sent += count as u64;
        }
        Some(sent)
    }

    /// Removes written messages from the replay buffer, for a peer that sends no acknowledgements.
    pub(super) fn drop_written(&mut self, dialect: Dialect) {
        if let (false, Some(link), Some(replay_buffer)) =
            (dialect.extensions, self.lifecycle.link(), &mut self.replay_buffer)
        {
            replay_buffer.acknowledge(self.marked_from + link.marked_written());
        }
    }
}

impl Session {
    /// Replays the messages after `number`. Returns how many there were.
    pub(super) fn replay(&self, state: &SessionState, number: u64) -> usize {
        let (Some(link), Some(replay_buffer)) = (state.lifecycle.link(), &state.replay_buffer) else {
            return 0;
        };
        let opcode = opcode_of(self.dialect.codec);
        let replay = |payload: &&[u8]| match payload {
            [] => link.replay(opcode, &self.withheld()).is_ok(),
            payload => link.replay(opcode, payload).is_ok(),
        };
        // If the socket is closed already, the next resume replays them again.
        replay_buffer.messages_after(number).filter(replay).count()
    }

    /// Sends a request. If it is buffered, `buffered` gets its ordinal, under the lock.
    pub(crate) fn send_call(
        &self,
        request: &Outgoing<'_>,
        buffered: impl FnOnce(u64),
    ) -> Result<(), SendError> {
        let payload = self.written(request)?;
        let mut state = self.state.lock();
        let sent = state.send(&payload, MessageScope::WITHHELD, self.dialect, &self.shared);
        if let (Ok(_), Some(replay_buffer)) = (&sent, &state.replay_buffer) {
            buffered(replay_buffer.ordinal_of(replay_buffer.sent()));
        }
        drop(state);
        Ok(self.after_send(sent)?)
    }

    /// Keeps a request from being replayed: it has run, or its caller was told that it has failed.
    pub(crate) fn withdraw_call(&self, ordinal: u64) {
        self.state.lock().replay_buffer.iter_mut().for_each(|replay_buffer| replay_buffer.withdraw(ordinal));
    }

    /// Before the replay to a reloaded page: fails the requests that the former one may have begun,
    /// if they must not run twice. Returns the token of that page: cancel it without the lock.
    pub(super) fn end_page(&self, state: &mut SessionState) -> Option<CancellationToken> {
        let SessionState { replay_buffer, page_token, .. } = state;
        self.pending
            .fail_at_most_once(|ordinal| replay_buffer.iter_mut().for_each(|it| it.withdraw(ordinal)));
        page_token.take()
    }

    /// The current connection.
    pub(crate) fn link(&self) -> Option<Arc<Link>> {
        self.state.lock().lifecycle.link().cloned()
    }

    /// Completes once the peer answers a ping, on whichever connection it has by then.
    pub(super) async fn wait_until_alive(me: Weak<Self>) {
        while let Some(link) = me.upgrade().map(|me| me.link()) {
            if let Some(link) = link
                && link.answers_within(ANSWER_WITHIN).await
            {
                return;
            }
            // A closed link fails at once, so there must be a pause.
            tokio::time::sleep(ASK_AGAIN).await;
        }
        std::future::pending().await
    }

    /// Sends a notification that only holds while this server runs, such as a lease. It is replayed
    /// after a lost connection; after a restart, only to a peer without extensions, which is not
    /// told of restarts.
    ///
    /// # Errors
    /// If the data cannot be encoded, or the peer is gone.
    pub fn notify_volatile(&self, topic: &str, data: &impl Serialize) -> Result<(), SendError> {
        let data = Payload::write(self.dialect.codec, data)?;
        let data = Some(data.as_raw());
        let message = Outgoing::Notification { request_id: None, topic, progress: false, data, peer: None };
        let kind = if self.dialect.extensions { Durability::Volatile } else { Durability::Durable };
        self.send_written(&self.written(&message)?, MessageScope::Application(kind))
    }

    /// How often its peer has resumed the session with `recovered: false`. The number grows before
    /// the peer is told, and before any later message is sent.
    pub fn gaps(&self) -> u32 {
        self.state.lock().resume.as_ref().map_or(0, |resume| resume.gaps)
    }

    /// Sends or buffers the message `payload`, whose whole frame is shared with other sessions.
    pub(crate) fn send_frame(&self, frame: &Bytes, payload: &[u8]) -> Result<(), DeliveryError> {
        let sent = self.state.lock().send_frame(frame, payload, self.dialect, &self.shared);
        self.after_send(sent)
    }

    /// Reports a change to the journal, if a message must be persisted or was rejected.
    pub(super) fn after_send(&self, sent: Result<bool, DeliveryError>) -> Result<(), DeliveryError> {
        if matches!(sent, Ok(true) | Err(DeliveryError::Full)) {
            self.schedule_write();
        }
        sent.map(drop)
    }

    /// Sends several shared frames at once. `None` if the session has a replay buffer.
    pub(super) fn send_unbuffered(&self, frames: &Bytes, count: usize) -> Option<Result<(), DeliveryError>> {
        self.state.lock().send_unbuffered(frames, count)
    }

    /// Handles an acknowledgement: the peer's application has handled everything up to `number`.
    pub(crate) fn acknowledge(&self, number: u64) {
        let mut state = self.state.lock();
        let is_confirmed = state.resume.as_mut().is_some_and(|resume| resume.confirm_permissions(number));
        let written = match &mut state.replay_buffer {
            Some(replay_buffer) => {
                replay_buffer.acknowledge(number);
                replay_buffer.has_pending_deletes()
            }
            None => false,
        };
        drop(state);
        if written || is_confirmed {
            self.schedule_write();
        }
    }
}

pub(super) fn limits(shared: &ServerState) -> BufferLimits {
    let options = &shared.session_options;
    BufferLimits { messages_max: options.buffer_messages_max, bytes_max: options.buffer_bytes_max.0 }
}

/// The frame type of a codec: text for JSON, binary for MessagePack.
pub(crate) fn opcode_of(codec: Codec) -> Opcode {
    match codec {
        Codec::Json => Opcode::Text,
        Codec::MsgPack => Opcode::Binary,
    }
}

/// Appends a frame with an encoded message of this codec.
pub fn write_message_frame(codec: Codec, payload: &[u8], buffer: &mut Vec<u8>) {
    write_frame(opcode_of(codec), payload, buffer);
}
