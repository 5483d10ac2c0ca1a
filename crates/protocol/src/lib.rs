//! The wire protocol: messages, names, codes and their two encodings. Pure: bytes in, values out.
//!
//! `protocol-spec/README.md` specifies it for people; this crate implements the same. Decoders
//! borrow: the envelope is parsed once, and payloads stay the bytes that the peer sent, so they are
//! never encoded again. Not here on purpose: sockets, sessions, and the meaning of any method.

mod close_code;
mod codec;
mod error_code;
pub mod json;
mod message;
pub mod msgpack;
mod names;
mod pattern;
mod payload;
mod portable;
mod request_id;
mod reserved_key;
mod violation;

pub use close_code::CloseCode;
pub use codec::{Codec, Dialect, EncodeError};
pub use error_code::{ErrorCode, Fault};
pub use message::{
    Decoded, ErrorMessage, Failure, Foreign, Incoming, InvalidMessage, Notification, Outgoing,
    PublicationMetadata, Request, Response, Severity, TraceFields,
};
pub use names::{
    InvalidName, METHOD_NAME_MAX, MethodName, SERVER_TOPIC_NAMESPACES, TOPIC_NAME_RULE, is_method_name,
    is_reserved, is_topic_name,
};
pub use pattern::{InvalidPattern, TopicPattern};
pub use payload::{Payload, PayloadError, Raw, decode_json, decode_value};
pub use request_id::RequestId;
pub use reserved_key::parse_json;
pub use violation::Violations;

/// The protocol name in every JSON envelope.
pub const PROTOCOL_NAME: &str = "helios-starling";

/// The protocol version that this server writes.
pub const PROTOCOL_VERSION: &str = "1.0.0";

/// The longest message that peers accept from the server, in bytes.
///
/// Existing clients measure a message after adding `"peer":false,` to it, which takes 13 bytes of
/// their limit of 1 MiB (wire document, section 3).
pub const OUTGOING_BYTES_MAX: usize = (1 << 20) - 13;

/// Subprotocol of a peer that supports our extensions and uses JSON.
pub const SUBPROTOCOL_JSON: &str = "helios-starling.v1";

/// Additional subprotocol of a client whose first message resumes a session.
pub const SUBPROTOCOL_RESUME: &str = "helios-starling.resume";

/// Offered beside the subprotocol by a client that opens another connection when it is asked to
/// move. Never chosen.
pub const SUBPROTOCOL_MOVE: &str = "helios-starling.move";

/// Topic of the first message of a client that resumes a session.
pub const TOPIC_RESUME: &str = "starling:resume";

/// Topic of acknowledgements, in both directions.
pub const TOPIC_ACK: &str = "starling:ack";

/// Topic of the first notification on a connection.
pub const TOPIC_HELLO: &str = "hello";

/// Topic of the notification that ends the replay of missed messages.
pub const TOPIC_RECOVERED: &str = "connection:recovered";

/// Topic of the notification that the server is draining for a shutdown.
pub const TOPIC_DRAINING: &str = "system:draining";

/// Topic of the notification that a subscriber misses publications.
pub const TOPIC_GAP: &str = "topic:gap";

/// Notifies of a subscription that is no longer permitted.
pub const TOPIC_ENDED: &str = "topic:ended";

/// Topic of presence diffs.
pub const TOPIC_PRESENCE: &str = "topic:presence";

/// Topic of the notification that the credentials of a peer have expired or soon will.
pub const TOPIC_AUTH_EXPIRED: &str = "auth:expired";

/// Topic of the notification that the permissions of a peer have changed.
pub const TOPIC_AUTH_CHANGED: &str = "auth:changed";

/// Whether notifications of this topic concern the connection: they are not numbered and never
/// replayed. The same holds for notifications about subscriptions, whose publications have
/// positions of their own.
pub fn is_about_connection(topic: &str) -> bool {
    matches!(
        topic,
        TOPIC_HELLO
            | TOPIC_RECOVERED
            | TOPIC_DRAINING
            | TOPIC_ACK
            | TOPIC_RESUME
            | TOPIC_GAP
            | TOPIC_PRESENCE
            | TOPIC_AUTH_EXPIRED
            | TOPIC_AUTH_CHANGED
    )
}

/// Subprotocol of a peer that supports our extensions and uses MessagePack.
pub const SUBPROTOCOL_MSGPACK: &str = "helios-starling.v1.msgpack";
