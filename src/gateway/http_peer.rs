//! The peer behind an HTTP request, as methods see it.

use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::Value as Json;
use tokio::sync::mpsc;
use tokio::sync::mpsc::error::TrySendError;
use tokio_util::sync::CancellationToken;

use super::http_connections::HttpConnections;
use base::StarlingId;
use identity::Principal;
use protocol::{Codec, Dialect, Outgoing, Raw};
use session::dispatch::{Extensions, Peer, RateLimitStatus, SendError, SessionData, Transport};
use session::{DeliveryError, ServerState};

/// Receives the notifications of a running method: topic and data.
pub(super) type ProgressSender = mpsc::Sender<(String, Json)>;

/// The sender of an HTTP request. It only receives the response: it has no session and gets no
/// messages.
pub(super) struct HttpPeer {
    pub(super) id: StarlingId,
    pub(super) transport: Transport,
    pub(super) address: Option<IpAddr>,
    /// The id of the follower that forwards the request, and who knows whether it stops.
    pub(super) via: Option<(u64, HttpConnections)>,
    pub(super) principal: Arc<Principal>,
    /// The state of the rate limit that admitted the request.
    pub(super) left: Mutex<Option<RateLimitStatus>>,
    pub(super) shared: Arc<ServerState>,
    /// Receives the notifications of the running method, if the client wants them.
    pub(super) progress: Option<ProgressSender>,
    pub(super) extensions: Extensions,
    pub(super) data: SessionData,
    /// Cancelled when the client no longer waits for the response.
    pub(super) ended: CancellationToken,
}

impl Peer for HttpPeer {
    fn id(&self) -> StarlingId {
        self.id
    }

    fn dialect(&self) -> Dialect {
        Dialect { codec: Codec::Json, extensions: false }
    }

    fn principal(&self) -> Arc<Principal> {
        Arc::clone(&self.principal)
    }

    /// The response contains the new identity; the next request has to authenticate with it.
    fn replace_principal(&self, _: &Arc<Principal>, _: Principal) -> bool {
        true
    }

    fn address(&self) -> Option<IpAddr> {
        self.address
    }

    fn transport(&self) -> Transport {
        self.transport
    }

    fn report_rate_limit(&self, left: RateLimitStatus) {
        *self.left.lock() = Some(left);
    }

    fn send(&self, message: &Outgoing<'_>) -> Result<(), SendError> {
        let Outgoing::Notification { request_id: Some(_), topic, data, .. } = message else {
            return Err(SendError::NoSession);
        };
        // Without a receiver, the client has asked for the result alone.
        let Some(progress) = &self.progress else { return Ok(()) };
        let data = data.map(Raw::read::<Json>).transpose()?.unwrap_or_default();
        progress.try_send(((*topic).to_owned(), data)).map_err(|error| match error {
            TrySendError::Full(_) => DeliveryError::SlowConsumer.into(),
            TrySendError::Closed(_) => DeliveryError::Closed.into(),
        })
    }

    fn server(&self) -> &ServerState {
        &self.shared
    }

    fn extensions(&self) -> &Extensions {
        &self.extensions
    }

    fn data(&self) -> &SessionData {
        &self.data
    }

    fn ended(&self) -> CancellationToken {
        self.ended.clone()
    }

    fn is_behind_stopping_node(&self) -> bool {
        self.via.as_ref().is_some_and(|(follower, connections)| connections.is_stopping(*follower))
    }
}
