//! The memory of parsed requests, which can be a hundred times that of their text. It is charged
//! to their connection. All requests over HTTP share a budget, unless they are subscriptions.

use std::net::IpAddr;
use std::sync::Arc;

use async_graphql::extensions::ExtensionContext;
use async_graphql::{BatchRequest, Request, Value};
use thiserror::Error;

use super::expansion::memory_of;
use super::memory_budget::{ClientNetwork, MemoryBudget, MemoryShare, NETWORK_BYTES_MAX};
use session::MemoryCharge;

/// About the memory of a running operation beside its query and variables.
const OPERATION_BYTES: usize = 8 << 10;

/// About the memory of a name or a number in a parsed query.
const WORD_BYTES: usize = 256;

/// About the spare capacity of a small list or object.
const CONTAINER_BYTES: usize = 448;

/// The memory budget of requests over HTTP. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct RequestMemory(pub(crate) MemoryBudget);

/// Why a request over HTTP does not run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum RequestMemoryError {
    /// Other requests have the memory.
    #[error("the server is running too many large requests: try again")]
    Busy,
    /// It would not fit if it were the only one.
    #[error("the request takes more than {} MiB when parsed: send fewer values", NETWORK_BYTES_MAX >> 20)]
    TooLarge,
}

/// What the requests of one HTTP request have brought, until the last of them is dropped.
struct Admission(Arc<MemoryShare>);

/// Counts a running operation until it is dropped.
#[derive(Default)]
pub(crate) struct OperationMemory {
    _charge: Option<MemoryCharge>,
    _share: Option<MemoryShare>,
}

impl RequestMemory {
    /// Counts the requests of a `client` until they are dropped, and their queries while they run.
    ///
    /// # Errors
    /// If there is no room for them, as there always is for small ones.
    pub fn admit(
        &self,
        requests: &mut BatchRequest,
        client: Option<IpAddr>,
    ) -> Result<(), RequestMemoryError> {
        let bytes_of = |request: &Request| {
            let texts = request.query.len() + request.operation_name.as_ref().map_or(0, String::len);
            texts + values_bytes(request.variables.iter()) + values_bytes(request.extensions.iter())
        };
        let (bytes, network) = (requests.iter().map(bytes_of).sum(), ClientNetwork::of(client));
        let share = Arc::new(self.0.share(network));
        for request in requests.iter_mut() {
            request.data.insert(Admission(Arc::clone(&share)));
            request.data.insert(network);
        }
        reserve(&share, bytes, 0)
    }
}

impl OperationMemory {
    /// Counts the bytes of a parsed query and of its variables.
    pub(crate) fn take(
        context: &ExtensionContext<'_>,
        (query, variables): (usize, usize),
        is_subscription: bool,
    ) -> Result<Self, RequestMemoryError> {
        let connection = context.data_opt::<MemoryCharge>();
        let share = match context.data_opt() {
            Some(Admission(admission)) if is_subscription && connection.is_some() => {
                // Its event stream must not keep the budget for as long as it lasts.
                admission.release();
                None
            }
            Some(Admission(admission)) => {
                let share = admission.another();
                reserve(&share, query, admission.bytes())?;
                Some(share)
            }
            None => None,
        };
        Ok(Self {
            _charge: connection.map(|it| it.another(OPERATION_BYTES + query + variables)),
            _share: share,
        })
    }
}

/// Counts `bytes` of a request that has `held` others already.
fn reserve(share: &MemoryShare, bytes: usize, held: usize) -> Result<(), RequestMemoryError> {
    if held + bytes > NETWORK_BYTES_MAX {
        return Err(RequestMemoryError::TooLarge);
    }
    share.grow_to(bytes).then_some(()).ok_or(RequestMemoryError::Busy)
}

/// About the memory of a query once it is parsed.
pub(crate) fn query_bytes(query: &str) -> usize {
    let words = query.split(|it: char| !it.is_ascii_alphanumeric() && it != '_').filter(|it| !it.is_empty());
    2 * query.len() + words.count() * WORD_BYTES + query.matches(['{', '[']).count() * CONTAINER_BYTES
}

/// About the memory of named values.
pub(crate) fn values_bytes<'a>(
    values: impl Iterator<Item = (&'a (impl AsRef<str> + 'a), &'a Value)>,
) -> usize {
    values.map(|(name, value)| name.as_ref().len() + allocated_bytes(value)).sum()
}

/// About the memory of the two copies of an argument while its field runs: that of the library,
/// which has no spare capacity, and the payload of the method.
pub(crate) fn copies_bytes(value: &Value) -> usize {
    memory_of(value) + allocated_bytes(value)
}

/// About the memory of a value, with the spare capacity of its lists and objects.
fn allocated_bytes(value: &Value) -> usize {
    memory_of(value) + containers(value) * CONTAINER_BYTES
}

fn containers(value: &Value) -> usize {
    match value {
        Value::List(items) if !items.is_empty() => 1 + items.iter().map(containers).sum::<usize>(),
        Value::Object(members) if !members.is_empty() => 1 + members.values().map(containers).sum::<usize>(),
        _ => 0,
    }
}
