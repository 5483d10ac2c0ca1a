//! WebSocket connections and the sessions behind them.
//!
//! `websocket` is the framing, `connection` the actor of one socket, `link` its thread-safe handle.
//! `virtual_connection` is the same without a socket, and `message_socket` a socket without a
//! session: together they carry other protocols. `caller` and `session_caller` call methods and
//! follow topics for them. `connection_session` binds a socket to its session; `inbound` and
//! `route` process its messages; `idempotency` and `request_sequencer` keep a repeated request from
//! running twice, and `output_commit` a confirmed notification from being lost. `session` is the
//! state that outlives a socket, `recovery` the session resumption, `manager` the session table
//! with admission control, `account_sessions` the index by account, `message_pool` the interning of
//! missed messages, `memory` the eviction of clients, `user_shares` the fairness of limits,
//! `maintenance` the periodic work. Not here: the implementation of any method, the storage of
//! sessions, and HTTP beyond the raw socket that an upgrade leaves behind.

mod account_sessions;
mod active_users;
mod broadcast;
mod caller;
mod capabilities;
mod connection;
mod connection_metrics;
mod connection_session;
mod connection_traits;
#[cfg(any(debug_assertions, feature = "testing"))]
mod consistency;
pub mod dispatch;
mod feed_data;
mod forward_order;
mod heartbeat;
mod hooks;
mod idempotency;
mod inbound;
mod link;
mod listeners;
mod mailbox;
mod maintenance;
mod manager;
mod memory;
mod message_counters;
mod message_pool;
mod message_socket;
mod metrics;
mod options;
mod outbox;
mod output_commit;
mod pending;
mod proxy;
mod proxy_table;
mod read_time;
mod recovery;
mod request_sequencer;
mod requests_in_flight;
mod responses;
mod resume_message;
mod resume_timeouts;
mod route;
mod session;
mod session_caller;
mod shared;
mod unread;
mod user_shares;
mod virtual_connection;
pub mod websocket;

pub use caller::{Caller, CallerAnswer, CallerCommand, Feed, FeedEvent, FeedItem, MethodFailure};
pub use capabilities::{Capabilities, Features, ProtocolInfo};
pub use connection::Connection;
pub use connection_metrics::ConnectionMetrics;
pub use connection_session::ConnectionSession;
pub use connection_traits::{ConnectionHandler, SocketStream};
pub use feed_data::FeedData;
pub use hooks::{
    ConnectHook, ConnectRequest, Handshake, Hooks, IdentityHook, ProxyHook, ProxyKind, ProxyRequest,
};
pub use hub::DeliveryError;
pub use link::{Forwarder, Link, WatchedFrame, wait_for_room};
pub use listeners::{Listeners, ServerEvent, ServerListener};
pub use mailbox::Mailbox;
pub use manager::{
    AdmissionError, ConnectionSlot, MovingClients, ServerStopping, Starlings, StarlingsManager,
};
pub use memory::{
    EVICTION_REASON, Footprint, MemoryCharge, MemoryHolder, TrafficCounter, UnmeasuredConnections,
};
pub use message_socket::{MessageSocket, SocketMessages};
pub use metrics::SessionMetrics;
pub use options::{ConnectionOptions, ProxyMode};
pub use recovery::{
    DisconnectTime, InvalidNamespace, JournalEntry, MessageCounts, OpenedSession, ResumeRefusal,
    ResumeRequest, SessionChange, SessionEndReason, SessionEvent, SessionRecord, SessionStorage,
    SessionStorageError, StateProvider, StoredContents, check_namespaces,
};
pub use requests_in_flight::{CountedRequest, EarlierRequests, InFlightGauge, RequestsInFlight};
pub use session::write_message_frame;
pub use session::{
    ClientHistory, CompoundRequest, CompoundRequests, ConnectionDrain, RetainedBytes, Session, SessionLoad,
    SessionOptions, SessionSubscribeError, SubscribeOptions, SubscribeResult, SubscriptionAuthorization,
};
pub use session_caller::{SessionCaller, SessionEnd};
pub use shared::{DrainPhase, Leadership, ServerState, SessionDeps};
pub use unread::{Backlog, Unread};
pub use virtual_connection::{VirtualConnection, VirtualEvent};
