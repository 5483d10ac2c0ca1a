//! Plugins in WebAssembly: a module without any access of its own, with limits for time and memory.

mod blocks;
mod host;

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use serde_json::{Value as Json, json};
use wasmi::{
    Config, Engine, ExternType, Func, Linker, Module, ResumableCall, Store, StoreLimitsBuilder, Val,
};

use self::host::{HOST, Host, HostShared};
use crate::command::StoreCommand;
use crate::manifest::{Manifest, Permission};
use crate::plugin::{Plugin, PluginError, PluginEvent, PluginFinding, Verdict};

/// How much a module computes before the clock is looked at: about a millisecond.
const FUEL: u64 = 500_000;

/// Instances that wait for the next call. Others are made when they are needed.
const IDLE_MAX: usize = 4;

/// Entries of a module's tables.
const TABLE_MAX: usize = 100_000;

/// A plugin in WebAssembly.
pub(crate) struct WasmPlugin {
    manifest: Manifest,
    module: Module,
    linker: Linker<Host>,
    shared: Arc<HostShared>,
    /// Bytes of memory of each instance, and of the data that a call exchanges.
    memory_max: usize,
    idle: Mutex<Vec<Instance>>,
}

/// A module with its memory. It runs one call at a time.
struct Instance {
    store: Store<Host>,
    instance: wasmi::Instance,
}

impl fmt::Debug for WasmPlugin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WasmPlugin").field("name", &self.manifest.name).finish_non_exhaustive()
    }
}

/// The function of a module for each permission.
const FUNCTIONS: [(Permission, &str); 4] = [
    (Permission::Commands, "before_command"),
    (Permission::Events, "on_event"),
    (Permission::Hypotheses, "validate"),
    (Permission::Reports, "export"),
];

impl WasmPlugin {
    /// Loads a module.
    ///
    /// # Errors
    /// If it is invalid, lacks a function that its manifest promises, or wants what plugins do not
    /// get.
    pub(crate) fn load(manifest: Manifest, code: &[u8], memory_max: usize) -> Result<Self, String> {
        let mut config = Config::default();
        config.consume_fuel(true).allow_start_fn(false);
        let engine = Engine::new(&config);
        let module = Module::new(&engine, code).map_err(|error| format!("the module is invalid: {error}"))?;
        for (permission, name) in FUNCTIONS {
            let has_function = matches!(module.get_export(name), Some(ExternType::Func(_)));
            if manifest.may(permission) && !has_function {
                return Err(format!("the permission {permission} needs a function \"{name}\" in the module"));
            }
        }
        let mut linker = Linker::new(&engine);
        host::link(&mut linker).map_err(|error| error.to_string())?;
        if let Some(other) = module.imports().find(|import| import.module() != HOST) {
            return Err(format!(
                "the module imports {}.{}, and plugins have no access to files, clocks or sockets: build it for wasm32-unknown-unknown",
                other.module(),
                other.name()
            ));
        }
        let shared = HostShared::of(&manifest.name);
        let plugin =
            Self { manifest, module, linker, shared: Arc::new(shared), memory_max, idle: Mutex::default() };
        let first = plugin.instantiate()?;
        plugin.idle.lock().push(first);
        Ok(plugin)
    }

    fn instantiate(&self) -> Result<Instance, String> {
        let limits = StoreLimitsBuilder::new()
            .memory_size(self.memory_max)
            .table_elements(TABLE_MAX)
            .memories(1)
            .instances(1)
            .tables(4)
            .build();
        let mut store = Store::new(self.linker.engine(), Host::new(&self.shared, limits));
        store.limiter(|host| &mut host.limits);
        let instance = self.linker.instantiate_and_start(&mut store, &self.module);
        let instance = instance.map_err(|error| format!("the module cannot be started: {error}"))?;
        let mut instance = Instance { store, instance };
        // What some compilers need before the first call.
        if let Some(initialize) = instance.instance.get_func(&instance.store, "_initialize") {
            instance.run(initialize, Duration::from_secs(1)).map_err(|error| error.to_string())?;
        }
        Ok(instance)
    }

