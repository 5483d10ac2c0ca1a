//! What a module can call: the functions of Extism's plug-in development kits, without the one that
//! makes HTTP requests. So plugins can be written with the kits for Rust, Go, C, Zig and
//! AssemblyScript (<https://extism.org/docs/concepts/pdk>).

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
use serde_json::{Map, Value as Json};
use wasmi::{Caller, Error, Linker, StoreLimits};

use super::blocks::{BlockError, Blocks};

/// The module that the functions are imported from.
pub(super) const HOST: &str = "extism:host/env";

/// The most bytes of a plugin's variables, and of a line that it logs.
const VARIABLES_MAX: usize = 1 << 20;
const LINE_MAX: usize = 1_000;

/// The most lines that one call may log.
const LINES_MAX: usize = 20;

/// What all instances of a plugin share.
#[derive(Debug, Default)]
pub(super) struct HostShared {
    plugin: String,
    pub(super) settings: RwLock<Map<String, Json>>,
    /// What the plugin keeps between calls, until it is loaded again.
    variables: Mutex<BTreeMap<Vec<u8>, Vec<u8>>>,
}

impl HostShared {
    pub(super) fn of(plugin: &str) -> Self {
        Self { plugin: plugin.to_owned(), ..Self::default() }
    }
}

/// The state of an instance.
#[derive(Debug)]
pub(super) struct Host {
    pub(super) shared: Arc<HostShared>,
    pub(super) limits: StoreLimits,
    blocks: Blocks,
    input: (u64, u64),
    output: Vec<u8>,
    error: Option<String>,
    lines: usize,
}

impl Host {
    pub(super) fn new(shared: &Arc<HostShared>, limits: StoreLimits) -> Self {
        Self {
            shared: Arc::clone(shared),
            limits,
            blocks: Blocks::default(),
            input: (0, 0),
            output: Vec::new(),
            error: None,
            lines: 0,
        }
    }

    /// Prepares the next call.
    pub(super) fn begin(&mut self, input: &[u8], memory_max: usize) -> Result<(), BlockError> {
        self.blocks = Blocks::new(memory_max);
        self.input = (self.blocks.put(input)?, input.len() as u64);
        (self.output, self.error, self.lines) = (Vec::new(), None, 0);
        Ok(())
    }

    /// Takes the result of a call, and frees what it has used.
    pub(super) fn end(&mut self) -> (Vec<u8>, Option<String>) {
        self.blocks = Blocks::default();
        (std::mem::take(&mut self.output), self.error.take())
    }

    fn set_variable(&mut self, key: u64, value: u64) -> Result<(), Error> {
        let (key, mut all) = (self.blocks.block(key).to_vec(), self.shared.variables.lock());
        if value == 0 {
            all.remove(&key);
            return Ok(());
        }
        let value = self.blocks.block(value).to_vec();
        let others = all.iter().filter(|(other, _)| **other != key);
        let used: usize = others.map(|(key, value)| key.len() + value.len()).sum();
        if used + key.len() + value.len() > VARIABLES_MAX {
            return Err(Error::new(format!("its variables have more than {VARIABLES_MAX} bytes")));
        }
        all.insert(key, value);
        Ok(())
    }

    fn setting(&self, name: u64) -> Option<Vec<u8>> {
        let name = std::str::from_utf8(self.blocks.block(name)).ok()?;
        match self.shared.settings.read().get(name)? {
            Json::Null => None,
            Json::String(text) => Some(text.clone().into_bytes()),
            other => Some(other.to_string().into_bytes()),
        }
    }

    fn log(&mut self, level: tracing::Level, text: u64) {
        self.lines += 1;
        if self.lines > LINES_MAX {
            return;
        }
        let text = self.blocks.block(text);
        let text = String::from_utf8_lossy(&text[..text.len().min(LINE_MAX)]);
        let plugin = self.shared.plugin.as_str();
        match level {
            tracing::Level::ERROR => tracing::error!(plugin, "{text}"),
            tracing::Level::WARN => tracing::warn!(plugin, "{text}"),
            tracing::Level::INFO => tracing::info!(plugin, "{text}"),
            tracing::Level::DEBUG => tracing::debug!(plugin, "{text}"),
            _ => tracing::trace!(plugin, "{text}"),
        }
    }
}

type At<'a> = Caller<'a, Host>;

fn failed(error: BlockError) -> Error {
    Error::new(error.to_string())
}

/// Eight bytes as a number, as WebAssembly has them in memory.
fn number(bytes: &[u8]) -> u64 {
    bytes.try_into().map_or(0, u64::from_le_bytes)
}

/// Adds the functions.
pub(super) fn link(to: &mut Linker<Host>) -> Result<(), wasmi::errors::LinkerError> {
    memory(to)?;
    input_and_output(to)?;
    settings(to)?;
    logs(to)
}

