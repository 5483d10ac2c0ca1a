//! A content-addressed object store, for the history of universes.
//!
//! A store by itself keeps the objects on disk (`file`), a cluster in replicated keys (`keys`);
//! `transfer` moves them when one becomes the other. [`ObjectStore::put`] is durable, every read
//! verifies the content, and [`ObjectStore::sweep`] is the garbage collection.

mod cache;
mod copy;
mod database;
mod error;
mod file;
mod keys;
mod pack;
mod transfer;
mod verify;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;

pub use cache::CacheStats;
pub use error::ObjectStoreError;

pub(super) use self::copy::copy;
pub(super) use self::file::FILE;
use self::file::ObjectFile;
use self::keys::ObjectKeys;
pub(super) use self::keys::{OBJECT_KEYS, OBJECT_PREFIXES, commit, part_bytes};
pub(super) use self::pack::{pack, unpack};
pub(super) use self::verify::{opens, verify};
use super::disk::RealDisk;
use trie::ContentId;

/// Is shown objects with their ids.
type ObjectVisitor<'a> = dyn FnMut(ContentId, Vec<u8>) + 'a;

/// The object store of a data directory. Clones share it.
#[derive(Clone, Debug)]
pub struct ObjectStore(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    /// The file or directory that errors name.
    path: PathBuf,
    backend: Backend,
    written: Mutex<ObjectTotals>,
}

#[derive(Debug)]
enum Backend {
    File(ObjectFile),
    Keys(ObjectKeys),
    /// Why nothing can be used until the next start.
    Unavailable(String),
}

/// The ids of all objects, and all names with their values.
#[derive(Default)]
struct Contents {
    ids: Vec<ContentId>,
    names: Vec<(Vec<u8>, Vec<u8>)>,
}

/// A number of objects and their size: what a sweep deleted or a write added.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ObjectTotals {
    /// The number of objects.
    pub objects: u64,
    /// Their size on disk in bytes.
    pub bytes: u64,
}

/// Statistics of an object store.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ObjectStoreStats {
    /// The cache.
    pub cache: CacheStats,
    /// The number of objects.
    pub objects: u64,
    /// The size of the file in bytes; on a cluster, that of the objects in the store.
    pub file_bytes: u64,
    /// The objects written since the start.
    pub written: ObjectTotals,
}

impl ObjectStore {
    /// Opens the file of objects in a data directory, or creates it. The caller holds the lock of
    /// the directory.
    ///
    /// # Errors
    /// If the file is damaged or the disk fails.
    pub fn open(directory: &Path, cache_bytes: usize) -> Result<Self, ObjectStoreError> {
        let file = ObjectFile::open(Arc::new(RealDisk), directory, cache_bytes)?;
        Ok(Self::of(&directory.join(FILE), Backend::File(file)))
    }

    /// Creates the object store of a directory whose objects cannot be opened: each use fails with
    /// the cause, and everything else works without it.
    pub fn unavailable(directory: &Path, cause: &ObjectStoreError) -> Self {
        let reason = match cause {
            ObjectStoreError::File { source, .. } => source.to_string(),
            other => other.to_string(),
        };
        Self::of(&directory.join(FILE), Backend::Unavailable(reason))
    }

    fn of(path: &Path, backend: Backend) -> Self {
        Self(Arc::new(Inner { path: path.to_owned(), backend, written: Mutex::default() }))
    }

    /// Fails if the object store cannot be used.
    ///
    /// # Errors
    /// With the reason.
    pub fn usable(&self) -> Result<(), ObjectStoreError> {
        match &self.0.backend {
            Backend::Unavailable(reason) => Err(self.unusable(reason)),
            Backend::File(_) | Backend::Keys(_) => Ok(()),
        }
    }

    fn unusable(&self, reason: &str) -> ObjectStoreError {
        let source = Box::new(redb::Error::Corrupted(reason.to_owned()));
        ObjectStoreError::File { path: self.0.path.clone(), what: "used", source }
    }

    /// Whether the object store can be used and has no objects.
    pub fn is_empty(&self) -> bool {
        self.usable().is_ok() && self.stats().objects == 0
    }

    /// Looks up an object; `None` if it does not exist.
    ///
    /// # Errors
    /// If it is damaged, or the disk fails.
    pub fn find(&self, id: ContentId) -> Result<Option<Arc<[u8]>>, ObjectStoreError> {
        match &self.0.backend {
            Backend::File(file) => file.find(id),
            Backend::Keys(keys) => keys.find(id),
            Backend::Unavailable(reason) => Err(self.unusable(reason)),
        }
    }

    /// Returns an object that must exist.
    ///
    /// # Errors
    /// If it is missing or damaged, or the disk fails.
    pub fn get(&self, id: ContentId) -> Result<Arc<[u8]>, ObjectStoreError> {
        self.find(id)?.ok_or_else(|| ObjectStoreError::Missing { path: self.0.path.clone(), id })
    }

