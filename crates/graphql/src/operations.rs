//! The operations that run on one WebSocket.
//!
//! After a reconnect, a client repeats each operation that has no result. So a server that stops
//! ignores new ones, and gives a result to each mutation that has begun.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use async_graphql::dynamic::ResolverContext;
use async_graphql::http::ClientMessage;
use async_graphql::parser::types::OperationType;
use parking_lot::Mutex;
use serde::Deserialize;
use serde::de::Error as _;
use tokio::sync::Notify;

use super::request::prepare;
use super::request_memory::query_bytes;
use session::{CompoundRequest, CompoundRequests, Link, MemoryCharge, MethodFailure};

/// The most operations that run at the same time.
const OPERATIONS_MAX: usize = 100;

/// The memory of parsed queries and mutations beyond which no further operation begins.
const PARSED_BYTES_MAX: usize = 16 << 20;

/// How often one that waits beyond these limits looks whether its socket is closed.
const CLOSE_CHECK: Duration = Duration::from_millis(250);

/// The limit for the ids of operations, which are kept and repeated in each result.
const ID_BYTES_MAX: usize = 256;

/// Close codes of the protocol.
const INVALID_MESSAGE: u16 = 4400;
const ALREADY_EXISTS: u16 = 4409;

/// The operations that run, and why the connection must end.
pub(crate) struct Operations {
    state: Mutex<State>,
    socket: Arc<Link>,
    requests: CompoundRequests,
    memory: MemoryCharge,
    /// Notified when an operation ends, or turns out to be a subscription.
    changed: Notify,
}

#[derive(Default)]
struct State {
    running: HashMap<String, Operation>,
    refusal: Option<(u16, String)>,
    /// Whether the session has ended in a graceful shutdown.
    is_draining: bool,
}

#[derive(Default)]
struct Operation {
    /// `None` for a subscription, which does not end by itself.
    request: Option<CompoundRequest>,
    /// Its parsed message. A subscription has a lower limit, and is charged when it begins.
    memory: MemoryCharge,
    is_mutation: bool,
    /// Whether its result was withheld, so that the client repeats it.
    is_interrupted: bool,
}

/// In the data of a request: the operations of its socket, and its id there.
struct OperationHandle(Arc<Operations>, String);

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

/// Notes the type of the operation that a root field belongs to. That of a persisted query is not
/// known earlier.
pub(crate) fn note_operation_type(context: &ResolverContext<'_>) {
    let Some(OperationHandle(operations, id)) = context.data_opt() else { return };
    if let Some(operation) = operations.state.lock().running.get_mut(id) {
        match context.query_env.operation.node.ty {
            OperationType::Query => {}
            OperationType::Mutation => operation.is_mutation = true,
            OperationType::Subscription => {
                operation.request = None;
                operation.memory.set(0);
                operations.changed.notify_one();
            }
        }
    }
}

impl Operations {
    pub(crate) fn new(socket: Arc<Link>, requests: CompoundRequests, memory: MemoryCharge) -> Arc<Self> {
        Arc::new(Self { state: Mutex::default(), socket, requests, memory, changed: Notify::new() })
    }

    /// Reads a message of the client; `None` if it is ignored. An operation beyond a limit waits
    /// for the end of another (backpressure): a client sends all at once after a reconnect.
    pub(crate) async fn read(self: Arc<Self>, text: String) -> Option<serde_json::Result<ClientMessage>> {
        let (id, payload) = match protocol::parse_json(&text) {
            Ok(ClientMessage::Start { id, payload }) => (id, payload),
            other => return Some(other),
        };
        let memory = self.memory.another(base::parsed_size(text.as_bytes()) + query_bytes(&payload.query));
        drop(text);
        while self.state.lock().is_full_for_now() {
            let _late = tokio::time::timeout(CLOSE_CHECK, self.changed.notified()).await;
            if !self.socket.is_open() {
                // The client repeats all that wait on its next socket.
                return Some(Ok(ClientMessage::ConnectionTerminate));
            }
        }
        let (request, mut state) = (self.requests.begin()?, self.state.lock());
        let payload = payload.data(OperationHandle(Arc::clone(&self), id.clone()));
        let admitted = state
            .add(&id, request, memory)
            .and_then(|()| prepare(payload).map_err(|text| (INVALID_MESSAGE, text)));
        Some(admitted.map(|payload| ClientMessage::Start { id, payload }).map_err(|refusal| {
            state.refusal = Some(refusal);
            serde_json::Error::custom("refused")
        }))
    }

    /// Notices the end of an operation in a message to the client, and returns whether to send it.
    /// An interrupted operation gets no end, so that the client repeats it after its reconnect.
    pub(crate) fn passes(&self, text: &str) -> bool {
        let State { running, is_draining, .. } = &mut *self.state.lock();
        if text.starts_with(r#"{"type":"complete""#)
            && let Ok(Complete { id }) = protocol::parse_json(text)
        {
            self.changed.notify_one();
            return !running.remove(&id).is_some_and(|it| it.is_interrupted);
        }
        if !*is_draining {
            return true;
        }
        let Ok(Next { id, payload }) = protocol::parse_json(text) else { return true };
        let Some(operation) = running.get_mut(&id).filter(|it| !it.is_mutation) else { return true };
        operation.is_interrupted |=
            payload.errors.iter().any(|error| error["extensions"]["code"] == MethodFailure::CLOSED);
        !operation.is_interrupted
    }

    /// Notes that the session has ended in a graceful shutdown. Returns whether results may be left
    /// to send.
    pub(crate) fn begin_drain(&self) -> bool {
        self.state.lock().is_draining = true;
        !self.are_drained()
    }

    /// Whether the last operation has ended after [`Operations::begin_drain`].
    pub(crate) fn are_drained(&self) -> bool {
        let state = self.state.lock();
        state.is_draining && state.running.is_empty()
    }

    /// Why the connection ends, if that was decided here.
    pub(crate) fn refusal(&self) -> Option<(u16, String)> {
        self.state.lock().refusal.take()
    }
}

impl State {
    fn is_full_for_now(&self) -> bool {
        let bytes: usize = self.running.values().map(|it| it.memory.bytes()).sum();
        (self.running.len() >= OPERATIONS_MAX || bytes > PARSED_BYTES_MAX)
            && self.running.values().any(|it| it.request.is_some())
    }

    /// Adds an operation, or returns the code and the reason with which the socket is closed.
    fn add(&mut self, id: &str, request: CompoundRequest, memory: MemoryCharge) -> Result<(), (u16, String)> {
        let operation = Operation { request: Some(request), memory, ..Operation::default() };
        if self.running.len() >= OPERATIONS_MAX {
            Err((INVALID_MESSAGE, format!("at most {OPERATIONS_MAX} operations run at the same time")))
        } else if id.len() > ID_BYTES_MAX {
            Err((INVALID_MESSAGE, format!("the id of an operation has at most {ID_BYTES_MAX} bytes")))
        } else if self.running.insert(id.to_owned(), operation).is_some() {
            Err((ALREADY_EXISTS, format!("Subscriber for {id} already exists")))
        } else {
            Ok(())
        }
    }
}
