//! What a caller can do: the interface behind [`super::Starling`].

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Map, Value};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::BoxFuture;
use super::error::MethodError;
use super::extensions::Extensions;
use super::limits::{RateLimitStatus, Transport};
use super::running_calls::RunningCalls;
use super::send_error::{CallError, SendError};
use super::session_data::SessionData;
use crate::session::ConnectionEpoch;
use crate::shared::ServerState;
use base::StarlingId;
use identity::{IssuedToken, Principal};
use protocol::{CloseCode, Dialect, MethodName, Outgoing, Payload, Raw};

/// The result of a publish.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PublishResult {
    /// The position in the topic, as opaque text.
    pub position: String,
    /// The number of subscribers that the publication was queued for.
    pub delivered: usize,
}

/// What a new state token contains besides the session.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct TokenRequest {
    /// The instance of the client, to distinguish it from others with a copy of the token.
    pub client: Option<String>,
    /// How long the token is valid: by default `tokens.lifetime`; at most that, or 25 hours.
    pub lifetime: Option<Duration>,
    /// More claims of the application. Everybody who has the token can read them.
    pub claims: Map<String, Value>,
}

/// The capabilities of a caller. Sessions implement it, and so does the HTTP gateway.
pub trait Peer: Send + Sync + 'static {
    /// Returns the id of the session.
    fn id(&self) -> StarlingId;
    /// Returns the codec and extensions that were negotiated in the handshake.
    fn dialect(&self) -> Dialect;
    /// Returns the current principal.
    fn principal(&self) -> Arc<Principal>;
    /// Replaces the principal on login or logout, if it is still `from` (compare-and-swap). Returns
    /// whether it was replaced.
    fn replace_principal(&self, from: &Arc<Principal>, to: Principal) -> bool;
    /// Returns the IP address, if it is known.
    fn address(&self) -> Option<IpAddr>;
    /// Returns the transport of its calls.
    fn transport(&self) -> Transport;
    /// Receives the state of the rate limit that has the fewest tokens left after a call.
    fn report_rate_limit(&self, _: RateLimitStatus) {}
    /// Queues a message.
    ///
    /// # Errors
    /// If it cannot be encoded or the peer is gone.
    fn send(&self, message: &Outgoing<'_>) -> Result<(), SendError>;
    /// Returns the state of the server that it is connected to.
    fn server(&self) -> &ServerState;
    /// Returns the in-memory values of the application.
    fn extensions(&self) -> &Extensions;
    /// Returns the session data, which survives restarts.
    fn data(&self) -> &SessionData;
    /// Returns a token that is cancelled when the session ends.
    fn ended(&self) -> CancellationToken;
    /// Whether its connection ends, or has ended, with a node that stops.
    fn is_behind_stopping_node(&self) -> bool {
        false
    }
    /// Returns the session, if the caller has one.
    fn session(&self) -> Option<&dyn SessionPeer> {
        None
    }
}

/// Receives the notifications that a peer sends while it works on a call: topic and data.
pub type CallListener = Box<dyn Fn(&str, Option<Raw<'_>>) + Send + Sync>;

/// A call of a peer's method.
pub struct PeerCall {
    /// The method.
    pub method: MethodName,
    /// The parameters.
    pub payload: Option<Payload>,
    /// How long to wait for the answer.
    pub timeout: Duration,
    /// On whose behalf the server calls.
    pub caller: Option<Payload>,
    /// Receives progress and other notifications that belong to the call.
    pub listener: Option<CallListener>,
    /// Whether the call fails with [`CallError::Lost`] if a reloaded page takes the session over.
    /// Otherwise that page gets it too, although the former one may have begun it.
    pub at_most_once: bool,
}

impl fmt::Debug for PeerCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PeerCall({})", self.method.as_str())
    }
}

/// The capabilities of a caller with a session: it can be called, disconnected and resumed.
pub trait SessionPeer: Send + Sync {
    /// [`Peer::replace_principal`] on behalf of the client of a connection. `None` if another
    /// client has taken the session over since.
    fn replace_principal_for(
        &self,
        client: ConnectionEpoch,
        from: &Arc<Principal>,
        to: Principal,
    ) -> Option<bool>;
    /// Queues a message with this timestamp, in milliseconds since the Unix epoch.
    ///
    /// # Errors
    /// As [`Peer::send`].
    fn send_at(&self, message: &Outgoing<'_>, at_ms: u64) -> Result<(), SendError>;
    /// Calls a method of the peer and waits for the answer.
    fn request(&self, call: PeerCall) -> BoxFuture<Result<Option<Payload>, CallError>>;
    /// Ends the session and closes its connection.
    fn close(&self, code: CloseCode, reason: &'static str);
    /// Ends the session and revokes its tokens. An open socket stays open until it is closed.
    fn revoke(&self);
    /// Returns whether work that has waited may still be done for it: not after [`Self::close`], or
    /// once its credentials were revoked.
    fn admits_queued(&self) -> bool;
    /// Issues a session resumption token. `asker` is the connection that has requested it, if any.
    fn state_token(
        &self,
        asker: Option<ConnectionEpoch>,
        request: TokenRequest,
    ) -> BoxFuture<Result<IssuedToken, MethodError>>;
    /// Returns whether a socket is connected.
    fn is_connected(&self) -> bool;
    /// Returns whether the socket, if there is one, has room to spare for so many bytes.
    fn has_spare_room(&self, bytes: usize) -> bool;
    /// Returns a receiver of the connection state and its changes.
    fn presence(&self) -> watch::Receiver<bool>;
    /// Requests a heartbeat and waits until the peer has answered it.
    fn confirm_alive(&self) -> BoxFuture<()>;
    /// Returns a token that is cancelled when the session ends, or continues in a reloaded page:
    /// that page registers its watches and workers itself.
    fn page_ended(&self) -> CancellationToken;
    /// Returns the calls of the session that wait for something.
    fn running_calls(&self) -> &RunningCalls;
    /// Schedules the persisting of changed session data.
    fn data_changed(&self);
    /// Returns whether the session is persisted.
    fn is_persisted(&self) -> bool;
    /// Returns whether the journal takes its changes: it is persisted, and has no revoked tokens.
    fn is_journaled(&self) -> bool;
    /// Returns whether the storage quota lets the session have values of so many bytes.
    fn is_within_quota(&self, data_bytes: usize) -> bool;
    /// Waits until all state so far is on disk. Returns `false` if it cannot be written, or the
    /// session is not persisted.
    fn saved(&self) -> BoxFuture<bool>;
}
