//! Opens the objects of a store where they belong, and brings them there if the store has changed
//! its kind: a cluster may begin with the directory of a store by itself, and a backup of a cluster
//! is restored as one.

use std::sync::Arc;

use super::file::{FILE, ObjectFile};
use super::keys::{ObjectKeys, commit, has_object_keys};
use super::{Backend, Contents, ObjectStore, ObjectStoreError, ObjectTotals};
use crate::{Command, Store, Value};
use trie::ContentId;

/// Exists once a cluster has the objects of the file that it began with. The file stays as it was.
const IMPORTED: &[u8] = b"universe:imported";

/// Exists while a cluster imports the objects of its file, so that no other node serves a part.
pub(super) const IMPORTING: &[u8] = b"universe:importing";

/// The bytes of objects that are in memory at the same time on their way.
const BATCH_BYTES: usize = 16 << 20;

impl Store {
    /// Opens the object store. `cache_bytes` is the size of the cache of its file. Blocks, so it is
    /// not for the thread of a runtime.
    ///
    /// # Errors
    /// If its file is damaged, the disk fails, or the cluster takes no writes.
    pub fn objects(&self, cache_bytes: usize) -> Result<ObjectStore, ObjectStoreError> {
        if self.keeps_files_in_keys() { self.objects_in_keys() } else { self.objects_in_file(cache_bytes) }
    }

    /// Returns the objects that a cluster keeps in its keys, for reads on any node. Unlike
    /// [`Store::objects`], it imports no file, and so writes nothing.
    pub fn replicated_objects(&self) -> ObjectStore {
        ObjectStore::of(&self.options().data_dir, Backend::Keys(ObjectKeys::new(self)))
    }

    fn object_file(&self, cache_bytes: usize) -> Result<ObjectFile, ObjectStoreError> {
        ObjectFile::open(Arc::clone(&self.0.shared.disk), &self.options().data_dir, cache_bytes)
    }

    pub(super) fn objects_in_keys(&self) -> Result<ObjectStore, ObjectStoreError> {
        let directory = &self.options().data_dir;
        let objects = self.replicated_objects();
        let has_file =
            self.0.shared.disk.list(directory).is_ok_and(|all| all.contains(&directory.join(FILE)));
        if has_file && self.view().get(IMPORTED).is_none() {
            let file = self.object_file(0)?;
            commit(self, vec![Command::set(IMPORTING, Value::bytes([]))])?;
            // An import that was cut short has brought a part already.
            let (have, mut contents) = (objects.stats(), file.contents()?);
            contents.names.retain(|(name, value)| objects.named(name).ok().flatten().as_ref() != Some(value));
            // A name takes a key, like an object.
            objects.check_room(ObjectTotals {
                objects: file.stats().objects.saturating_sub(have.objects) + contents.names.len() as u64,
                bytes: file.packed_bytes()?.saturating_sub(have.file_bytes),
            })?;
            copy_all(contents, |id| file.find(id), &objects)?;
            commit(self, vec![Command::delete(IMPORTING), Command::set(IMPORTED, Value::bytes([]))])?;
            tracing::info!(objects = objects.stats().objects, "the cluster has the objects of {FILE} now");
        } else if self.view().get(IMPORTING).is_some() {
            let reason =
                format!("the cluster has only a part of the objects: let the node lead that has {FILE}");
            return Err(objects.unusable(&reason));
        }
        Ok(objects)
    }

    fn objects_in_file(&self, cache_bytes: usize) -> Result<ObjectStore, ObjectStoreError> {
        let path = self.options().data_dir.join(FILE);
        let objects = ObjectStore::of(&path, Backend::File(self.object_file(cache_bytes)?));
        let view = self.view();
        if view.get(IMPORTED).or(view.get(IMPORTING)).is_some() {
            commit(self, vec![Command::delete(IMPORTED), Command::delete(IMPORTING)])?;
        }
        if has_object_keys(&view) {
            let keys = ObjectKeys::new(self);
            copy_all(keys.contents(), |id| keys.find(id), &objects)?;
            let moved = keys.sweep(|_| false, |_, _| false)?;
            tracing::info!(objects = moved.objects, "the objects of a cluster were moved to {FILE}");
        }
        Ok(objects)
    }
}

fn copy_all(
    Contents { ids, names }: Contents,
    find: impl Fn(ContentId) -> Result<Option<Arc<[u8]>>, ObjectStoreError>,
    to: &ObjectStore,
) -> Result<(), ObjectStoreError> {
    let mut ids = ids.into_iter().peekable();
    while ids.peek().is_some() {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        while bytes < BATCH_BYTES
            && let Some(id) = ids.next()
        {
            let Some(object) = find(id)? else { continue };
            bytes += object.len();
            batch.push((id, object));
        }
        to.put(batch.iter().map(|(id, object)| (*id, &**object)), [])?;
    }
    to.put([], names).map(drop)
}
