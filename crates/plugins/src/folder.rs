//! Reads plugins from a directory: one folder each, with `plugin.json` and `plugin.wasm`.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::{Value as Json, json};

use crate::manifest::Manifest;
use crate::options::PluginOptions;
use crate::plugin::Plugin;
use crate::wasm::WasmPlugin;

/// The largest module.
const CODE_MAX: u64 = 64 << 20;

/// A folder and what is in it: a plugin, or why it is none.
pub(crate) type FoundPlugin = (String, Result<Arc<dyn Plugin>, String>);

/// Reads all folders, in the order of their names.
pub(crate) fn read(options: &PluginOptions) -> Result<Vec<FoundPlugin>, String> {
    let load = |folder: PathBuf| {
        let name = folder.file_name().unwrap_or_default().to_string_lossy().into_owned();
        (name, plugin(&folder, options).map(|plugin| Arc::new(plugin) as Arc<dyn Plugin>))
    };
    Ok(folders(options)?.into_iter().map(load).collect())
}

/// Describes the plugins in the directory, for comparison with another server: the manifest of
/// each, and the length of its module. Modules are too large to be read for that.
pub fn installed_plugins(options: &PluginOptions) -> Json {
    let describe = |folder: PathBuf| {
        let length = fs::metadata(folder.join("plugin.wasm")).ok()?.len();
        Some(json!([String::from_utf8(read_file(&folder, "plugin.json").ok()?).ok()?, length]))
    };
    folders(options).unwrap_or_default().into_iter().filter_map(describe).collect()
}

fn folders(options: &PluginOptions) -> Result<Vec<PathBuf>, String> {
    if options.dir.as_os_str().is_empty() {
        return Ok(Vec::new());
    }
    let entries = fs::read_dir(&options.dir)
        .map_err(|error| format!("plugins.dir: {} cannot be read: {error}", options.dir.display()))?;
    let mut folders =
        Vec::from_iter(entries.flatten().map(|entry| entry.path()).filter(|path| path.is_dir()));
    folders.sort();
    Ok(folders)
}

fn read_file(folder: &Path, name: &str) -> Result<Vec<u8>, String> {
    let path = folder.join(name);
    let length = fs::metadata(&path).map_err(|error| format!("{name}: {error}"))?.len();
    if length > CODE_MAX {
        return Err(format!("{name} has {length} bytes, and at most {CODE_MAX} are read"));
    }
    fs::read(&path).map_err(|error| format!("{name}: {error}"))
}

fn plugin(folder: &Path, options: &PluginOptions) -> Result<WasmPlugin, String> {
    let read = |name| read_file(folder, name);
    let manifest: Manifest =
        serde_json::from_slice(&read("plugin.json")?).map_err(|error| format!("plugin.json: {error}"))?;
    manifest.check().map_err(|problem| format!("plugin.json: {problem}"))?;
    WasmPlugin::load(manifest, &read("plugin.wasm")?, options.memory_max.0)
        .map_err(|problem| format!("plugin.wasm: {problem}"))
}
