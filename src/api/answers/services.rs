//! The answers of `services:*`.

use schemars::JsonSchema;
use serde::Serialize;

use crate::api::ProvidedMethod;
use base::StarlingId;

answers! {
    /// How many methods are provided.
    MethodsProvided {
        provided: u64,
    }
    MethodsWithdrawn {
        withdrawn: u64,
    }
}

/// The answer of `services:list`.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Services {
    pub(crate) services: Vec<ServiceStatus>,
}

/// A service, for operators.
#[derive(Debug, Serialize, JsonSchema)]
#[schemars(rename = "Service")]
pub(crate) struct ServiceStatus {
    #[serde(flatten)]
    pub(crate) method: ProvidedMethod,
    /// Calls that wait for a free provider.
    pub(crate) waiting: usize,
    pub(crate) providers: Vec<ProviderStatus>,
}

/// A provider, for operators.
#[derive(Debug, Serialize, JsonSchema)]
#[schemars(rename = "ServiceProvider")]
pub(crate) struct ProviderStatus {
    #[schemars(with = "String")]
    pub(crate) session: StarlingId,
    pub(crate) name: Option<String>,
    pub(crate) connected: bool,
    pub(crate) running: usize,
    pub(crate) concurrency: usize,
}
