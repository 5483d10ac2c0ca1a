//! The state that all sessions of a server share, and the drain phase of the server.

use std::fmt::Debug;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::RwLock;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::account_sessions::AccountSessions;
use super::capabilities::Features;
use super::connection_metrics::ConnectionMetrics;
use super::hooks::Hooks;
use super::manager::SessionTable;
use super::message_counters::MessageCounters;
use super::message_pool::MessagePool;
use super::metrics::SessionMetrics;
use super::options::ConnectionOptions;
use super::proxy_table::ProxyTable;
use super::recovery::{SessionJournal, SessionStorage, StateProvider};
use super::requests_in_flight::RequestsInFlight;
use super::resume_timeouts::ResumeTimeouts;
use super::session::{DisconnectedUsage, Session, SessionOptions, publish};
use crate::dispatch::{BoxFuture, MethodError, PublishResult, Registry};
use base::{Clock, Live, Random, StarlingId};
use hub::{Access, Hub};
use identity::{Authenticator, StateTokens};
use protocol::{
    Codec, OUTGOING_BYTES_MAX, PROTOCOL_NAME, PROTOCOL_VERSION, Payload, SERVER_TOPIC_NAMESPACES,
};
use telemetry::Metrics;

/// More namespaces of notifications that our clients act on: frames of a watched session, and the
/// messages between browser tabs. Unlike those of the protocol, a configuration may use them.
const CLIENT_TOPIC_NAMESPACES: [&str; 2] = ["sessions", "tabs"];

/// The state that all sessions share. Its dependencies are read like fields of its own.
#[derive(Debug)]
pub struct ServerState {
    deps: SessionDeps,
    /// The metrics of connections, messages and calls.
    pub connection_metrics: Arc<ConnectionMetrics>,
    /// The metrics of sessions.
    pub session_metrics: Arc<SessionMetrics>,
    /// The requests for which a drain of this server waits.
    pub in_flight: Arc<RequestsInFlight>,
    pub(super) account_sessions: AccountSessions,
    pub(super) journal: SessionJournal,
    pub(super) table: RwLock<SessionTable>,
    pub(super) resume_timeouts: ResumeTimeouts,
    pub(super) disconnected: DisconnectedUsage,
    pub(super) missed_messages: MessagePool,
    pub(super) proxied: ProxyTable,
    pub(super) message_counters: MessageCounters,
    drain: AtomicU8,
    /// Cancelled with [`DrainPhase::Refusing`].
    pub(crate) refusing: CancellationToken,
    nested_requests: AtomicBool,
    pub(crate) compound_requests: TaskTracker,
    drain_window_ms: AtomicU64,
}

/// The phase of the graceful shutdown.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum DrainPhase {
    /// The server works normally.
    Running,
    /// New connections are refused; requests are still answered.
    Draining,
    /// Requests are refused with SERVER_DRAINING.
    Refusing,
}

/// The dependencies of all sessions.
#[derive(Debug)]
pub struct SessionDeps {
    /// The registry of methods.
    pub registry: Registry,
    /// The hooks of the embedding program.
    pub hooks: Hooks,
    /// The hub with all topics.
    pub hub: Hub,
    /// The metrics of the server.
    pub metrics: Arc<Metrics>,
    /// The clock.
    pub clock: Clock,
    /// The options of connections.
    pub options: Live<ConnectionOptions>,
    /// The options of sessions.
    pub session_options: SessionOptions,
    /// Issues and verifies state tokens.
    pub tokens: Arc<dyn StateTokens>,
    /// The state providers of the application.
    pub providers: Vec<StateProvider>,
    /// The storage for sessions; without it, they end with the process.
    pub storage: Option<Arc<dyn SessionStorage>>,
    /// Authenticates callers, if accounts are enabled.
    pub accounts: Option<Arc<dyn Authenticator>>,
    /// On a cluster: the right of this node to serve clients.
    pub leadership: Option<Arc<dyn Leadership>>,
}

/// The right of one node of a cluster to serve clients. Without it, the server refuses them as in a
/// shutdown (fencing), and must end soon.
pub trait Leadership: Debug + Send + Sync {
    /// Whether another node may serve them by now. Once it is `true`, it stays so.
    fn is_lost(&self) -> bool;
    /// Whether the leadership is lost, or its writes are refused for good. Slower than `is_lost`.
    fn is_over(&self) -> bool;
}

impl Deref for ServerState {
    type Target = SessionDeps;

    fn deref(&self) -> &SessionDeps {
        &self.deps
    }
}

