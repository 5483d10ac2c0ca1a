//! `kv:*`: the key-value store for applications. Their keys have the prefix `kv:` in the store,
//! which separates them from the server's own data.

mod commit;
pub(super) mod guard;
mod read;
mod rules;
mod target;
mod values;
mod watch;
mod watch_limits;
mod write;

pub(super) use self::commit::{OperationEffects, effects};
pub(super) use self::rules::{KeyAction, KeyRules};
pub use self::rules::{KvAccess, KvNamespaceOptions};
use self::target::KvDeps;
use super::jobs;
use super::namespace::MethodNamespace;
use super::options::KvOptions;
use super::topics::TopicDeps;
use std::sync::Arc;

use crate::api;
use plugins::Plugins;
use session::dispatch::{MethodOptions, RegistryBuilder};
use store::{Key, Store};
use universes::Universes;

/// The prefix of application keys in the store.
pub(super) const SPACE: &str = "kv:";

/// Topics of the notifications about watches.
pub(super) const CHANGES: &str = "kv:changes";
pub(super) const ENDED: &str = "kv:ended";

pub(super) fn add(
    to: &mut RegistryBuilder,
    (store, universes, plugins): (&Store, Option<&Universes>, &Plugins),
    options: &KvOptions,
    (topics, jobs): (&TopicDeps, Option<&jobs::JobDeps>),
) {
    let everyone = options.everyone;
    let rules = Arc::new(KeyRules::new(options));
    let (store, universes, plugins) = (store.clone(), universes.cloned(), plugins.clone());
    let deps =
        KvDeps { store, universes, everyone, rules, plugins, loads: base::BlockingPool::new(8, 4).into() };
    let mut kv = MethodNamespace { to, deps: &deps, everyone };
    let about = MethodOptions::described;
    let writes = |text| about(text).run_to_completion();
    let watches = watch_limits::WatchLimits::new(options);
    kv.method(api::KV_GET, READ, about("Returns the value of a key.").read_only(), read::get);
    kv.method(api::KV_TTL, READ, about("Returns the time to live of a key.").read_only(), read::ttl);
    kv.method(api::KV_SCAN, READ, about("Lists the keys with a prefix, in order.").read_only(), read::scan);
    let text = "Lists what follows a prefix in the names of keys, up to the next colon: folders and keys.";
    kv.method(api::KV_FOLDERS, READ, about(text).read_only(), read::folders);
    kv.method(api::KV_SET, WRITE, writes("Sets the value of a key."), write::set);
    kv.method(api::KV_DELETE, DELETE, writes("Deletes a key."), write::delete);
    kv.method(api::KV_INCREMENT, WRITE, writes("Adds to an integer value."), write::increment);
    let publish_deps = (topics.clone(), jobs.cloned());
    let text = "Changes several keys atomically, if all given conditions hold.";
    kv.method(api::KV_COMMIT, WRITE, writes(text), move |ctx, deps, params| {
        commit::commit(ctx, deps, publish_deps.clone(), params)
    });
    let text = "Notifies the session of every change below a prefix, without gaps.";
    kv.method(api::KV_WATCH, READ, about(text).idempotent().with_session(), move |ctx, deps, params| {
        watch::watch(ctx, deps, params, watches.clone())
    });
    kv.method(api::KV_UNWATCH, READ, about("Ends a watch.").idempotent().with_session(), |ctx, _, params| {
        let ended = watch::unwatch(&ctx, &params);
        async move { Ok(ended) }
    });
}

pub(super) const READ: &str = "kv:get";
pub(super) const WRITE: &str = "kv:set";
pub(super) const DELETE: &str = "kv:delete";

/// Returns the key in the store for an application key or prefix.
fn stored(key: &str) -> Key {
    [SPACE.as_bytes(), key.as_bytes()].concat().into()
}
