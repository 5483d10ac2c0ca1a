//! The store beside a map, with the power cut at any operation of the disk.
//!
//! What was answered is there afterwards; what was asked last and not answered is there or not,
//! whole; nothing else is. In the modes that answer before the flush, some prefix of what was
//! answered is there, whole.

use std::sync::Arc;

use helios::base::{ByteSize, Clock, DurationOption, Random};
use helios::store::{Store, StoreDeps, StoreOptions, SyncMode, WorkResult};
use helios::testing::MemoryDisk;

use crate::model_commands::{Model, ModelCommand, Versions, shown, visible};
use crate::seeds;

fn options(random: &mut Random, sync_mode: SyncMode) -> StoreOptions {
    StoreOptions {
        data_dir: "/store".into(),
        sync_mode,
        // Small, so that a few hundred wishes go through several segments.
        segment_bytes: ByteSize::kib(4 + (random.next_u64() % 16) as usize),
        snapshot_interval_time: DurationOption::millis(0),
        ..StoreOptions::default()
    }
}

struct Run {
    random: Random,
    clock: Clock,
    disk: MemoryDisk,
    options: StoreOptions,
    versions: Versions,
}

impl Run {
    fn new(seed: u64, mode: SyncMode) -> Self {
        let mut random = Random::seeded(seed);
        let disk = MemoryDisk::new(random.next_u64());
        let options = options(&mut random, mode);
        Self { random, clock: Clock::manual(1_763_712_000_000), disk, options, versions: Versions::default() }
    }

    fn open(&self) -> Store {
        let deps = StoreDeps {
            disk: Arc::new(self.disk.clone()),
            clock: self.clock.clone(),
            ..StoreDeps::default()
        };
        Store::open(&self.options, deps).expect("it opens")
    }

    /// Wishes until the power is cut, several at once. Adds the state after each of them, and gives
    /// how many of the last ones have no answer.
    fn live(&mut self, store: &Store, states: &mut Vec<Model>) -> usize {
        let rt = tokio::runtime::Builder::new_current_thread().build().unwrap();
        self.versions.see(&store.view());
        for _ in 0..200 {
            self.clock.advance_ms(self.random.next_u64() % 20);
            if self.random.next_u64().is_multiple_of(60) {
                // It may fail with the power; nothing depends on it.
                let _ = rt.block_on(store.snapshot());
            }
            let now = self.clock.now_ms();
            let count = 1 + self.random.next_u64() % 4;
            let inputs: Vec<ModelCommand> =
                (0..count).map(|_| ModelCommand::any(&mut self.random, now)).collect();
            let mut after = states.last().unwrap().clone();
            for operation in &inputs {
                operation.apply(&mut after, now);
                states.push(after.clone());
            }
            let done = store.run_all_blocking(inputs.iter().map(ModelCommand::work).collect());
            if !done.is_ok_and(|done| done.iter().all(|done| !matches!(done, WorkResult::Failed(_)))) {
                return inputs.len();
            }
            assert_eq!(shown(&store.view()), visible(&after, self.clock.now_ms()), "after {inputs:?}");
            self.versions.see(&store.view());
        }
        0
    }
}

fn crash_and_recover(seed: u64, mode: SyncMode) {
    println!("seed {seed}, mode {mode:?}");
    let mut run = Run::new(seed, mode);
    let (mut states, mut unanswered) = (vec![Model::new()], 0);
    for life in 0..3 {
        let store = run.open();
        let now = run.clock.now_ms();
        let found = shown(&store.view());
        let at = states.iter().rposition(|state| visible(state, now) == found);
        let at = at.unwrap_or_else(|| panic!("seed {seed}, life {life}: no state that ever was: {found:#?}"));
        if mode == SyncMode::Every {
            assert!(
                at + 1 + unanswered >= states.len(),
                "seed {seed}, life {life}: an answered wish is lost"
            );
        }
        states.truncate(at + 1);
        let operations = run.random.next_u64() % 900;
        run.disk.cut_power_after(operations);
        unanswered = run.live(&store, &mut states);
        drop(store);
        if mode == SyncMode::Every {
            // Nothing before what was answered last will do.
            states.drain(..states.len() - 1 - unanswered);
        }
        run.disk = run.disk.after_power_cut();
    }
}

#[test]
fn what_was_answered_survives_a_power_cut_at_any_moment() {
    for seed in seeds(120) {
        crash_and_recover(seed, SyncMode::Every);
    }
}

#[test]
fn without_a_flush_before_the_answer_a_power_cut_leaves_a_whole_prefix() {
    for seed in seeds(60) {
        crash_and_recover(seed, SyncMode::None);
    }
}

#[test]
fn a_store_that_was_closed_in_order_is_found_as_it_was_in_every_mode() {
    for (seed, mode) in
        seeds(30).zip([SyncMode::Every, SyncMode::Interval, SyncMode::None].into_iter().cycle())
    {
        println!("seed {seed}, mode {mode:?}");
        let mut run = Run::new(seed, mode);
        let mut states = vec![Model::new()];
        for _ in 0..2 {
            let store = run.open();
            assert_eq!(run.live(&store, &mut states), 0, "the power is never cut");
            drop(store);
            run.disk = run.disk.after_power_cut();
        }
        assert_eq!(shown(&run.open().view()), visible(states.last().unwrap(), run.clock.now_ms()));
    }
}
