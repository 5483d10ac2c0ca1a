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
mod shapes;
mod state;
mod subscribe;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Semaphore;

use super::errors;
use super::kv::{KeyAction, KeyRules};
use super::namespace::{MethodNamespace, changes_session};
use super::options::KvOptions;
use super::topics::TopicDeps;
use crate::api;
use base::ByteSize;
use hub::{NamespaceOptions, TopicOptions};
use plugins::Plugins;
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError, MethodOptions, RegistryBuilder};
use universes::{Diff, MayWrite, MergeConflict, UniverseError, UniverseId, Universes};

/// The dependencies and shared state of the universe methods.
#[derive(Clone, Debug)]
pub(super) struct UniverseDeps {
    universes: Universes,
    topics: TopicDeps,
    kv: KvOptions,
    kv_rules: Arc<KeyRules>,
    plugins: Plugins,
    counts: Arc<Mutex<HashMap<UniverseId, Counts>>>,
    benchmarks: benchmark::Benchmarks,
    /// Allows one analysis at a time: each reads a whole state from disk.
    analysis_slot: Arc<Semaphore>,
    read_slots: Arc<Semaphore>,
}

/// The most states that are read from disk at the same time.
const READS_MAX: usize = 8;

/// How often each operation was done with a universe since the start of the server.
type Counts = BTreeMap<String, u64>;

impl UniverseDeps {
    /// Checks that a caller has this permission on the KV keys of the application.
    fn check_keys(&self, ctx: &Context, permission: &str) -> Result<(), MethodError> {
        if !self.kv.enabled {
            return Err(MethodError::invalid(["there are no keys for peers here: kv.enabled is false"]));
        }
        if self.kv.everyone || ctx.principal().has_permission(permission) {
            return Ok(());
        }
        Err(MethodError::permission(permission))
    }

    /// Runs a function that reads history from disk on a blocking thread. Each holds a state in
    /// memory, so only [`READS_MAX`] run at a time.
    async fn read_blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, UniverseError> + Send + 'static,
    ) -> Result<T, MethodError> {
        let slot = Arc::clone(&self.read_slots).acquire_owned().await;
        let slot = slot.map_err(|_| MethodError::from(ErrorCode::ServerDraining))?;
        let work = move || {
            // Held until the work has ended, even if the caller is gone.
            let _slot = slot;
            work()
        };
        match actix_rt::task::spawn_blocking(work).await {
            Ok(done) => done.map_err(|error| errors::universe(&error)),
            Err(_) => Err(ErrorCode::InternalError.into()),
        }
    }

    /// Removes the values from a diff that the caller may not read; the names of keys remain.
    fn redact_diff(&self, ctx: &Context, mut diff: Diff) -> Diff {
        diff.hide_keys(self.can_read_key(ctx));
        diff
    }

    /// Returns a predicate that tells which KV keys of the application the caller may read.
    fn can_read_key(&self, ctx: &Context) -> impl Fn(&str) -> bool {
        let (any, principal, rules) =
            (self.check_keys(ctx, "kv:get").is_ok(), ctx.principal(), Arc::clone(&self.kv_rules));
        move |key: &str| any && rules.may(&principal, key.as_bytes(), KeyAction::Read)
    }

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
const WRITE: &str = "universe:write";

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
        universes: universes.clone(),
        topics: topics.clone(),
        kv: kv.clone(),
        kv_rules: Arc::new(KeyRules::new(kv)),
        plugins: plugins.clone(),
        counts: Arc::default(),
        benchmarks: benchmark::Benchmarks::default(),
        analysis_slot: Arc::new(Semaphore::new(1)),
        read_slots: Arc::new(Semaphore::new(READS_MAX)),
    };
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
        api::UNIVERSE_GET,
        READ,
        reads("Returns the metadata and the state of a universe."),
        state::get,
    );
    open.method(api::UNIVERSE_LIST, READ, reads("Lists universes in order of creation."), state::list);
    open.method(
        api::UNIVERSE_UPDATE,
        WRITE,
        writes("Changes the state with a JSON Merge Patch, or replaces it."),
        state::update,
    );
    open.method(api::UNIVERSE_WRITE, WRITE, writes("Writes and deletes files atomically."), state::write);
    open.method(api::UNIVERSE_FILES, READ, reads("Lists the files of a universe."), state::files);
    open.method(api::UNIVERSE_READ, READ, reads("Reads a file of a universe."), state::read);
    open.method(api::UNIVERSE_COMMIT, WRITE, writes("Commits the state of a universe."), history::commit);
    open.method(api::UNIVERSE_LOG, READ, reads("Lists the latest commits of a universe."), history::log);
    open.method(
        api::UNIVERSE_RESTORE,
        WRITE,
        writes("Resets the state to that of an earlier commit."),
        history::restore,
    );
    open.method(api::UNIVERSE_DIFF, READ, reads("Compares two states."), history::diff);
    open.method(api::UNIVERSE_TAG, WRITE, writes("Sets or deletes a tag on a commit."), history::tag);
    open.method(
        api::UNIVERSE_TAGS,
        READ,
        reads("Lists tags by name, with their commits, in pages."),
        history::tags,
    );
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