    /// Calls a function with JSON.
    fn call(&self, function: &str, input: &Json, within_ms: u64) -> Result<Vec<u8>, PluginError> {
        let idle = self.idle.lock().pop();
        let mut instance = idle.map_or_else(|| self.instantiate(), Ok).map_err(PluginError::Failed)?;
        let input = input.to_string();
        let started = instance.store.data_mut().begin(input.as_bytes(), self.memory_max);
        started.map_err(|error| PluginError::Failed(error.to_string()))?;
        let found = instance.instance.get_func(&instance.store, function);
        let found =
            found.ok_or_else(|| PluginError::Failed(format!("there is no function \"{function}\"")))?;
        // After an error its memory may be in disorder: the next call gets a new instance.
        let status = instance.run(found, Duration::from_millis(within_ms))?;
        let (output, error) = instance.store.data_mut().end();
        let mut idle = self.idle.lock();
        if idle.len() < IDLE_MAX {
            idle.push(instance);
        }
        match (status, error) {
            (0, None) => Ok(output),
            (_, Some(error)) => Err(PluginError::Failed(error)),
            (status, None) => Err(PluginError::Failed(format!("{function} has returned {status}"))),
        }
    }
}

fn read<T: DeserializeOwned>(function: &str, answer: &[u8]) -> Result<T, PluginError> {
    serde_json::from_slice(answer)
        .map_err(|error| PluginError::Failed(format!("the answer of {function} is invalid: {error}")))
}

impl Instance {
    /// Runs a function without parameters. Returns its status; 0 is a success.
    fn run(&mut self, function: Func, within: Duration) -> Result<i32, PluginError> {
        let failed = |error: wasmi::Error| PluginError::Failed(error.to_string());
        let deadline = Instant::now() + within;
        let mut results = [Val::I32(0)];
        let count = function.ty(&self.store).results().len().min(1);
        self.store.set_fuel(FUEL).map_err(failed)?;
        let mut call =
            function.call_resumable(&mut self.store, &[], &mut results[..count]).map_err(failed)?;
        loop {
            call = match call {
                ResumableCall::Finished => return Ok(results[0].i32().unwrap_or(0)),
                ResumableCall::HostTrap(trap) => return Err(failed(trap.into_host_error())),
                ResumableCall::OutOfFuel(_) if Instant::now() >= deadline => {
                    return Err(PluginError::TimedOut(u64::try_from(within.as_millis()).unwrap_or(u64::MAX)));
                }
                ResumableCall::OutOfFuel(paused) => {
                    self.store.set_fuel(FUEL.max(paused.required_fuel())).map_err(failed)?;
                    paused.resume(&mut self.store, &mut results[..count]).map_err(failed)?
                }
            };
        }
    }
}

/// What `before_command` answers: `{}`, `{"refuse": "why"}` or `{"value": "…"}`.
#[derive(serde::Deserialize)]
#[serde(deny_unknown_fields)]
struct Decision {
    refuse: Option<String>,
    value: Option<String>,
}

impl Plugin for WasmPlugin {
    fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    fn configure(&self, settings: &Json) -> Result<(), String> {
        self.check(settings)?;
        let mut all = self.manifest.settings.clone();
        all.extend(settings.as_object().cloned().unwrap_or_default());
        *self.shared.settings.write() = all;
        Ok(())
    }

    fn check(&self, settings: &Json) -> Result<(), String> {
        let (given, all) =
            (settings.as_object().ok_or("the settings must be an object")?, &self.manifest.settings);
        match given.keys().find(|name| !all.contains_key(*name)) {
            None => Ok(()),
            Some(unknown) => {
                let known = all.keys().cloned().collect::<Vec<_>>().join(", ");
                Err(format!("there is no setting \"{unknown}\": the manifest has {known}"))
            }
        }
    }

    fn before_command(&self, command: &StoreCommand) -> Result<Verdict, PluginError> {
        let input = command.to_json(self.manifest.may(Permission::Values));
        let answer = self.call("before_command", &input, self.manifest.decision_timeout_ms)?;
        if answer.is_empty() {
            return Ok(Verdict::Allow);
        }
        Ok(match read("before_command", &answer)? {
            Decision { refuse: Some(reason), .. } => Verdict::Refuse(reason),
            Decision { value: Some(value), .. } => Verdict::Replace(value.into_bytes()),
            Decision { .. } => Verdict::Allow,
        })
    }

    fn on_event(&self, event: &PluginEvent) -> Result<(), PluginError> {
        self.call("on_event", &json!(event), self.manifest.call_timeout_ms).map(drop)
    }

    fn validate(&self, hypothesis: &Json) -> Result<Vec<PluginFinding>, PluginError> {
        read("validate", &self.call("validate", hypothesis, self.manifest.call_timeout_ms)?)
    }

    fn export(&self, format: &str, report: &Json) -> Result<Vec<u8>, PluginError> {
        self.call("export", &json!({ "format": format, "report": report }), self.manifest.call_timeout_ms)
    }
}
