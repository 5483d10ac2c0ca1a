//! Fault injection: a disk in memory that loses power, fills up and fails, determined by a seed.

mod files;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt::Debug;
use std::io::{self, Cursor, ErrorKind, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;

use self::files::torn;
use crate::disk::{AppendFile, Disk, PageFile};
use base::Random;

/// A simulated disk. After a power failure it has lost a part of what was not flushed: the last
/// bytes of files, and created, renamed or deleted names in directories.
#[derive(Clone, Debug)]
pub struct MemoryDisk(Arc<Mutex<Inner>>);

#[derive(Debug)]
struct Inner {
    random: Random,
    /// The content of each file, and how much of it is flushed.
    files: HashMap<u64, File>,
    names: BTreeMap<PathBuf, u64>,
    /// Names that survive a power failure.
    flushed_names: BTreeMap<PathBuf, u64>,
    next: u64,
    operations: u64,
    cut_at: Option<u64>,
    powered: bool,
    locked: Vec<PathBuf>,
    capacity: Option<usize>,
    reports_free_bytes: bool,
    syncs_fail: bool,
    syncs_lie: bool,
    /// From which operation on the disk fails, and whether permanently.
    fails: Option<(u64, bool)>,
}

#[derive(Clone, Default, Debug)]
struct File {
    bytes: Vec<u8>,
    flushed: usize,
    /// For random-access files: the flushed content.
    durable: Option<Vec<u8>>,
}

#[derive(Debug)]
struct Handle {
    disk: MemoryDisk,
    file: u64,
}

#[derive(Debug)]
struct Lock(MemoryDisk, PathBuf);

impl MemoryDisk {
    /// Creates an empty disk.
    pub fn new(seed: u64) -> Self {
        Self(Arc::new(Mutex::new(Inner {
            random: Random::seeded(seed),
            files: HashMap::new(),
            names: BTreeMap::new(),
            flushed_names: BTreeMap::new(),
            next: 0,
            operations: 0,
            cut_at: None,
            powered: true,
            locked: Vec::new(),
            capacity: None,
            reports_free_bytes: false,
            syncs_fail: false,
            syncs_lie: false,
            fails: None,
        })))
    }

    /// Cuts the power after `operations` more operations.
    pub fn cut_power_after(&self, operations: u64) {
        let mut inner = self.0.lock();
        inner.cut_at = Some(inner.operations + operations);
    }

    /// Returns the number of modifying operations so far.
    pub fn operations(&self) -> u64 {
        self.0.lock().operations
    }

    /// Sets the capacity of the disk in bytes; `None` is no limit.
    pub fn set_capacity(&self, bytes: Option<usize>) {
        self.0.lock().capacity = bytes;
    }

    /// Makes the disk report what is free of its capacity. Otherwise it fills up without warning.
    pub fn report_free_bytes(&self) {
        self.0.lock().reports_free_bytes = true;
    }

    /// Returns the total size of all files.
    pub fn used(&self) -> usize {
        self.0.lock().used()
    }

    /// Sets whether flushes fail from now on.
    pub fn fail_syncs(&self, fail: bool) {
        self.0.lock().syncs_fail = fail;
    }

    /// Sets whether flushes of appended data succeed but do nothing from now on.
    pub fn ignore_syncs(&self, ignore: bool) {
        self.0.lock().syncs_lie = ignore;
    }

    /// Makes the disk fail after `operations` more operations, permanently if `for_good`.
    pub fn fail_after(&self, operations: u64, for_good: bool) {
        let mut inner = self.0.lock();
        inner.fails = Some((inner.operations + operations, for_good));
    }

    /// Ends the failures.
    pub fn fail_never(&self) {
        self.0.lock().fails = None;
    }

    /// Returns the disk as it is after a power failure. Of the data that was not flushed, a part
    /// chosen by the seed survives; sometimes its last bytes are garbage.
    pub fn after_power_cut(&self) -> Self {
        let mut inner = self.0.lock();
        inner.powered = false;
        // Each name by itself: one change of a directory may survive without another.
        let all: BTreeSet<PathBuf> = inner.names.keys().chain(inner.flushed_names.keys()).cloned().collect();
        let mut names = BTreeMap::new();
        for name in all {
            let is_new = inner.random.next_u64().is_multiple_of(2);
            let file = if is_new { inner.names.get(&name) } else { inner.flushed_names.get(&name) };
            if let Some(file) = file.copied() {
                names.insert(name, file);
            }
        }
        let mut files = inner.files.clone();
        for file in files.values_mut() {
            if let Some(durable) = file.durable.take() {
                file.bytes = torn(&durable, &file.bytes, &mut inner.random);
                file.durable = Some(file.bytes.clone());
                continue;
            }
            let lost = file.bytes.len() - file.flushed;
            let kept = (inner.random.next_u64() % (lost as u64 + 1)) as usize;
            file.bytes.truncate(file.flushed + kept);
            if kept > 0 && inner.random.next_u64().is_multiple_of(4) {
                let garbage = (inner.random.next_u64() % (kept as u64 + 1)) as usize;
                let start = file.bytes.len() - garbage;
                file.bytes[start..].fill(0);
            }
            file.flushed = file.bytes.len();
        }
        let after = Self::new(inner.random.next_u64());
        let mut new = after.0.lock();
        (new.files, new.next) = (files, inner.next);
        (new.names, new.flushed_names) = (names.clone(), names);
        drop(new);
        after
    }

    /// Returns the content of a file.
    pub fn bytes(&self, path: &Path) -> Option<Vec<u8>> {
        let inner = self.0.lock();
        Some(inner.files.get(inner.names.get(path)?)?.bytes.clone())
    }

    /// Replaces the content of a file and flushes it.
    pub fn put(&self, path: &Path, bytes: Vec<u8>) {
        let mut inner = self.0.lock();
        let file = inner.named(path);
        inner.flushed_names.insert(path.to_owned(), file);
        let flushed = bytes.len();
        inner.files.insert(file, File { bytes, flushed, durable: None });
    }
}

impl Inner {
    /// Counts a modifying operation, and fails if a fault is due.
    fn operate(&mut self) -> io::Result<()> {
        if self.cut_at.is_some_and(|at| self.operations >= at) {
            self.powered = false;
        }
        self.operations += 1;
        self.alive()?;
        match self.fails {
            Some((at, for_good)) if self.operations == at || (for_good && self.operations > at) => {
                Err(io::Error::other("the disk failed"))
            }
            _ => Ok(()),
        }
    }

    fn alive(&self) -> io::Result<()> {
        if self.powered { Ok(()) } else { Err(io::Error::other("the power is cut")) }
    }

    fn named(&mut self, path: &Path) -> u64 {
        if let Some(file) = self.names.get(path) {
            return *file;
        }
        self.next += 1;
        self.names.insert(path.to_owned(), self.next);
        self.files.insert(self.next, File::default());
        self.next
    }

    fn used(&self) -> usize {
        self.names.values().filter_map(|file| self.files.get(file)).map(|file| file.bytes.len()).sum()
    }
}

impl Disk for MemoryDisk {
    fn create_dir(&self, _: &Path) -> io::Result<()> {
        self.0.lock().alive()
    }

    fn free_bytes(&self, _: &Path) -> Option<u64> {
        let inner = self.0.lock();
        Some(inner.capacity.filter(|_| inner.reports_free_bytes)?.saturating_sub(inner.used()) as u64)
    }

    fn list(&self, path: &Path) -> io::Result<Vec<PathBuf>> {
        let inner = self.0.lock();
        inner.alive()?;
        Ok(inner.names.keys().filter(|name| name.parent() == Some(path)).cloned().collect())
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn Read + Send>> {
        self.0.lock().alive()?;
        self.bytes(path)
            .map_or(Err(ErrorKind::NotFound.into()), |bytes| Ok(Box::new(Cursor::new(bytes)) as _))
    }

    fn append(&self, path: &Path) -> io::Result<Box<dyn AppendFile>> {
        let mut inner = self.0.lock();
        inner.operate()?;
        let file = inner.named(path);
        Ok(Box::new(Handle { disk: self.clone(), file }))
    }

    fn pages(&self, path: &Path) -> Option<io::Result<Box<dyn PageFile>>> {
        let mut inner = self.0.lock();
        let opened = inner.operate().map(|()| {
            let file = inner.named(path);
            inner.files.entry(file).or_default().durable.get_or_insert_default();
            Box::new(Handle { disk: self.clone(), file }) as _
        });
        Some(opened)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut inner = self.0.lock();
        inner.operate()?;
        let file = inner.names.remove(from).ok_or(ErrorKind::NotFound)?;
        inner.names.insert(to.to_owned(), file);
        Ok(())
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        let mut inner = self.0.lock();
        inner.operate()?;
        inner.names.remove(path).map(drop).ok_or(ErrorKind::NotFound.into())
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        let mut inner = self.0.lock();
        inner.operate()?;
        let inside = |name: &PathBuf| name.parent() == Some(path);
        let names: Vec<_> =
            inner.names.iter().filter(|(name, _)| inside(name)).map(|(a, b)| (a.clone(), *b)).collect();
        inner.flushed_names.retain(|name, _| !inside(name));
        inner.flushed_names.extend(names);
        Ok(())
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync + Debug>> {
        let mut inner = self.0.lock();
        if inner.locked.iter().any(|locked| locked == path) {
            return Err(ErrorKind::WouldBlock.into());
        }
        inner.locked.push(path.to_owned());
        Ok(Box::new(Lock(self.clone(), path.to_owned())))
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        self.0.0.lock().locked.retain(|locked| *locked != self.1);
    }
}
