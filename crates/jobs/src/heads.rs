//! An index of the first job (the head of the queue) of each job type. It finds the next job
//! without a search through all types, even when there are as many types as jobs.
//!
//! A position in the index is never later than the true one: keys are recorded before the commit
//! that writes them, and only a step, which sees the current state, moves a position forward. A
//! position that is too early costs one extra lookup.

use std::collections::{BTreeSet, HashMap};
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use parking_lot::Mutex;

use super::ids::JobType;
use super::keys;
use store::{Command, View};

/// The position of a job among those of its type: what follows the type in its index key.
pub(super) type QueuePlace = Box<[u8]>;

/// A type, and the position of its first job.
pub(super) type QueueHead = (QueuePlace, JobType);

/// The families of index keys that are searched for the next job.
const FAMILIES: [&str; 3] = [keys::READY, keys::DELAYED, keys::LEASED];

/// A family with more types is swept: a commit that is refused leaves its types here, where no
/// quota counts them.
const UNSWEPT_TYPES_MAX: usize = 1_024;

/// The first positions of all types, by family, and the types that may have too many completed
/// jobs.
#[derive(Debug, Default)]
pub(super) struct Heads {
    families: [Mutex<Family>; 3],
    done: Mutex<BTreeSet<JobType>>,
    /// The types that the last step has added to large families.
    added: AtomicUsize,
}

#[derive(Debug, Default)]
struct Family {
    heads: BTreeSet<QueueHead>,
    of: HashMap<JobType, QueuePlace>,
    /// Where the sweep goes on.
    swept: Option<QueueHead>,
}

impl Family {
    fn set(&mut self, kind: &JobType, place: Option<&[u8]>) {
        if let Some(old) = self.of.remove(kind) {
            self.heads.remove(&(old, kind.clone()));
        }
        if let Some(place) = place {
            self.of.insert(kind.clone(), place.into());
            self.heads.insert((place.into(), kind.clone()));
        }
    }

    /// Records that there is a key at this position.
    fn record(&mut self, kind: &str, place: &[u8]) {
        let later = self.of.get(kind).is_none_or(|known| **known > *place);
        if later && let Ok(kind) = kind.parse() {
            self.set(&kind, Some(place));
        }
    }

    /// The head after another one, whether its position is true or not.
    fn after(&self, head: Option<&QueueHead>) -> Option<QueueHead> {
        self.heads.range((head.map_or(Unbounded, Excluded), Unbounded)).next().cloned()
    }

    /// Returns whether a position is true, and otherwise corrects it.
    fn confirm(&mut self, view: &View, family: &str, (place, kind): &QueueHead) -> bool {
        let prefix = keys::type_prefix(family, kind);
        let start = [prefix.as_bytes(), place].concat();
        let found = view.range_from(&start).next().and_then(|(key, _)| key.strip_prefix(prefix.as_bytes()));
        let is_true = found == Some(place);
        if !is_true {
            self.set(kind, found);
        }
        is_true
    }

    /// Corrects the next so many positions, round and round.
    fn sweep(&mut self, view: &View, family: &str, count: usize) {
        for _ in 0..count {
            let Some(head) = self.after(self.swept.as_ref()).or_else(|| self.after(None)) else { return };
            self.confirm(view, family, &head);
            self.swept = Some(head);
        }
    }
}

impl Heads {
    /// Adds all keys of a version of the store; the index forgets nothing. `most` is how many
    /// completed jobs are kept of each type.
    pub(super) fn rescan(&self, view: &View, most: usize) {
        for family in FAMILIES {
            for kind in keys::types(view, family) {
                let prefix = keys::type_prefix(family, &kind);
                if let Some((key, _)) = view.prefix(prefix.as_bytes()).next() {
                    self.family(family).lock().record(kind.as_str(), &key[prefix.len()..]);
                }
            }
        }
        // Counted before the lock is taken, because each job that finishes waits for it.
        let beyond = |kind: &JobType| view.count(keys::type_prefix(keys::DONE, kind).as_bytes()) > most;
        let beyond: Vec<JobType> = keys::types(view, keys::DONE).filter(beyond).collect();
        self.done.lock().extend(beyond);
    }

    /// Records the keys that the commands of a step are about to write. Before that, it checks more
    /// types than the last step has added, so those without jobs cannot pile up.
    pub(super) fn record(&self, view: &View, commands: &[Command]) {
        if let added @ 1.. = self.added.swap(0, Relaxed) {
            // Not the leases: the effects of an acknowledgement are steps that see its lease gone,
            // although their commit may still be refused.
            for family in [keys::READY, keys::DELAYED] {
                self.family(family).lock().sweep(view, family, 3 * added);
            }
        }
        let written = commands.iter().filter_map(|command| match command {
            Command::Set { key, .. } => Some(&**key),
            _ => None,
        });
        for key in written {
            if let Some((family, (kind, place))) =
                FAMILIES.iter().find_map(|it| Some((it, of_family(key, it)?)))
            {
                let mut family = self.family(family).lock();
                let before = family.of.len().max(UNSWEPT_TYPES_MAX);
                family.record(kind, place);
                if family.of.len() > before {
                    self.added.fetch_add(1, Relaxed);
                }
            } else if let Some((kind, _)) = of_family(key, keys::DONE) {
                let mut done = self.done.lock();
                if !done.contains(kind) {
                    done.extend(kind.parse::<JobType>().ok());
                }
            }
        }
    }

    /// The earliest time at which a job of a family may be due.
    pub(super) fn first_time(&self, family: &str) -> Option<u64> {
        let family = self.family(family).lock();
        family.heads.first().and_then(|(place, _)| keys::time_in(place))
    }

    /// The next type after another one, by its first key. Corrects positions that are too early, so
    /// only a step may call it, whose view is the current state.
    pub(super) fn next(&self, view: &View, family: &str, after: Option<&QueueHead>) -> Option<QueueHead> {
        let mut of_all = self.family(family).lock();
        loop {
            let head = of_all.after(after)?;
            if of_all.confirm(view, family, &head) {
                return Some(head);
            }
        }
    }

    /// Whether any type has more completed jobs than are kept.
    pub(super) fn too_many_done(&self, view: &View, most: usize) -> bool {
        !self.types_beyond(view, most).is_empty()
    }

    /// The types that have more than `most` completed jobs.
    pub(super) fn types_beyond(&self, view: &View, most: usize) -> Vec<JobType> {
        let mut done = self.done.lock();
        done.retain(|kind| view.count(keys::type_prefix(keys::DONE, kind).as_bytes()) > most);
        done.iter().cloned().collect()
    }

    fn family(&self, family: &str) -> &Mutex<Family> {
        let place = FAMILIES.iter().position(|it| *it == family).unwrap_or_default();
        &self.families[place]
    }
}

/// The type and the position in an index key of this family.
fn of_family<'a>(key: &'a [u8], family: &str) -> Option<(&'a str, &'a [u8])> {
    let rest = key.strip_prefix(family.as_bytes())?;
    let end = rest.iter().position(|byte| *byte == b'/')?;
    Some((std::str::from_utf8(&rest[..end]).ok()?, &rest[end + 1..]))
}
