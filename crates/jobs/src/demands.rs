//! Chooses the workers that the dispatcher offers jobs to. Many idle workers are looked up by the
//! types that have ready jobs, so an enqueue does not cost more with each of them.

use std::collections::{BTreeSet, HashMap};
use std::ops::Bound::{Excluded, Unbounded};

use super::ids::JobType;
use super::lease::{LEASES_MAX, WorkerCapacity};
use super::worker_registry::{WorkerEntry, WorkerTable};
use super::{JobQueue, keys};
use store::View;

/// No more workers are chosen for a type once they list this many types together: the transaction
/// looks at each of those, while other writes wait.
const TYPES_MAX: usize = 4_096;

/// The numbers of the workers, by the types that they accept.
#[derive(Debug, Default)]
pub(super) struct WorkersByType {
    listed: HashMap<JobType, BTreeSet<u64>>,
    /// The workers that accept all types.
    any: BTreeSet<u64>,
    /// The workers that are left out of `listed` and `any` until they have a free slot again.
    busy: BTreeSet<u64>,
}

impl WorkersByType {
    pub(super) fn insert(&mut self, number: u64, types: &[JobType]) {
        if types.is_empty() {
            self.any.insert(number);
        }
        for kind in types {
            self.listed.entry(kind.clone()).or_default().insert(number);
        }
    }

    pub(super) fn remove(&mut self, number: u64, types: &[JobType]) {
        self.any.remove(&number);
        self.busy.remove(&number);
        for kind in types {
            if self.listed.get_mut(kind).is_some_and(|all| all.remove(&number) && all.is_empty()) {
                self.listed.remove(kind);
            }
        }
    }

    /// The workers of each type that has ready jobs. Goes through the smaller set of types: those
    /// of the jobs, or those of the workers.
    fn with_ready_jobs(&self, view: &View) -> Vec<&BTreeSet<u64>> {
        let ready = Vec::from_iter(keys::types(view, keys::READY).take(self.listed.len() + 1));
        let mut groups = Vec::from_iter((!ready.is_empty()).then_some(&self.any));
        match ready.len() > self.listed.len() {
            true => groups.extend(self.listed.iter().filter(|(kind, _)| is_ready(view, kind)).map(|it| it.1)),
            false => groups.extend(ready.iter().filter_map(|kind| self.listed.get(kind))),
        }
        groups
    }
}

impl JobQueue {
    /// Workers with free slots, in turn (round-robin), so that single jobs are spread over all
    /// workers. Each type with ready jobs has at least one among them, if there is any.
    pub(super) fn demands(&self) -> Vec<WorkerCapacity> {
        let mut table = self.0.workers.table.lock();
        let (later, earlier) = ((Excluded(table.served), Unbounded), ..=table.served);
        let mut all = table.workers.range(later).chain(table.workers.range(earlier));
        let mut chosen = first_with_room(&mut all, &mut |_| {});
        if all.next().is_some() {
            chosen = table.for_ready_jobs(&self.store().view());
        }
        let entries = chosen.into_iter().filter_map(|number| table.workers.get_key_value(&number));
        entries.map(|(number, entry)| entry.demand(*number, entry.room())).collect()
    }
}

impl WorkerTable {
    /// The first workers with free slots of each type that has ready jobs.
    fn for_ready_jobs(&mut self, view: &View) -> Vec<u64> {
        let Self { by_type, workers, served, .. } = self;
        let entry = |number: &u64| workers.get_key_value(number);
        let freed = by_type.busy.extract_if(.., |number| entry(number).is_none_or(|it| it.1.room() > 0));
        for (number, worker) in Vec::from_iter(freed).iter().filter_map(entry) {
            by_type.insert(*number, &worker.request.types);
        }
        let (mut chosen, mut busy) = (Vec::new(), BTreeSet::new());
        for group in by_type.with_ready_jobs(view) {
            let in_turn = group.range(*served + 1..).chain(group.range(..=*served));
            chosen.extend(first_with_room(in_turn.filter_map(entry), &mut |number| _ = busy.insert(number)));
        }
        // Otherwise each pass would visit the busy workers again, once for each of their types.
        for (number, worker) in busy.iter().filter_map(entry) {
            by_type.remove(*number, &worker.request.types);
        }
        by_type.busy.extend(busy);
        chosen.sort_unstable_by_key(|number| (*number <= *served, *number));
        chosen.dedup();
        chosen
    }
}

/// Takes as many workers with free slots as one transaction can serve, and reports the others on
/// the way as `skipped`.
fn first_with_room<'a>(
    workers: impl Iterator<Item = (&'a u64, &'a WorkerEntry)>,
    skipped: &mut impl FnMut(u64),
) -> Vec<u64> {
    let (mut chosen, mut types) = (Vec::new(), 0);
    for (number, entry) in workers {
        if entry.room() == 0 {
            skipped(*number);
            continue;
        }
        chosen.push(*number);
        types += entry.request.types.len();
        if chosen.len() == LEASES_MAX || types >= TYPES_MAX {
            break;
        }
    }
    chosen
}

/// Whether a type has ready jobs.
pub(super) fn is_ready(view: &View, kind: &JobType) -> bool {
    view.prefix(keys::type_prefix(keys::READY, kind).as_bytes()).next().is_some()
}
