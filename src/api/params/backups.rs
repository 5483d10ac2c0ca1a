//! The parameters of `backups:*`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Parameters of `backups:verify`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct BackupsVerifyParams {
    /// The name of the backup, as `backups:list` returns it.
    pub(crate) name: String,
}
