//! Selects the keys that a method works on: those of the application, or those of a universe forked
//! from them.

use std::sync::Arc;

use super::super::errors;
use super::{KeyAction, KeyRules, guard};
use base::BlockingPool;
use identity::Principal;
use plugins::Plugins;
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError};
use store::{AtomicCommit, Command, CommandOutcome, CommitOutcome, Store, View};
use universes::{UniverseId, Universes};

/// The permissions for the keys of a universe.
pub(super) const READ: &str = "universe:read";
pub(super) const WRITE: &str = "universe:write";

/// The dependencies of the `kv` methods.
#[derive(Clone, Debug)]
pub(super) struct KvDeps {
    pub(super) store: Store,
    pub(super) universes: Option<Universes>,
    /// Whether callers need no permission for the application's keys.
    pub(super) everyone: bool,
    /// The access rules by namespace.
    pub(super) rules: Arc<KeyRules>,
    /// Plugins that decide about commands.
    pub(super) plugins: Plugins,
    /// The threads that load universes from disk.
    pub(super) loads: Arc<BlockingPool>,
}

/// The keys that a request works on.
#[derive(Clone, Debug)]
pub(super) enum KvTarget {
    /// The keys of the application in the store.
    Main(Store),
    /// The keys of a universe.
    Universe(Universes, UniverseId),
}

impl KvDeps {
    /// Whether a caller has a permission for the application's keys.
    pub(super) fn may(&self, principal: &Principal, permission: &str) -> bool {
        self.everyone || principal.has_permission(permission)
    }

    /// Checks the access rules for a key.
    pub(super) fn check(&self, ctx: &Context, key: &str, action: KeyAction) -> Result<(), MethodError> {
        self.rules.check(&ctx.principal(), key, action)
    }

    /// Checks that a caller may learn the sum that an increment returns.
    pub(super) fn check_sum(&self, ctx: &Context, key: &str) -> Result<(), MethodError> {
        match self.may(&ctx.principal(), super::READ) {
            true => self.check(ctx, key, KeyAction::Read),
            false => Err(MethodError::permission(super::READ)),
        }
    }

    /// Executes one command on these keys, if the plugins allow it.
    pub(super) async fn run(
        &self,
        ctx: &Context,
        target: &KvTarget,
        mut command: Command,
    ) -> Result<CommandOutcome, MethodError> {
        let KvTarget::Main(store) = target else { return target.run(command).await };
        let decide = guard::before_write(&self.plugins, ctx, &mut command, store.now_ms());
        let shown = guard::in_order(&self.plugins, ctx, decide).await?;
        ctx.check_deadline()?;
        let outcome = target.run(command).await;
        shown.iter().for_each(|shown| self.plugins.command_executed(shown, outcome.is_ok()));
        outcome
    }

    /// Asks the plugins about a read of the application's keys.
    pub(super) async fn check_read(
        &self,
        ctx: &Context,
        target: &KvTarget,
        name: &str,
        key: Option<&[u8]>,
    ) -> Result<(), MethodError> {
        match target {
            KvTarget::Main(_) => guard::before_read(&self.plugins, ctx, name, key).await,
            KvTarget::Universe(..) => Ok(()),
        }
    }

    /// Returns the keys of the named universe, which needs the permission, or those of the
    /// application.
    pub(super) fn get(
        &self,
        ctx: &Context,
        universe: Option<&str>,
        permission: &str,
    ) -> Result<KvTarget, MethodError> {
        let Some(name) = universe.filter(|name| *name != "main") else {
            return Ok(KvTarget::Main(self.store.clone()));
        };
        let Some(universes) = &self.universes else {
            return Err(MethodError::invalid(["/universe: universes are disabled"]));
        };
        if !universes.options().everyone && !ctx.principal().has_permission(permission) {
            return Err(MethodError::permission(permission));
        }
        let id = name.parse().map_err(|_| {
            MethodError::invalid([format!("/universe: \"{name}\" is not the id of a universe")])
        })?;
        Ok(KvTarget::Universe(universes.clone(), id))
    }

    /// Returns an immutable snapshot of the keys of a target.
    pub(super) async fn view(&self, ctx: &Context, target: KvTarget) -> Result<View, MethodError> {
        let read = match target {
            KvTarget::Main(store) => return Ok(store.view()),
            KvTarget::Universe(universes, id) if universes.is_resident(id) => universes.keys(id),
            KvTarget::Universe(universes, id) => {
                // Boxed, or each read would have room for it.
                let load = Box::pin(self.loads.run(ctx.caller_key(), move || universes.keys(id)));
                load.await.map_err(|_| ErrorCode::InternalError)?
            }
        };
        read.map_err(|error| errors::universe(&error))
    }
}

impl KvTarget {
    /// The current time of the clock by which the keys expire.
    pub(super) fn now_ms(&self) -> u64 {
        match self {
            Self::Main(store) => store.now_ms(),
            Self::Universe(universes, _) => universes.now_ms(),
        }
    }

    /// Executes several commands atomically.
    pub(super) async fn commit(&self, commit: AtomicCommit) -> Result<CommitOutcome, MethodError> {
        match self {
            Self::Main(store) => store.commit(commit).await.map_err(|error| errors::store(&error)),
            Self::Universe(universes, id) => {
                universes.commit_keys(*id, commit).await.map_err(|error| errors::universe(&error))
            }
        }
    }

    /// Executes one command.
    async fn run(&self, command: Command) -> Result<CommandOutcome, MethodError> {
        if let Self::Main(store) = self {
            let outcome = store.run(command).await.map_err(|error| errors::store(&error))?;
            return outcome.map_err(|refusal| errors::refusal("payload", &refusal));
        }
        let commit = AtomicCommit { commands: vec![command], ..AtomicCommit::default() };
        match self.commit(commit).await? {
            CommitOutcome::Done { mut outcomes, .. } => match outcomes.pop() {
                Some(outcome) => outcome.map_err(|refusal| errors::refusal("payload", &refusal)),
                None => Err(ErrorCode::InternalError.into()),
            },
            CommitOutcome::Refused { refusal, .. } => Err(errors::refusal("payload", &refusal)),
            CommitOutcome::Conflict { .. } => Err(ErrorCode::InternalError.into()),
        }
    }
}
