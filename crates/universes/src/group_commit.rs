//! Group commit: queued operations share one commit of the store, which is written whole or not at
//! all. An operation that the store may have no room for ends its group, so that the others can be
//! written without it.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Instant;

use super::engine::Savepoint;
use super::error::UniverseError;
use super::queue::{CompletedOperation, QueuedOperation};
use super::writer::UniverseWriter;

/// The maximum number of operations in one group commit.
const BATCH_MAX: usize = 64;

/// The lowest bits of a version distinguish the operations of one commit.
const PLACE_BITS: u32 = BATCH_MAX.ilog2();

/// The number of changed universes that ends a group commit: the size of a store commit is limited.
const BATCH_HEADS_MAX: usize = 1_000;

/// A generous estimate of what a changed universe adds to the store beside the data of its
/// operation: a head with the largest metadata, a commit and inner nodes.
const UNIVERSE_BYTES: usize = 40 << 10;

/// The operations that have run and are not written yet.
#[derive(Default)]
struct Group {
    operations: Vec<CompletedOperation>,
    /// The place of the last one that has succeeded, and the state before it.
    last: Option<(usize, Savepoint)>,
    /// A rough sum of their data.
    bytes: usize,
}

impl UniverseWriter {
    /// Runs an operation together with further queued ones, and writes them in one group commit.
    pub(super) fn work(&mut self, first: QueuedOperation, bytes: usize, exclusive: bool) {
        let (mut group, mut next) = (Group::default(), Some((first, bytes)));
        while let Some((operation, bytes)) = next.take() {
            let (before, place) = (self.engine.savepoint(), group.operations.len());
            let completed = self.carry_out(operation, place);
            match completed.failed {
                true => self.engine.roll_back(before),
                false => (group.last, group.bytes) = (Some((place, before)), group.bytes + bytes),
            }
            match group.last {
                None => (completed.answer)(Ok(())),
                // An error may depend on changes that are not written yet, so its answer waits too.
                Some(_) => group.operations.push(completed),
            }
            if !exclusive && self.has_room_after(&group) {
                next = self.shared.queue.take_batchable();
            }
        }
        self.commit(group);
    }

    fn has_room_after(&self, group: &Group) -> bool {
        let changed = self.engine.changed();
        let bytes = group.bytes + self.engine.effects.copied_bytes as usize + changed * UNIVERSE_BYTES;
        group.operations.len() < BATCH_MAX
            && changed < BATCH_HEADS_MAX
            && bytes < self.shared.store.room_bytes()
            && self.check_room(0, bytes).is_ok()
    }

    fn carry_out(&mut self, operation: QueuedOperation, place: usize) -> CompletedOperation {
        self.engine.now_ms = self.shared.store.now_ms();
        // The revision of the commit will be higher, so no version is used twice, even by a
        // restart.
        self.engine.version = (self.shared.store.view().revision() + 1) << PLACE_BITS | place as u64;
        catch_unwind(AssertUnwindSafe(|| operation(&mut self.engine))).unwrap_or_else(|_| {
            tracing::error!("an operation on universes panicked");
            CompletedOperation { requested_at: Instant::now(), failed: true, answer: Box::new(|_| {}) }
        })
    }

    fn commit(&mut self, Group { mut operations, last, .. }: Group) {
        let Some((place, before)) = last else { return };
        let mut written = self.write();
        if place > 0 && matches!(written, Err(UniverseError::Refused(_))) {
            self.answer(operations.split_off(place), &written);
            self.engine.roll_back(before);
            written = self.write();
        }
        self.answer(operations, &written);
    }

    fn answer(&self, operations: Vec<CompletedOperation>, written: &Result<(), UniverseError>) {
        let waits = operations.iter().filter(|it| !it.failed).map(|it| it.requested_at.elapsed());
        self.shared.events.wrote(waits, written.is_ok());
        for operation in operations {
            (operation.answer)(written.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use base::{ByteSize, DurationOption};
    use futures_util::future::join_all;
    use serde_json::{Map, json};
    use store::{CommandError, Store, StoreDeps, StoreOptions};
    use tokio::sync::oneshot;

    use crate::{CreateRequest, MergeRequest, MergeStrategy, UniverseError, UniverseOptions, Universes};

    fn request(count: usize, note_bytes: usize) -> CreateRequest {
        let metadata = Map::from_iter([("note".to_owned(), json!("x".repeat(note_bytes)))]);
        let state = Map::from_iter([("count".to_owned(), json!(count))]);
        CreateRequest { count, metadata, state, ..CreateRequest::default() }
    }

    fn small_store() -> Store {
        let options =
            StoreOptions { in_memory: true, data_bytes_max: ByteSize::mib(1), ..StoreOptions::default() };
        Store::open(&options, StoreDeps::default()).unwrap()
    }

    #[tokio::test]
    async fn a_merge_that_the_store_has_no_room_for_fails_alone() {
        let options =
            UniverseOptions { checkpoint_interval: DurationOption::secs(3_600), ..Default::default() };
        let universes = Universes::open(&small_store(), &options).unwrap();
        let state = Map::from_iter((0..60).map(|it| (it.to_string(), json!(format!("{it:>10000}")))));
        let sources = universes.create(CreateRequest { state, ..request(1, 0) }).await.unwrap();
        let small = universes.create(request(3, 0)).await.unwrap();
        let (strategy, resolutions, note) = (MergeStrategy::Union, Default::default(), Default::default());
        let merge =
            MergeRequest { target: small[0], sources, strategy, on_conflict: None, resolutions, note };
        // The writer waits until all are queued.
        let (end, ended) = oneshot::channel();
        let waiting = universes.run(0, move |_| Ok(ended.blocking_recv()));
        let deleting = join_all([small[1], small[2]].map(|id| universes.delete(id)));
        let (_, merged, deleted, _) =
            tokio::join!(biased; waiting, universes.merge(merge), deleting, async { end.send(()) });
        assert!(matches!(merged, Err(UniverseError::Refused(CommandError::Quota { .. }))), "{merged:?}");
        assert!(deleted.iter().all(Result::is_ok), "{deleted:?}");
    }

    #[tokio::test]
    async fn an_operation_that_the_store_has_no_room_for_fails_alone() {
        let store = small_store();
        let universes = Universes::open(&store, &UniverseOptions::default()).unwrap();
        // The writer waits until all are queued.
        let (end, ended) = oneshot::channel();
        let waiting = universes.run(0, move |_| Ok(ended.blocking_recv()));
        let requests = [request(1, 0), request(2, 0), request(100, 16_000), request(3, 0)];
        let creating = join_all(requests.map(|request| universes.create(request)));
        let (_, mut created, _) = tokio::join!(biased; waiting, creating, async { end.send(()) });
        let refused = created.remove(2);
        assert!(matches!(refused, Err(UniverseError::Refused(CommandError::Quota { .. }))), "{refused:?}");
        let ids: Vec<_> = created.into_iter().flat_map(Result::unwrap).collect();
        universes.close().await;

        let universes = Universes::open(&store, &UniverseOptions::default()).unwrap();
        assert_eq!(universes.count(), 6);
        for id in ids {
            universes.update(id, request(7, 0).state, true).await.unwrap();
        }
    }
}
