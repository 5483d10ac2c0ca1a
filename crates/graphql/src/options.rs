//! Options of GraphQL.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// GraphQL at /graphql: the methods of the server as queries and mutations, topics and keys as
/// subscriptions. Permissions and limits are those of the methods.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct GraphQlOptions {
    /// Whether GraphQL is enabled.
    pub enabled: bool,
    /// Whether clients may ask for the schema, which tools need. It lists what system:methods
    /// lists.
    pub introspection: bool,
    /// Maximum nesting depth of the fields of a request.
    pub depth_max: usize,
    /// Maximum number of fields of a request.
    pub complexity_max: usize,
    /// Maximum number of requests in a batch.
    pub batch_max: usize,
    /// How many queries are kept, so that clients only send their hash (automatic persisted
    /// queries).
    pub persisted_max: usize,
}

impl Default for GraphQlOptions {
    fn default() -> Self {
        Self {
            enabled: true,
            introspection: true,
            depth_max: 16,
            complexity_max: 1_000,
            batch_max: 10,
            persisted_max: 1_000,
        }
    }
}

impl GraphQlOptions {
    /// Returns the invalid options, each with its name and what is wrong.
    pub fn problems(&self) -> Vec<(&'static str, String)> {
        let numbers = [
            ("depth_max", self.depth_max),
            ("complexity_max", self.complexity_max),
            ("batch_max", self.batch_max),
            ("persisted_max", self.persisted_max),
        ];
        let zeros = numbers.into_iter().filter(|(_, number)| *number == 0);
        zeros.map(|(key, _)| (key, "must be at least 1".to_owned())).collect()
    }
}
