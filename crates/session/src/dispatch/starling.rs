//! The handle of a peer, as methods use it.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::error::MethodError;
use super::extensions::Extensions;
use super::limits::{RateLimitStatus, Transport};
use super::peer::{Peer, PeerCall, PublishResult, SessionPeer, TokenRequest};
use super::send_error::{CallError, SendError};
use super::session_data::{DataError, SessionData};
use crate::read_time;
use crate::shared::ServerState;
use base::StarlingId;
use identity::{IssuedToken, Principal};
use protocol::{CloseCode, Dialect, MethodName, Outgoing, Payload, is_topic_name};

/// A handle of a connected peer. Clones are cheap and refer to the same peer.
#[derive(Clone)]
pub struct Starling(Arc<dyn Peer>);

impl Starling {
    /// Wraps a peer.
    pub fn new(peer: Arc<dyn Peer>) -> Self {
        Self(peer)
    }

    /// Returns the id of the session.
    pub fn id(&self) -> StarlingId {
        self.0.id()
    }

    /// Returns the codec and extensions that were negotiated in the handshake.
    pub fn dialect(&self) -> Dialect {
        self.0.dialect()
    }

    /// Requests a heartbeat and waits until the peer has answered it.
    pub async fn confirm_alive(&self) {
        if let Some(session) = self.0.session() {
            session.confirm_alive().await;
        }
    }

    /// Returns the session, if the caller has one.
    pub(super) fn session(&self) -> Option<&dyn SessionPeer> {
        self.0.session()
    }

    /// Returns the current principal.
    pub fn principal(&self) -> Arc<Principal> {
        self.0.principal()
    }

    /// Replaces the principal on login or logout, if it is still `from` (compare-and-swap). Returns
    /// whether it was replaced. A method that logs its caller in must use
    /// [`Context::replace_principal`](super::Context::replace_principal).
    pub fn replace_principal(&self, from: &Arc<Principal>, to: Principal) -> bool {
        self.0.replace_principal(from, to)
    }

    /// Returns the IP address, if it is known.
    pub fn address(&self) -> Option<IpAddr> {
        self.0.address()
    }

    /// Returns the transport of its calls.
    pub fn transport(&self) -> Transport {
        self.0.transport()
    }

    /// Whether its connection ends in a few seconds, or has ended, with a node that stops. A long
    /// poll should return then, and the peer should get no more calls.
    pub fn is_behind_stopping_node(&self) -> bool {
        self.0.is_behind_stopping_node()
    }

    pub(super) fn report_rate_limit(&self, left: RateLimitStatus) {
        self.0.report_rate_limit(left);
    }

    /// Sends a notification.
    ///
    /// # Errors
    /// If the topic name is invalid, the data cannot be encoded, or the peer is gone.
    pub fn notify<T: Serialize + ?Sized>(&self, topic: &str, data: &T) -> Result<(), SendError> {
        self.notify_at(topic, data, read_time::wall_ms(&self.server().clock))
    }

    /// Sends a notification whose timestamp is the time of its event, in milliseconds since the
    /// Unix epoch. If several sessions get the same one while they are disconnected, it is in
    /// memory once. Over HTTP, notifications have no timestamp.
    ///
    /// # Errors
    /// As [`Starling::notify`].
    pub fn notify_at<T: Serialize + ?Sized>(
        &self,
        topic: &str,
        data: &T,
        at_ms: u64,
    ) -> Result<(), SendError> {
        if !is_topic_name(topic) {
            return Err(SendError::Topic(topic.to_owned()));
        }
        let data = Payload::write(self.dialect().codec, data)?;
        let data = Some(data.as_raw());
        let message = Outgoing::Notification { request_id: None, topic, progress: false, data, peer: None };
        match self.0.session() {
            // The protocol has no timestamp 0.
            Some(session) => session.send_at(&message, at_ms.max(1)),
            None => self.0.send(&message),
        }
    }

    /// Calls a method of the peer. Calls run concurrently and may be answered in any order.
    ///
    /// # Errors
    /// If the peer answers with an error or too late, disconnects, or returns data that does not
    /// fit `R`.
    pub async fn request<P, R>(&self, method: &str, payload: &P, timeout: Duration) -> Result<R, CallError>
    where
        P: Serialize + ?Sized,
        R: DeserializeOwned,
    {
        let payload = Payload::write(self.dialect().codec, payload).map_err(SendError::from)?;
        let data = self.request_raw(method, Some(payload), timeout).await?;
        let null = || Payload::write(self.dialect().codec, &()).map_err(SendError::from);
        let data = data.map_or_else(null, Ok)?;
        Ok(data.read().map_err(SendError::from)?)
    }

    /// Calls a method of the peer with an encoded payload and returns the data undecoded.
    ///
    /// # Errors
    /// As [`Starling::request`].
    pub async fn request_raw(
        &self,
        method: &str,
        payload: Option<Payload>,
        timeout: Duration,
    ) -> Result<Option<Payload>, CallError> {
        let method = MethodName::built_in(method).map_err(SendError::from)?;
        self.call(PeerCall { method, payload, timeout, caller: None, listener: None, at_most_once: false })
            .await
    }

    /// Calls a method of the peer on behalf of another caller.
    ///
    /// # Errors
    /// As [`Starling::request`].
    pub async fn call(&self, call: PeerCall) -> Result<Option<Payload>, CallError> {
        self.0.session().ok_or(SendError::NoSession)?.request(call).await
    }

