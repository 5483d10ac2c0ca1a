//! Copies the files of a folder into a universe, and those of a universe into a folder.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Component, Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, bail};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use super::reader::StateReader;
use super::retrying_client::RetryingClient;
use crate::api::{self, UniverseWriteParams, WriteFile};
use crate::cli::call_errors::has_code;
use crate::cli::progress::count;
use protocol::ErrorCode;
use store::disk::{is_partial_file, replace_file};
use universes::is_protected_path;

/// The maximum size of names and encoded contents in one request, in bytes: a request must fit into
/// one message.
const REQUEST_BYTES: usize = 700 * 1024;

/// The size of the pieces in which large files are sent, in bytes.
const PIECE_BYTES: usize = 384 * 1024;

/// The overhead of a file in a request, beside its name and content, in bytes.
const FILE_BYTES: usize = 96;

/// The file to which the JSON state is exported.
const STATE: &str = "state.json";

/// Replaces the files of a universe by those of a folder. A failure leaves the universe partly
/// changed, so callers use it on a fork.
pub(super) async fn import_folder(
    peer: &mut RetryingClient,
    universe: &str,
    folder: &Path,
) -> anyhow::Result<()> {
    let (mut found, mut reader) = (regular_files(folder)?, StateReader::new(peer, universe, None));
    let there = reader.paths().await?;
    if !there.iter().any(|name| name == STATE) {
        skip_exported_state(&mut reader, &mut found).await?;
    }
    let names: BTreeSet<&str> = found.iter().map(|(name, _)| name.as_str()).collect();
    let mut batch = Batch { universe, files: Vec::new(), bytes: 0 };
    // Deletions come first: a folder may have become a file.
    for name in there.iter().filter(|name| !names.contains(name.as_str())) {
        batch
            .add(peer, name.len(), WriteFile { path: name.clone(), delete: true, ..Default::default() })
            .await?;
    }
    for (done, (name, path)) in found.iter().enumerate() {
        count(done, found.len());
        let content = fs::read(path).with_context(|| format!("{} cannot be read", path.display()))?;
        // Large files are sent in pieces. An empty file is one piece.
        let pieces = content.chunks(PIECE_BYTES).chain(content.is_empty().then_some(&[][..]));
        for (index, piece) in pieces.enumerate() {
            let base64 = STANDARD.encode(piece);
            let bytes = name.len() + base64.len();
            let file = WriteFile {
                path: name.clone(),
                base64: Some(base64),
                append: index > 0,
                ..Default::default()
            };
            batch.add(peer, bytes, file).await?;
        }
    }
    count(found.len(), found.len());
    batch.send(peer).await
}

/// Leaves out a `state.json` that is a copy of the JSON state: as a file, it would hide the state
/// in all later exports.
async fn skip_exported_state(
    reader: &mut StateReader<'_>,
    found: &mut Vec<(String, PathBuf)>,
) -> anyhow::Result<()> {
    let Some(index) = found.iter().position(|(name, _)| name == STATE) else { return Ok(()) };
    let state = match reader.json().await {
        // Such a state is not exported.
        Err(error) if has_code(&error, ErrorCode::ResponseTooLarge) => None,
        state => state?,
    };
    if state.is_some()
        && fs::read(&found[index].1).is_ok_and(|text| serde_json::from_slice(&text).ok() == state)
    {
        found.remove(index);
    } else {
        err!("{STATE} differs from the JSON state: it is stored as a file, and the state stays as it is");
    }
    Ok(())
}

/// Files that are sent together in one request.
struct Batch<'a> {
    universe: &'a str,
    files: Vec<WriteFile>,
    bytes: usize,
}

impl Batch<'_> {
    async fn add(&mut self, peer: &mut RetryingClient, bytes: usize, file: WriteFile) -> anyhow::Result<()> {
        if self.bytes + bytes > REQUEST_BYTES {
            self.send(peer).await?;
        }
        self.bytes += bytes + FILE_BYTES;
        self.files.push(file);
        Ok(())
    }

    async fn send(&mut self, peer: &mut RetryingClient) -> anyhow::Result<()> {
        let Some(last) = self.files.last().map(|file| file.path.clone()) else {
            return Ok(());
        };
        self.bytes = 0;
        let params = UniverseWriteParams {
            universe: self.universe.to_owned(),
            files: std::mem::take(&mut self.files),
        };
        let sent = peer.call(api::UNIVERSE_WRITE.with(&params).untyped()).await;
        sent.map(drop).with_context(|| format!("cannot write the files up to {last}"))
    }
}

