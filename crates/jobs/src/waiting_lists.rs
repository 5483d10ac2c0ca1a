//! The waiting lists of a transaction that leases jobs: one for each job type, opened on demand and
//! merged by priority.

use std::collections::{BTreeSet, HashMap};

use super::heads::{Heads, QueueHead, QueuePlace};
use super::ids::JobType;
use super::keys;
use super::options::QueueOptions;
use super::step::JobStep;
use store::View;

/// The waiting jobs, by type. A step only collects commands, so its view still has the jobs that it
/// has leased: the positions here move past them.
pub(super) struct WaitingLists<'a> {
    view: &'a View,
    heads: &'a Heads,
    options: &'a QueueOptions,
    /// How many jobs the rate limits allow, for types that have one.
    allowed: &'a HashMap<JobType, u64>,
    /// The types that were opened.
    waiting_lists: HashMap<JobType, WaitingList<'a>>,
    /// The opened types that can still be leased from, ordered by their next job.
    order: BTreeSet<QueueHead>,
    /// The next job among the types that were not opened, and whether it was searched for.
    upcoming: Option<QueueHead>,
    started: bool,
}

/// The waiting jobs of one type.
struct WaitingList<'a> {
    /// The index key of the next job.
    key: Option<&'a [u8]>,
    /// Where the key continues after the type.
    start: usize,
    /// How many jobs the limits of the type still allow.
    left: usize,
}

impl<'a> WaitingLists<'a> {
    pub(super) fn new(step: &JobStep<'a>, allowed: &'a HashMap<JobType, u64>) -> Self {
        let (waiting_lists, order) = (HashMap::new(), BTreeSet::new());
        let JobStep { view, heads, options, .. } = *step;
        Self { view, heads, options, allowed, waiting_lists, order, upcoming: None, started: false }
    }

    /// The next job of these types; an empty list means all types.
    pub(super) fn next(&mut self, types: &[JobType]) -> Option<QueueHead> {
        if types.is_empty() {
            self.look_ahead();
        }
        types.iter().for_each(|kind| self.open(kind));
        match types {
            [] => self.order.first().cloned(),
            types => types.iter().filter_map(|kind| self.head(kind)).min(),
        }
    }

    /// Takes a job and moves on to the next one of its type. Returns its index key.
    pub(super) fn take(&mut self, next: QueueHead) -> Option<&'a [u8]> {
        self.order.remove(&next);
        let (view, (_, kind)) = (self.view, next);
        let list = self.waiting_lists.get_mut(&kind)?;
        let key = list.key.take()?;
        list.left -= 1;
        if list.left > 0 {
            // The first key after it.
            list.key = first_of(view, &key[..list.start], &[key, &[0]].concat());
        }
        self.order.extend(self.head(&kind));
        Some(key)
    }

    /// Opens all types whose next job may come before those of the opened types.
    fn look_ahead(&mut self) {
        if !std::mem::replace(&mut self.started, true) {
            self.upcoming = self.heads.next(self.view, keys::READY, None);
        }
        while let Some(next) = &self.upcoming
            && self.order.first().is_none_or(|first| next < first)
        {
            let next = next.clone();
            self.open(&next.1);
            self.upcoming = self.heads.next(self.view, keys::READY, Some(&next));
        }
    }

    /// Opens a type, unless it is open, and applies its concurrency and rate limits.
    fn open(&mut self, kind: &JobType) {
        if self.waiting_lists.contains_key(kind) {
            return;
        }
        let prefix = keys::type_prefix(keys::READY, kind);
        let running = self.view.count(keys::type_prefix(keys::LEASED, kind).as_bytes());
        let left = self.options.concurrency_of(kind).saturating_sub(running);
        let left = left.min(self.allowed.get(kind).map_or(usize::MAX, |left| *left as usize));
        let is_paused = self.view.get(keys::paused(kind).as_bytes()).is_some();
        let left = if is_paused { 0 } else { left };
        // Types that are at their limit need no lookup.
        let key = if left == 0 { None } else { first_of(self.view, prefix.as_bytes(), prefix.as_bytes()) };
        self.waiting_lists.insert(kind.clone(), WaitingList { key, start: prefix.len(), left });
        self.order.extend(self.head(kind));
    }

    fn head(&self, kind: &JobType) -> Option<QueueHead> {
        let list = self.waiting_lists.get(kind)?;
        Some((QueuePlace::from(&list.key?[list.start..]), kind.clone()))
    }
}

/// The first key from `from` on, if it has this prefix.
fn first_of<'a>(view: &'a View, prefix: &[u8], from: &[u8]) -> Option<&'a [u8]> {
    let (key, _) = view.range_from(from).next()?;
    key.starts_with(prefix).then_some(key)
}
