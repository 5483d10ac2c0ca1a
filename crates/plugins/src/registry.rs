//! All plugins of a server.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use crate::builtin;
use crate::command::{StoreCommand, replace};
use crate::manifest::{Permission, PluginFormat};
use crate::metrics::PluginMetrics;
use crate::options::PluginOptions;
use crate::plugin::{
    COMMAND_EXECUTED, Plugin, PluginError, PluginEvent, PluginFinding, PluginRefusal, Verdict, executed,
};
use crate::slot::{PluginOrigin, PluginSlot};
use store::Store;

const CANNOT_START: &str = "it is enabled but cannot start: `helios plugins` shows why";

/// The plugins of a server. Clones share them.
#[derive(Clone, Debug)]
pub struct Plugins(pub(crate) Arc<PluginsInner>);

#[derive(Debug)]
pub(crate) struct PluginsInner {
    pub(crate) store: Store,
    pub(crate) options: PluginOptions,
    pub(crate) metrics: Arc<PluginMetrics>,
    /// In the order in which they decide.
    pub(crate) slots: ArcSwap<Vec<Arc<PluginSlot>>>,
    /// Folders without a plugin that works, and why.
    pub(crate) broken: Mutex<Vec<(String, String)>>,
    /// Held while plugins are brought up to date, so that an older state never replaces a newer
    /// one.
    pub(crate) applying: Mutex<()>,
    /// Whether any plugin decides about commands or learns of them: others cost a look at this.
    pub(crate) sees_commands: AtomicBool,
    /// Whether any plugin gets events.
    pub(crate) gets_events: AtomicBool,
}

/// What a plugin says about a hypothesis.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub struct PluginReview {
    /// The plugin.
    pub plugin: String,
    /// What it has found.
    pub findings: Vec<PluginFinding>,
    /// Why it has not examined it.
    pub error: Option<String>,
}

impl Drop for PluginsInner {
    /// Ends the tasks that deliver events, each of which would keep its plugin in memory.
    fn drop(&mut self) {
        self.slots.load().iter().for_each(|slot| slot.retire());
    }
}

impl Plugins {
    /// Loads the plugins of a server: the built-in ones, those that are compiled in, and those of
    /// the directory. What cannot be loaded is listed with its problem.
    pub fn open(store: &Store, options: &PluginOptions, compiled_in: Vec<Arc<dyn Plugin>>) -> Self {
        let metrics = store.metrics().group::<PluginMetrics>();
        let slot = |origin| {
            let metrics = Arc::clone(&metrics);
            move |plugin| PluginSlot::new(plugin, origin, &metrics)
        };
        let mut slots: Vec<_> = builtin::all().into_iter().map(slot(PluginOrigin::BuiltIn)).collect();
        slots.extend(compiled_in.into_iter().map(slot(PluginOrigin::Application)));
        let plugins = Self(Arc::new(PluginsInner {
            store: store.clone(),
            options: options.clone(),
            metrics,
            slots: ArcSwap::from_pointee(slots),
            broken: Mutex::default(),
            applying: Mutex::default(),
            sees_commands: AtomicBool::new(false),
            gets_events: AtomicBool::new(false),
        }));
        plugins.read_folder();
        plugins
    }

    pub(crate) fn slots(&self) -> Arc<Vec<Arc<PluginSlot>>> {
        self.0.slots.load_full()
    }

    /// Whether commands have to be shown to plugins at all.
    pub fn see_commands(&self) -> bool {
        self.0.sees_commands.load(Ordering::Acquire)
    }

