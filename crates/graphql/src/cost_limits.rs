//! Limits of the cost of a request, as an extension of the schema: of its query before it is
//! validated, and of its response while that is built. Lists and aliases multiply each other, also
//! in introspection, which calls no method and so needs no permission.

use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use async_graphql::async_trait::async_trait;
use async_graphql::extensions::{
    Extension, ExtensionContext, ExtensionFactory, NextExecute, NextPrepareRequest, NextResolve,
    NextSubscribe, NextValidation, ResolveInfo,
};
use async_graphql::parser::types::{BaseType, OperationType, Type};
use async_graphql::{
    ErrorExtensionValues, Request, Response, ServerError, ServerResult, ValidationResult, Value,
};
use futures_util::stream::{self, BoxStream, StreamExt};
use tokio::sync::Notify;

use super::expansion::{check_expansion, memory_of, variable_definitions};
use super::memory_budget::{ClientNetwork, MemoryBudget, MemoryShare};
use super::pacing::{Pacing, ResponseQueues};
use super::request::{check_subscription, has_operation};
use super::request_memory::{OperationMemory, RequestMemoryError, query_bytes, values_bytes};

const TOO_LARGE: &str = "RESPONSE_TOO_LARGE";
const BUSY: &str = "METHOD_BUSY";

/// The memory that a response, or one event of a subscription, may take.
const RESPONSE_BYTES_MAX: usize = 128 << 20;

/// What a field or an item of a list counts beside its value, so there are half a million at most.
const FIELD_BYTES: usize = 256;

/// The memory of the variables and literals of a subscription, which it keeps as long as it runs.
const SUBSCRIPTION_BYTES_MAX: usize = 128 << 10;

/// The most validation errors of a response, as in graphql-js, and the length of one: it may quote
/// a variable.
const ERRORS_MAX: usize = 100;
const ERROR_BYTES_MAX: usize = 1_000;

/// Creates the limits of each request.
pub(crate) struct CostLimits {
    /// The most fields, fragments, directives and arguments of an expanded query.
    pub(crate) selections_max: usize,
    pub(crate) memory: MemoryBudget,
    pub(crate) queues: Arc<ResponseQueues>,
}

/// The memory of the responses of a batch so far. They share the limit of one.
#[derive(Default)]
pub(crate) struct BatchMemory {
    bytes: AtomicUsize,
    /// Counts them between two requests, while other connections are served.
    share: OnceLock<MemoryShare>,
}

#[derive(Default)]
struct RequestCost {
    selections_max: usize,
    /// What an object counts for its selections that call no resolver.
    object_bytes: AtomicUsize,
    responses: MemoryBudget,
    response: Arc<ResponseCost>,
    queues: Arc<ResponseQueues>,
    /// The memory of the parsed query, and that of its variables.
    parsed_bytes: OnceLock<(usize, usize)>,
    memory: OnceLock<OperationMemory>,
}

/// The cost of the response that is being built.
#[derive(Default)]
struct ResponseCost {
    bytes: AtomicUsize,
    /// Set by the validation, which is the first to know the client.
    share: OnceLock<MemoryShare>,
    operation: OnceLock<OperationType>,
    exceeded: Notify,
    pacing: Pacing,
}

impl ExtensionFactory for CostLimits {
    fn create(&self) -> Arc<dyn Extension> {
        let (selections_max, responses) = (self.selections_max, self.memory.clone());
        Arc::new(RequestCost {
            selections_max,
            responses,
            queues: Arc::clone(&self.queues),
            ..RequestCost::default()
        })
    }
}

