//! The operations that run on one WebSocket.

use std::collections::HashSet;
use std::sync::Arc;

use async_graphql::http::ClientMessage;
use parking_lot::Mutex;
use serde::Deserialize;
use serde::de::Error as _;

use super::request::prepare;

/// The most operations that run at the same time.
const OPERATIONS_MAX: usize = 100;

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
}

/// A message to the client that ends an operation.
#[derive(Deserialize)]
struct Complete {
    id: String,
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

    /// Notices the end of an operation in a message to the client.
    pub(crate) fn sent(&self, text: &str) {
        if text.starts_with(r#"{"type":"complete""#)
            && let Ok(Complete { id }) = protocol::parse_json(text)
        {
            self.0.lock().running.remove(&id);
        }
    }

    /// Why the connection ends, if that was decided here.
    pub(crate) fn refusal(&self) -> Option<(u16, String)> {
        self.0.lock().refusal.take()
    }
}