    /// Queues any message.
    ///
    /// # Errors
    /// If it cannot be encoded or the peer is gone.
    pub fn send(&self, message: &Outgoing<'_>) -> Result<(), SendError> {
        self.0.send(message)
    }

    /// Returns a value of the session data.
    pub fn get<T: DeserializeOwned>(&self, name: &str) -> Option<T> {
        self.0.data().get(name).and_then(|value| serde_json::from_value(value).ok())
    }

    /// Stores a value in the session data. It survives disconnects and, once the session has a
    /// token, restarts of the server; [`Starling::saved`] waits until it is on disk.
    ///
    /// # Errors
    /// If the name is invalid, the value cannot be stored as JSON, or a limit is exceeded.
    pub fn set<T: Serialize + ?Sized>(&self, name: &str, value: &T) -> Result<(), DataError> {
        let allows = |bytes| self.0.session().is_none_or(|session| session.is_within_quota(bytes));
        self.0.data().set_within(name, serde_json::to_value(value).map_err(DataError::Json)?, allows)?;
        self.data_changed();
        Ok(())
    }

    /// Removes a value of the session data. Returns whether there was one.
    pub fn unset(&self, name: &str) -> bool {
        let was_there = self.0.data().remove(name);
        match self.0.session().filter(|session| session.is_journaled()) {
            Some(session) if was_there => session.data_changed(),
            Some(_) => {}
            None => self.0.data().forget_removal(name),
        }
        was_there
    }

    fn data_changed(&self) {
        if let Some(session) = self.0.session() {
            session.data_changed();
        }
    }

    /// Returns the session data.
    pub fn data(&self) -> &SessionData {
        self.0.data()
    }

    /// Waits until all state so far is on disk. Returns `false` if the session has no token, so
    /// that it is not persisted, or the store is not writable or has no room for its values.
    pub async fn saved(&self) -> bool {
        match self.0.session() {
            Some(session) => session.saved().await,
            None => false,
        }
    }

    /// Issues a token for session resumption, even after a restart of the server. From now on the
    /// session waits for its client after a disconnect.
    ///
    /// # Errors
    /// If a state provider fails, the token would be too long, or the store is not writable.
    pub async fn state_token(&self) -> Result<IssuedToken, MethodError> {
        self.state_token_with(TokenRequest::default()).await
    }

    /// Issues a token with claims or a lifetime of its own.
    ///
    /// # Errors
    /// As [`Starling::state_token`].
    pub async fn state_token_with(&self, request: TokenRequest) -> Result<IssuedToken, MethodError> {
        let session = self.0.session().ok_or_else(MethodError::needs_session)?;
        session.state_token(None, request).await
    }

    /// Returns whether the session is persisted, so that it survives a server restart.
    pub fn is_persisted(&self) -> bool {
        self.0.session().is_some_and(SessionPeer::is_persisted)
    }

    /// Revokes the tokens of the session; it ends with its connection.
    pub fn revoke(&self) {
        if let Some(session) = self.0.session() {
            session.revoke();
        }
    }

    /// Ends the session and closes its connection. Its messages that have not begun are dropped.
    pub fn close(&self, code: CloseCode, reason: &'static str) {
        if let Some(session) = self.0.session() {
            session.close(code, reason);
        }
    }

    /// Returns whether a socket is connected.
    pub fn is_connected(&self) -> bool {
        self.0.session().is_some_and(SessionPeer::is_connected)
    }

    /// Returns whether a message of about `bytes` would leave half of the outbox free.
    pub fn has_spare_room(&self, bytes: usize) -> bool {
        self.0.session().is_none_or(|session| session.has_spare_room(bytes))
    }

    /// Backpressure for a stream of notifications, which would close a client that reads slowly:
    /// waits until there is room for one of about `bytes`, for 10 seconds at most.
    pub async fn wait_for_room(&self, bytes: usize) {
        if !self.has_spare_room(bytes) {
            crate::wait_for_room(|| self.has_spare_room(bytes)).await;
        }
    }

    /// Returns a receiver of the connection state and its changes.
    pub fn presence(&self) -> watch::Receiver<bool> {
        self.0.session().map_or_else(|| watch::channel(false).1, SessionPeer::presence)
    }

    /// Publishes on a topic in the name of the server, without an access check. See
    /// [`super::Context::publish`].
    ///
    /// # Errors
    /// If the data cannot be encoded, or the topic is not configured or not writable.
    pub async fn publish<T: Serialize + ?Sized>(
        &self,
        topic: &str,
        data: &T,
    ) -> Result<PublishResult, MethodError> {
        let data = Payload::json(data).map_err(SendError::from)?;
        self.server().publish(topic, data).await
    }

    /// Returns the state of the server that it is connected to.
    pub fn server(&self) -> &ServerState {
        self.0.server()
    }

    /// Returns the in-memory values of the application.
    pub fn extensions(&self) -> &Extensions {
        self.0.extensions()
    }

    /// Returns a token that is cancelled when the session ends, or continues in a reloaded page.
    /// Tasks that serve a page, such as watches, end with it.
    pub fn page_ended(&self) -> CancellationToken {
        self.0.session().map_or_else(|| self.0.ended(), SessionPeer::page_ended)
    }

    /// Returns a token that is cancelled when the session ends.
    pub fn ended(&self) -> CancellationToken {
        self.0.ended()
    }
}

impl fmt::Debug for Starling {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Starling({})", self.id())
    }
}
