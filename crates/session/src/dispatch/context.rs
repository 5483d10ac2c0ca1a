//! The request context of a handler: who calls, how long there is, and notifications to the caller.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use serde::Serialize;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use super::error::MethodError;
use super::limits::RateLimitKey;
use super::method::Method;
use super::peer::PublishResult;
use super::registry::MethodId;
use super::running_calls::RunningCall;
use super::send_error::SendError;
use super::starling::Starling;
use crate::session::ConnectionEpoch;
use identity::Principal;
use protocol::{ErrorCode, Outgoing, Payload, Raw, RequestId, is_topic_name};

/// See [`Context::unless_draining`].
const DRAIN_PATIENCE: Duration = Duration::from_secs(1);

/// The context of one request. Clones refer to the same request.
#[derive(Clone, Debug)]
pub struct Context(Arc<Scope>);

#[derive(Debug)]
struct Scope {
    starling: Starling,
    /// The principal when the call began.
    principal: Arc<Principal>,
    /// The connection on which the request has arrived, if it has come from a session.
    connection: Option<ConnectionEpoch>,
    request_id: RequestId,
    method: MethodId,
    deadline: Instant,
    answered: AtomicBool,
    cancelled: AtomicBool,
    cancellation: OnceLock<CancellationToken>,
    sent: AtomicBool,
    sent_token: OnceLock<CancellationToken>,
}

/// The answer is no longer wanted: the deadline has passed or the session has ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Cancelled;

impl Context {
    pub(super) fn new(
        (starling, principal): (Starling, Arc<Principal>),
        connection: Option<ConnectionEpoch>,
        request_id: RequestId,
        method: MethodId,
        deadline: Instant,
    ) -> Self {
        Self(Arc::new(Scope {
            starling,
            principal,
            connection,
            request_id,
            deadline,
            method,
            answered: AtomicBool::new(false),
            cancelled: AtomicBool::new(false),
            cancellation: OnceLock::new(),
            sent: AtomicBool::new(false),
            sent_token: OnceLock::new(),
        }))
    }

    /// Returns the caller.
    pub fn starling(&self) -> &Starling {
        &self.0.starling
    }

    /// Returns the principal of the caller, with its permissions at the start of the call. For the
    /// current ones, see [`Starling::principal`].
    pub fn principal(&self) -> Arc<Principal> {
        Arc::clone(&self.0.principal)
    }

    /// Returns the key by which limits count the caller: its account, else its name, else its
    /// address.
    pub fn caller_key(&self) -> RateLimitKey {
        RateLimitKey::of(&self.0.principal, self.starling().address())
    }

    /// Returns a key that tells clients apart: the id of the session. Over HTTP, where each request
    /// has an id of its own, it is the [`Context::caller_key`].
    pub fn client_key(&self) -> String {
        match self.starling().transport() {
            super::Transport::Socket => self.starling().id().to_string(),
            super::Transport::Rest | super::Transport::Demo => self.caller_key().to_string(),
        }
    }

    /// Returns the id of the request.
    pub fn request_id(&self) -> RequestId {
        self.0.request_id
    }

    /// Returns the name of the method.
    pub fn method(&self) -> &str {
        self.method_entry().name()
    }

    /// Returns the time at which the caller stops waiting.
    pub fn deadline(&self) -> Instant {
        self.0.deadline
    }

    /// Returns the time until the deadline.
    pub fn remaining(&self) -> Duration {
        self.0.deadline.saturating_duration_since(Instant::now())
    }

    /// Keeps a handler that runs to completion from beginning a write after its deadline: the
    /// caller may have made a newer one.
    ///
    /// # Errors
    /// With `REQUEST_TIMEOUT` if the deadline has passed.
    pub fn check_deadline(&self) -> Result<(), MethodError> {
        if self.remaining().is_zero() { Err(ErrorCode::RequestTimeout.into()) } else { Ok(()) }
    }

    /// Waits for work that may take long and has no effect. A server that stops waits for running
    /// calls and refuses all others meanwhile, so it gives such work only one more second.
    ///
    /// # Errors
    /// With `METHOD_BUSY` if the work was dropped for that, and with `CONNECTION_LOST` if the call
    /// was cancelled: those of a session that has ended count for no limit, and must not pile up.
    pub async fn unless_draining<T>(&self, work: impl Future<Output = T>) -> Result<T, MethodError> {
        let is_late = async {
            self.starling().server().refusing.cancelled().await;
            tokio::time::sleep(DRAIN_PATIENCE).await;
        };
        tokio::select! {
            biased;
            done = work => Ok(done),
            _ = self.cancelled() => Err(ErrorCode::ConnectionLost.into()),
            // Clients would repeat SERVER_DRAINING under the same id, whose answer may be stored.
            () = is_late => Err(MethodError::of(ErrorCode::MethodBusy, "The server stops: call it again")),
        }
    }

    /// Waits until the answer is no longer wanted.
    pub async fn cancelled(&self) -> Cancelled {
        self.cancellation().cancelled().await;
        Cancelled
    }

    /// Returns a token for other tasks; it is cancelled when the answer is no longer wanted.
    pub fn cancellation(&self) -> CancellationToken {
        let token = self.0.cancellation.get_or_init(CancellationToken::new);
        if self.0.cancelled.load(Ordering::SeqCst) {
            token.cancel();
        }
        token.clone()
    }

