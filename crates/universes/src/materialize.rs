//! Writes a state to disk as files, only below the directory that is configured for it.

use std::fs;
use std::path::{Component, Path, PathBuf};

use schemars::JsonSchema;
use serde::Serialize;

use super::Universes;
use super::diff::StateRef;
use super::error::UniverseError;
use super::path::{FILE, display_path};

use super::state::json_at;
use store::disk::replace_file;
use trie::Tree;

/// Selects the files to write with glob patterns.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FileFilter {
    /// Patterns of which one must match; an empty list matches all. `*` and `?` do not match `/`,
    /// `**` does.
    pub include: Vec<String>,
    /// Patterns of which none may match.
    pub exclude: Vec<String>,
}

/// The result of writing a state to disk.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "UniverseMaterialized")]
pub struct MaterializeResult {
    /// The id of the state.
    pub snapshot_id: String,
    /// The output directory.
    pub output_dir: String,
    /// The number of files, including `state.json` if there is a JSON state.
    pub files: u64,
    /// The bytes of all files.
    pub bytes: u64,
}

/// The file name of the JSON state.
const STATE: &str = "state.json";

impl Universes {
    /// Writes the files of a state, and its JSON state as `state.json`, below the configured
    /// directory. Blocks on the disk.
    ///
    /// # Errors
    /// If no directory is configured, `to` is not a relative path, a symbolic link is in the way, a
    /// file cannot be written, or the state is unknown.
    pub fn materialize(
        &self,
        from: &StateRef,
        to: &str,
        filter: &FileFilter,
    ) -> Result<MaterializeResult, UniverseError> {
        let Some(root) = &self.options().materialize_root else {
            let text = "writing files is disabled: universes.materialize_root is not set".to_owned();
            return Err(UniverseError::Materialize(text));
        };
        let tree = self.load_state_ref(from, &Tree::new())?;
        let (snapshot, out) = (tree.id(), confined(root, to)?);
        let mut written = Written { root, files: 0, bytes: 0 };
        for (key, entry) in tree.prefix(FILE) {
            let path = display_path(key);
            if filter.matches(&path) && !is_protected_path(&path) {
                written.file(&out, &path, entry.value.as_bytes())?;
            }
        }
        let state =
            json_at(&tree, "").filter(|state| state.as_object().is_some_and(|state| !state.is_empty()));
        if let Some(state) = state
            && filter.matches(STATE)
            && tree.get(&[FILE, STATE.as_bytes()].concat()).is_none()
        {
            written.file(&out, STATE, format!("{state:#}\n").as_bytes())?;
        }
        let Written { files, bytes, .. } = written;
        let output_dir = out.to_string_lossy().into_owned();
        Ok(MaterializeResult { snapshot_id: snapshot.to_string(), output_dir, files, bytes })
    }
}

struct Written<'a> {
    root: &'a Path,
    files: u64,
    bytes: u64,
}

impl Written<'_> {
    fn file(&mut self, out: &Path, path: &str, content: &[u8]) -> Result<(), UniverseError> {
        let path = out.join(confined(Path::new(""), path)?);
        let failed = |error: std::io::Error| {
            UniverseError::Materialize(format!("{} cannot be written: {error}", path.display()))
        };
        let parent = path.parent().unwrap_or(out);
        no_links(self.root, &path)?;
        fs::create_dir_all(parent).map_err(failed)?;
        // Somebody may have created a link between the check and the write: check again.
        no_links(self.root, &path)?;
        replace_file(&path, content).map_err(failed)?;
        self.files += 1;
        self.bytes += content.len() as u64;
        Ok(())
    }
}

/// Whether a path leads into `.git` or `.helios`, also on a file system that ignores case. Programs
/// take commands and credentials from there, so the files of a universe are never written there.
pub fn is_protected_path(path: &str) -> bool {
    path.split('/').any(|part| part.eq_ignore_ascii_case(".git") || part.eq_ignore_ascii_case(".helios"))
}

/// Joins a path to a root. Rejects paths that lead out of the root, and protected ones.
fn confined(root: &Path, path: &str) -> Result<PathBuf, UniverseError> {
    let normal = |part: Component<'_>| matches!(part, Component::Normal(_) | Component::CurDir);
    if path.contains(['\\', '\0']) || !Path::new(path).components().all(normal) {
        return Err(UniverseError::Materialize(format!("\"{path}\" leads outside the output directory")));
    }
    if is_protected_path(path) {
        return Err(UniverseError::Materialize(format!(
            "\"{path}\" is in .git or .helios, which are protected"
        )));
    }
    Ok(root.join(path))
}