    /// Lets the plugins decide about a command, in the order of their priority. Returns whether one
    /// has replaced its value.
    ///
    /// # Errors
    /// If one refuses it, or fails and is not to be ignored then.
    pub async fn before_command(&self, command: &mut StoreCommand) -> Result<bool, PluginRefusal> {
        let mut replaced = false;
        if command.is_internal() {
            return Ok(replaced);
        }
        let slots = self.slots();
        if let Some(slot) = slots.iter().find(|slot| slot.blocks_commands()) {
            slot.refused();
            let reason = CANNOT_START.to_owned();
            return Err(PluginRefusal { plugin: slot.name().to_owned(), reason, unavailable: true });
        }
        for slot in slots.iter().filter(|slot| slot.does(Permission::Commands)) {
            let manifest = slot.manifest();
            let refuse =
                |reason: String| PluginRefusal { plugin: manifest.name.clone(), reason, unavailable: false };
            match slot.decide(command.clone()).await {
                Ok(Verdict::Allow) => {}
                Ok(Verdict::Refuse(reason)) => {
                    slot.refused();
                    return Err(refuse(reason));
                }
                Ok(Verdict::Replace(value)) => {
                    replace_value(slot, command, value).map_err(refuse)?;
                    replaced = true;
                }
                Err(_) if manifest.fail_open => {}
                Err(error) => {
                    // Other failures may be due to the command.
                    let unavailable = error == PluginError::Suspended;
                    return Err(PluginRefusal { unavailable, ..refuse(error.to_string()) });
                }
            }
        }
        Ok(replaced)
    }

    /// Tells plugins that a command was executed.
    pub fn command_executed(&self, command: &StoreCommand, ok: bool) {
        if command.is_internal() {
            return;
        }
        for slot in self.slots().iter().filter(|slot| slot.gets(COMMAND_EXECUTED)) {
            let values = slot.manifest().may(Permission::Values);
            let event = || PluginEvent::now(COMMAND_EXECUTED, "atlas", executed(command, ok, values));
            slot.notify(command.size(values), event);
        }
    }

    /// Tells plugins of an event. Those without the permission for its data only learn the id that
    /// it is about.
    pub fn emit(&self, kind: &str, source: &str, needs: Option<Permission>, data: impl FnOnce() -> Json) {
        if !self.0.gets_events.load(Ordering::Acquire) {
            return;
        }
        let data = data();
        for slot in self.slots().iter().filter(|slot| slot.gets(kind)) {
            let sees = needs.is_none_or(|needed| slot.manifest().may(needed));
            let data = if sees { data.clone() } else { json!({ "id": data["id"] }) };
            slot.notify(0, || PluginEvent::now(kind, source, data));
        }
    }

    /// Lets plugins examine a hypothesis:
    /// `{text, context, evidence, assumptions, predictions, domain}`.
    pub async fn validate(&self, hypothesis: &Json) -> Vec<PluginReview> {
        let mut reviews = Vec::new();
        for slot in self.slots().iter() {
            let found = if slot.does(Permission::Hypotheses) {
                let asked = hypothesis.clone();
                slot.request(move |plugin| plugin.validate(&asked)).await
            } else if slot.fails_to(Permission::Hypotheses) {
                Err(PluginError::Failed(CANNOT_START.to_owned()))
            } else {
                continue;
            };
            let error = found.as_ref().err().map(ToString::to_string);
            reviews.push(PluginReview {
                plugin: slot.name().to_owned(),
                findings: found.unwrap_or_default(),
                error,
            });
        }
        reviews
    }

    /// The formats of reports that plugins write.
    pub fn formats(&self) -> Vec<PluginFormat> {
        let slots = self.slots();
        let writers = slots.iter().filter(|slot| slot.does(Permission::Reports));
        writers.flat_map(|slot| slot.manifest().formats.clone()).collect()
    }

    /// Writes a report by the plugin that has this format; `None` if there is none.
    pub async fn export(
        &self,
        format: &str,
        report: Json,
    ) -> Option<Result<(PluginFormat, Vec<u8>), PluginError>> {
        let slots = self.slots();
        let mut writers = slots.iter().filter(|slot| slot.does(Permission::Reports));
        let (slot, about) = writers.find_map(|slot| {
            let about = slot.manifest().formats.iter().find(|about| about.name == format)?;
            Some((slot, about.clone()))
        })?;
        let name = about.name.clone();
        let written = slot.request(move |plugin| plugin.export(&name, &report)).await;
        Some(written.map(|bytes| (about, bytes)))
    }
}

fn replace_value(slot: &PluginSlot, command: &mut StoreCommand, by: Vec<u8>) -> Result<(), String> {
    if !slot.manifest().may(Permission::Values) {
        return Err("it may not replace values: it lacks the permission values".to_owned());
    }
    let value =
        command.only_value().ok_or("it replaces the value of a command that does not write exactly one")?;
    replace(value, by)
}
