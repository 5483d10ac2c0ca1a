//! The methods that only read universes, and their dependencies. A read replica has no others.

use std::sync::Arc;

use super::super::errors;
use super::super::kv::{KeyAction, KeyRules};
use super::super::namespace::MethodNamespace;
use super::super::options::KvOptions;
use super::{READ, history, state};
use crate::api;
use base::BlockingPool;
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError, MethodOptions, RegistryBuilder};
use universes::{Diff, UniverseError, Universes};

/// The most states that are read from disk at the same time, and for one caller.
const READS_MAX: usize = 8;
const READS_PER_CALLER: usize = 4;

/// The dependencies of the methods that read universes.
#[derive(Clone, Debug)]
pub(in super::super) struct UniverseReader {
    pub(super) universes: Universes,
    kv: KvOptions,
    pub(super) kv_rules: Arc<KeyRules>,
    reads: BlockingPool,
}

impl UniverseReader {
    pub(in super::super) fn new(universes: &Universes, kv: &KvOptions) -> Self {
        Self {
            universes: universes.clone(),
            kv: kv.clone(),
            kv_rules: Arc::new(KeyRules::new(kv)),
            reads: BlockingPool::new(READS_MAX, READS_PER_CALLER),
        }
    }

    /// Registers the methods.
    pub(in super::super) fn add(&self, to: &mut RegistryBuilder) {
        let mut open = MethodNamespace { to, deps: self, everyone: self.universes.options().everyone };
        let reads = |text| MethodOptions::described(text).read_only();
        open.method(
            api::UNIVERSE_GET,
            READ,
            reads("Returns the metadata and the state of a universe."),
            state::get,
        );
        open.method(api::UNIVERSE_LIST, READ, reads("Lists universes in order of creation."), state::list);
        open.method(api::UNIVERSE_FILES, READ, reads("Lists the files of a universe."), state::files);
        open.method(api::UNIVERSE_READ, READ, reads("Reads a file of a universe."), state::read);
        open.method(api::UNIVERSE_LOG, READ, reads("Lists the latest commits of a universe."), history::log);
        open.method(api::UNIVERSE_DIFF, READ, reads("Compares two states."), history::diff);
        open.method(
            api::UNIVERSE_TAGS,
            READ,
            reads("Lists tags by name, with their commits, in pages."),
            history::tags,
        );
    }

    /// Checks that a caller has this permission on the KV keys of the application.
    pub(super) fn check_keys(&self, ctx: &Context, permission: &str) -> Result<(), MethodError> {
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
    pub(super) async fn read_blocking<T: Send + 'static>(
        &self,
        ctx: &Context,
        work: impl FnOnce() -> Result<T, UniverseError> + Send + 'static,
    ) -> Result<T, MethodError> {
        match self.reads.run(ctx.caller_key(), work).await {
            Ok(done) => done.map_err(|error| errors::universe(&error)),
            Err(_) => Err(ErrorCode::InternalError.into()),
        }
    }

    /// Removes the values from a diff that the caller may not read; the names of keys remain.
    pub(super) fn redact_diff(&self, ctx: &Context, mut diff: Diff) -> Diff {
        diff.hide_keys(self.can_read_key(ctx));
        diff
    }

    /// Returns a predicate that tells which KV keys of the application the caller may read.
    pub(super) fn can_read_key(&self, ctx: &Context) -> impl Fn(&str) -> bool {
        let (any, principal, rules) =
            (self.check_keys(ctx, "kv:get").is_ok(), ctx.principal(), Arc::clone(&self.kv_rules));
        move |key: &str| any && rules.may(&principal, key.as_bytes(), KeyAction::Read)
    }
}