/// Lists the regular files below a folder with their relative paths, without .git, .helios and
/// symbolic links.
fn regular_files(folder: &Path) -> anyhow::Result<Vec<(String, PathBuf)>> {
    let mut found = Vec::new();
    let mut waiting = vec![folder.to_owned()];
    while let Some(next) = waiting.pop() {
        let entries = fs::read_dir(&next).with_context(|| format!("{} cannot be read", next.display()))?;
        for entry in entries {
            let entry = entry?;
            let (kind, path) = (entry.file_type()?, entry.path());
            if entry.file_name().to_str().is_some_and(is_protected_path) {
                continue;
            }
            if entry.file_name().to_str().is_some_and(is_partial_file) {
                err!(
                    "{} is left out: an interrupted export has left it, and it can be deleted",
                    path.display()
                );
            } else if kind.is_dir() {
                waiting.push(path);
            } else if kind.is_file() {
                let parts = path.strip_prefix(folder)?.components().map(|part| part.as_os_str().to_str());
                let Some(names) = parts.collect::<Option<Vec<_>>>() else {
                    bail!("the name of {} is not UTF-8", path.display());
                };
                found.push((names.join("/"), path));
            }
        }
    }
    found.sort();
    Ok(found)
}

/// Writes the files of a universe into a folder. Reads all of them first, so that a concurrent
/// change or a lost connection leaves the folder as it is.
pub(super) async fn export_folder(
    peer: &mut RetryingClient,
    universe: String,
    at: Option<String>,
    out: &Path,
) -> anyhow::Result<ExitCode> {
    let mut reader = StateReader::new(peer, &universe, at);
    // The JSON is read between requests that show that the files have stayed the same.
    let names = reader.paths().await?;
    let (state, is_too_large) = match reader.json().await {
        Err(error) if has_code(&error, ErrorCode::ResponseTooLarge) => (None, true),
        state => (state?, false),
    };
    let mut files = Vec::new();
    for name in &names {
        if is_protected_path(name) {
            err!("{name} is left out: nothing is written into .git or .helios");
        } else {
            files.push((name.as_str(), reader.file(name).await?));
        }
    }
    let bytes: usize = files.iter().map(|(_, content)| content.len()).sum();
    let is_hidden = names.iter().any(|name| name == STATE);
    if !is_hidden {
        files.extend(state.map(|state| (STATE, format!("{state:#}\n").into_bytes())));
    } else if state.is_some() || is_too_large {
        err!("the JSON state is left out: the universe has a file {STATE}");
    }
    files.iter().try_for_each(|(name, _)| destination(out, name).map(drop))?;
    files.iter().try_for_each(|(name, content)| write(out, name, content))?;
    if is_too_large && !is_hidden {
        bail!(
            "the files are written, but the JSON state is too large: read it in parts with helios universe get"
        );
    }
    out!("{}", json!({ "materialized": universe, "out": out, "files": files.len(), "bytes": bytes }));
    Ok(ExitCode::SUCCESS)
}

/// The path for a file below the folder `out`. Refuses names that would lead out of it, because the
/// server is not trusted, and those that a folder or another file is in the way of.
fn destination(out: &Path, name: &str) -> anyhow::Result<PathBuf> {
    let fine =
        !name.is_empty() && Path::new(name).components().all(|part| matches!(part, Component::Normal(_)));
    if !fine || name.contains('\\') {
        bail!("refused to write \"{name}\": the name leads out of the folder");
    }
    let path = out.join(name);
    for above in path.ancestors().take_while(|above| *above != out) {
        let Ok(found) = above.symlink_metadata() else { continue };
        if found.is_symlink() {
            bail!("refused to write through the symbolic link {}", above.display());
        }
        if found.is_dir() == (above == path) {
            bail!("{} cannot be written: {} is in the way", path.display(), above.display());
        }
    }
    Ok(path)
}

fn write(out: &Path, name: &str, content: &[u8]) -> anyhow::Result<()> {
    let path = destination(out, name)?;
    let failed = || format!("{} cannot be written", path.display());
    fs::create_dir_all(path.parent().unwrap_or(out)).with_context(failed)?;
    replace_file(&path, content).with_context(failed)
}
