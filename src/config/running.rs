//! The running configuration: checks a change as a whole, applies it, and keeps the versions.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use parking_lot::RwLock;
use serde_json::{Value as Json, json};
use tokio::sync::Mutex;

use super::{Config, ConfigProblems, ConfigSources, FileWatcher};
use crate::methods::{
    ChangedBy, ConfigControl, ConfigError, ConfigVersion, NewConfig, OptionChange, OptionDescription,
    config_entry,
};
use accounts::{AuditCaller, AuditLog};
use session::dispatch::BoxFuture;
use store::{Command, Store, Value};

/// Where the versions are in the store.
const VERSIONS: &str = "cluster:config:";

/// The most versions that are kept.
const VERSIONS_MAX: usize = 100;

/// The configuration of the running server. Clones share it.
#[derive(Clone)]
pub struct RunningConfig(Arc<Inner>);

struct Inner {
    /// Where it came from at the start; `None` if the program has built it.
    sources: Option<ConfigSources>,
    config: RwLock<Config>,
    /// Where its values come from that are not defaults, by key.
    origins: RwLock<BTreeMap<String, String>>,
    /// Puts the options into effect that may change while the server runs.
    put_into_effect: Box<dyn Fn(&Config) + Send + Sync>,
    store: Store,
    audit: AuditLog,
    /// Held while a change is applied.
    applying: Mutex<()>,
}

impl RunningConfig {
    /// Takes the configuration that the server starts with.
    pub fn new(
        config: &Config,
        sources: Option<ConfigSources>,
        (store, audit): (&Store, &AuditLog),
        put_into_effect: impl Fn(&Config) + Send + Sync + 'static,
    ) -> Self {
        let origins = sources.clone().map(ConfigSources::origins).unwrap_or_default();
        Self(Arc::new(Inner {
            sources,
            origins: RwLock::new(origins),
            config: RwLock::new(config.clone()),
            put_into_effect: Box::new(put_into_effect),
            store: store.clone(),
            audit: audit.clone(),
            applying: Mutex::default(),
        }))
    }

    /// Records the version of the start, if it differs from the last one.
    pub async fn record_start(&self) {
        let values = self.0.config.read().live_values();
        let last = self.stored_versions().pop();
        if last.as_ref().is_some_and(|last| last.values == values) {
            return;
        }
        let before = last.map(|last| last.values).unwrap_or_default();
        let change = |(key, after): (&String, &Json)| {
            let (key, before) = (key.clone(), before.get(key).cloned().unwrap_or_default());
            OptionChange { key, before, after: after.clone(), restart: false }
        };
        // The first version has nothing to compare with.
        let changed =
            values.iter().filter(|(key, value)| before.get(*key).is_some_and(|before| before != *value));
        let changes = changed.map(change).collect();
        let version =
            self.next_version(&self.0.config.read(), ChangedBy { source: "start", user: None }, changes);
        self.record(&version).await;
    }

    async fn change(&self, new: &NewConfig, by: ChangedBy) -> Result<Option<ConfigVersion>, ConfigError> {
        let _applying = self.0.applying.lock().await;
        let after = self.plan(new)?;
        let changes = self.0.config.read().changes(&after);
        let restart = changes.iter().filter(|change| change.restart).map(|change| change.key.clone());
        let restart: Vec<String> = restart.collect();
        if !restart.is_empty() {
            return Err(ConfigError::NeedsRestart(restart));
        }
        if changes.is_empty() {
            return Ok(None);
        }
        let version = self.next_version(&after, by, changes);
        // The next leader knows a change only by its version.
        if after.cluster.raft {
            self.store(&version).await?;
            self.switch_to(after, &version);
        } else {
            self.switch_to(after, &version);
            self.record(&version).await;
        }
        Ok(Some(version))
    }

