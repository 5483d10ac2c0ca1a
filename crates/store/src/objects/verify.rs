//! Read-only access to an object file: verifies every object, and keeps what redb writes when it
//! opens the file in memory.

use std::collections::HashMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use redb::{Database, ReadableDatabase, ReadableTable, StorageBackend};

use super::super::disk::RealDisk;
use super::database::{catch_panics, open};
use super::file::{FILE, OBJECTS, ObjectFile, open_tables};
use super::keys::{ObjectKeys, has_object_keys};
use super::pack::unpack_verified;
use super::{Backend, ObjectStore, ObjectStoreError};
use crate::View;
use trie::ContentId;

/// Verifies every object and every page of a file. Returns the number of objects.
///
/// # Errors
/// If the file or an object is damaged.
pub(crate) fn verify(path: &Path) -> Result<u64, redb::Error> {
    catch_panics(|| {
        let mut database = open_with_overlay(path)?;
        let mut count = 0;
        // First, because this names the object.
        for entry in database.begin_read()?.open_table(OBJECTS)?.iter()? {
            let (id, packed) = entry?;
            let id = ContentId::from_bytes(*id.value());
            if unpack_verified(packed.value(), id).is_none() {
                return Err(redb::Error::Corrupted(format!("the object {id} is damaged")));
            }
            count += 1;
        }
        // Only checksums cover the names, and the inner pages that lead a lookup to its object.
        database.check_integrity()?;
        Ok(count)
    })
}

/// Whether a file can be opened, even if single objects are damaged.
pub(crate) fn opens(path: &Path) -> bool {
    let open = || {
        let database = open_with_overlay(path)?;
        database.begin_read()?.open_table(OBJECTS)?;
        open_tables(&database)
    };
    catch_panics(open).is_ok()
}

fn open_with_overlay(path: &Path) -> Result<Database, redb::Error> {
    Ok(Database::builder().create_with_backend(OverlayFile::open(path)?)?)
}

impl ObjectStore {
    /// Verifies every page of a file. A copy that was made during a write fails.
    ///
    /// # Errors
    /// If the file is damaged.
    pub(crate) fn check(path: &Path) -> Result<(), ObjectStoreError> {
        let failed = |source: redb::Error| ObjectStoreError::File {
            path: path.to_owned(),
            what: "checked",
            source: Box::new(source),
        };
        let check = || Ok(open(&RealDisk, path)?.check_integrity()?);
        catch_panics(check).map(drop).map_err(failed)
    }

    /// Opens the object store of a directory, whose store has the keys of `view`, without changing
    /// its files.
    ///
    /// # Errors
    /// If the file is missing or damaged.
    pub fn open_read_only(directory: &Path, view: &View) -> Result<Self, ObjectStoreError> {
        if has_object_keys(view) {
            return Ok(Self::of(directory, Backend::Keys(ObjectKeys::read_only(directory, view.clone()))));
        }
        let path = directory.join(FILE);
        let opened = catch_panics(|| open_with_overlay(&path));
        let failed =
            |source| ObjectStoreError::File { path: path.clone(), what: "opened", source: Box::new(source) };
        let database = opened.map_err(failed)?;
        Ok(Self::of(&path.clone(), Backend::File(ObjectFile::of(Arc::new(RealDisk), path, database, 0))))
    }
}

/// The unit in which writes are kept in memory.
const PAGE: u64 = 4_096;

/// A read-only file with an overlay in memory for the writes.
#[derive(Debug)]
struct OverlayFile {
    file: File,
    overlay: Mutex<Overlay>,
}

#[derive(Debug, Default)]
struct Overlay {
    length: u64,
    pages: HashMap<u64, Vec<u8>>,
}

impl OverlayFile {
    fn open(path: &Path) -> io::Result<Self> {
        let file = File::open(path)?;
        let length = file.metadata()?.len();
        Ok(Self { file, overlay: Mutex::new(Overlay { length, ..Overlay::default() }) })
    }

    /// Reads a page of the file; zeros after its end.
    fn page(&self, number: u64) -> io::Result<Vec<u8>> {
        let mut page = vec![0; PAGE as usize];
        let mut read = 0;
        while read < page.len() {
            match self.file.read_at(&mut page[read..], number * PAGE + read as u64)? {
                0 => break,
                more => read += more,
            }
        }
        Ok(page)
    }

    /// Calls `part` for each page of a range: with its number, the part of it in the range, and the
    /// bytes handled before.
    fn each(
        &self,
        offset: u64,
        length: usize,
        mut part: impl FnMut(&mut Overlay, u64, std::ops::Range<usize>, usize) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut overlay = self.overlay.lock();
        let mut done = 0;
        while done < length {
            let at = offset + done as u64;
            let start = (at % PAGE) as usize;
            let end = (start + length - done).min(PAGE as usize);
            part(&mut overlay, at / PAGE, start..end, done)?;
            done += end - start;
        }
        Ok(())
    }
}

impl StorageBackend for OverlayFile {
    fn len(&self) -> io::Result<u64> {
        Ok(self.overlay.lock().length)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        if offset + out.len() as u64 > self.overlay.lock().length {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        self.each(offset, out.len(), |overlay, number, range, done| {
            let to = done..done + range.len();
            match overlay.pages.get(&number) {
                Some(page) => out[to].copy_from_slice(&page[range]),
                None => out[to].copy_from_slice(&self.page(number)?[range]),
            }
            Ok(())
        })
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.overlay.lock().length = len;
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.each(offset, data.len(), |overlay, number, range, done| {
            let page = match overlay.pages.remove(&number) {
                Some(page) => page,
                None => self.page(number)?,
            };
            let page = overlay.pages.entry(number).or_insert(page);
            page[range.clone()].copy_from_slice(&data[done..done + range.len()]);
            overlay.length = overlay.length.max(offset + data.len() as u64);
            Ok(())
        })
    }
}
