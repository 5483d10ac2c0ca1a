//! Objects as keys of the store, so that a cluster replicates them like everything else
//! (`docs/decisions/0032-objects-of-a-cluster-are-keys.md`).
//!
//! | key | value |
//! |---|---|
//! | `universe:object:<id>` | the packed object, or the byte 255 and the number of its parts (u32) |
//! | `universe:part:<id>/<8 digits>` | a part of a large packed object |
//! | `universe:name:<name>` | the value of a name |

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::HashSet;
use std::mem;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use super::pack::{pack, unpack_verified};
use super::{Contents, ObjectStoreError, ObjectStoreStats, ObjectTotals, ObjectVisitor};
use crate::limits::StoreLimits;
use crate::{
    AtomicCommit, Command, CommitOutcome, Headroom, Store, StoreError, StoreWork, Value, View, WorkResult,
};
use trie::ContentId;

/// The prefix of the keys of objects.
pub(crate) const OBJECT_KEYS: &str = "universe:object:";
const PARTS: &str = "universe:part:";
const NAMES: &str = "universe:name:";

/// All prefixes of this module.
pub(crate) const OBJECT_PREFIXES: [&str; 3] = [OBJECT_KEYS, PARTS, NAMES];

/// The length of the key of an object, whose id is 71 characters long.
const OBJECT_KEY_BYTES: usize = OBJECT_KEYS.len() + 71;

/// The first byte of an object that is stored in parts. No packed object begins with it.
const IN_PARTS: u8 = 255;

/// The most bytes of a part, and the most bytes and commands of a commit: other writes get their
/// turn in between.
const PART_BYTES: usize = 256 << 10;
const COMMIT_BYTES: usize = 1 << 20;
const COMMIT_COMMANDS: usize = 2_000;

/// Whether a store has objects, parts or names in its keys.
pub(super) fn has_object_keys(view: &View) -> bool {
    OBJECT_PREFIXES.iter().any(|prefix| view.count(prefix.as_bytes()) > 0)
}

/// The objects in the keys of a store. [`super::ObjectStore`] describes its operations.
#[derive(Debug)]
pub(super) struct ObjectKeys {
    source: Source,
    /// The data directory, for errors.
    path: PathBuf,
    /// The size of all packed objects.
    bytes: AtomicU64,
    sweeps_ended: AtomicBool,
}

#[derive(Debug)]
enum Source {
    Store(Store),
    ReadOnly(View),
}

impl ObjectKeys {
    pub(super) fn new(store: &Store) -> Self {
        Self::of(&store.options().data_dir, Source::Store(store.clone()))
    }

    pub(super) fn read_only(directory: &Path, view: View) -> Self {
        Self::of(directory, Source::ReadOnly(view))
    }

    fn of(directory: &Path, source: Source) -> Self {
        let (bytes, sweeps_ended) = Default::default();
        let keys = Self { source, path: directory.to_owned(), bytes, sweeps_ended };
        keys.count_bytes();
        keys
    }

    fn view(&self) -> View {
        match &self.source {
            Source::Store(store) => store.view(),
            Source::ReadOnly(view) => view.clone(),
        }
    }