#[async_trait]
impl Extension for RequestCost {
    async fn prepare_request(
        &self,
        context: &ExtensionContext<'_>,
        mut request: Request,
        next: NextPrepareRequest<'_>,
    ) -> ServerResult<Request> {
        let (variables, chosen) = (std::mem::take(&mut request.variables), request.operation_name.clone());
        let document = request.parsed_query()?;
        let size = check_expansion(document, &variables, self.selections_max);
        let size = size.map_err(|text| ServerError::new(text, None))?;
        self.object_bytes.store(size.unresolved_max * FIELD_BYTES, Ordering::Relaxed);
        variable_definitions(document).try_for_each(|it| check_known(&it.var_type.node, context))?;
        check_subscription(document, chosen.as_deref()).map_err(|text| ServerError::new(text, None))?;
        let is = |wanted: &OperationType| has_operation(document, chosen.as_deref(), *wanted);
        let operation = [OperationType::Query, OperationType::Subscription].into_iter().find(is);
        self.response.operation.get_or_init(|| operation.unwrap_or(OperationType::Mutation));
        let values = variables.iter().map(|(name, value)| name.len() + memory_of(value)).sum::<usize>();
        if self.response.is_subscription() && values + size.literal_bytes > SUBSCRIPTION_BYTES_MAX {
            let text = "the variables and literals are too large for a subscription";
            return Err(ServerError::new(text, None));
        }
        // No extension that is left has a meaning.
        request.extensions.clear();
        let query = query_bytes(&request.query) + size.literal_bytes + size.argument_bytes;
        let rest = values_bytes(variables.iter()) + chosen.map_or(0, |it| it.len());
        self.parsed_bytes.get_or_init(|| (query, rest));
        next.run(context, request.variables(variables)).await
    }

    async fn validation(
        &self,
        context: &ExtensionContext<'_>,
        next: NextValidation<'_>,
    ) -> Result<ValidationResult, Vec<ServerError>> {
        // The data of a request is not in the context of `prepare_request`.
        let parsed = self.parsed_bytes.get().copied().unwrap_or_default();
        let memory = OperationMemory::take(context, parsed, self.response.is_subscription());
        let memory = memory.map_err(|refusal| match refusal {
            RequestMemoryError::Busy => vec![error(BUSY, &refusal.to_string())],
            RequestMemoryError::TooLarge => vec![ServerError::new(refusal.to_string(), None)],
        })?;
        self.memory.get_or_init(|| memory);
        self.response.share.get_or_init(|| self.response_share(context));
        let shortened = |mut error: ServerError| {
            error.message.truncate(error.message.floor_char_boundary(ERROR_BYTES_MAX));
            error
        };
        next.run(context).await.map_err(|errors| errors.into_iter().take(ERRORS_MAX).map(shortened).collect())
    }

    /// Queries over a WebSocket or an event stream come this way, and not through `execute`.
    fn subscribe<'s>(
        &self,
        context: &ExtensionContext<'_>,
        responses: BoxStream<'s, Response>,
        next: NextSubscribe<'_>,
    ) -> BoxStream<'s, Response> {
        let state = Some((next.run(context, responses), Arc::clone(&self.response)));
        let limited = stream::unfold(state, |state| async {
            let (mut responses, cost) = state?;
            // Each event has the limit for itself.
            cost.bytes.store(0, Ordering::Relaxed);
            match cost.limit(responses.next()).await {
                Ok(response) => Some((response?, Some((responses, cost)))),
                Err(error) => Some((Response::from_errors(vec![error]), None)),
            }
        });
        limited.boxed()
    }

    async fn execute(
        &self,
        context: &ExtensionContext<'_>,
        name: Option<&str>,
        next: NextExecute<'_>,
    ) -> Response {
        let batch = context.data_opt::<Arc<BatchMemory>>();
        let batch = batch.map(|it| (&it.bytes, it.share.get_or_init(|| self.response_share(context))));
        if let Some((bytes, share)) = batch {
            self.response.bytes.store(bytes.load(Ordering::Relaxed), Ordering::Relaxed);
            share.release();
        }
        let response = self.response.limit(next.run(context, name)).await;
        if let Some((bytes, share)) = batch {
            let total = self.response.bytes.load(Ordering::Relaxed);
            bytes.store(total, Ordering::Relaxed);
            share.grow_to(total);
        }
        response.unwrap_or_else(|error| Response::from_errors(vec![error]))
    }

    async fn resolve(
        &self,
        context: &ExtensionContext<'_>,
        info: ResolveInfo<'_>,
        next: NextResolve<'_>,
    ) -> ServerResult<Option<Value>> {
        let is_leaf = info.field.selection_set.node.items.is_empty();
        let object_bytes = if is_leaf { 0 } else { self.object_bytes.load(Ordering::Relaxed) };
        self.response.count(FIELD_BYTES + object_bytes).await;
        if !self.response.is_subscription() {
            self.response
                .pacing
                .admit(1 + object_bytes / FIELD_BYTES, || self.queues.of(network(context)))
                .await;
        }
        let resolved = next.run(context, info).await;
        let bytes = match &resolved {
            Ok(value) => value.as_ref().filter(|_| is_leaf).map_or(0, memory_of),
            // An error may quote an argument.
            Err(error) => error.message.len() + FIELD_BYTES * error.path.len(),
        };
        self.response.count(bytes).await;
        resolved
    }
}

