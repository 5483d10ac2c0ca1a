//! The memory of parsed requests, which can be a hundred times that of their text. It is charged
//! to their connection. Plain HTTP has none, so there all requests share a budget.

use std::sync::Arc;

use async_graphql::extensions::ExtensionContext;
use async_graphql::{BatchRequest, Request, Value};

use super::expansion::memory_of;
use super::memory_budget::{MemoryBudget, MemoryShare};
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

/// What the requests of one HTTP request have brought, until the last of them is dropped.
struct Admission(Arc<MemoryShare>);

/// Counts a running operation until it is dropped.
#[derive(Default)]
pub(crate) struct OperationMemory {
    _charge: Option<MemoryCharge>,
    _share: Option<MemoryShare>,
}

impl RequestMemory {
    /// The reason for a refusal, for the client.
    pub const FULL: &str = "the server is running too many large requests: try again";

    /// Counts requests until they are dropped, and their queries while they run. Returns whether
    /// there is room for them, as there always is for small ones.
    pub fn admit(&self, requests: &mut BatchRequest) -> bool {
        let bytes_of = |request: &Request| {
            let texts = request.query.len() + request.operation_name.as_ref().map_or(0, String::len);
            texts + values_bytes(request.variables.iter()) + values_bytes(request.extensions.iter())
        };
        let bytes = requests.iter().map(bytes_of).sum();
        let share = Arc::new(self.0.share());
        requests.iter_mut().for_each(|request| request.data.insert(Admission(Arc::clone(&share))));
        share.grow_to(bytes)
    }
}

impl OperationMemory {
    /// Counts the bytes of a parsed query and of its variables. `None` if there is no room.
    pub(crate) fn take(context: &ExtensionContext<'_>, query: usize, variables: usize) -> Option<Self> {
        let admission = context.data_opt::<Admission>().map(|it| &it.0);
        if let Some(connection) = context.data_opt::<MemoryCharge>() {
            // An event stream, which must not keep the budget for as long as it lasts.
            admission.inspect(|share| share.release());
            let charge = connection.another(OPERATION_BYTES + query + variables);
            return Some(Self { _charge: Some(charge), _share: None });
        }
        let share = admission.map(|it| it.another());
        share.iter().all(|it| it.grow_to(query)).then_some(Self { _charge: None, _share: share })
    }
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
    values
        .map(|(name, value)| name.as_ref().len() + memory_of(value) + containers(value) * CONTAINER_BYTES)
        .sum()
}

fn containers(value: &Value) -> usize {
    match value {
        Value::List(items) if !items.is_empty() => 1 + items.iter().map(containers).sum::<usize>(),
        Value::Object(members) if !members.is_empty() => 1 + members.values().map(containers).sum::<usize>(),
        _ => 0,
    }
}