    /// Waits until the answer was sent. Messages that are sent afterwards arrive behind it.
    pub async fn answer_sent(&self) {
        let token = self.0.sent_token.get_or_init(CancellationToken::new);
        if !self.0.sent.load(Ordering::SeqCst) {
            token.cancelled().await;
        }
    }

    /// Records that the answer was sent. For the code that sends it.
    pub fn mark_sent(&self) {
        self.0.sent.store(true, Ordering::SeqCst);
        if let Some(token) = self.0.sent_token.get() {
            token.cancel();
        }
    }

    /// Sends the caller a notification that belongs to this request. Only possible before the
    /// answer: clients drop later ones.
    ///
    /// # Errors
    /// If the topic name is invalid, the data cannot be encoded, the peer is gone, the request was
    /// answered, or the caller has logged out or lost the permission of the method.
    pub fn notify<T: Serialize + ?Sized>(&self, topic: &str, data: &T) -> Result<(), SendError> {
        self.send_notification(topic, data, false)
    }

    /// Publishes on a topic in the name of the server, without an access check. Returns once the
    /// publication is queued for every subscriber and, with a durable history, is on disk.
    ///
    /// # Errors
    /// If the data cannot be encoded, the namespace of the topic is not configured, or a durable
    /// history cannot be written.
    pub async fn publish<T: Serialize + ?Sized>(
        &self,
        topic: &str,
        data: &T,
    ) -> Result<PublishResult, MethodError> {
        self.0.starling.publish(topic, data).await
    }

    /// Sends a notification to all sessions for which `filter` returns `true`, connected or about
    /// to return. Returns the number of sessions that it was queued for.
    ///
    /// # Errors
    /// If the topic name is invalid or the data cannot be encoded.
    pub fn broadcast<T: Serialize + ?Sized>(
        &self,
        topic: &str,
        data: &T,
        filter: impl Fn(&Starling) -> bool,
    ) -> Result<usize, SendError> {
        self.0.starling.server().broadcast(topic, data, filter)
    }

    /// Reports progress to the caller; `percent` is clamped to 0 to 100.
    ///
    /// # Errors
    /// As [`Context::notify`].
    pub fn progress(
        &self,
        percent: f64,
        status: Option<&str>,
        details: Option<&Value>,
    ) -> Result<(), SendError> {
        let percent = if percent.is_nan() { 0.0 } else { percent.clamp(0.0, 100.0) };
        let progress = if percent.fract() == 0.0 { json!(percent as u8) } else { json!(percent) };
        let mut data = json!({ "type": "progress", "progress": progress });
        if let Some(status) = status {
            data["status"] = status.into();
        }
        if let Some(details) = details {
            data["details"] = details.clone();
        }
        self.send_notification("progress", &data, true)
    }

    /// Sends the caller a warning about a problem that does not stop the work.
    ///
    /// # Errors
    /// As [`Context::notify`].
    pub fn warn(&self, message: &str) -> Result<(), SendError> {
        self.send_notification("warn", &json!({ "message": message }), false)
    }

    /// Forwards a notification of the handler of this request.
    ///
    /// # Errors
    /// As [`Context::notify`].
    pub fn forward(&self, topic: &str, data: Option<Raw<'_>>) -> Result<(), SendError> {
        self.check_may_notify()?;
        let (request_id, progress) = (Some(&self.0.request_id), topic == "progress");
        self.0.starling.send(&Outgoing::Notification { request_id, topic, progress, data, peer: None })
    }

    fn send_notification<T: Serialize + ?Sized>(
        &self,
        topic: &str,
        data: &T,
        progress: bool,
    ) -> Result<(), SendError> {
        self.check_may_notify()?;
        if !is_topic_name(topic) {
            return Err(SendError::Topic(topic.to_owned()));
        }
        let data = Payload::write(self.0.starling.dialect().codec, data)?;
        self.0.starling.send(&Outgoing::Notification {
            request_id: Some(&self.0.request_id),
            topic,
            progress,
            data: Some(data.as_raw()),
            peer: None,
        })
    }

    fn check_may_notify(&self) -> Result<(), SendError> {
        if self.0.answered.load(Ordering::SeqCst) {
            return Err(SendError::Answered);
        }
        self.check_permission_of(&self.starling().principal()).map_err(|_| SendError::PermissionLost)
    }

    /// Closes the request for notifications.
    pub(super) fn mark_answered(&self) {
        self.0.answered.store(true, Ordering::Release);
    }

    /// [`Context::principal`], without a reference count.
    pub(super) fn first_principal(&self) -> &Arc<Principal> {
        &self.0.principal
    }

    pub(super) fn connection(&self) -> Option<ConnectionEpoch> {
        self.0.connection
    }

    pub(super) fn cancel(&self) {
        self.0.cancelled.store(true, Ordering::SeqCst);
        if let Some(token) = self.0.cancellation.get() {
            token.cancel();
        }
    }

    /// What a list of running calls says of this one.
    pub(super) fn running(&self, started: Instant) -> RunningCall {
        RunningCall { id: self.0.request_id, method: Arc::clone(self.method_entry()), started }
    }

    pub(super) fn method_entry(&self) -> &Arc<Method> {
        self.0.starling.server().registry.method(&self.0.method)
    }
}
