//! `plugins:*`: enables plugins and changes their settings, for administrators.

use ::plugins::{PluginChangeError, PluginStatus, Plugins};
use accounts::{Accounts, AuditEntry};
use serde_json::{Map, Value as Json, json};

use super::accounts::audit;
use super::errors;
use super::namespace::MethodNamespace;
use crate::api::{
    self, EmptyParams, PluginEntries, PluginList, PluginsGetParams, PluginsRecordedParams,
    PluginsSetEachParams, PluginsSetParams,
};
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError, MethodOptions, RegistryBuilder};

const PERMISSION: &str = "admin:plugins";

#[derive(Clone, Debug)]
struct PluginDeps {
    plugins: Plugins,
    accounts: Option<Accounts>,
}

pub(super) fn add(to: &mut RegistryBuilder, plugins: &Plugins, accounts: Option<&Accounts>) {
    let deps = PluginDeps { plugins: plugins.clone(), accounts: accounts.cloned() };
    let mut space = MethodNamespace { to, deps: &deps, everyone: false };
    let about = MethodOptions::described;
    let text = "Lists the plugins with their permissions, settings and state.";
    space.method(api::PLUGINS_LIST, PERMISSION, about(text).read_only(), list);
    space.method(
        api::PLUGINS_GET,
        PERMISSION,
        about("Returns a plugin and whether it works.").read_only(),
        get,
    );
    let text = "Changes several plugins as plugins:set does: all of them, or none if a change is invalid.";
    space.method(api::PLUGINS_SET_EACH, PERMISSION, about(text).idempotent().run_to_completion(), set_each);
    let text = "Enables or disables a plugin, or changes its settings. Enabling grants its permissions.";
    space.method(api::PLUGINS_SET, PERMISSION, about(text).idempotent().run_to_completion(), set);
    let text = "Reads the directory of plugins again, without a restart.";
    space.method(api::PLUGINS_RELOAD, PERMISSION, about(text).idempotent(), reload);
    let text = "Returns what a plugin has recorded, such as the last commands (audit).";
    space.method(api::PLUGINS_RECORDED, PERMISSION, about(text).read_only(), recorded);
}

async fn list(_: Context, deps: PluginDeps, _: Option<EmptyParams>) -> Result<PluginList, MethodError> {
    Ok(PluginList { plugins: deps.plugins.list() })
}

async fn get(_: Context, deps: PluginDeps, params: PluginsGetParams) -> Result<PluginStatus, MethodError> {
    let found = deps.plugins.list().into_iter().find(|plugin| plugin.name == params.name);
    found.ok_or_else(|| refused(&PluginChangeError::NotFound(params.name)))
}

async fn set_each(
    ctx: Context,
    deps: PluginDeps,
    params: PluginsSetEachParams,
) -> Result<PluginList, MethodError> {
    for (at, change) in params.changes.iter().enumerate() {
        if params.changes[..at].iter().any(|before| before.name == change.name) {
            // Each is checked alone: together they could be invalid.
            return Err(MethodError::invalid([format!("/changes/{at}/name: has a change already")]));
        }
        deps.plugins.check(&change.name, &change.settings(&deps)).map_err(|error| {
            let place = format!("/changes/{at}: {error}");
            refused(&error).with_message(place)
        })?;
    }
    if !params.dry_run {
        for change in params.changes {
            set(ctx.clone(), deps.clone(), change).await?;
        }
    }
    Ok(PluginList { plugins: deps.plugins.list() })
}

impl PluginsSetParams {
    /// The settings that change: null for those that get their defaults again.
    fn settings(&self, deps: &PluginDeps) -> Map<String, Json> {
        let mut settings = self.settings.clone();
        if self.replace_settings {
            let known = deps.plugins.list().into_iter().find(|plugin| plugin.name == self.name);
            let given = known.as_ref().and_then(|plugin| plugin.settings.as_object());
            for key in given.into_iter().flat_map(Map::keys) {
                settings.entry(key.clone()).or_insert(Json::Null);
            }
        }
        settings
    }
}

async fn set(ctx: Context, deps: PluginDeps, params: PluginsSetParams) -> Result<PluginStatus, MethodError> {
    let settings = params.settings(&deps);
    let PluginsSetParams { name, enabled, .. } = params;
    let after = json!({ "enabled": enabled, "settings": settings });
    deps.plugins.check(&name, &settings).map_err(|error| refused(&error))?;
    // Recorded first, so that nothing happens without an entry in the audit log.
    let entry = AuditEntry::done("plugin.set", format!("plugin:{name}")).with_change(None, Some(after));
    audit(deps.accounts.as_ref(), &ctx, entry).await?;
    deps.plugins.change(&name, enabled, settings).await.map_err(|error| refused(&error))
}

async fn reload(ctx: Context, deps: PluginDeps, _: Option<EmptyParams>) -> Result<PluginList, MethodError> {
    audit(deps.accounts.as_ref(), &ctx, AuditEntry::done("plugin.reload", "plugins")).await?;
    Ok(PluginList { plugins: deps.plugins.reload().await })
}

async fn recorded(
    _: Context,
    deps: PluginDeps,
    params: PluginsRecordedParams,
) -> Result<PluginEntries, MethodError> {
    let mut entries = deps.plugins.recorded(&params.name).map_err(|error| refused(&error))?;
    let excess = entries.len().saturating_sub(params.limit.unwrap_or(100).clamp(1, 1_000));
    entries.drain(..excess);
    Ok(PluginEntries { entries })
}

fn refused(error: &PluginChangeError) -> MethodError {
    match error {
        PluginChangeError::NotFound(_) => {
            MethodError::of(ErrorCode::NotFound, error.to_string()).with_details(&json!({ "what": "plugin" }))
        }
        PluginChangeError::Invalid(problem) => MethodError::invalid([format!("/settings: {problem}")]),
        PluginChangeError::Store(error) => errors::store(error),
    }
}
