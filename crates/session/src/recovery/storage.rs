//! The storage interface for sessions that survive a restart, and its records.

use std::fmt::Debug;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use thiserror::Error;

use crate::dispatch::BoxFuture;
use crate::session::ClientHistory;
use base::StarlingId;
use identity::{KeyEpoch, Principal};
use protocol::{Codec, Dialect, RequestId};

/// Stores sessions. `methods/sessions` implements it on the store; this crate only relies on
/// written records being there for the next process.
pub trait SessionStorage: Send + Sync + Debug + 'static {
    /// Writes records in their order. Completes once they are as durable as the store promises,
    /// with the indices of those that it has refused: too long, beyond a quota, or it is full.
    /// Neighbours that are [`JournalEntry::is_atomic_with`] each other are refused together.
    fn write(&self, entries: Arc<[JournalEntry]>) -> BoxFuture<Result<Vec<usize>, SessionStorageError>>;
    /// Whether it has room for another session, and for its first requests.
    fn has_room(&self) -> bool;
    /// Whether the quota of its `owner` lets a session have values of so many bytes. For a session
    /// that is not stored yet, also whether the quota has room for another one.
    fn is_within_quota(&self, id: StarlingId, owner: &Principal, data_bytes: usize) -> bool;
    /// An id that changes whenever written records may have been lost, as by a restore.
    fn history(&self) -> u64;
    /// All stored sessions that have not ended.
    fn sessions(&self) -> Vec<(StarlingId, SessionRecord)>;
    /// The subscriptions of all sessions: the topic, and the stored subscription.
    fn subscriptions(&self) -> Vec<(StarlingId, String, Value)>;
    /// The stored contents of one session.
    fn contents(&self, id: StarlingId) -> StoredContents;
    /// The highest number of a stored message of the session; 0 if there is none.
    fn last_message(&self, id: StarlingId) -> u64;
    /// Whether the session was revoked, until the time in its [`SessionChange::Ended`].
    fn is_revoked(&self, id: StarlingId) -> bool;
    /// The uptime that was written last, in milliseconds.
    fn uptime_ms(&self) -> Option<u64>;
    /// Writes for how many milliseconds this process and earlier ones have run. `None` deletes it.
    fn write_uptime(&self, uptime_ms: Option<u64>) -> BoxFuture<Result<(), SessionStorageError>>;
}

/// Why records were not written. The storage logs the cause.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum SessionStorageError {
    /// The storage takes no writes now. A later retry may succeed.
    #[error("the session storage is unavailable")]
    Unavailable,
    /// A record is too long or beyond a quota, or the storage is full.
    #[error("the session storage has refused a record")]
    Refused,
}

/// One change of a session that is persisted.
#[derive(Clone, PartialEq, Debug)]
pub struct JournalEntry {
    /// The session.
    pub session: StarlingId,
    /// The change.
    pub change: SessionChange,
}

impl JournalEntry {
    /// Whether the record ends the session.
    pub fn is_end(&self) -> bool {
        matches!(self.change, SessionChange::Ended { .. })
    }

    /// Whether both are part of one change of a session's state. A request stands alone, and so
    /// does the end of a session.
    pub fn is_atomic_with(&self, other: &Self) -> bool {
        self.session == other.session && self.is_state() && other.is_state()
    }

    pub(super) fn is_state(&self) -> bool {
        !self.is_end() && self.request().is_none()
    }

    pub(super) fn request(&self) -> Option<RequestId> {
        if let SessionChange::Call { id, .. } = self.change { Some(id) } else { None }
    }
}

/// A persisted change of a session.
#[derive(Clone, PartialEq, Debug)]
pub enum SessionChange {
    /// The record of the session itself.
    Session(SessionRecord),
    /// A message that the peer may not have.
    Message {
        /// Its number.
        number: u64,
        /// Its bytes, in the codec of the session.
        payload: Arc<[u8]>,
    },
    /// The peer has this message, so it is deleted.
    Delivered {
        /// Its number.
        number: u64,
    },
    /// A request that is about to run, or has run.
    Call {
        /// Its id.
        id: RequestId,
        /// A checksum of method and payload, to tell a repeat from another request with this id.
        sum: u32,
        /// The response, once the request has run.
        answer: Option<Arc<[u8]>>,
        /// When the entry expires, in milliseconds since the Unix epoch.
        until_ms: u64,
    },
    /// A request that was removed from the request log.
    CallForgotten {
        /// Its id.
        id: RequestId,
    },
    /// A value that the session keeps by name, or its removal.
    Data {
        /// Its name.
        name: String,
        /// The value, as JSON text.
        value: Option<Box<str>>,
    },
    /// A subscription, or its end.
    Subscription {
        /// The topic or pattern.
        topic: String,
        /// The options and the position of the subscription.
        options: Option<Value>,
    },
    /// The session has ended, and everything about it is deleted.
    Ended {
        /// If the session was revoked: until when its tokens are refused as revoked.
        revoked_until_ms: Option<u64>,
    },
}

/// The record of a session, without its contents.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SessionRecord {
    /// The owner of the session.
    pub principal: Principal,
    /// The time of its creation, in milliseconds since the Unix epoch.
    pub created_at: u64,
    /// Whether the codec is MessagePack.
    pub msgpack: bool,
    /// Whether the peer knows our extensions.
    pub extensions: bool,
    /// The issue time of the newest token that was used. Older ones are superseded.
    pub used: u64,
    /// The clients that have had the session. Older versions have none.
    #[serde(default)]
    pub clients: ClientHistory,
    /// The message counts, if the process has shut down gracefully.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rest: Option<MessageCounts>,
    /// The number of the last lost message. A peer without it has missed something.
    #[serde(default)]
    pub lost: u64,
    /// Since when it has had no connection. Missing in the first seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disconnected: Option<DisconnectTime>,
    /// The [`SessionStorage::history`] in which it was written. Older versions have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<u64>,
    /// The epoch of the signing keys at its creation.
    #[serde(default, skip_serializing_if = "KeyEpoch::is_first")]
    pub key_epoch: KeyEpoch,
    /// The permissions of the owner have changed, and the peer may not have heard of it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub permissions_changed: bool,
}

/// When a session lost its connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DisconnectTime {
    /// In milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// As in [`SessionStorage::write_uptime`].
    pub uptime_ms: u64,
}

/// The message counts of a session.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MessageCounts {
    /// The number of the last message to the peer.
    pub sent: u64,
    /// The number of the first message in the replay buffer.
    pub first: u64,
    /// The number of messages received from the peer.
    pub received: u64,
}

/// The stored contents of a session.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct StoredContents {
    /// Messages with their numbers, the lowest first.
    pub messages: Vec<(u64, Vec<u8>)>,
    /// Requests with their checksums and responses, in the order in which they were last written.
    pub calls: Vec<(RequestId, Option<u32>, Option<Vec<u8>>)>,
    /// Values by name.
    pub data: Vec<(String, Value)>,
}

impl SessionRecord {
    /// The codec and the extensions that were agreed on in the handshake.
    pub fn dialect(&self) -> Dialect {
        let codec = if self.msgpack { Codec::MsgPack } else { Codec::Json };
        Dialect { codec, extensions: self.extensions }
    }
}
