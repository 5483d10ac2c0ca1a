//! The parameters of methods of several namespaces.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Any payload, which is ignored.
pub(crate) type AnyParams = session::dispatch::NoParams;

/// No parameters: an empty object or null.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "NoParams")]
pub(crate) struct EmptyParams {}

/// No parameters. Clients of older servers send some, which are ignored.
#[derive(Serialize, Deserialize, JsonSchema)]
pub(crate) struct IgnoredParams {}

/// Which part of a list is wanted.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct PageParams {
    /// Only the items whose name contains this text.
    pub(crate) search: String,
    /// How many items to skip.
    pub(crate) offset: usize,
    /// The maximum number of items: 100 by default, at most 1000.
    pub(crate) limit: Option<usize>,
}
