//! The operations that run on one WebSocket.

use std::collections::HashSet;
use std::sync::Arc;

use async_graphql::http::ClientMessage;
use parking_lot::Mutex;
use serde::Deserialize;
use serde::de::Error as _;

use super::request::prepare;
use session::MethodFailure;

/// The most operations that run at the same time.
const OPERATIONS_MAX: usize = 100;

/// The limit for their ids, which are kept and repeated in each result.
const ID_BYTES_MAX: usize = 256;

/// Close codes of the protocol.
const INVALID_MESSAGE: u16 = 4400;
const ALREADY_EXISTS: u16 = 4409;

/// The ids of the operations that run, and why the connection must end.
#[derive(Clone, Default)]
pub(crate) struct Operations(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    running: HashSet<String>,
    refusal: Option<(u16, String)>,
    /// The operations that a graceful shutdown has interrupted; `None` while the session runs.
    interrupted: Option<HashSet<String>>,
}

/// A message to the client that ends an operation.
#[derive(Deserialize)]
struct Complete {
    id: String,
}

/// A message to the client with a result.
#[derive(Deserialize)]
struct Next {
    id: String,
    payload: ResultErrors,
}

#[derive(Deserialize)]
struct ResultErrors {
    errors: Vec<serde_json::Value>,
}

/// Whether an operation has failed because its session has ended.
pub fn has_lost_session(result: &async_graphql::Response) -> bool {
    let mut codes = result.errors.iter().filter_map(|error| error.extensions.as_ref()?.get("code"));
    codes.any(|code| *code == MethodFailure::CLOSED.into())
}

impl Operations {
    /// Reads a message of the client.
    pub(crate) fn read(&self, text: &str) -> serde_json::Result<ClientMessage> {
        let mut state = self.0.lock();
        match protocol::parse_json(text)? {
            ClientMessage::Start { id, payload } => {
                let admitted = if state.running.len() >= OPERATIONS_MAX {
                    Err((
                        INVALID_MESSAGE,
                        format!("at most {OPERATIONS_MAX} operations run at the same time"),
                    ))
                } else if id.len() > ID_BYTES_MAX {
                    Err((INVALID_MESSAGE, format!("the id of an operation has at most {ID_BYTES_MAX} bytes")))
                } else if !state.running.insert(id.clone()) {
                    Err((ALREADY_EXISTS, format!("Subscriber for {id} already exists")))
                } else {
                    prepare(payload).map_err(|text| (INVALID_MESSAGE, text))
                };
                admitted.map(|payload| ClientMessage::Start { id, payload }).map_err(|refusal| {
                    state.refusal = Some(refusal);
                    serde_json::Error::custom("refused")
                })
            }
            message => Ok(message),
        }
    }

    /// Notices the end of an operation in a message to the client, and returns whether to send it.
    /// An interrupted operation gets no end, so that the client repeats it after its reconnect.
    pub(crate) fn passes(&self, text: &str) -> bool {
        let State { running, interrupted, .. } = &mut *self.0.lock();
        if text.starts_with(r#"{"type":"complete""#)
            && let Ok(Complete { id }) = protocol::parse_json(text)
        {
            running.remove(&id);
            return !interrupted.as_ref().is_some_and(|all| all.contains(&id));
        }
        let Some(interrupted) = interrupted else { return true };
        let Ok(Next { id, payload }) = protocol::parse_json(text) else { return true };
        let is_closed =
            payload.errors.iter().any(|error| error["extensions"]["code"] == MethodFailure::CLOSED);
        interrupted.extend(is_closed.then_some(id));
        !is_closed
    }

    /// Notes that the session has ended in a graceful shutdown. Returns whether results may be left
    /// to send.
    pub(crate) fn begin_drain(&self) -> bool {
        self.0.lock().interrupted = Some(HashSet::new());
        !self.are_drained()
    }

    /// Whether the last operation has ended after [`Operations::begin_drain`].
    pub(crate) fn are_drained(&self) -> bool {
        let state = self.0.lock();
        state.interrupted.is_some() && state.running.is_empty()
    }

    /// Why the connection ends, if that was decided here.
    pub(crate) fn refusal(&self) -> Option<(u16, String)> {
        self.0.lock().refusal.take()
    }
}