    fn writer(&self) -> Result<BoundedCommits<'_>, StoreError> {
        let Source::Store(store) = &self.source else { return Err(StoreError::Closed) };
        Ok(BoundedCommits { store, commands: Vec::new(), bytes: 0 })
    }

    fn count_bytes(&self) {
        let view = self.view();
        let entries = view.prefix(OBJECT_KEYS.as_bytes()).chain(view.prefix(PARTS.as_bytes()));
        self.bytes.store(entries.map(|(_, entry)| entry.value.len() as u64).sum(), Ordering::Relaxed);
    }

    pub(super) fn find(&self, id: ContentId) -> Result<Option<Arc<[u8]>>, ObjectStoreError> {
        let view = self.view();
        let Some(value) = view.value(&object_key(id)) else { return Ok(None) };
        let object = join_parts(&view, id, value.as_bytes()).and_then(|packed| unpack_verified(&packed, id));
        object.map(Some).ok_or_else(|| ObjectStoreError::Damaged { path: self.path.clone(), id })
    }

    pub(super) fn put<'a>(
        &self,
        objects: impl IntoIterator<Item = (ContentId, &'a [u8])>,
        names: impl IntoIterator<Item = (Vec<u8>, Vec<u8>)>,
    ) -> Result<ObjectTotals, ObjectStoreError> {
        let (view, mut writer) = (self.view(), self.writer()?);
        let (mut added, mut seen) = (ObjectTotals::default(), HashSet::new());
        for (id, object) in objects {
            if view.get(&object_key(id)).is_none() && seen.insert(id) {
                let packed = pack(object);
                added.objects += 1;
                added.bytes += packed.len() as u64;
                writer.set_object(id, packed)?;
            }
        }
        for (name, value) in names {
            writer.push(Command::set(name_key(&name), Value::bytes(value)))?;
        }
        writer.flush()?;
        self.bytes.fetch_add(added.bytes, Ordering::Relaxed);
        Ok(added)
    }

    pub(super) fn check_room(&self, new: ObjectTotals) -> Result<(), ObjectStoreError> {
        let Source::Store(store) = &self.source else { return Ok(()) };
        let limits = StoreLimits::of(store.options());
        let bytes = new.bytes as usize + new.objects as usize * limits.overhead(OBJECT_KEY_BYTES);
        limits.check_room(&store.view(), bytes)?;
        Ok(store.check_disk_reserve(bytes, Headroom::None)?)
    }

    pub(super) fn check_room_for(
        &self,
        walk: impl FnOnce(&mut ObjectVisitor<'_>),
    ) -> Result<(), ObjectStoreError> {
        let (view, mut new) = (self.view(), ObjectTotals::default());
        walk(&mut |id, object| {
            if view.get(&object_key(id)).is_none() {
                new.objects += 1;
                new.bytes += pack(&object).len() as u64;
            }
        });
        self.check_room(new)
    }

    pub(super) fn end_sweeps(&self) {
        self.sweeps_ended.store(true, Ordering::Relaxed);
    }

    fn check_sweeping(&self) -> Result<(), StoreError> {
        if self.sweeps_ended.load(Ordering::Relaxed) { Err(StoreError::Closed) } else { Ok(()) }
    }

    pub(super) fn named(&self, name: &[u8]) -> Option<Vec<u8>> {
        self.view().value(&name_key(name)).map(|value| value.as_bytes().to_vec())
    }

    pub(super) fn contents(&self) -> Contents {
        let view = self.view();
        let ids = view.prefix(OBJECT_KEYS.as_bytes()).filter_map(|(key, _)| id_in(key, OBJECT_KEYS));
        let names = view.prefix(NAMES.as_bytes());
        let names = names.map(|(key, entry)| (key[NAMES.len()..].to_vec(), entry.value.as_bytes().to_vec()));
        Contents { ids: ids.collect(), names: names.collect() }
    }

    pub(super) fn sweep(
        &self,
        keep: impl Fn(&ContentId) -> bool,
        keep_name: impl Fn(&[u8], &[u8]) -> bool,
    ) -> Result<ObjectTotals, ObjectStoreError> {
        let (view, mut writer, mut gone) = (self.view(), self.writer()?, ObjectTotals::default());
        // What refers to something goes before it, because a sweep may be cut short.
        for (key, entry) in view.prefix(NAMES.as_bytes()) {
            self.check_sweeping()?;
            if !keep_name(&key[NAMES.len()..], entry.value.as_bytes()) {
                writer.push(Command::delete(key))?;
            }
        }
        for prefix in [OBJECT_KEYS, PARTS] {
            for (key, entry) in view.prefix(prefix.as_bytes()) {
                self.check_sweeping()?;
                if id_in(key, prefix).is_some_and(|id| !keep(&id)) {
                    gone.objects += u64::from(prefix == OBJECT_KEYS);
                    gone.bytes += entry.value.len() as u64;
                    writer.push(Command::delete(key))?;
                }
            }
        }
        writer.flush()?;
        self.count_bytes();
        Ok(gone)
    }

    /// Parts are left to the sweep, and so are damaged objects.
    pub(super) fn sweep_in_order(
        &self,
        keep: impl Fn(&ContentId) -> bool,
        rank: impl Fn(&[u8]) -> Option<u64>,
    ) -> Result<ObjectTotals, ObjectStoreError> {
        let (view, mut writer, mut gone) = (self.view(), self.writer()?, ObjectTotals::default());
        let objects = view.prefix(OBJECT_KEYS.as_bytes()).take_while(|_| self.check_sweeping().is_ok());
        let ranked = objects.filter_map(|(key, entry)| {
            let id = id_in(key, OBJECT_KEYS).filter(|id| !keep(id))?;
            Some((rank(&self.find(id).ok()??)?, id, entry.value.len()))
        });
        let mut ranked: Vec<_> = ranked.collect();
        ranked.sort_unstable_by_key(|(rank, ..)| Reverse(*rank));
        for (_, id, bytes) in ranked {
            self.check_sweeping()?;
            gone.objects += 1;
            gone.bytes += bytes as u64;
            writer.push(Command::delete(object_key(id)))?;
        }
        writer.flush()?;
        Ok(gone)
    }

    pub(super) fn stats(&self) -> ObjectStoreStats {
        let objects = self.view().count(OBJECT_KEYS.as_bytes()) as u64;
        ObjectStoreStats { objects, file_bytes: self.bytes.load(Ordering::Relaxed), ..Default::default() }
    }
}

