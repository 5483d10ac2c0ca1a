//! The schema of GraphQL, which follows from the methods.

use std::sync::{Arc, OnceLock};

use ::graphql::{GraphQlOptions, RequestMemory, Schema};
use session::dispatch::Registry;

/// The schema, which is built for the first request.
#[derive(Clone, Debug)]
pub(super) struct GraphQl {
    pub(super) options: GraphQlOptions,
    pub(super) requests: RequestMemory,
    schema: Arc<OnceLock<Option<Schema>>>,
}

impl GraphQl {
    pub(super) fn new(options: &GraphQlOptions) -> Self {
        Self { options: options.clone(), requests: RequestMemory::default(), schema: Arc::default() }
    }

    /// The schema; `None` if the methods allow none, which is logged.
    pub(super) fn schema(&self, registry: &Registry) -> Option<&Schema> {
        let build = || {
            let built = ::graphql::build(registry, &self.options);
            built.inspect_err(|error| tracing::error!(%error, "there is no GraphQL schema")).ok()
        };
        self.schema.get_or_init(build).as_ref()
    }
}