    fn switch_to(&self, config: Config, ConfigVersion { source, user, changes, .. }: &ConfigVersion) {
        *self.0.config.write() = config.clone();
        (self.0.put_into_effect)(&config);
        let how = user.as_ref().map_or_else(|| source.clone(), |user| format!("{source} by {user}"));
        for OptionChange { key, before, after, .. } in changes {
            self.0.origins.write().insert(key.clone(), how.clone());
            tracing::info!(key, %before, %after, source, "an option was changed");
        }
    }

    /// Reads the sources again. `source` is why. What is wrong with them is logged, and changes
    /// nothing.
    pub async fn reload(&self, source: &'static str) {
        let before = self.0.config.read().audited();
        match self.change(&NewConfig::Reload, ChangedBy { source, user: None }).await {
            Ok(Some(version)) => {
                tracing::info!(version = version.version, "the configuration was changed");
                let entry = config_entry(&version.changes);
                match self.0.audit.record(&AuditCaller::server(), entry).await {
                    Ok(()) => self.mark_audited(&before).await,
                    Err(error) => tracing::error!(%error, "the change is missing in the audit log"),
                }
            }
            Ok(None) => tracing::info!("the configuration is as it was"),
            Err(error) => tracing::error!(%error, "the configuration was not changed"),
        }
    }

    /// Notes that the audit log has the change since `before`, so that no start records it again.
    async fn mark_audited(&self, before: &Json) {
        let after = self.0.config.read().audited();
        if let Err(error) = self.0.audit.advance_config_baseline(before, &after).await {
            tracing::warn!(%error, "the next start may record a wrong change in the audit log");
        }
    }

    /// Reads the sources again whenever the configuration file was saved after this call. Never
    /// completes.
    pub fn follow_file(self) -> impl Future<Output = ()> + use<> {
        let path = self.0.sources.as_ref().and_then(|sources| sources.file.clone());
        self.follow(FileWatcher::new(path.unwrap_or_default()))
    }

    /// The same, for changes since `watcher` was created.
    pub(crate) async fn follow(self, mut watcher: FileWatcher) {
        loop {
            watcher.saved().await;
            self.reload("file").await;
        }
    }

    fn plan(&self, new: &NewConfig) -> Result<Config, ConfigError> {
        let sources = || self.0.sources.clone().ok_or(ConfigError::NoSources);
        let values = match new {
            NewConfig::Reload => return sources()?.load().map_err(invalid),
            NewConfig::File(text) => {
                return ConfigSources { text: Some(text.clone()), ..sources()? }.load().map_err(invalid);
            }
            NewConfig::Values(values) => values.clone(),
            NewConfig::Version(number) => {
                let version = self.stored_versions().into_iter().find(|version| version.version == *number);
                version.ok_or(ConfigError::UnknownVersion(*number))?.values
            }
        };
        let config = self.0.config.read().clone();
        config.with_values(values).map_err(invalid)
    }

    fn stored_versions(&self) -> Vec<ConfigVersion> {
        versions_in(&self.0.store)
    }

    fn next_version(&self, config: &Config, by: ChangedBy, changes: Vec<OptionChange>) -> ConfigVersion {
        ConfigVersion {
            version: self.stored_versions().last().map_or(0, |last| last.version) + 1,
            at: self.0.store.now_ms(),
            source: by.source.to_owned(),
            user: by.user,
            changes,
            values: config.live_values(),
        }
    }

    /// Stores a version, and deletes the oldest ones.
    async fn store(&self, version: &ConfigVersion) -> Result<(), ConfigError> {
        let set = Command::set(key(version.version), Value::json(json!(version).to_string().into_bytes()));
        self.0.store.run(set).await?.map_err(ConfigError::NotStored)?;
        // If this fails, the next change deletes the old versions.
        drop(self.delete_old_versions(VERSIONS_MAX).await);
        Ok(())
    }

    /// Stores a version that is in effect already. A failure is only logged.
    async fn record(&self, version: &ConfigVersion) {
        if let Err(error) = self.store(version).await {
            tracing::warn!(%error, "a version of the configuration was not stored");
        }
    }