fn object_key(id: ContentId) -> Vec<u8> {
    format!("{OBJECT_KEYS}{id}").into_bytes()
}

fn part_key(id: ContentId, number: u32) -> Vec<u8> {
    format!("{PARTS}{id}/{number:08}").into_bytes()
}

fn name_key(name: &[u8]) -> Vec<u8> {
    [NAMES.as_bytes(), name].concat()
}

/// The id in the key of an object or of a part.
fn id_in(key: &[u8], prefix: &str) -> Option<ContentId> {
    let text = std::str::from_utf8(&key[prefix.len()..]).ok()?;
    text.split_once('/').map_or(text, |(id, _)| id).parse().ok()
}

/// The packed object that the value of its key stands for; `None` if a part is missing.
fn join_parts<'a>(view: &View, id: ContentId, value: &'a [u8]) -> Option<Cow<'a, [u8]>> {
    let [IN_PARTS, count @ ..] = value else { return Some(Cow::Borrowed(value)) };
    let mut packed = Vec::new();
    for number in 0..u32::from_le_bytes(count.try_into().ok()?) {
        packed.extend_from_slice(view.value(&part_key(id, number))?.as_bytes());
    }
    Some(Cow::Owned(packed))
}

/// Writes commands in order, in commits of bounded size.
struct BoundedCommits<'a> {
    store: &'a Store,
    commands: Vec<Command>,
    bytes: usize,
}

impl BoundedCommits<'_> {
    /// The key of the object comes last: once it exists, so do all parts.
    fn set_object(&mut self, id: ContentId, packed: Vec<u8>) -> Result<(), ObjectStoreError> {
        let part_bytes = part_bytes(self.store);
        if packed.len() <= part_bytes {
            return self.push(Command::set(object_key(id), Value::bytes(packed)));
        }
        let mut count = 0_u32;
        for part in packed.chunks(part_bytes) {
            self.push(Command::set(part_key(id, count), Value::bytes(part)))?;
            count += 1;
        }
        self.push(Command::set(
            object_key(id),
            Value::bytes([&[IN_PARTS][..], &count.to_le_bytes()].concat()),
        ))
    }

    fn push(&mut self, command: Command) -> Result<(), ObjectStoreError> {
        self.bytes += command.bytes();
        self.commands.push(command);
        if self.bytes >= COMMIT_BYTES || self.commands.len() >= COMMIT_COMMANDS {
            self.flush()
        } else {
            Ok(())
        }
    }

    fn flush(&mut self) -> Result<(), ObjectStoreError> {
        self.bytes = 0;
        let commands = mem::take(&mut self.commands);
        if commands.is_empty() { Ok(()) } else { commit(self.store, commands) }
    }
}

/// The size of the parts that large data is split into.
pub(crate) fn part_bytes(store: &Store) -> usize {
    PART_BYTES.min(store.options().value_bytes_max.0).max(1)
}

/// Executes commands atomically. Blocks.
pub(crate) fn commit(store: &Store, commands: Vec<Command>) -> Result<(), ObjectStoreError> {
    match store
        .run_all_blocking(vec![StoreWork::Commit(AtomicCommit { commands, ..AtomicCommit::default() })])?
        .pop()
    {
        Some(WorkResult::Commit(CommitOutcome::Done { .. })) => Ok(()),
        Some(WorkResult::Commit(CommitOutcome::Refused { refusal, .. })) => Err(refusal.into()),
        Some(WorkResult::Failed(error)) => Err(error.into()),
        _ => Err(StoreError::Closed.into()),
    }
}
