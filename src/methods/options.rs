//! Options of the built-in methods.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::kv::{KvAccess, KvNamespaceOptions};

/// The namespace `demo`: methods to try things out.
#[derive(Clone, Default, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct DemoOptions {
    /// Whether the demo methods are available. Not for production.
    pub enabled: bool,
}

/// The namespace `kv`: the key-value store for clients.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct KvOptions {
    /// Whether the methods are available.
    pub enabled: bool,
    /// Whether everybody may read and write all keys. Otherwise callers need the permissions
    /// kv:get, kv:set or kv:delete, and the rules of the namespaces apply.
    pub everyone: bool,
    /// Access rules by namespace. The namespace is the beginning of a key up to a colon; the
    /// longest match applies. Keys without a match are open to everybody who has the permission. In
    /// "user", each user has private keys: user:NAME and user:NAME:...
    pub namespaces: BTreeMap<String, KvNamespaceOptions>,
    /// The maximum number of watches per session.
    pub watches_max: usize,
    /// The maximum number of watches of one user, in all sessions, because each one slows down the
    /// writes to its keys. 0 is no limit. Anonymous callers and those with kv:any are exempt.
    pub watches_per_user: usize,
}

impl Default for KvOptions {
    fn default() -> Self {
        let own = KvNamespaceOptions { read: KvAccess::Owner, write: KvAccess::Owner };
        let namespaces = BTreeMap::from([("user".to_owned(), own)]);
        Self { enabled: true, everyone: false, namespaces, watches_max: 100, watches_per_user: 2_000 }
    }
}

/// Services: clients that provide methods for everybody.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ServiceOptions {
    /// Whether every client may provide methods, without the permission service:provide:NAMESPACE.
    pub everyone: bool,
}
