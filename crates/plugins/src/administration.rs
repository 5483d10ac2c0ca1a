//! What administrators do with plugins, and how their decisions take effect.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use serde_json::{Map, Value as Json, json};
use thiserror::Error;

use crate::folder;
use crate::manifest::Permission;
use crate::missing::MissingPlugin;
use crate::plugin::COMMAND_EXECUTED;
use crate::records::{self, PluginRecord};
use crate::registry::Plugins;
use crate::slot::{PluginOrigin, PluginSlot};
use crate::status::{PluginState, PluginStats, PluginStatus};
use store::{Condition, StoreError, WatchError};

/// Why a plugin cannot be changed.
#[derive(Debug, Error)]
pub enum PluginChangeError {
    /// There is no plugin of this name.
    #[error("there is no plugin \"{0}\"")]
    NotFound(String),
    /// It cannot be used as it is.
    #[error("{0}")]
    Invalid(String),
    /// The store has failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl Plugins {
    /// Reads the directory anew.
    pub(crate) fn read_folder(&self) {
        let read = folder::read(&self.0.options)
            .unwrap_or_else(|problem| vec![("plugins.dir".to_owned(), Err(problem))]);
        let _applying = self.0.applying.lock();
        let before = self.0.slots.load_full();
        let mut slots: Vec<_> =
            before.iter().filter(|slot| slot.origin != PluginOrigin::Folder).cloned().collect();
        let mut broken = Vec::new();
        for (name, found) in read {
            let added = found.and_then(|plugin| {
                let manifest = plugin.manifest();
                match slots.iter().any(|slot| slot.name() == manifest.name) {
                    true => Err(format!("there is another plugin with the name \"{}\"", manifest.name)),
                    false => Ok(PluginSlot::new(plugin, PluginOrigin::Folder, &self.0.metrics)),
                }
            });
            match added {
                Ok(slot) => slots.push(slot),
                Err(problem) => {
                    tracing::error!(plugin = name, problem, "a plugin cannot be loaded");
                    broken.push((name, problem));
                }
            }
        }
        self.add_missing(&mut slots, &mut broken);
        slots.sort_by(|one, other| {
            let priority = other.manifest().priority.cmp(&one.manifest().priority);
            priority.then_with(|| one.name().cmp(other.name()))
        });
        *self.0.broken.lock() = broken;
        // First, or commands would pass while the new slots are still disabled.
        self.configure(&slots);
        self.0.slots.store(Arc::new(slots));
        before.iter().filter(|slot| slot.origin == PluginOrigin::Folder).for_each(|slot| slot.retire());
    }

    /// Adds a stand-in for each enabled plugin that was not loaded.
    fn add_missing(&self, slots: &mut Vec<Arc<PluginSlot>>, broken: &mut Vec<(String, String)>) {
        for (name, record) in PluginRecord::all_enabled(&self.0.store.view()) {
            if slots.iter().all(|slot| slot.name() != name) {
                tracing::error!(plugin = name, "an enabled plugin is missing: install or disable it");
                let problem =
                    broken.extract_if(.., |(folder, _)| folder == name).next().map(|(_, problem)| problem);
                let plugin = Arc::new(MissingPlugin::new(name, record, problem));
                slots.push(PluginSlot::new(plugin, PluginOrigin::Folder, &self.0.metrics));
            }
        }
    }

    /// Brings all plugins to the state that the store has for them.
    pub(crate) fn apply(&self) {
        let _applying = self.0.applying.lock();
        self.configure(&self.slots());
    }

    fn configure(&self, slots: &[Arc<PluginSlot>]) {
        for slot in slots {
            let record = self.record(slot);
            slot.set(record.enabled, Json::Object(record.settings.clone()), granted(slot, &record));
        }
        let sees = |slot: &Arc<PluginSlot>| {
            slot.does(Permission::Commands)
                || slot.blocks_commands()
                || slot.does(Permission::Events) && slot.manifest().wants(COMMAND_EXECUTED)
        };
        self.0.sees_commands.store(slots.iter().any(sees), Ordering::Release);
        self.0.gets_events.store(slots.iter().any(|slot| slot.does(Permission::Events)), Ordering::Release);
    }

    /// Follows the decisions of administrators, on other nodes too, until the store is closed.
    pub async fn follow(self) {
        self.record_fail_closed().await;
        loop {
            let mut watch = match self.0.store.watch(records::PREFIX.as_bytes(), None) {
                Ok(watch) => watch,
                Err(error) => return tracing::error!(%error, "changes of plugins cannot be followed"),
            };
            loop {
                self.apply();
                match watch.next().await {
                    Ok(_) => {}
                    Err(WatchError::Closed) => return,
                    Err(_) => break,
                }
            }
        }
    }

