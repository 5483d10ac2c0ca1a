//! Connects a client to a namespace: a new session, or the one that it has lost its connection to.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tokio::sync::oneshot;

use super::client::NamespaceClient;
use super::draining::NamespaceDrain;
use super::engine::Engine;
use super::engine_packet::EnginePacket;
use super::packet::{Packet, PacketKind, WaitingPacket};
use base::{Random, network};
use identity::{AccountError, Principal, is_access_token};
use protocol::Dialect;
use session::{AdmissionError, ConnectionSession, ConnectionSlot, Mailbox, Unread, VirtualConnection};

/// What a client does in its namespace.
#[derive(Debug)]
pub(super) enum ClientEvent {
    Packet(WaitingPacket),
    /// It has received all that was sent before this time.
    Seen(Instant),
    Disconnect,
    /// The follower that forwards its WebSocket stops.
    Drain(NamespaceDrain),
}

/// The events of a client, from its connection.
pub(super) type ClientEvents = Arc<Mailbox<Unread<ClientEvent>>>;

/// A client that has reconnected.
#[derive(Debug)]
pub(super) struct ResumedClient {
    pub(super) engine: Arc<Engine>,
    pub(super) namespace: String,
    pub(super) events: ClientEvents,
    /// The last event that it has seen.
    pub(super) seen: u64,
    /// The principal of its credentials, or an anonymous one.
    pub(super) claimant: Principal,
    /// Gets the events back if it cannot go on.
    pub(super) accepted: oneshot::Sender<Result<(), ClientEvents>>,
}

/// The start of API keys.
const API_KEY: &str = "hk_";

/// The clients that wait for admission try again at random times within this window.
const ADMISSION_JITTER: Duration = Duration::from_secs(1);

/// Connects a client to a namespace, or refuses it. The first one has the place of the connection.
/// Its `auth` counts as unread until then, so that a client cannot start any number of these tasks.
pub(super) async fn connect(
    (engine, is_first): (Arc<Engine>, bool),
    namespace: String,
    mut unread: Unread<Option<Value>>,
    events: ClientEvents,
) {
    let hooks = &engine.io.shared().hooks;
    if (hooks.identify.is_some() || hooks.connect.is_some()) && engine.dismissed.load(Ordering::Relaxed) {
        // The client reconnects, so that the hook decides again who it is.
        return engine.end(Some(EnginePacket::Close(String::new())));
    }
    let auth = unread.item.take().unwrap_or_else(|| json!({}));
    let own = Arc::clone(&events);
    let refuse = |error: Value| {
        engine.leave(&namespace, &own);
        let packet = Packet::new(PacketKind::ConnectError, &namespace, None, Some(error));
        engine.send(EnginePacket::Text(packet.to_text()));
    };
    let Some(events) = resume(&engine, &namespace, &auth, events).await else { return };
    // A drain would wait for it. The client asks again on its next connection.
    let is_wanted = || engine.has_client(&namespace, &own) && !engine.is_draining.load(Ordering::Relaxed);
    match open(&engine, is_first, &auth, is_wanted).await {
        // A task of its own takes less memory than the rest of this one.
        Ok(Some(connection)) => NamespaceClient::start(&engine, &namespace, connection, &auth, events),
        Ok(None) => engine.leave(&namespace, &own),
        // After a refusal, the client would not try the next server.
        Err(error) if error["data"]["code"] == "SERVER_DRAINING" => {
            engine.end(Some(EnginePacket::Close(String::new())));
            engine.leave(&namespace, &own);
        }
        Err(error) => refuse(error),
    }
}

/// Lets a client go on that was here before. Returns its events if that is impossible.
async fn resume(
    engine: &Arc<Engine>,
    namespace: &str,
    auth: &Value,
    events: ClientEvents,
) -> Option<ClientEvents> {
    let Some(client) = auth["pid"].as_str().and_then(|id| engine.io.client(id)) else { return Some(events) };
    let seen = auth["offset"].as_str().and_then(|offset| offset.parse().ok()).unwrap_or(0);
    // `open` refuses the client. Its session waits for an attempt with valid credentials.
    let Ok(claimant) = authenticate(engine, auth) else { return Some(events) };
    let (accepted, answer) = oneshot::channel();
    let own = Arc::clone(&events);
    let (engine, namespace) = (Arc::clone(engine), namespace.to_owned());
    match client.send(ResumedClient { engine, namespace, events, seen, claimant, accepted }) {
        // It has ended in this moment.
        Err(back) => Some(back.events),
        // It may end before it has read this.
        Ok(()) => answer.await.unwrap_or(Err(own)).err(),
    }
}

/// Who a client is: by its "auth" if that has a login, and otherwise by its handshake.
fn authenticate(engine: &Engine, auth: &Value) -> Result<Principal, AccountError> {
    match (&engine.io.shared().accounts, auth["token"].as_str()) {
        (Some(accounts), Some(token)) if is_access_token(token) => accounts.authenticate_token(token),
        (Some(accounts), Some(key)) if key.starts_with(API_KEY) => accounts.authenticate_api_key(key),
        // Without a method that decides, nobody else could know what the token means.
        (Some(accounts), Some(other)) if engine.io.options().connect.is_empty() => {
            accounts.authenticate_token(other)
        }
        _ => Ok(engine.principal.clone()),
    }
}

/// Opens the session of a client. Returns `None` if it has left while it waited for its turn.
async fn open(
    engine: &Engine,
    is_first: bool,
    auth: &Value,
    is_wanted: impl Fn() -> bool,
) -> Result<Option<VirtualConnection>, Value> {
    let (starlings, shared) = (engine.io.starlings(), engine.io.shared());
    let slot = match is_first {
        true => None,
        false => match admit(engine, is_wanted).await? {
            None => return Ok(None),
            slot => slot,
        },
    };
    // Only now, because a login may end during the wait.
    let principal = authenticate(engine, auth).map_err(|error| refusal("UNAUTHENTICATED", &error))?;
    let opened = starlings.new_session(Dialect::LEGACY, principal);
    let handler = ConnectionSession::new(opened, starlings.clone(), slot);
    Ok(Some(VirtualConnection::open(handler, engine.address, shared)))
}

/// Gets a place among the connections. It waits for `connections.per_second` as long as `is_wanted`
/// returns true, because a client never tries again after a refusal.
async fn admit(engine: &Engine, is_wanted: impl Fn() -> bool) -> Result<Option<ConnectionSlot>, Value> {
    loop {
        let admitted = engine.io.starlings().admit(engine.address.map(network)).await;
        match admitted.map_err(|error| refusal("SERVER_DRAINING", &error))? {
            Ok(slot) => return Ok(Some(slot)),
            Err(AdmissionError::Rate { retry_after_ms }) if is_wanted() => {
                let jitter = Random::from_system().up_to(ADMISSION_JITTER);
                tokio::time::sleep(Duration::from_millis(retry_after_ms) + jitter).await;
            }
            Err(AdmissionError::Rate { .. }) => {}
            Err(error) => return Err(refusal("TOO_MANY_CONNECTIONS", &error)),
        }
        if !is_wanted() {
            return Ok(None);
        }
    }
}

/// The data of a `connect_error`.
fn refusal(code: &str, error: &dyn std::error::Error) -> Value {
    json!({ "message": error.to_string(), "data": { "code": code } })
}
