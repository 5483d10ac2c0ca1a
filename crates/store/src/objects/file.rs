//! Objects in one file beside the log, `objects.redb`, with an LRU cache in front. An object never
//! changes, so the cache needs no invalidation.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::{Mutex, RwLock};
use redb::{Database, ReadableDatabase, ReadableTable, ReadableTableMetadata, TableDefinition};

use super::cache::Cache;
use super::database::{catch_panics, close, compact, open};
use super::pack::{pack, unpack, unpack_verified};
use super::{Contents, ObjectStoreError, ObjectStoreStats, ObjectTotals};
use crate::disk::{self, Disk};
use trie::ContentId;

/// The name of the file in the data directory.
pub(crate) const FILE: &str = "objects.redb";

/// The table of objects by id.
pub(super) const OBJECTS: TableDefinition<'_, &[u8; 32], &[u8]> = TableDefinition::new("objects");

/// The table of small values by name, written in one transaction with the objects that they
/// describe.
pub(super) const NAMES: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("names");

/// The size of deleted objects from which on the file is compacted.
const COMPACT_BYTES_MIN: u64 = 1 << 20;

/// The file of objects. [`super::ObjectStore`] describes its operations.
#[derive(Debug)]
pub(super) struct ObjectFile {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    /// `None` while it is reopened, and once it is closed.
    database: RwLock<Option<Database>>,
    is_closed: AtomicBool,
    cache: Mutex<Cache>,
    /// The number of sweeps: an object read before a sweep must not enter the cache after it.
    sweeps: AtomicU64,
}

impl ObjectFile {
    /// Opens the file in a directory, or creates it.
    pub(super) fn open(
        disk: Arc<dyn Disk>,
        directory: &Path,
        cache_bytes: usize,
    ) -> Result<Self, ObjectStoreError> {
        let path = directory.join(FILE);
        let failed = |source: redb::Error| ObjectStoreError::File {
            path: path.clone(),
            what: "opened",
            source: Box::new(source),
        };
        let is_new = disk.open(&path).is_err_and(|error| error.kind() == std::io::ErrorKind::NotFound);
        let opened = catch_panics(|| open(&*disk, &path));
        if opened.is_err() && is_new {
            // On a full disk it has no header, and would count as damaged from then on.
            let _ = disk.remove(&path);
        }
        let database = opened.map_err(failed)?;
        // The log drops data that was moved here, so the new file must survive a power failure too.
        disk::sync_parent(&*disk, &path).map_err(|error| failed(error.into()))?;
        let opened = catch_panics(|| open_tables(&database)).map_err(failed);
        // Built even after an error, because its `Drop` closes the database without a panic.
        let objects = Self::of(disk, path, database, cache_bytes);
        opened.map(|()| objects)
    }

    pub(super) fn of(disk: Arc<dyn Disk>, path: PathBuf, database: Database, cache_bytes: usize) -> Self {
        let (database, cache) = (RwLock::new(Some(database)), Mutex::new(Cache::new(cache_bytes)));
        Self { disk, path, database, is_closed: AtomicBool::new(false), cache, sweeps: AtomicU64::new(0) }
    }

    pub(super) fn find(&self, id: ContentId) -> Result<Option<Arc<[u8]>>, ObjectStoreError> {
        let damaged = || ObjectStoreError::Damaged { path: self.path.clone(), id };
        if let Some(packed) = self.cache.lock().get(&id) {
            return Ok(Some(unpack(&packed).ok_or_else(damaged)?));
        }
        let sweeps = self.sweeps.load(Ordering::SeqCst);
        let Some(packed) = self.read(|transaction| {
            let table = transaction.open_table(OBJECTS)?;
            Ok(table.get(id.as_bytes())?.map(|found| Arc::<[u8]>::from(found.value())))
        })?
        else {
            return Ok(None);
        };
        let object = unpack_verified(&packed, id).ok_or_else(damaged)?;
        let mut cache = self.cache.lock();
        if self.sweeps.load(Ordering::SeqCst) == sweeps {
            cache.put(id, packed);
        }
        Ok(Some(object))
    }

    pub(super) fn put<'a>(
        &self,
        objects: impl IntoIterator<Item = (ContentId, &'a [u8])>,
        names: impl IntoIterator<Item = (Vec<u8>, Vec<u8>)>,
    ) -> Result<ObjectTotals, ObjectStoreError> {
        let mut added = ObjectTotals::default();
        self.write("written", |table, named| {
            for (id, object) in objects {
                if table.get(id.as_bytes())?.is_none() {
                    let packed = pack(object);
                    table.insert(id.as_bytes(), packed.as_slice())?;
                    added.objects += 1;
                    added.bytes += packed.len() as u64;
                }
            }
            for (name, text) in names {
                named.insert(name.as_slice(), text.as_slice())?;
            }
            Ok(())
        })?;
        Ok(added)
    }

    pub(super) fn named(&self, name: &[u8]) -> Result<Option<Vec<u8>>, ObjectStoreError> {
        self.read(|transaction| {
            let table = transaction.open_table(NAMES)?;
            Ok(table.get(name)?.map(|found| found.value().to_vec()))
        })
    }

