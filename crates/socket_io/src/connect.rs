//! Connects a client to a namespace: a new session, or the one that it has lost its connection to.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use serde_json::{Value, json};
use tokio::sync::oneshot;

use super::client::NamespaceClient;
use super::draining::NamespaceDrain;
use super::engine::Engine;
use super::engine_packet::EnginePacket;
use super::packet::{Packet, PacketKind, WaitingPacket};
use base::network;
use identity::{AccountError, Principal, is_access_token};
use protocol::Dialect;
use session::{ConnectionSession, Mailbox, Unread, VirtualConnection};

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
    match open(&engine, is_first, &auth).await {
        // A task of its own takes less memory than the rest of this one.
        Ok(connection) => NamespaceClient::start(&engine, &namespace, connection, &auth, events),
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

/// Opens the session of a client.
async fn open(engine: &Engine, is_first: bool, auth: &Value) -> Result<VirtualConnection, Value> {
    let refused = |code: &str, text: String| json!({ "message": text, "data": { "code": code } });
    let (starlings, shared) = (engine.io.starlings(), engine.io.shared());
    let principal =
        authenticate(engine, auth).map_err(|error| refused("UNAUTHENTICATED", error.to_string()))?;
    let slot = match is_first {
        true => None,
        false => {
            let admitted = starlings.admit(engine.address.map(network)).await;
            let admitted =
                admitted.map_err(|_| refused("SERVER_DRAINING", "the server is stopping".into()))?;
            Some(admitted.map_err(|error| refused("TOO_MANY_CONNECTIONS", error.to_string()))?)
        }
    };
    let opened = starlings.new_session(Dialect::LEGACY, principal);
    let handler = ConnectionSession::new(opened, starlings.clone(), slot);
    Ok(VirtualConnection::open(handler, engine.address, shared))
}
