//! An index of the first job (the head of the queue) of each job type. It finds the next job
//! without a search through all types, even when there are as many types as jobs.
//!
//! A position in the index is never later than the true one: keys are recorded before the commit
//! that writes them, and only a step, which sees the current state, moves a position forward. A
//! position that is too early costs one extra lookup.

use std::collections::{BTreeSet, HashMap};
use std::ops::Bound::{Excluded, Unbounded};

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

/// The first positions of all types, by family, and the types that may have too many completed
/// jobs.
#[derive(Debug, Default)]
pub(super) struct Heads {
    families: [Mutex<Family>; 3],
    done: Mutex<BTreeSet<JobType>>,
}

#[derive(Debug, Default)]
struct Family {
    heads: BTreeSet<QueueHead>,
    of: HashMap<JobType, QueuePlace>,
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

    /// Records the keys that commands are about to write.
    pub(super) fn record(&self, commands: &[Command]) {
        let written = commands.iter().filter_map(|command| match command {
            Command::Set { key, .. } => Some(&**key),
            _ => None,
        });
        for key in written {
            if let Some((family, (kind, place))) =
                FAMILIES.iter().find_map(|it| Some((it, of_family(key, it)?)))
            {
                self.family(family).lock().record(kind, place);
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
            let from = after.map_or(Unbounded, Excluded);
            let (place, kind) = of_all.heads.range((from, Unbounded)).next()?.clone();
            let prefix = keys::type_prefix(family, &kind);
            let start = [prefix.as_bytes(), &place].concat();
            let found = view.range_from(&start).next().map(|(key, _)| key);
            match found.and_then(|key| key.strip_prefix(prefix.as_bytes())) {
                Some(is) if *is == *place => return Some((place, kind)),
                is => of_all.set(&kind, is),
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
