//! Reads a configuration file, and notices its changes.

use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::Value as Json;
use toml::Value;

use super::load::toml_value;

/// Reads a configuration file as TOML. A file whose name ends in .yaml or .yml is converted.
///
/// # Errors
/// If it cannot be read, or is no YAML. The text does not quote the file, which may contain a
/// password.
pub fn read_file(path: &Path) -> Result<String, String> {
    let text = std::fs::read_to_string(path).map_err(|error| format!("cannot read the file: {error}"))?;
    let is_yaml = path.extension().is_some_and(|extension| extension == "yaml" || extension == "yml");
    if is_yaml { from_yaml(&text) } else { Ok(text) }
}

fn from_yaml(text: &str) -> Result<String, String> {
    let mut tree: Json = serde_saphyr::from_str(text).map_err(|error| match error.location() {
        Some(place) => format!("line {}, column {}: is no valid YAML", place.line(), place.column()),
        None => "is no valid YAML".to_owned(),
    })?;
    if tree.is_null() {
        return Ok(String::new());
    }
    drop_nulls(&mut tree);
    match toml_value(tree) {
        Some(Value::Table(table)) => toml::to_string(&table).map_err(|error| error.to_string()),
        Some(_) => Err("must consist of sections with keys".to_owned()),
        None => Err("a list has an empty item".to_owned()),
    }
}

/// A key without a value has its default.
fn drop_nulls(tree: &mut Json) {
    match tree {
        Json::Object(members) => {
            members.retain(|_, member| !member.is_null());
            members.values_mut().for_each(drop_nulls);
        }
        Json::Array(items) => items.iter_mut().for_each(drop_nulls),
        _ => {}
    }
}

/// Notices when a file has changed. One that is still being written could be valid without its end,
/// so a change counts once the content was the same twice. An empty file never counts: a shell
/// empties it before the program that writes it has begun, and that may fail.
#[derive(Debug)]
pub(crate) struct FileWatcher {
    path: PathBuf,
    known: Option<Vec<u8>>,
    before: Option<Vec<u8>>,
}

/// Time between looks at the file.
const INTERVAL: Duration = Duration::from_millis(100);

impl FileWatcher {
    /// Begins with what the file has now.
    pub(crate) fn new(path: PathBuf) -> Self {
        let now = std::fs::read(&path).ok();
        Self { path, known: now.clone(), before: now }
    }

    /// Looks at the file again.
    pub(crate) fn has_changed(&mut self) -> bool {
        let now = std::fs::read(&self.path).ok();
        let is_empty = now.as_ref().is_some_and(Vec::is_empty);
        let has_changed = now == self.before && now != self.known && !is_empty;
        if has_changed {
            self.known.clone_from(&now);
        }
        self.before = now;
        has_changed
    }

    /// Waits until the file was saved with another content.
    pub(crate) async fn saved(&mut self) {
        loop {
            tokio::time::sleep(INTERVAL).await;
            if self.has_changed() {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_was_emptied_counts_as_saved_only_with_its_next_content() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "a = 1").unwrap();
        let mut watcher = FileWatcher::new(file.path().to_owned());
        for (content, is_saved) in [("", false), ("a = 2", true)] {
            std::fs::write(&file, content).unwrap();
            assert_eq!([watcher.has_changed(), watcher.has_changed()], [false, is_saved]);
        }
    }
}