/// Checks that there is no symbolic link between the root and a path: it could lead anywhere.
fn no_links(root: &Path, path: &Path) -> Result<(), UniverseError> {
    let below = path.ancestors().take_while(|above| *above != root);
    for part in below {
        if fs::symlink_metadata(part).is_ok_and(|found| found.file_type().is_symlink()) {
            return Err(UniverseError::Materialize(format!("{} is a symbolic link", part.display())));
        }
    }
    Ok(())
}

impl FileFilter {
    fn matches(&self, path: &str) -> bool {
        let any =
            |patterns: &[String]| patterns.iter().any(|pattern| fits(pattern.as_bytes(), path.as_bytes()));
        (self.include.is_empty() || any(&self.include)) && !any(&self.exclude)
    }
}

/// Matches a glob pattern against a whole path. Backtracks only to the last star of each kind, so
/// that no pattern takes exponential time.
fn fits(mut pattern: &[u8], path: &[u8]) -> bool {
    // Several mean the same as one, and each would be a level of recursion.
    while pattern.starts_with(b"**/**/") {
        pattern = &pattern[3..];
    }
    // `**/` also matches no directory at all.
    if pattern.strip_prefix(b"**/").is_some_and(|rest| fits(rest, path)) {
        return true;
    }
    let (mut at, mut from) = (0, 0);
    // Where to continue after the last star: in the pattern, in the path, and whether it matches
    // slashes.
    let mut star: Option<(usize, usize, bool)> = None;
    let mut wide: Option<(usize, usize)> = None;
    loop {
        match pattern.get(at) {
            Some(b'*') => {
                let double = pattern.get(at + 1) == Some(&b'*');
                at += if double { 2 } else { 1 };
                star = Some((at, from, double));
                if double {
                    wide = Some((at, from));
                }
                continue;
            }
            Some(b'?') if path.get(from).is_some_and(|byte| *byte != b'/') => (at, from) = (at + 1, from + 1),
            Some(byte) if path.get(from) == Some(byte) => (at, from) = (at + 1, from + 1),
            None if from == path.len() => return true,
            _ => match (&mut star, &mut wide) {
                (Some((behind, taken, double)), _)
                    if *taken < path.len() && (*double || path[*taken] != b'/') =>
                {
                    *taken += 1;
                    (at, from) = (*behind, *taken);
                }
                (_, Some((behind, taken))) if *taken < path.len() => {
                    *taken += 1;
                    (at, from) = (*behind, *taken);
                    star = Some((*behind, *taken, true));
                }
                _ => return false,
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_choose_files_as_shells_do() {
        let fit = [
            ("**", "a/b.txt"),
            ("*.txt", "a.txt"),
            ("src/**", "src/a/b.txt"),
            ("src**", "src/a"),
            ("**/*.rs", "a/b/c.rs"),
            ("**/*.rs", "c.rs"),
            (&("**/".repeat(300_000) + "*.rs"), "c.rs"),
            ("a?c", "abc"),
            ("a/*/c", "a/b/c"),
            ("**/x/*", "a/x/b/x/c"),
        ];
        for (pattern, path) in fit {
            assert!(fits(pattern.as_bytes(), path.as_bytes()), "{pattern} {path}");
        }
        for (pattern, path) in
            [("*.txt", "a/b.txt"), ("a?c", "a/c"), ("src/*", "src/a/b"), ("", "a"), ("a", "")]
        {
            assert!(!fits(pattern.as_bytes(), path.as_bytes()), "{pattern} {path}");
        }
        let hard = "*a".repeat(30) + "b";
        assert!(!fits(hard.as_bytes(), &[b'a'; 200]));
    }

    #[test]
    fn nothing_leads_out() {
        for wrong in ["..", "a/../../b", "/etc", "a\\..\\b", ".git/config", "a/.GIT", "./.helios/a"] {
            assert!(confined(Path::new("/top"), wrong).is_err(), "{wrong}");
        }
        assert_eq!(confined(Path::new("/top"), "a/b").unwrap(), Path::new("/top/a/b"));
    }
}
