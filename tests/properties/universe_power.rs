//! Universes with the power cut at any operation of the disk, between the log and the objects
//! beside it too.
//!
//! What was answered is there afterwards, with its history; what was asked last and not answered is
//! there or not, whole.

use std::collections::BTreeMap;
use std::sync::Arc;

use helios::base::{ByteSize, Clock, DurationOption, Random};
use helios::store::{Store, StoreDeps, StoreOptions};
use helios::testing::MemoryDisk;
use helios::universes::{CommitNote, CreateRequest, RetentionPolicy, UniverseId, UniverseOptions, Universes};
use serde_json::{Map, Value, json};

use crate::seeds;

/// What was asked last, if it has no answer.
#[derive(Clone, PartialEq, Debug)]
enum Asked {
    Create,
    Update(UniverseId, Value),
    /// It changes no state.
    Other,
}

#[derive(Default)]
struct World {
    states: BTreeMap<UniverseId, Value>,
    commits: Vec<(UniverseId, String, Value)>,
}

fn open(disk: &MemoryDisk) -> (Store, Universes) {
    let options = StoreOptions { data_dir: "/store".into(), ..StoreOptions::default() };
    let clock = Clock::manual(1_763_712_000_000);
    let deps = StoreDeps { disk: Arc::new(disk.clone()), clock, ..StoreDeps::default() };
    let store = Store::open(&options, deps).unwrap();
    let options = UniverseOptions {
        overlay_bytes: ByteSize::kib(1),
        checkpoint_interval: DurationOption::millis(5),
        ..UniverseOptions::default()
    };
    let universes = Universes::open(&store, &options).unwrap();
    (store, universes)
}

impl World {
    async fn step(&mut self, universes: &Universes, random: &mut Random) -> Result<(), Asked> {
        let place = random.next_u64() as usize % self.states.len().max(1);
        let Some(id) = self.states.keys().nth(place).copied() else { return self.create(universes).await };
        match random.next_u64() % 12 {
            0 if self.states.len() < 5 => self.create(universes).await,
            1 => universes.sweep(RetentionPolicy::default()).await.map(drop).map_err(|_| Asked::Other),
            2..5 => {
                let kept =
                    universes.commit(id, CommitNote::message("kept")).await.map_err(|_| Asked::Other)?;
                self.commits.push((id, kept.commit.to_string(), self.states[&id].clone()));
                Ok(())
            }
            _ => {
                let name = format!("m{}", random.next_u64() % 20);
                let value = json!("x".repeat(random.next_u64() as usize % 600));
                let mut after = self.states[&id].clone();
                after[&name] = value.clone();
                let updates = Map::from_iter([(name, value)]);
                let done = universes.update(id, updates, true).await;
                done.map_err(|_| Asked::Update(id, after.clone()))?;
                self.states.insert(id, after);
                Ok(())
            }
        }
    }

    async fn create(&mut self, universes: &Universes) -> Result<(), Asked> {
        let made = universes.create(CreateRequest { count: 1, ..CreateRequest::default() }).await;
        self.states.insert(made.map_err(|_| Asked::Create)?[0], json!({}));
        Ok(())
    }

    /// Compares with what is there, and goes on with that.
    fn check(&mut self, universes: &Universes, asked: Option<&Asked>) {
        for universe in universes.list(0, 100) {
            let id = universe.head.id;
            let found = universes.state(id, "").unwrap().unwrap();
            universes.verify(id).unwrap();
            match self.states.get(&id) {
                Some(known) if *known == found => {}
                Some(known) => {
                    assert_eq!(asked, Some(&Asked::Update(id, found.clone())), "answered was {known}");
                }
                None => assert_eq!(asked, Some(&Asked::Create), "nobody has made {id}"),
            }
            self.states.insert(id, found);
        }
        assert_eq!(universes.count(), self.states.len(), "none is lost");
        for (id, commit, state) in &self.commits {
            let found = universes.state_at(*id, Some(commit), "");
            assert_eq!(found.unwrap().as_ref(), Some(state), "the commit {commit}");
        }
    }
}

#[tokio::test]
async fn universes_on_a_disk_that_loses_power() {
    for seed in seeds(40) {
        println!("seed {seed}");
        let mut random = Random::seeded(seed);
        let mut disk = MemoryDisk::new(seed);
        let (mut world, mut asked) = (World::default(), None);
        for _ in 0..4 {
            let (store, universes) = open(&disk);
            world.check(&universes, asked.as_ref());
            disk.cut_power_after(random.next_u64() % 700);
            asked = None;
            for _ in 0..150 {
                if let Err(open) = world.step(&universes, &mut random).await {
                    asked = Some(open);
                    break;
                }
            }
            let after = disk.after_power_cut();
            universes.close().await;
            drop((universes, store));
            disk = after;
        }
    }
}
