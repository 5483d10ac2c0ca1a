//! Reads plugins from a directory: one folder each, with `plugin.json` and `plugin.wasm`.

use std::fs;
use std::path::Path;
use std::sync::Arc;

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
    if options.dir.as_os_str().is_empty() {
        return Ok(Vec::new());
    }
    let entries = fs::read_dir(&options.dir)
        .map_err(|error| format!("plugins.dir: {} cannot be read: {error}", options.dir.display()))?;
    let folders = entries.flatten().map(|entry| entry.path()).filter(|path| path.is_dir());
    let mut found: Vec<FoundPlugin> = folders
        .map(|path| {
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            (name, plugin(&path, options).map(|plugin| Arc::new(plugin) as Arc<dyn Plugin>))
        })
        .collect();
    found.sort_by(|(one, _), (other, _)| one.cmp(other));
    Ok(found)
}

fn plugin(folder: &Path, options: &PluginOptions) -> Result<WasmPlugin, String> {
    let read = |name: &str| {
        let path = folder.join(name);
        let length = fs::metadata(&path).map_err(|error| format!("{name}: {error}"))?.len();
        if length > CODE_MAX {
            return Err(format!("{name} has {length} bytes, and at most {CODE_MAX} are read"));
        }
        fs::read(&path).map_err(|error| format!("{name}: {error}"))
    };
    let manifest: Manifest =
        serde_json::from_slice(&read("plugin.json")?).map_err(|error| format!("plugin.json: {error}"))?;
    manifest.check().map_err(|problem| format!("plugin.json: {problem}"))?;
    WasmPlugin::load(manifest, &read("plugin.wasm")?, options.memory_max.0)
        .map_err(|problem| format!("plugin.wasm: {problem}"))
}
