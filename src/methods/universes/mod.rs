//! The methods `universe:*` and `universes:*`: branchable state. This layer checks permissions and
//! publishes events; the crate `universes` does the work.

mod analyze;
mod batch;
mod benchmark;
mod create;
mod events;
mod history;
mod merge;
mod merge_review;
mod operate;
mod params;
mod reader;
mod shapes;
mod state;
mod subscribe;

use std::collections::{BTreeMap, HashMap};
use std::ops::Deref;
use std::sync::Arc;

use parking_lot::Mutex;

pub use self::events::publish_universe_expirations;
pub(super) use self::reader::UniverseReader;
use super::errors;
use super::kv::KeyAction;
use super::namespace::{MethodNamespace, changes_session};
use super::options::KvOptions;
use super::topics::TopicDeps;
use crate::api;
use base::{BlockingPool, ByteSize};
use hub::{NamespaceOptions, TopicOptions};
use plugins::Plugins;
use session::dispatch::{Context, MethodError, MethodOptions, RegistryBuilder};
use universes::{MayWrite, MergeConflict, UniverseError, UniverseId, Universes};

/// The dependencies and shared state of the universe methods.
#[derive(Clone, Debug)]
pub(super) struct UniverseDeps {
    reader: UniverseReader,
    topics: TopicDeps,
    plugins: Plugins,
    counts: Arc<Mutex<HashMap<UniverseId, Counts>>>,
    benchmarks: benchmark::Benchmarks,
    /// Allows one analysis at a time: each reads a whole state from disk.
    analyses: BlockingPool,
}

impl Deref for UniverseDeps {
    type Target = UniverseReader;

    fn deref(&self) -> &UniverseReader {
        &self.reader
    }
}

/// How often each operation was done with a universe since the start of the server.
type Counts = BTreeMap<String, u64>;

impl UniverseDeps {
    /// Returns a predicate that tells which KV keys of the application the caller may write.
    fn may_write_keys(&self, ctx: &Context) -> MayWrite {
        let any = self.check_keys(ctx, "kv:set").is_ok() && self.check_keys(ctx, "kv:delete").is_ok();
        let (principal, rules) = (ctx.principal(), Arc::clone(&self.kv_rules));
        Arc::new(move |key: &[u8]| any && rules.may(&principal, key, KeyAction::Write))
    }

    /// Converts an error to a response, without the values that the caller may not read.
    fn method_error(&self, ctx: &Context, mut error: UniverseError) -> MethodError {
        if let UniverseError::Conflicts(conflicts) = &mut error {
            let can_read_key = self.can_read_key(ctx);
            let keys =
                conflicts.iter_mut().filter(|it| it.path.starts_with("kv:") && !can_read_key(&it.path));
            keys.for_each(MergeConflict::omit_values);
        }
        errors::universe(&error)
    }

    fn count(&self, id: UniverseId, operation: &str) {
        let mut counts = self.counts.lock();
        if self.universes.get(id).is_err() {
            counts.remove(&id);
            return;
        }
        // Universes can also be deleted without a request, by their time to live.
        if counts.len() > 2 * self.universes.count() {
            counts.retain(|id, _| self.universes.get(*id).is_ok());
        }
        *counts.entry(id).or_default().entry(operation.to_owned()).or_default() += 1;
    }

    fn counts(&self, id: UniverseId) -> Counts {
        self.counts.lock().get(&id).cloned().unwrap_or_default()
    }

    /// Drops the counts of deleted universes.
    fn forget(&self, deleted: &[UniverseId]) {
        let mut counts = self.counts.lock();
        deleted.iter().for_each(|id| drop(counts.remove(id)));
    }
}

const READ: &str = "universe:read";
pub(super) const WRITE: &str = "universe:write";

/// The permission to delete history and to write files on the server.
const ADMIN: &str = "universe:admin";

