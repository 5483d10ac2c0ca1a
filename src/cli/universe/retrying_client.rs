//! The connection of a command that takes many requests, and may outlast its node.

use std::time::Duration;

use anyhow::Context;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::api::MethodRequest;
use crate::cli::call_errors::{failure, has_code, is_permanent, is_temporary};
use crate::cli::error_chain::with_causes;
use crate::cli::server::ServerArgs;
use crate::cli::typed::read;
use client::{Client, ClientError};
use protocol::ErrorCode;

/// The longest wait for an answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);

/// How long a request is retried. That is enough for a fail-over.
const RETRY_TIMEOUT: Duration = Duration::from_secs(20);

const RETRY_PAUSE: Duration = Duration::from_secs(1);

pub(super) struct RetryingClient {
    server: ServerArgs,
    /// `None` after an interruption: a frozen node would keep the next request waiting too.
    peer: Option<Client>,
}

impl RetryingClient {
    pub(super) async fn connect(server: ServerArgs) -> anyhow::Result<Self> {
        Ok(Self { peer: Some(server.connect(ANSWER_TIMEOUT).await?), server })
    }

    /// Runs a request at most once. It is sent again only if a node that stops has refused it.
    pub(super) async fn call<A: DeserializeOwned>(&mut self, request: MethodRequest<A>) -> anyhow::Result<A> {
        let is_refused = |error: &_| has_code(error, ErrorCode::ServerDraining);
        Ok(read(&self.send(request.untyped(), is_refused).await?)?)
    }

    /// Runs a request that may run twice. It is sent again after any transient error.
    pub(super) async fn call_idempotent<A: DeserializeOwned>(
        &mut self,
        request: MethodRequest<A>,
    ) -> anyhow::Result<A> {
        let is_transient =
            |error: &_| is_interrupted(error) || failure(error).is_some_and(|it| is_temporary(&it.code));
        Ok(read(&self.send(request.untyped(), is_transient).await?)?)
    }

    async fn send(
        &mut self,
        request: MethodRequest<Value>,
        should_retry: fn(&anyhow::Error) -> bool,
    ) -> anyhow::Result<Value> {
        let mut peer = match self.peer.take() {
            Some(peer) => peer,
            None => timeout(RETRY_TIMEOUT, self.reconnect()).await.context("cannot reconnect")??,
        };
        let mut deadline = None;
        loop {
            match peer.request(request.method, &request.payload).await.map_err(Into::into) {
                Err(error) if should_retry(&error) => {
                    // A node that stops waits for its clients to leave.
                    drop(peer);
                    err!("{}; trying again", with_causes(&error));
                    let deadline = *deadline.get_or_insert_with(|| Instant::now() + RETRY_TIMEOUT);
                    peer = timeout_at(deadline, self.reconnect()).await.unwrap_or(Err(error))?;
                }
                Err(error) if is_interrupted(&error) => return Err(error),
                answer => {
                    self.peer = Some(peer);
                    return answer;
                }
            }
        }
    }

    async fn reconnect(&self) -> anyhow::Result<Client> {
        loop {
            sleep(RETRY_PAUSE).await;
            match self.server.connect(ANSWER_TIMEOUT).await {
                Err(error) if !is_permanent(&error) => {}
                connected => return connected,
            }
        }
    }

    /// A server that does not complete the close handshake is no failure.
    pub(super) async fn close(self) {
        if let Some(peer) = self.peer {
            let _ = timeout(Duration::from_secs(1), peer.close()).await;
        }
    }
}

/// Whether a request has lost its connection or its leader, so that it may or may not have run.
pub(super) fn is_interrupted(error: &anyhow::Error) -> bool {
    let codes = [ErrorCode::RequestInterrupted, ErrorCode::RequestTimeout, ErrorCode::StoreUnavailable];
    codes.into_iter().any(|code| has_code(error, code))
        || matches!(
            error.downcast_ref(),
            Some(ClientError::Closed(_) | ClientError::Timeout(_) | ClientError::Socket(_))
        )
}
