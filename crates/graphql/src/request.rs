//! What each request passes before it is executed, whichever way it has come.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use async_graphql::parser::parse_query;
use async_graphql::parser::types::{ExecutableDocument, OperationDefinition, OperationType, Selection};
use async_graphql::{Name, Request};
use serde_json::Value;
use serde_json::value::RawValue;

use super::cost_limits::BatchMemory;
use super::query_shape::QueryShape;
use super::values::restore_numbers;
use session::MethodFailure;

/// The longest query, in bytes. While it is parsed, other clients of the thread wait.
const QUERY_BYTES_MAX: usize = 100_000;

/// The most brackets of a query that are open at the same time.
const NESTING_MAX: usize = 64;

/// The longest name or alias in a query.
const NAME_BYTES_MAX: usize = 200;

/// The most bytes that the results of one request have together: a short query can ask for a long
/// value many times.
const RESULTS_BYTES_MAX: usize = 16 << 20;

/// A result that grows more than so many times when it is parsed counts as longer than its text.
const PARSED_RATIO_MAX: usize = 8;

/// Prepares a request.
///
/// # Errors
/// If its query or a name in it is too long, it is nested too deep, or a block string has no end,
/// with a sentence for the client.
pub fn prepare(mut request: Request) -> Result<Request, String> {
    request.variables.values_mut().for_each(restore_numbers);
    if request.query.len() > QUERY_BYTES_MAX {
        return Err(format!("a query has at most {QUERY_BYTES_MAX} bytes: send long values as variables"));
    }
    match QueryShape::of(&request.query) {
        shape if shape.depth > NESTING_MAX => {
            Err(format!("the query is nested too deep: at most {NESTING_MAX} brackets may be open"))
        }
        shape if shape.name_bytes > NAME_BYTES_MAX => {
            Err(format!("a name in a query has at most {NAME_BYTES_MAX} characters"))
        }
        shape if shape.has_open_block_string => Err(r#"a block string has no closing """"#.to_owned()),
        _ => Ok(request.data(ResultBytes::default())),
    }
}

/// Prepares the requests of a batch, which are executed in order.
///
/// # Errors
/// As [`prepare`].
pub fn prepare_batch(requests: Vec<Request>) -> Result<Vec<Request>, String> {
    let memory = Arc::<BatchMemory>::default();
    requests.into_iter().map(|request| prepare(request.data(Arc::clone(&memory)))).collect()
}

/// Whether the query of a prepared request has a mutation of this name, or without one any.
pub fn may_mutate(query: &str, name: Option<&str>) -> bool {
    parse_query(query).is_ok_and(|document| has_operation(&document, name, OperationType::Mutation))
}

pub(crate) fn has_operation(document: &ExecutableDocument, name: Option<&str>, of: OperationType) -> bool {
    chosen(document, name).any(|it| it.ty == of)
}

/// The operation of this name, or all.
fn chosen<'a>(
    document: &'a ExecutableDocument,
    name: Option<&'a str>,
) -> impl Iterator<Item = &'a OperationDefinition> {
    let operations = document.operations.iter();
    operations.filter(move |(own, _)| name.is_none() || name == own.map(Name::as_str)).map(|(_, it)| &it.node)
}

/// Checks that a subscription has a single root field, as the specification demands. The library
/// would run all of them, and ignore one in a fragment.
pub(crate) fn check_subscription(
    document: &ExecutableDocument,
    name: Option<&str>,
) -> Result<(), &'static str> {
    let is_valid = chosen(document, name).filter(|it| it.ty == OperationType::Subscription).all(
        |it| matches!(&it.selection_set.node.items[..], [only] if matches!(only.node, Selection::Field(_))),
    );
    is_valid
        .then_some(())
        .ok_or("a subscription must select exactly one top-level field, outside of fragments")
}

/// How many bytes the results of a request have so far.
#[derive(Default)]
pub(crate) struct ResultBytes(AtomicUsize);

impl ResultBytes {
    /// Counts a result, and then parses it. The first one may have any length.
    pub(crate) fn admit(&self, result: &RawValue) -> Result<Value, MethodFailure> {
        let text = result.get().as_bytes();
        let bytes = text.len().max(base::parsed_size(text) / PARSED_RATIO_MAX);
        let before = self.0.fetch_add(bytes, Ordering::Relaxed);
        if before == 0 || before.saturating_add(bytes) <= RESULTS_BYTES_MAX {
            return protocol::parse_json(text).map_err(|error| MethodFailure {
                code: "RESPONSE_TOO_LARGE".to_owned(),
                message: format!("the result cannot be parsed: {error}"),
                details: None,
            });
        }
        let message =
            format!("the results of this request have more than {RESULTS_BYTES_MAX} bytes together");
        Err(MethodFailure { code: "RESPONSE_TOO_LARGE".to_owned(), message, details: None })
    }
}
