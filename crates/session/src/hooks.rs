//! Hooks of the embedding program: event listeners for sessions and for frames outside the
//! protocol, the choice of a proxy target, and authentication.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

use serde_json::{Map, Value};
use tokio_util::task::TaskTracker;

use super::listeners::Listeners;
use super::session::Session;
use crate::dispatch::{BoxFuture, MethodError, Starling};
use base::StarlingId;
use identity::Principal;
use protocol::Payload;

type ClaimsHook = Box<dyn Fn(&Starling) -> Map<String, Value> + Send + Sync>;
type IdentifyHook = Box<dyn Fn(&Handshake<'_>) -> Principal + Send + Sync>;

/// The query and headers of a WebSocket handshake.
pub struct Handshake<'a> {
    query: &'a str,
    header: &'a dyn Fn(&str) -> Option<String>,
}

impl<'a> Handshake<'a> {
    /// Creates a handshake from its query and a function that reads a header.
    pub fn new(query: &'a str, header: &'a dyn Fn(&str) -> Option<String>) -> Self {
        Self { query, header }
    }

    /// The value of a query parameter, not decoded.
    pub fn query(&self, name: &str) -> Option<&str> {
        let mut pairs = self.query.split('&').filter_map(|pair| pair.split_once('='));
        pairs.find(|(key, _)| *key == name).map(|(_, value)| value)
    }

    /// The value of a header, if it is text.
    pub fn header(&self, name: &str) -> Option<String> {
        (self.header)(name)
    }
}

impl fmt::Debug for Handshake<'_> {
    /// Prints only the name: query and headers may contain tokens.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Handshake")
    }
}

/// Chooses the receiver of a message that is addressed to another peer. `None` refuses the message.
pub type ProxyHook =
    Arc<dyn Fn(ProxyRequest) -> BoxFuture<Result<Option<StarlingId>, MethodError>> + Send + Sync>;

/// Decides about a new connection: as whom it is accepted (`None` is anonymous), or why not.
pub type ConnectHook =
    Arc<dyn Fn(ConnectRequest) -> BoxFuture<Result<Option<Principal>, MethodError>> + Send + Sync>;

/// A handshake whose client is not known yet.
#[derive(Clone, Debug, Default)]
pub struct ConnectRequest {
    /// The query, without a state token.
    pub query: String,
    /// The headers that are text, by name.
    pub headers: Map<String, Value>,
    /// The address of the client.
    pub address: Option<IpAddr>,
}

/// The hooks. They run on the thread of the connection, so they must be short or hand the work on.
#[derive(Default)]
pub struct Hooks {
    /// Called for the events of sessions, and for frames outside the protocol.
    pub listeners: Listeners,
    /// Work that listeners have handed on. A server that stops waits for it.
    pub listener_tasks: TaskTracker,
    /// Adds claims of the application to state tokens. Everybody who has a token can read them.
    pub token_claims: Option<ClaimsHook>,
    /// Chooses the receiver of messages with a `peer` field.
    pub proxy: Option<ProxyHook>,
    /// Decides about connections that no credentials have identified.
    pub connect: Option<ConnectHook>,
    /// Authenticates a handshake. Without this hook every peer is anonymous.
    pub identify: Option<IdentifyHook>,
    /// Called when the principal of a session or its permissions have changed.
    pub on_identity: Option<IdentityHook>,
}

/// A callback for sessions whose principal or permissions have changed.
pub struct IdentityHook(Recheck);

/// Checks again what a session is permitted to do.
type Recheck = Box<dyn Fn(&Arc<Session>, &Principal) + Send + Sync>;

impl IdentityHook {
    /// Creates a hook. `recheck` also gets the principal from before the change. It runs on the
    /// thread that makes the change, so it must be short.
    pub fn new(recheck: impl Fn(&Arc<Session>, &Principal) + Send + Sync + 'static) -> Self {
        Self(Box::new(recheck))
    }

    pub(crate) fn call(&self, session: &Arc<Session>, before: &Principal) {
        (self.0)(session, before);
    }
}

impl fmt::Debug for IdentityHook {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("IdentityHook")
    }
}

impl Hooks {
    /// The principal of a handshake.
    pub fn principal_of(&self, handshake: &Handshake<'_>) -> Principal {
        let identified = self.identify.as_ref().and_then(|hook| catch_panic("identify", || hook(handshake)));
        identified.unwrap_or_else(Principal::anonymous)
    }
}

/// The type of a message that is addressed to another peer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ProxyKind {
    /// A request; its response is returned to the sender.
    Request,
    /// A notification.
    Notification,
    /// An error message.
    Error,
}

/// A message that a peer addressed to another one.
#[derive(Clone, Debug)]
pub struct ProxyRequest {
    /// The type of the message.
    pub kind: ProxyKind,
    /// The sender.
    pub caller: Starling,
    /// The `peer` field of the message: `true`, an object or an array.
    pub peer: Value,
    /// The method or the topic; empty for an error message.
    pub name: String,
    /// The payload of a request, or the data of a notification.
    pub payload: Option<Payload>,
}

impl fmt::Debug for Hooks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Hooks").field("proxy", &self.proxy.is_some()).finish_non_exhaustive()
    }
}

/// Runs a hook and catches its panic, so that the connection survives it.
pub(super) fn catch_panic<T>(hook: &'static str, work: impl FnOnce() -> T) -> Option<T> {
    let done = std::panic::catch_unwind(std::panic::AssertUnwindSafe(work));
    done.inspect_err(|_| tracing::error!(hook, "a hook panicked")).ok()
}