    /// Lists the ids of all objects, and all names with their values.
    pub(super) fn contents(&self) -> Result<Contents, ObjectStoreError> {
        self.read(|transaction| {
            let mut contents = Contents::default();
            for entry in transaction.open_table(OBJECTS)?.iter()? {
                contents.ids.push(ContentId::from_bytes(*entry?.0.value()));
            }
            for entry in transaction.open_table(NAMES)?.iter()? {
                let (name, value) = entry?;
                contents.names.push((name.value().to_vec(), value.value().to_vec()));
            }
            Ok(contents)
        })
    }

    /// Returns the size of all packed objects. The file can be several times as long.
    pub(super) fn packed_bytes(&self) -> Result<u64, ObjectStoreError> {
        self.read(|transaction| Ok(transaction.open_table(OBJECTS)?.stats()?.stored_bytes()))
    }

    pub(super) fn sweep(
        &self,
        keep: impl Fn(&ContentId) -> bool,
        keep_name: impl Fn(&[u8], &[u8]) -> bool,
    ) -> Result<ObjectTotals, ObjectStoreError> {
        let mut gone = ObjectTotals::default();
        self.write("swept", |table, named| {
            table.retain(|id, object| {
                let stays = keep(&ContentId::from_bytes(*id));
                if !stays {
                    gone.objects += 1;
                    gone.bytes += object.len() as u64;
                }
                stays
            })?;
            named.retain(|name, text| keep_name(name, text))
        })?;
        self.sweeps.fetch_add(1, Ordering::SeqCst);
        self.cache.lock().clear();
        self.shrink(gone.bytes);
        Ok(gone)
    }

    /// Returns the space of deleted objects to the file system, if that is a good part of the file.
    /// Reads wait meanwhile.
    fn shrink(&self, deleted_bytes: u64) {
        let file_bytes = std::fs::metadata(&self.path).map_or(0, |file| file.len());
        if deleted_bytes < COMPACT_BYTES_MIN || deleted_bytes < file_bytes / 4 {
            return;
        }
        compact(&mut self.database.write());
    }

    pub(super) fn stats(&self) -> ObjectStoreStats {
        let objects = self.read(|transaction| Ok(transaction.open_table(OBJECTS)?.len()?)).unwrap_or(0);
        let file_bytes = std::fs::metadata(&self.path).map_or(0, |file| file.len());
        let cache = self.cache.lock().stats();
        ObjectStoreStats { cache, objects, file_bytes, written: ObjectTotals::default() }
    }

    pub(super) fn close(&self) {
        self.is_closed.store(true, Ordering::SeqCst);
        close(self.database.write().take());
    }

    fn read<T>(
        &self,
        read: impl FnOnce(&redb::ReadTransaction) -> Result<T, redb::Error>,
    ) -> Result<T, ObjectStoreError> {
        let work = || {
            let database = self.database.read();
            let transaction = database.as_ref().ok_or(redb::Error::PreviousIo)?.begin_read()?;
            read(&transaction)
        };
        catch_panics(work).map_err(|error| self.failed("read", error))
    }

    fn write(
        &self,
        what: &'static str,
        write: impl FnOnce(
            &mut redb::Table<'_, &'static [u8; 32], &'static [u8]>,
            &mut redb::Table<'_, &'static [u8], &'static [u8]>,
        ) -> Result<(), redb::StorageError>,
    ) -> Result<(), ObjectStoreError> {
        let work = || -> Result<(), redb::Error> {
            let database = self.database.read();
            let transaction = begin_write(database.as_ref().ok_or(redb::Error::PreviousIo)?)?;
            let mut objects = transaction.open_table(OBJECTS)?;
            let mut names = transaction.open_table(NAMES)?;
            write(&mut objects, &mut names)?;
            drop((objects, names));
            Ok(transaction.commit()?)
        };
        catch_panics(work).map_err(|error| self.failed(what, error))
    }

    /// Creates the error of a failed operation. After an I/O error an open redb file is unusable,
    /// even when the disk has space again, so the file is reopened for later calls.
    fn failed(&self, what: &'static str, source: redb::Error) -> ObjectStoreError {
        if matches!(source, redb::Error::Io(_) | redb::Error::PreviousIo) {
            let mut database = self.database.write();
            if self.is_closed.load(Ordering::SeqCst) {
                let source = Box::new(redb::Error::DatabaseClosed);
                return ObjectStoreError::File { path: self.path.clone(), what, source };
            }
            close(database.take());
            *database = catch_panics(|| open(&*self.disk, &self.path)).ok();
        }
        ObjectStoreError::File { path: self.path.clone(), what, source: Box::new(source) }
    }
}

impl Drop for ObjectFile {
    fn drop(&mut self) {
        close(self.database.get_mut().take());
    }
}

/// Opens or creates both tables, so that reads need not handle missing ones. Never both at once: if
/// redb panics over a damaged one, closing the other panics too, and that aborts the process.
pub(super) fn open_tables(database: &Database) -> Result<(), redb::Error> {
    let transaction = begin_write(database)?;
    transaction.open_table(OBJECTS)?;
    transaction.open_table(NAMES)?;
    Ok(transaction.commit()?)
}

fn begin_write(database: &Database) -> Result<redb::WriteTransaction, redb::Error> {
    let mut transaction = database.begin_write()?;
    // After a crash, the next start must not have to read the whole file.
    transaction.set_quick_repair(true);
    Ok(transaction)
}