    /// Writes objects, then names, and blocks until they are durable. Returns the number and size
    /// of new objects.
    ///
    /// # Errors
    /// If the disk is full or fails, or the cluster takes no writes. Some objects may have been
    /// written.
    pub fn put<'a>(
        &self,
        objects: impl IntoIterator<Item = (ContentId, &'a [u8])>,
        names: impl IntoIterator<Item = (Vec<u8>, Vec<u8>)>,
    ) -> Result<ObjectTotals, ObjectStoreError> {
        let added = match &self.0.backend {
            Backend::File(file) => file.put(objects, names)?,
            Backend::Keys(keys) => keys.put(objects, names)?,
            Backend::Unavailable(reason) => return Err(self.unusable(reason)),
        };
        let mut written = self.0.written.lock();
        written.objects += added.objects;
        written.bytes += added.bytes;
        Ok(added)
    }

    /// Checks that there is room for new objects. On a cluster, [`ObjectStore::put`] ignores the
    /// limit of the store: objects must leave its log before a full store can be swept.
    ///
    /// # Errors
    /// If the objects are in a store that would exceed its limit.
    pub fn check_room(&self, new: ObjectTotals) -> Result<(), ObjectStoreError> {
        self.in_keys().map_or(Ok(()), |keys| keys.check_room(new))
    }

    /// The same for those objects of a walk that are missing. It runs only if there is a limit.
    ///
    /// # Errors
    /// As [`ObjectStore::check_room`].
    pub fn check_room_for(&self, walk: impl FnOnce(&mut ObjectVisitor<'_>)) -> Result<(), ObjectStoreError> {
        self.in_keys().map_or(Ok(()), |keys| keys.check_room_for(walk))
    }

    /// On a cluster: cuts the running sweep short, and all later ones. A handover would wait.
    pub fn end_sweeps(&self) {
        self.in_keys().into_iter().for_each(ObjectKeys::end_sweeps);
    }

    /// Closes the file, for all clones, so that it can be opened again. Later uses of it fail.
    /// Blocks until those that have begun are done.
    pub fn close(&self) {
        if let Backend::File(file) = &self.0.backend {
            file.close();
        }
    }

    fn in_keys(&self) -> Option<&ObjectKeys> {
        if let Backend::Keys(keys) = &self.0.backend { Some(keys) } else { None }
    }

    /// Returns the value of a name.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn named(&self, name: &[u8]) -> Result<Option<Vec<u8>>, ObjectStoreError> {
        match &self.0.backend {
            Backend::File(file) => file.named(name),
            Backend::Keys(keys) => Ok(keys.named(name)),
            Backend::Unavailable(reason) => Err(self.unusable(reason)),
        }
    }

    /// Deletes all names and objects that are not kept (garbage collection), and returns how many
    /// objects that was. Blocks.
    ///
    /// # Errors
    /// If the disk fails, or the cluster takes no writes. The next sweep deletes the rest.
    pub fn sweep(
        &self,
        keep: impl Fn(&ContentId) -> bool,
        keep_name: impl Fn(&[u8], &[u8]) -> bool,
    ) -> Result<ObjectTotals, ObjectStoreError> {
        match &self.0.backend {
            Backend::File(file) => file.sweep(keep, keep_name),
            Backend::Keys(keys) => keys.sweep(keep, keep_name),
            Backend::Unavailable(reason) => Err(self.unusable(reason)),
        }
    }

    /// Prepares a sweep that may be cut short, as on a cluster: deletes the objects that are not
    /// kept and have a `rank`, the highest first, and returns how many that was. A file is swept
    /// atomically, so nothing is deleted there. Blocks.
    ///
    /// # Errors
    /// If the cluster takes no writes.
    pub fn sweep_in_order(
        &self,
        keep: impl Fn(&ContentId) -> bool,
        rank: impl Fn(&[u8]) -> Option<u64>,
    ) -> Result<ObjectTotals, ObjectStoreError> {
        match &self.0.backend {
            Backend::Keys(keys) => keys.sweep_in_order(keep, rank),
            Backend::File(_) | Backend::Unavailable(_) => Ok(ObjectTotals::default()),
        }
    }

    /// Returns statistics.
    pub fn stats(&self) -> ObjectStoreStats {
        let stats = match &self.0.backend {
            Backend::File(file) => file.stats(),
            Backend::Keys(keys) => keys.stats(),
            Backend::Unavailable(_) => ObjectStoreStats::default(),
        };
        ObjectStoreStats { written: *self.0.written.lock(), ..stats }
    }
}

#[cfg(test)]
#[path = "mod_tests.rs"]
mod tests;