impl RequestCost {
    fn response_share(&self, context: &ExtensionContext<'_>) -> MemoryShare {
        self.responses.share(network(context))
    }
}

impl ResponseCost {
    /// Builds a response, unless it exceeds a limit.
    async fn limit<T>(&self, building: impl Future<Output = T>) -> ServerResult<T> {
        let limited = pin!(async {
            tokio::select! {
                biased;
                () = self.exceeded.notified() => Err(self.error()),
                response = building => Ok(response),
            }
        });
        let built = self.pacing.run(limited).await;
        self.share.get().inspect(|share| share.release());
        built
    }

    /// Beyond a limit it never returns, and `limit` drops all fields. After an error, the library
    /// would go on with the next one.
    async fn count(&self, bytes: usize) {
        let total = self.bytes.fetch_add(bytes, Ordering::Relaxed) + bytes;
        // The event of a subscription waits for nothing, so there are few at a time.
        let is_busy = self.share.get().is_some_and(|it| !it.grow_to(total)) && !self.is_subscription();
        if total > RESPONSE_BYTES_MAX || is_busy {
            self.exceeded.notify_waiters();
            std::future::pending().await
        }
    }

    fn error(&self) -> ServerError {
        match (self.bytes.load(Ordering::Relaxed) > RESPONSE_BYTES_MAX, self.operation.get()) {
            (true, _) => error(TOO_LARGE, "the response is too large: ask for fewer fields or items"),
            // Not `BUSY`, which says that it is safe to repeat.
            (false, Some(OperationType::Mutation)) => {
                error(TOO_LARGE, "the server is building too many large responses: the mutation may have run")
            }
            (false, _) => error(BUSY, "the server is building too many large responses: try again"),
        }
    }

    fn is_subscription(&self) -> bool {
        self.operation.get() == Some(&OperationType::Subscription)
    }
}

fn network(context: &ExtensionContext<'_>) -> ClientNetwork {
    context.data_opt().copied().unwrap_or_default()
}

fn error(code: &str, text: &str) -> ServerError {
    let mut extensions = ErrorExtensionValues::default();
    extensions.set("code", code);
    ServerError { extensions: Some(extensions), ..ServerError::new(text, None) }
}

/// The library panics at a default value for a list of an unknown type.
fn check_known(of: &Type, context: &ExtensionContext<'_>) -> ServerResult<()> {
    match &of.base {
        BaseType::List(item) => check_known(item, context),
        BaseType::Named(name) if context.schema_env.registry.types.contains_key(name.as_str()) => Ok(()),
        BaseType::Named(name) => Err(ServerError::new(format!("Unknown type \"{name}\""), None)),
    }
}

/// Whether a request was executed, at least in part. Otherwise its response has no data, not even
/// null.
pub fn is_executed(response: &Response) -> bool {
    let is_of_execution = |error: &ServerError| {
        let code = error.extensions.as_ref().and_then(|extensions| extensions.get("code"));
        !error.path.is_empty() || [TOO_LARGE, BUSY].into_iter().any(|it| code == Some(&it.into()))
    };
    response.errors.is_empty() || response.data != Value::Null || response.errors.iter().any(is_of_execution)
}

#[cfg(test)]
#[path = "cost_limits_tests.rs"]
mod tests;