fn memory(to: &mut Linker<Host>) -> Result<(), wasmi::errors::LinkerError> {
    to.func_wrap(HOST, "alloc", |mut at: At<'_>, length: u64| {
        at.data_mut().blocks.alloc(length).map_err(failed)
    })?;
    to.func_wrap(HOST, "free", |mut at: At<'_>, offset: u64| at.data_mut().blocks.free(offset))?;
    to.func_wrap(HOST, "length", |at: At<'_>, offset: u64| at.data().blocks.length(offset))?;
    to.func_wrap(HOST, "length_unsafe", |at: At<'_>, offset: u64| at.data().blocks.length(offset))?;
    to.func_wrap(HOST, "load_u8", |at: At<'_>, offset: u64| {
        at.data().blocks.read(offset, 1).map(|byte| u32::from(byte[0])).map_err(failed)
    })?;
    to.func_wrap(HOST, "load_u64", |at: At<'_>, offset: u64| {
        at.data().blocks.read(offset, 8).map(number).map_err(failed)
    })?;
    to.func_wrap(HOST, "store_u8", |mut at: At<'_>, offset: u64, byte: u32| {
        at.data_mut().blocks.write(offset, &byte.to_le_bytes()[..1]).map_err(failed)
    })?;
    to.func_wrap(HOST, "store_u64", |mut at: At<'_>, offset: u64, number: u64| {
        at.data_mut().blocks.write(offset, &number.to_le_bytes()).map_err(failed)
    })?;
    Ok(())
}

fn input_and_output(to: &mut Linker<Host>) -> Result<(), wasmi::errors::LinkerError> {
    to.func_wrap(HOST, "input_offset", |at: At<'_>| at.data().input.0)?;
    to.func_wrap(HOST, "input_length", |at: At<'_>| at.data().input.1)?;
    to.func_wrap(HOST, "input_load_u8", |at: At<'_>, offset: u64| {
        let place = at.data().input.0.saturating_add(offset);
        at.data().blocks.read(place, 1).map(|byte| u32::from(byte[0])).map_err(failed)
    })?;
    to.func_wrap(HOST, "input_load_u64", |at: At<'_>, offset: u64| {
        let place = at.data().input.0.saturating_add(offset);
        at.data().blocks.read(place, 8).map(number).map_err(failed)
    })?;
    to.func_wrap(HOST, "output_set", |mut at: At<'_>, offset: u64, length: u64| {
        let host = at.data_mut();
        host.output = host.blocks.read(offset, length).map_err(failed)?.to_vec();
        Ok::<(), Error>(())
    })?;
    to.func_wrap(HOST, "error_set", |mut at: At<'_>, offset: u64| {
        let host = at.data_mut();
        host.error = Some(String::from_utf8_lossy(host.blocks.block(offset)).into_owned());
    })?;
    Ok(())
}

fn settings(to: &mut Linker<Host>) -> Result<(), wasmi::errors::LinkerError> {
    to.func_wrap(HOST, "config_get", |mut at: At<'_>, name: u64| {
        let found = at.data().setting(name).unwrap_or_default();
        at.data_mut().blocks.put(&found).map_err(failed)
    })?;
    to.func_wrap(HOST, "var_get", |mut at: At<'_>, key: u64| {
        let host = at.data_mut();
        let found = host.shared.variables.lock().get(host.blocks.block(key)).cloned().unwrap_or_default();
        host.blocks.put(&found).map_err(failed)
    })?;
    to.func_wrap(HOST, "var_set", |mut at: At<'_>, key: u64, value: u64| {
        at.data_mut().set_variable(key, value)
    })?;
    to.func_wrap(HOST, "http_request", |_: At<'_>, _: u64, _: u64| {
        Err::<u64, Error>(Error::new("plugins cannot make HTTP requests"))
    })?;
    to.func_wrap(HOST, "http_status_code", |_: At<'_>| 0_i32)?;
    to.func_wrap(HOST, "http_headers", |_: At<'_>| 0_u64)?;
    Ok(())
}

fn logs(to: &mut Linker<Host>) -> Result<(), wasmi::errors::LinkerError> {
    for (name, level) in [
        ("log_trace", tracing::Level::TRACE),
        ("log_debug", tracing::Level::DEBUG),
        ("log_info", tracing::Level::INFO),
        ("log_warn", tracing::Level::WARN),
        ("log_error", tracing::Level::ERROR),
    ] {
        to.func_wrap(HOST, name, move |mut at: At<'_>, text: u64| at.data_mut().log(level, text))?;
    }
    // The levels of the log are the server's: modules write all lines.
    to.func_wrap(HOST, "get_log_level", |_: At<'_>| 0_i32)?;
    Ok(())
}