pub(super) fn add(
    to: &mut RegistryBuilder,
    universes: &Universes,
    kv: &KvOptions,
    topics: &TopicDeps,
    plugins: &Plugins,
) {
    let deps = UniverseDeps {
        reader: UniverseReader::new(universes, kv),
        topics: topics.clone(),
        plugins: plugins.clone(),
        counts: Arc::default(),
        benchmarks: benchmark::Benchmarks::default(),
        analyses: BlockingPool::new(1, 1),
    };
    deps.reader.add(to);
    // A subscriber that has lost the permission receives no further events.
    let everyone = universes.options().everyone;
    topics.guard(events::is_topic, move |principal| everyone || principal.has_permission(READ));
    let mut open = MethodNamespace { to, deps: &deps, everyone };
    let reads = |text| MethodOptions::described(text).read_only();
    let writes = |text| MethodOptions::described(text).run_to_completion();
    open.method(
        api::UNIVERSE_CREATE,
        WRITE,
        writes("Creates universes from an initial state."),
        create::create,
    );
    open.method(
        api::UNIVERSE_FORK,
        WRITE,
        writes("Forks a universe, or the KV keys of the application."),
        create::fork,
    );
    open.method(
        api::UNIVERSE_DELETE,
        WRITE,
        writes("Deletes a universe and its descendants."),
        create::delete,
    );
    open.method(
        api::UNIVERSE_UPDATE,
        WRITE,
        writes("Changes the state with a JSON Merge Patch, or replaces it."),
        state::update,
    );
    open.method(api::UNIVERSE_WRITE, WRITE, writes("Writes and deletes files atomically."), state::write);
    open.method(api::UNIVERSE_COMMIT, WRITE, writes("Commits the state of a universe."), history::commit);
    open.method(
        api::UNIVERSE_RESTORE,
        WRITE,
        writes("Resets the state to that of an earlier commit."),
        history::restore,
    );
    open.method(api::UNIVERSE_TAG, WRITE, writes("Sets or deletes a tag on a commit."), history::tag);
    open.method(api::UNIVERSE_MERGE, WRITE, writes("Merges the states of universes into one."), merge::merge);
    open.method(
        api::UNIVERSE_ANALYZE,
        READ,
        reads("Analyzes a universe and verifies its state."),
        analyze::analyze,
    );
    open.method(api::UNIVERSE_STATS, READ, reads("Returns statistics of all universes."), analyze::stats);
    open.method(
        api::UNIVERSE_BENCHMARK,
        READ,
        MethodOptions::described("Runs the benchmark of universes on this server.").idempotent(),
        benchmark::benchmark,
    );
    open.method(
        api::UNIVERSE_OPERATE,
        WRITE,
        writes("Runs an operation by its name, as the REST API does."),
        operate::operate,
    );
    open.method(api::UNIVERSE_BATCH, WRITE, writes("Runs several operations in order."), batch::batch);
    open.method(
        api::UNIVERSES_SUBSCRIBE,
        READ,
        changes_session("Subscribes to events of universes."),
        subscribe::subscribe,
    );
    open.method(
        api::UNIVERSES_UNSUBSCRIBE,
        READ,
        changes_session("Unsubscribes from events of universes."),
        subscribe::unsubscribe,
    );
    // `universes.everyone` does not open the administration of the server.
    let mut closed = MethodNamespace { to, deps: &deps, everyone: false };
    closed.method(
        api::UNIVERSE_GC,
        ADMIN,
        MethodOptions::described("Deletes unreferenced objects and old history."),
        history::gc,
    );
    closed.method(
        api::UNIVERSE_MATERIALIZE,
        ADMIN,
        MethodOptions::described("Writes a state to the disk of the server as files."),
        history::materialize,
    );
}

/// Adds the namespaces of events of universes.
pub(super) fn add_topics(to: &mut TopicOptions) {
    // One publication may announce a thousand universes.
    let rules = NamespaceOptions { max_size: ByteSize::kib(960), ..NamespaceOptions::default() };
    for name in ["universe", "universes"] {
        to.namespaces.entry(name.to_owned()).or_insert_with(|| rules.clone());
    }
}

/// Parses the id of a universe. `place` names the member of the request in the error.
fn id(place: &str, text: &str) -> Result<UniverseId, MethodError> {
    text.parse().map_err(|_| MethodError::invalid([format!("/{place}: \"{text}\" is not a universe id")]))
}
