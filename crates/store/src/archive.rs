//! The archive: immutable files beside the log, for data that must be durable but need not be in
//! memory.
//!
//! A file on one node of a cluster would be missing on the next leader. There, its compressed parts
//! are the keys `<kind>:archive:<name>/<8 digits>`. Both places are always read, because a cluster
//! may begin with the directory of a store by itself, and its backup is restored as one.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::io;
use std::path::PathBuf;

use super::disk::{self, Disk};
use super::limits::StoreLimits;
use super::objects::{commit, pack, part_bytes, unpack};
use super::{Command, Store, Value};

/// Prefix of the names of archive files.
const PREFIX: &str = "archive-";

/// Lock file, held while objects are copied into a backup and while they are garbage collected.
pub(super) const OBJECTS_LOCK: &str = "LOCK-objects";

/// Whether this is the name of a complete archive file. Incomplete ones end in `.tmp`.
pub(super) fn is_archived(name: &str) -> bool {
    name.starts_with(PREFIX) && !name.ends_with(".tmp")
}

/// The archive files of a store. The kind of a file is a reserved prefix without its colon.
#[derive(Clone, Debug)]
pub struct ArchiveFiles(Store);

impl Store {
    /// Returns the archive files. Reading and writing them blocks.
    pub fn archive(&self) -> ArchiveFiles {
        ArchiveFiles(self.clone())
    }

    /// Whether archive files and objects are keys: because each node of a cluster needs them, or
    /// because there is no disk.
    pub(super) fn keeps_files_in_keys(&self) -> bool {
        self.is_replicated() || self.options().in_memory
    }

    /// Prevents backups from starting until the guard is dropped: garbage collection must not
    /// delete objects of a backup in progress.
    ///
    /// # Errors
    /// If a backup is in progress.
    pub fn block_backups(&self) -> io::Result<Box<dyn Send + Sync + Debug>> {
        self.0.shared.disk.lock(&self.options().data_dir.join(OBJECTS_LOCK))
    }
}

impl ArchiveFiles {
    /// Lists the names of all files of one kind, sorted.
    ///
    /// # Errors
    /// If the directory cannot be read.
    pub fn list(&self, kind: &str) -> io::Result<Vec<String>> {
        let begins = format!("{PREFIX}{kind}-");
        let name = |path: PathBuf| {
            let name = path.file_name()?.to_str().filter(|name| is_archived(name))?;
            name.strip_prefix(&begins).map(str::to_owned)
        };
        let files = self.disk().list(&self.0.options().data_dir)?.into_iter().filter_map(name);
        let (view, prefix) = (self.0.view(), key_prefix(kind));
        let in_keys = view.prefix(prefix.as_bytes()).filter_map(|(key, _)| {
            Some(std::str::from_utf8(&key[prefix.len()..]).ok()?.rsplit_once('/')?.0.to_owned())
        });
        Ok(Vec::from_iter(files.chain(in_keys).collect::<BTreeSet<_>>()))
    }

    /// Reads a file.
    ///
    /// # Errors
    /// If it does not exist or cannot be read.
    pub fn read(&self, kind: &str, name: &str) -> io::Result<Vec<u8>> {
        let (view, prefix) = (self.0.view(), part_prefix(kind, name));
        let parts: Vec<_> = view.prefix(prefix.as_bytes()).map(|(_, part)| part.value.as_bytes()).collect();
        if parts.is_empty() {
            return disk::read(self.disk(), &self.path(kind, name));
        }
        unpack(&parts.concat()).map(|bytes| bytes.to_vec()).ok_or_else(|| io::ErrorKind::InvalidData.into())
    }

    /// Writes a file atomically: it is durable when this returns.
    ///
    /// # Errors
    /// If the disk or the store is full, or the write fails.
    pub fn write(&self, kind: &str, name: &str, bytes: &[u8]) -> io::Result<()> {
        match self.0.keeps_files_in_keys() {
            true => self.replace_parts(kind, name, &pack(bytes)),
            false => disk::replace(self.disk(), &self.path(kind, name), bytes),
        }
    }

    /// On a cluster: gives all nodes a file that only this one has.
    ///
    /// # Errors
    /// If it cannot be read or written, or the store would be more than half full with it.
    pub fn replicate(&self, kind: &str, name: &str) -> io::Result<()> {
        let view = self.0.view();
        if !self.0.is_replicated() || view.count(part_prefix(kind, name).as_bytes()) > 0 {
            return Ok(());
        }
        let packed = pack(&self.read(kind, name)?);
        let (limits, doubling) = (StoreLimits::of(self.0.options()), view.bytes() + 2 * packed.len());
        limits.check_room(&view, doubling).map_err(io::Error::other)?;
        self.replace_parts(kind, name, &packed)
    }

    /// Deletes a file, if it exists.
    ///
    /// # Errors
    /// If it cannot be removed.
    pub fn remove(&self, kind: &str, name: &str) -> io::Result<()> {
        self.replace_parts(kind, name, &[])?;
        match self.disk().remove(&self.path(kind, name)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }

    fn replace_parts(&self, kind: &str, name: &str, packed: &[u8]) -> io::Result<()> {
        let (view, prefix) = (self.0.view(), part_prefix(kind, name));
        let mut commands: Vec<_> =
            view.prefix(prefix.as_bytes()).map(|(key, _)| Command::delete(key)).collect();
        for (number, part) in packed.chunks(part_bytes(&self.0)).enumerate() {
            commands.push(Command::set(format!("{prefix}{number:08}").into_bytes(), Value::bytes(part)));
        }
        if commands.is_empty() { Ok(()) } else { commit(&self.0, commands).map_err(io::Error::other) }
    }

    fn disk(&self) -> &dyn Disk {
        &*self.0.0.shared.disk
    }

    fn path(&self, kind: &str, name: &str) -> PathBuf {
        self.0.options().data_dir.join(format!("{PREFIX}{kind}-{name}"))
    }
}

fn key_prefix(kind: &str) -> String {
    format!("{kind}:archive:")
}

fn part_prefix(kind: &str, name: &str) -> String {
    format!("{}{name}/", key_prefix(kind))
}
