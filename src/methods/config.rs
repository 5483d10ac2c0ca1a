//! `config:*`: the configuration of the running server, for administrators.

use std::collections::BTreeSet;
use std::sync::Arc;

use accounts::{Accounts, AuditEntry};
use serde_json::{Map, Value as Json, json};
use thiserror::Error;

use super::accounts::{audit, audit_afterwards};
use super::errors;
use super::namespace::MethodNamespace;
use crate::api::{
    self, ConfigApplied, ConfigChange, ConfigCompareParams, ConfigDiff, ConfigHistory, ConfigOptions,
    ConfigPurgeParams, ConfigPurged, ConfigRollbackParams, ConfigSections, ConfigVersion, EmptyParams,
    OptionChange, OptionDescription,
};
use protocol::ErrorCode;
use session::dispatch::{BoxFuture, Context, MethodError, MethodOptions, RegistryBuilder};
use store::StoreError;

const PERMISSION: &str = "admin:config";

/// What a change is made of.
#[derive(Clone, Debug)]
pub enum NewConfig {
    /// The sources from the start are read again.
    Reload,
    /// This text stands for the configuration file.
    File(String),
    /// Some options, by key.
    Values(Map<String, Json>),
    /// The live options of an earlier version.
    Version(u64),
}

/// Who changes the configuration, and how.
#[derive(Clone, Debug)]
pub struct ChangedBy {
    /// How: "start", "signal", "file", "apply" or "rollback".
    pub source: &'static str,
    /// The name of the user.
    pub user: Option<String>,
}