    async fn delete_old_versions(&self, keep: usize) -> Result<u64, ConfigError> {
        let versions = self.stored_versions();
        let old = &versions[..versions.len().saturating_sub(keep)];
        for version in old {
            // It cannot be refused: it has no condition.
            let _ = self.0.store.run(Command::delete(key(version.version))).await?;
        }
        Ok(old.len() as u64)
    }
}

impl ConfigControl for RunningConfig {
    fn redacted(&self) -> Json {
        self.0.config.read().redacted()
    }

    fn options(&self) -> Vec<OptionDescription> {
        self.0.config.read().described(&self.0.origins.read())
    }

    fn diff(&self, new: &NewConfig) -> Result<Vec<OptionChange>, ConfigError> {
        let after = self.plan(new)?;
        Ok(self.0.config.read().changes(&after))
    }

    fn apply(&self, new: NewConfig, by: ChangedBy) -> BoxFuture<Result<Option<ConfigVersion>, ConfigError>> {
        let running = self.clone();
        Box::pin(async move {
            let before = running.0.config.read().audited();
            let version = running.change(&new, by).await?;
            if version.is_some() {
                running.mark_audited(&before).await;
            }
            Ok(version)
        })
    }

    fn versions(&self) -> Vec<ConfigVersion> {
        self.stored_versions()
    }

    fn delete_versions(&self, keep: usize) -> BoxFuture<Result<u64, ConfigError>> {
        let running = self.clone();
        Box::pin(async move {
            let _applying = running.0.applying.lock().await;
            running.delete_old_versions(keep).await
        })
    }
}

/// The key of a version in the store.
fn key(number: u64) -> Vec<u8> {
    format!("{VERSIONS}{number:010}").into_bytes()
}

fn versions_in(store: &Store) -> Vec<ConfigVersion> {
    let view = store.view();
    let entries = view.prefix(VERSIONS.as_bytes());
    entries.filter_map(|(_, entry)| serde_json::from_slice(entry.value.as_bytes()).ok()).collect()
}

impl Config {
    /// The revision of the store at which the last version of the configuration was written.
    pub(crate) fn last_stored_at(store: &Store) -> u64 {
        store.view().prefix(VERSIONS.as_bytes()).last().map_or(0, |(_, entry)| entry.version)
    }

    /// The configuration of a node that begins to lead: its own, with what was changed on the
    /// leaders before it since this node has read its file.
    pub(crate) fn as_changed_since(&self, read_ms: u64, store: &Store) -> Self {
        self.try_as_changed_since(read_ms, store).unwrap_or_else(|error| {
            tracing::error!(%error, "the configuration of the leader before does not fit: that of this node counts");
            self.clone()
        })
    }

    /// Like [`Config::as_changed_since`], but fails if the changes do not fit this configuration.
    pub(crate) fn try_as_changed_since(&self, read_ms: u64, store: &Store) -> Result<Self, ConfigProblems> {
        let versions = versions_in(store);
        let is_change = |it: &ConfigVersion| it.source != "start" && it.at >= read_ms;
        // A version that was deleted may have changed any option.
        let is_incomplete = versions.first().is_some_and(|first| first.version > 1 && first.at >= read_ms);
        if !is_incomplete && !versions.iter().any(is_change) {
            return Ok(self.clone());
        }
        let was_changed = |key: &String| {
            versions
                .array_windows()
                .any(|[old, new]| is_change(new) && old.values.get(key) != new.values.get(key))
        };
        // A leader that has started since may have reverted a change by its file. And a rate limit
        // policy may be in the files of only some nodes.
        let last_value = |key: &String| versions.iter().rev().find_map(|it| it.values.get(key)).cloned();
        let own = self.live_values();
        let changed = own.keys().filter(|key| is_incomplete || was_changed(key));
        self.with_values(changed.filter_map(|key| Some((key.clone(), last_value(key)?))).collect())
    }
}

fn invalid(problems: ConfigProblems) -> ConfigError {
    ConfigError::Invalid(problems.0.iter().map(ToString::to_string).collect())
}

impl fmt::Debug for RunningConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("RunningConfig")
    }
}