impl ServerState {
    /// Creates the shared state of a server that is about to start.
    pub fn new(deps: SessionDeps) -> Self {
        let SessionOptions { write_delay, disconnection_ttl, .. } = &deps.session_options;
        Self {
            connection_metrics: deps.metrics.group(),
            session_metrics: deps.metrics.group(),
            in_flight: deps.metrics.group::<ConnectionMetrics>().in_flight.add_server(),
            account_sessions: AccountSessions::default(),
            disconnected: DisconnectedUsage::new(&deps.session_options),
            missed_messages: MessagePool::default(),
            proxied: ProxyTable::default(),
            message_counters: MessageCounters::of(&deps.metrics.group()),
            journal: SessionJournal::new(deps.storage.clone(), write_delay.get()),
            table: RwLock::default(),
            resume_timeouts: ResumeTimeouts::new(*disconnection_ttl, deps.storage.as_deref()),
            drain: AtomicU8::new(0),
            refusing: CancellationToken::new(),
            nested_requests: AtomicBool::new(false),
            compound_requests: TaskTracker::new(),
            drain_window_ms: AtomicU64::new(0),
            deps,
        }
    }

    /// The session with this id, connected or not.
    pub fn session(&self, id: StarlingId) -> Option<Arc<Session>> {
        self.table.read().get(id)
    }

    /// All sessions, connected or not.
    pub fn sessions(&self) -> Vec<Arc<Session>> {
        self.table.read().sessions()
    }

    /// Publishes in the name of the server.
    pub fn publish(&self, topic: &str, data: Payload) -> BoxFuture<Result<PublishResult, MethodError>> {
        publish(&self.hub, topic, data)
    }

    /// Whether a client would take a notification on this topic for one of the server, or for a
    /// publication that an access rule has admitted. Other clients must not send it one.
    pub fn is_reserved_topic(&self, topic: &str) -> bool {
        let namespace = topic.split(':').next().unwrap_or_default();
        SERVER_TOPIC_NAMESPACES.iter().chain(&CLIENT_TOPIC_NAMESPACES).any(|it| *it == namespace)
            || self.hub.namespace(topic).is_some_and(|it| it.options().publish != Access::Everyone)
    }

    /// The current drain phase.
    pub fn drain_phase(&self) -> DrainPhase {
        if self.is_deposed() {
            return DrainPhase::Refusing;
        }
        match self.drain.load(Ordering::SeqCst) {
            0 => DrainPhase::Running,
            1 => DrainPhase::Draining,
            _ => DrainPhase::Refusing,
        }
    }

    /// Whether another node of the cluster may serve the clients by now.
    pub(super) fn is_deposed(&self) -> bool {
        matches!(&self.deps.leadership, Some(leadership) if leadership.is_lost())
    }

    /// Whether this server is deposed, or about to be: none of its writes can succeed any more.
    pub(super) fn is_tenure_over(&self) -> bool {
        matches!(&self.deps.leadership, Some(leadership) if leadership.is_over())
    }

    /// Enters a drain phase. The phase never goes back.
    pub fn drain(&self, phase: DrainPhase) {
        self.drain.fetch_max(phase as u8, Ordering::SeqCst);
        if phase == DrainPhase::Refusing {
            self.refusing.cancel();
        }
    }

    /// Whether peers that owe an answer may make requests in [`DrainPhase::Refusing`].
    pub fn set_nested_requests(&self, admitted: bool) {
        self.nested_requests.store(admitted, Ordering::SeqCst);
    }

    pub(crate) fn admits_nested_requests(&self) -> bool {
        self.nested_requests.load(Ordering::SeqCst) && !self.is_deposed()
    }

    /// Whether a method still runs in [`DrainPhase::Refusing`]: it only reports on work, and the
    /// drain waits for other calls anyway.
    pub fn admits_report(&self, method: &str) -> bool {
        self.admits_nested_requests() && self.registry.get(method).is_some_and(|it| it.options().reports_work)
    }

    /// Whether a [`CompoundRequest`](crate::CompoundRequest) may still make calls.
    pub fn has_compound_requests(&self) -> bool {
        !self.compound_requests.is_empty()
    }

    /// Starts the graceful shutdown: clients are asked to reconnect within `window`.
    pub fn begin_drain(&self, window: Duration) {
        self.drain_window_ms.store(window.as_millis() as u64, Ordering::SeqCst);
        self.drain(DrainPhase::Draining);
    }

    /// The reconnect delay for one peer, chosen at random, so that not all reconnect at once.
    pub(super) fn drain_advice(&self, random: &mut Random) -> Value {
        let window = Duration::from_millis(self.drain_window_ms.load(Ordering::SeqCst));
        json!({ "reconnect_after_ms": random.up_to(window).as_millis() as u64 })
    }

    /// The data of `hello`, the first notification to a peer that knows our extensions.
    pub(super) fn hello(&self, session: StarlingId, codec: Codec) -> Value {
        let options = self.options.get();
        json!({
            "session": session.to_string(),
            "server": { "name": "helios", "version": env!("CARGO_PKG_VERSION") },
            "protocol": { "name": PROTOCOL_NAME, "version": PROTOCOL_VERSION },
            "codec": match codec { Codec::Json => "json", Codec::MsgPack => "msgpack" },
            "pingIntervalMs": options.ping_interval.as_ms(),
            "limits": {
                "messageBytes": options.message_bytes_max.0,
                "responseBytes": OUTGOING_BYTES_MAX,
                "requests": options.requests_max,
            },
            "capabilities": Features::new(self.hooks.proxy.is_some()),
        })
    }
}