/// Why the configuration was not changed.
#[derive(Debug, Error)]
pub enum ConfigError {
    /// These things are wrong with the new one.
    #[error("{}", .0.join("; "))]
    Invalid(Vec<String>),
    /// These options need a restart.
    #[error("{} cannot change while the server runs: restart it with the new configuration", .0.join(", "))]
    NeedsRestart(Vec<String>),
    /// The program that embeds the server has built the configuration.
    #[error("the configuration was built by the program, not read from a file")]
    NoSources,
    /// There is no such version.
    #[error("there is no version {0} of the configuration")]
    UnknownVersion(u64),
    /// On a cluster: the next leader would not have the change.
    #[error("the new version cannot be stored: {0}")]
    NotStored(store::CommandError),
    /// The store has failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// The configuration of the running server.
pub trait ConfigControl: Send + Sync {
    /// Returns the configuration without secrets.
    fn redacted(&self) -> Json;
    /// Describes all options, ordered by key.
    fn options(&self) -> Vec<OptionDescription>;
    /// Returns what would change.
    ///
    /// # Errors
    /// If something is wrong with the new configuration.
    fn diff(&self, new: &NewConfig) -> Result<Vec<OptionChange>, ConfigError>;
    /// Applies a change, completely or not at all. Returns the new version; `None` if nothing has
    /// changed.
    fn apply(&self, new: NewConfig, by: ChangedBy) -> BoxFuture<Result<Option<ConfigVersion>, ConfigError>>;
    /// Returns the versions, the oldest first.
    fn versions(&self) -> Vec<ConfigVersion>;
    /// Deletes all but the newest versions. Returns how many.
    ///
    /// # Errors
    /// If the store fails.
    fn delete_versions(&self, keep: usize) -> BoxFuture<Result<u64, ConfigError>>;
}

/// The state that the methods share.
#[derive(Clone)]
struct ConfigDeps {
    running: Arc<dyn ConfigControl>,
    accounts: Option<Accounts>,
}

pub(super) fn add(to: &mut RegistryBuilder, running: Arc<dyn ConfigControl>, accounts: Option<&Accounts>) {
    let deps = ConfigDeps { running, accounts: accounts.cloned() };
    let mut space = MethodNamespace { to, deps: &deps, everyone: false };
    let about = |text: &str| MethodOptions::described(text).idempotent();
    let text = "Returns the configuration of the server, without secrets.";
    space.method(api::CONFIG_GET, PERMISSION, about(text).read_only(), get);
    let text =
        "Describes all options of the server: what each is for, its value, and whether it may change now.";
    space.method(api::CONFIG_OPTIONS, PERMISSION, about(text).read_only(), options);
    let text = "Returns what a new configuration would change, and which options need a restart.";
    space.method(api::CONFIG_DIFF, PERMISSION, about(text).read_only(), diff);
    let text = "Changes the configuration while the server runs: completely, or not at all if an option needs a restart. After a restart, the file and the environment count again.";
    space.method(api::CONFIG_APPLY, PERMISSION, about(text).run_to_completion(), apply);
    let text = "Lists the versions of the running configuration, newest first.";
    space.method(api::CONFIG_HISTORY, PERMISSION, about(text).read_only(), history);
    let text = "Returns what differs between the live options of two versions.";
    space.method(api::CONFIG_COMPARE, PERMISSION, about(text).read_only(), compare);
    let text = "Deletes old versions of the configuration. The running one stays.";
    space.method(api::CONFIG_PURGE, PERMISSION, about(text), purge);
    let text = "Returns to the live options of an earlier version.";
    space.method(api::CONFIG_ROLLBACK, PERMISSION, about(text).run_to_completion(), rollback);
}

async fn get(_: Context, deps: ConfigDeps, _: Option<EmptyParams>) -> Result<ConfigSections, MethodError> {
    serde_json::from_value(deps.running.redacted()).map_err(|_| ErrorCode::InternalError.into())
}

async fn options(_: Context, deps: ConfigDeps, _: Option<EmptyParams>) -> Result<ConfigOptions, MethodError> {
    Ok(ConfigOptions { options: deps.running.options() })
}

async fn diff(_: Context, deps: ConfigDeps, params: Option<ConfigChange>) -> Result<ConfigDiff, MethodError> {
    let new = params.unwrap_or_default().into_new()?;
    let changes = deps.running.diff(&new).map_err(|error| errors::config(&error))?;
    Ok(ConfigDiff { changes })
}

async fn apply(
    ctx: Context,
    deps: ConfigDeps,
    params: Option<ConfigChange>,
) -> Result<ConfigApplied, MethodError> {
    deps.change(&ctx, params.unwrap_or_default().into_new()?, "apply").await
}

async fn rollback(
    ctx: Context,
    deps: ConfigDeps,
    params: ConfigRollbackParams,
) -> Result<ConfigApplied, MethodError> {
    deps.change(&ctx, NewConfig::Version(params.version), "rollback").await
}

async fn history(_: Context, deps: ConfigDeps, _: Option<EmptyParams>) -> Result<ConfigHistory, MethodError> {
    let mut versions = deps.running.versions();
    versions.reverse();
    Ok(ConfigHistory { versions })
}

async fn compare(
    _: Context,
    deps: ConfigDeps,
    params: ConfigCompareParams,
) -> Result<ConfigDiff, MethodError> {
    let versions = deps.running.versions();
    let of = |wanted: Option<u64>| {
        let mut newest_first = versions.iter().rev();
        let found = newest_first.find(|it| wanted.is_none_or(|wanted| it.version == wanted));
        found.ok_or_else(|| errors::config(&ConfigError::UnknownVersion(wanted.unwrap_or_default())))
    };
    let (before, after) = (&of(Some(params.from))?.values, &of(params.to)?.values);
    let keys: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
    let value = |of: &Map<String, Json>, key: &String| of.get(key).cloned().unwrap_or_default();
    let changes = keys.into_iter().map(|key| OptionChange {
        key: key.clone(),
        before: value(before, key),
        after: value(after, key),
        restart: false,
    });
    Ok(ConfigDiff { changes: changes.filter(|change| change.before != change.after).collect() })
}

async fn purge(
    ctx: Context,
    deps: ConfigDeps,
    params: ConfigPurgeParams,
) -> Result<ConfigPurged, MethodError> {
    if params.keep == 0 {
        return Err(MethodError::invalid(["/keep: must be at least 1"]));
    }
    let entry =
        AuditEntry::done("config.purge", "config").with_change(None, Some(json!({ "keep": params.keep })));
    audit(deps.accounts.as_ref(), &ctx, entry).await?;
    let deleted = deps.running.delete_versions(params.keep).await;
    Ok(ConfigPurged { deleted: deleted.map_err(|error| errors::config(&error))? })
}

impl ConfigChange {
    fn into_new(self) -> Result<NewConfig, MethodError> {
        match (self.file, self.values) {
            (None, None) => Ok(NewConfig::Reload),
            (Some(text), None) => Ok(NewConfig::File(text)),
            (None, Some(values)) => Ok(NewConfig::Values(values)),
            (Some(_), Some(_)) => Err(MethodError::invalid(["/values: contradicts file"])),
        }
    }
}

impl ConfigDeps {
    async fn change(
        &self,
        ctx: &Context,
        new: NewConfig,
        source: &'static str,
    ) -> Result<ConfigApplied, MethodError> {
        let planned = self.running.diff(&new).map_err(|error| errors::config(&error))?;
        if !planned.is_empty() && planned.iter().all(|change| !change.restart) {
            // Recorded first, so that nothing happens without an entry in the audit log.
            self.audit(ctx, &planned).await?;
        }
        let user = ctx.principal().name().map(str::to_owned);
        let applied = self.running.apply(new, ChangedBy { source, user }).await;
        let Some(ConfigVersion { version, changes, .. }) = applied.map_err(|error| errors::config(&error))?
        else {
            return Ok(ConfigApplied { version: None, changes: planned });
        };
        if changes != planned {
            // Another change came between, or the file was saved again.
            audit_afterwards(self.accounts.as_ref(), ctx, config_entry(&changes)).await;
        }
        Ok(ConfigApplied { version: Some(version), changes })
    }

    async fn audit(&self, ctx: &Context, changes: &[OptionChange]) -> Result<(), MethodError> {
        audit(self.accounts.as_ref(), ctx, config_entry(changes)).await
    }
}

/// The entry in the audit log for a change.
pub fn config_entry(changes: &[OptionChange]) -> AuditEntry {
    let values = |after: bool| -> Json {
        let value = |it: &OptionChange| if after { it.after.clone() } else { it.before.clone() };
        changes.iter().map(|change| (change.key.clone(), value(change))).collect::<Map<_, _>>().into()
    };
    AuditEntry::done("config.change", "config").with_change(Some(values(false)), Some(values(true)))
}