    /// For a node of a store without a server: applies the records of each snapshot that it gets,
    /// as a start does. It does not follow each change: clients may use such keys for other things.
    pub async fn follow_snapshots(self) {
        while let Ok(mut watch) = self.0.store.watch(records::PREFIX.as_bytes(), None) {
            self.apply();
            if self.lacks_enabled_plugin() {
                self.reload().await;
            }
            // A snapshot ends all watches. So does a burst of changes, which does no harm.
            while watch.next().await.is_ok() {}
        }
    }

    fn lacks_enabled_plugin(&self) -> bool {
        PluginRecord::all_enabled(&self.0.store.view()).any(|(name, _)| self.slot(name).is_err())
    }

    /// The state of all plugins.
    pub fn list(&self) -> Vec<PluginStatus> {
        let slots = self.slots();
        let broken = self.0.broken.lock();
        let unusable = broken.iter().map(|(name, problem)| PluginStatus {
            name: name.clone(),
            origin: "folder".to_owned(),
            state: PluginState::Failed,
            problem: Some(problem.clone()),
            settings: json!({}),
            manifest: None,
            stats: PluginStats::default(),
        });
        slots.iter().map(|slot| slot.status()).chain(unusable).collect()
    }

    /// What a plugin has recorded, oldest first.
    ///
    /// # Errors
    /// If there is no such plugin.
    pub fn recorded(&self, name: &str) -> Result<Vec<Json>, PluginChangeError> {
        Ok(self.slot(name)?.plugin.recorded())
    }

    fn slot(&self, name: &str) -> Result<Arc<PluginSlot>, PluginChangeError> {
        let slots = self.slots();
        let found = slots.iter().find(|slot| slot.name() == name).cloned();
        found.ok_or_else(|| PluginChangeError::NotFound(name.to_owned()))
    }

    /// Checks a change of settings, without making it.
    ///
    /// # Errors
    /// If there is no such plugin, or a setting is invalid.
    pub fn check(&self, name: &str, settings: &Map<String, Json>) -> Result<(), PluginChangeError> {
        let slot = self.slot(name)?;
        let mut merged = self.record(&slot).settings;
        records::merge(&mut merged, settings.clone());
        slot.plugin.check(&Json::Object(merged)).map_err(PluginChangeError::Invalid)
    }

    /// What is decided about a plugin.
    fn record(&self, slot: &PluginSlot) -> PluginRecord {
        let known = PluginRecord::read(&self.0.store.view(), slot.name());
        known.unwrap_or_else(|| PluginRecord {
            // Who compiles a plugin in wants it.
            enabled: slot.origin == PluginOrigin::Application,
            ..PluginRecord::default()
        })
    }

    /// Enables or disables a plugin, and changes its settings; null gives one its default again.
    ///
    /// # Errors
    /// If there is no such plugin, a setting is invalid, or the store fails. Then nothing changes.
    pub async fn change(
        &self,
        name: &str,
        enabled: Option<bool>,
        settings: Map<String, Json>,
    ) -> Result<PluginStatus, PluginChangeError> {
        let slot = self.slot(name)?;
        self.check(name, &settings)?;
        let mut record = self.record(&slot);
        records::merge(&mut record.settings, settings);
        if let Some(enabled) = enabled {
            (record.enabled, record.fail_open) = (enabled, slot.manifest().fail_open);
            record.permissions.clone_from(&slot.manifest().permissions);
        }
        record.write(&self.0.store, name, Condition::Always).await?;
        self.apply();
        Ok(slot.status())
    }

    /// Reads the directory of plugins again. Those that were enabled stay so, unless they want more
    /// permissions than before.
    pub async fn reload(&self) -> Vec<PluginStatus> {
        let plugins = self.clone();
        let runtime = tokio::runtime::Handle::current();
        let reading = tokio::task::spawn_blocking(move || {
            let _runtime = runtime.enter();
            plugins.read_folder();
        });
        if let Err(error) = reading.await {
            tracing::error!(%error, "the plugins could not be read again");
        }
        self.record_fail_closed().await;
        self.list()
    }

    /// Records that the loaded version of a plugin no longer fails open, for servers without it.
    async fn record_fail_closed(&self) {
        for slot in self.slots().iter().filter(|slot| !slot.manifest().fail_open) {
            if let Err(error) = PluginRecord::fail_closed(&self.0.store, slot.name()).await {
                tracing::warn!(plugin = slot.name(), %error, "a server without this plugin would still fail open");
            }
        }
    }
}

/// Whether an administrator has allowed all that a plugin wants.
fn granted(slot: &PluginSlot, record: &PluginRecord) -> Result<(), String> {
    let wanted = slot.manifest().permissions.difference(&record.permissions);
    let new: Vec<String> = wanted.map(ToString::to_string).collect();
    if slot.origin != PluginOrigin::Folder || new.is_empty() {
        return Ok(());
    }
    Err(format!("it wants new permissions: {}. Enable it again to grant them", new.join(", ")))
}
