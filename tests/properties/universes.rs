//! Universes beside deep copies: whatever is done, a change in one is visible in no other, and
//! after any restart everything is there with the same ids.

use std::collections::BTreeMap;
use std::path::Path;

use helios::base::{ByteSize, DurationOption, Random};
use helios::store::{
    AtomicCommit, Command, CommandOutcome, CommitOutcome, ObjectStore, Store, StoreDeps, StoreOptions,
    Value as Bytes,
};
use helios::universes::{
    CommitNote, CreateRequest, FileChange, MergeRequest, MergeStrategy, RetentionPolicy, StateRef,
    UniverseError, UniverseId, UniverseOptions, UniverseReplica, Universes,
};
use serde_json::{Map, Value, json};

use crate::seeds;

/// A universe as a deep copy.
#[derive(Clone, Debug, Default)]
struct Model {
    state: Map<String, Value>,
    files: BTreeMap<String, Vec<u8>>,
    parent: Option<UniverseId>,
}

type Kept = (String, String, Map<String, Value>, BTreeMap<String, Vec<u8>>);

struct World {
    random: Random,
    universes: Universes,
    store: Store,
    models: BTreeMap<UniverseId, Model>,
    /// Commits: id, id of the state, and the state.
    kept: Vec<Kept>,
}

async fn open(directory: &Path) -> (Store, Universes) {
    let options = StoreOptions {
        data_dir: directory.to_owned(),
        sync_mode: helios::store::SyncMode::None,
        ..StoreOptions::default()
    };
    let store = Store::open(&options, StoreDeps::default()).unwrap();
    let options = UniverseOptions {
        // Small, so that states come and go and the log is moved all the time.
        resident_bytes_max: ByteSize::kib(2),
        cache_bytes: ByteSize::kib(8),
        checkpoint_interval: DurationOption::millis(10),
        ..UniverseOptions::default()
    };
    let universes = Universes::open(&store, &options).unwrap();
    (store, universes)
}

impl World {
    fn below(&mut self, limit: usize) -> usize {
        (self.random.next_u64() % limit as u64) as usize
    }

    fn any(&mut self) -> Option<UniverseId> {
        let count = self.models.len();
        (count > 0).then(|| {
            let place = self.below(count);
            *self.models.keys().nth(place).unwrap()
        })
    }

    fn value(&mut self) -> Value {
        match self.below(6) {
            0 => json!({ "x": self.below(3), "y": { "z": self.below(3) } }),
            1 => json!([self.below(3), { "in": "list" }]),
            2 => json!({}),
            3 => Value::Null,
            _ => json!(format!("value {}", self.below(50))),
        }
    }

    fn object(&mut self) -> Map<String, Value> {
        let names = ["a", "b", "c/d", "~e", "f"];
        (0..self.below(4)).map(|_| (names[self.below(5)].to_owned(), self.value())).collect()
    }

    async fn step(&mut self) {
        let Some(id) = self.any() else { return self.create().await };
        match self.below(20) {
            0..2 if self.models.len() < 12 => self.create().await,
            2..5 if self.models.len() < 12 => self.fork(id).await,
            5..11 => self.update(id).await,
            11..13 => self.write(id).await,
            13..15 => self.commit(id).await,
            15..17 => self.restore(id).await,
            17 => self.merge(id).await,
            18 if self.models.len() > 6 => self.delete(id).await,
            _ => drop(self.universes.sweep(RetentionPolicy::default()).await.unwrap()),
        }
    }

    async fn create(&mut self) {
        let state = strip(self.object());
        let count = 1 + self.below(3);
        let operation = CreateRequest { count, state: state.clone(), ..CreateRequest::default() };
        for id in self.universes.create(operation).await.unwrap() {
            self.models.insert(id, Model { state: state.clone(), ..Model::default() });
        }
    }

    async fn fork(&mut self, id: UniverseId) {
        let mut model = Model { parent: Some(id), ..self.models[&id].clone() };
        let at = (!self.kept.is_empty() && self.below(3) == 0).then(|| {
            let place = self.below(self.kept.len());
            self.kept[place].clone()
        });
        if let Some((_, _, state, files)) = &at {
            (model.state, model.files) = (state.clone(), files.clone());
        }
        let at = at.map(|(commit, ..)| commit);
        let operation = CreateRequest { count: 1, parent: Some(id), at, ..CreateRequest::default() };
        match self.universes.create(operation).await {
            Ok(made) => {
                let sides = [StateRef::Universe(id), StateRef::Universe(made[0])];
                let diff = self.universes.diff(&sides[0], &sides[1], 10, false).unwrap();
                let same = model.state == self.models[&id].state && model.files == self.models[&id].files;
                let count = diff.added.len() + diff.changed.len() + diff.deleted.len();
                assert_eq!(
                    count == 0,
                    same,
                    "a fork differs from its source if it began elsewhere: {diff:?}"
                );
                self.models.insert(made[0], model);
            }
            // What was asked for is swept.
            Err(UniverseError::UnknownCommit(gone)) => self.kept.retain(|kept| kept.0 != gone),
            Err(error) => panic!("{error}"),
        }
    }

    async fn update(&mut self, id: UniverseId) {
        let (updates, merge) = (self.object(), self.below(4) > 0);
        let updates = if merge { updates } else { strip(updates) };
        self.universes.update(id, updates.clone(), merge).await.unwrap();
        let model = self.models.get_mut(&id).unwrap();
        if merge { patch(&mut model.state, updates) } else { model.state = updates }
    }

    async fn write(&mut self, id: UniverseId) {
        let path = ["a.txt", "src/b.txt", "src/lib/c.txt", "d"][self.below(4)].to_owned();
        let content = (self.below(4) > 0).then(|| vec![self.below(256) as u8; self.below(400)]);
        let change = FileChange { path: path.clone(), content: content.clone(), append: false };
        self.universes.write_files(id, vec![change]).await.unwrap();
        let files = &mut self.models.get_mut(&id).unwrap().files;
        match content {
            Some(content) => files.insert(path, content),
            None => files.remove(&path),
        };
    }

    async fn commit(&mut self, id: UniverseId) {
        let kept = self.universes.commit(id, CommitNote::message("kept")).await.unwrap();
        let model = &self.models[&id];
        let (state, files) = (model.state.clone(), model.files.clone());
        let (commit, snapshot) = (kept.commit.to_string(), kept.snapshot.to_string());
        let same = self.kept.iter().filter(|other| other.2 == state && other.3 == files);
        assert!(same.into_iter().all(|other| other.1 == snapshot), "equal content, equal id");
        let other = self.kept.iter().filter(|other| other.2 != state || other.3 != files);
        assert!(other.into_iter().all(|other| other.1 != snapshot), "different content, different id");
        self.kept.push((commit, snapshot, state, files));
    }

    async fn restore(&mut self, id: UniverseId) {
        if self.kept.is_empty() {
            return;
        }
        let place = self.below(self.kept.len());
        let (commit, snapshot, state, files) = self.kept[place].clone();
        let by = if self.below(2) == 0 { commit } else { snapshot };
        match self.universes.restore(id, by).await {
            Ok(_) => {
                let model = self.models.get_mut(&id).unwrap();
                (model.state, model.files) = (state, files);
            }
            // Its universes are deleted, and it was swept.
            Err(UniverseError::UnknownCommit(_)) => drop(self.kept.remove(place)),
            Err(error) => panic!("{error}"),
        }
    }

    async fn merge(&mut self, id: UniverseId) {
        let source = self.any().unwrap();
        if source == id {
            return;
        }
        let operation = MergeRequest {
            target: id,
            sources: vec![source],
            strategy: MergeStrategy::Replace,
            on_conflict: None,
            resolutions: BTreeMap::new(),
            note: CommitNote::message("merged"),
        };
        self.universes.merge(operation).await.unwrap();
        let theirs = self.models[&source].clone();
        let model = self.models.get_mut(&id).unwrap();
        overlay(&mut model.state, theirs.state);
        model.files.extend(theirs.files);
    }

    async fn delete(&mut self, id: UniverseId) {
        let gone = self.universes.delete(id).await.unwrap();
        let is_below = |models: &BTreeMap<UniverseId, Model>, mut at: UniverseId| loop {
            if at == id {
                return true;
            }
            match models.get(&at).and_then(|model| model.parent) {
                Some(parent) => at = parent,
                None => return false,
            }
        };
        let expected: Vec<_> = self.models.keys().copied().filter(|it| is_below(&self.models, *it)).collect();
        let mut sorted = gone.clone();
        sorted.sort();
        assert_eq!(sorted, expected, "it goes with its descendants");
        gone.iter().for_each(|id| drop(self.models.remove(id)));
    }

    fn check(&self, universes: &Universes) {
        assert_eq!(universes.count(), self.models.len());
        for (id, model) in &self.models {
            let state = universes.state(*id, "").unwrap().unwrap();
            assert_eq!(state, Value::Object(model.state.clone()), "the state of {id}");
            let files = universes.files(*id, None).unwrap();
            let paths: Vec<_> = files.list("", "", 100).into_iter().map(|file| file.path).collect();
            assert_eq!(paths, model.files.keys().cloned().collect::<Vec<_>>(), "the files of {id}");
            for (path, content) in &model.files {
                assert_eq!(files.get(path).unwrap(), Some(&content[..]), "{path} of {id}");
            }
            universes.verify(*id).unwrap();
            let head = &universes.get(*id).unwrap().head;
            let text = Value::Object(model.state.clone()).to_string();
            assert_eq!(head.sizes.json_bytes, text.len() as u64);
        }
    }
}

fn strip(object: Map<String, Value>) -> Map<String, Value> {
    object.into_iter().filter(|(_, value)| !value.is_null()).collect()
}

/// RFC 7396.
fn patch(target: &mut Map<String, Value>, by: Map<String, Value>) {
    for (name, value) in by {
        match value {
            Value::Null => drop(target.remove(&name)),
            Value::Object(members) => {
                let place = target.entry(name).or_insert_with(|| json!({}));
                if !place.is_object() {
                    *place = json!({});
                }
                patch(place.as_object_mut().unwrap(), members);
            }
            value => drop(target.insert(name, value)),
        }
    }
}

/// What the source has takes the place of what was there; objects with members are gone into.
fn overlay(target: &mut Map<String, Value>, source: Map<String, Value>) {
    for (name, value) in source {
        match (target.get_mut(&name), value) {
            (Some(Value::Object(there)), Value::Object(members)) if !members.is_empty() => {
                overlay(there, members);
            }
            (Some(Value::Object(there)), Value::Object(_)) if !there.is_empty() => {}
            (_, value) => drop(target.insert(name, value)),
        }
    }
}

#[tokio::test]
async fn universes_behave_as_deep_copies_do_through_restarts_and_sweeps() {
    for seed in seeds(8) {
        println!("seed {seed}");
        let directory = tempfile::tempdir().unwrap();
        let (store, universes) = open(directory.path()).await;
        let random = Random::seeded(seed);
        let mut world = World { random, universes, store, models: BTreeMap::new(), kept: Vec::new() };
        for round in 0..6 {
            for _ in 0..60 {
                world.step().await;
            }
            world.check(&world.universes);
            if round % 2 == 0 {
                world.universes.close().await;
                world.store.close().await.unwrap();
                // Another thread may hold the files for a moment longer.
                let World { random, models, kept, universes, store } = world;
                drop((universes, store));
                let (store, universes) = open(directory.path()).await;
                world = World { random, models, kept, universes, store };
                world.check(&world.universes);
            }
        }
    }
}

/// A store that keeps objects in its keys, as that of a cluster does, with a writer and a replica.
fn replicated(options: &UniverseOptions) -> (Store, Universes, UniverseReplica) {
    let store =
        Store::open(&StoreOptions { in_memory: true, ..StoreOptions::default() }, StoreDeps::default())
            .unwrap();
    let (universes, replica) =
        (Universes::open(&store, options).unwrap(), UniverseReplica::new(&store, options));
    (store, universes, replica)
}

#[tokio::test]
async fn a_replica_has_what_its_writers_have_however_seldom_it_looks() {
    for seed in seeds(6) {
        println!("seed {seed}");
        let options = UniverseOptions { resident_bytes_max: ByteSize::kib(4), ..UniverseOptions::default() };
        let (store, universes, replica) = replicated(&options);
        let (random, copy) = (Random::seeded(seed), replica.universes());
        let mut world = World { random, universes, store, models: BTreeMap::new(), kept: Vec::new() };
        for _ in 0..200 {
            world.step().await;
            match (world.below(12), world.any()) {
                // A new leader, which numbers the journal from 1 again.
                (0, _) => {
                    world.universes.close().await;
                    world.universes = Universes::open(&world.store, &options).unwrap();
                }
                (1, id @ Some(_)) => drop(world.universes.tag("v1".into(), id, None).await.unwrap()),
                (2, _) => drop(world.universes.untag("v1".into()).await.unwrap()),
                (3, _) => replica.evict(),
                (4..8, Some(id)) => {
                    replica.catch_up();
                    world.check(copy);
                    let history =
                        |of: &Universes| (of.log(id, 100).unwrap(), of.tags(), of.children(id, 100));
                    assert_eq!(history(copy), history(&world.universes));
                }
                _ => {}
            }
        }
    }
}

#[tokio::test]
async fn a_replica_whose_state_was_swept_reads_the_next_one_and_takes_no_change() {
    let (_store, universes, replica) = replicated(&UniverseOptions::default());
    let id = one(&universes, json!({})).await;
    for n in [1, 2] {
        replica.catch_up();
        assert!(replica.is_current());
        set(&universes, id, json!({ "n": n })).await;
        universes.sweep(RetentionPolicy::default()).await.unwrap();
    }
    assert!(!replica.is_current());
    assert_eq!(replica.universes().state(id, "/n").unwrap(), Some(json!(2)));
    assert!(matches!(replica.universes().delete(id).await, Err(UniverseError::Closed)));
}

#[tokio::test]
async fn a_read_follows_a_head_or_a_tag_whose_old_commit_was_swept() {
    let (_store, universes, replica) = replicated(&UniverseOptions::default());
    let (id, quiet) = (one(&universes, json!({})).await, one(&universes, json!({})).await);
    let move_on = async |n: u64| {
        replica.catch_up();
        set(&universes, id, json!({ "n": n })).await;
        let commit = universes.commit(id, CommitNote::default()).await.unwrap().commit;
        universes.tag("latest".into(), Some(id), None).await.unwrap();
        universes.sweep(RetentionPolicy { commits: Some(1), younger_than_ms: 0 }).await.unwrap();
        commit
    };
    let copy = replica.universes();
    move_on(0).await;
    assert_eq!(move_on(1).await, copy.log(id, 10).unwrap()[0].0);
    assert_eq!(move_on(2).await, copy.log_from("latest", 10).unwrap()[0].0);
    move_on(3).await;
    assert_eq!(copy.state_at(quiet, Some("latest"), "/n").unwrap(), Some(json!(3)));
    move_on(4).await;
    copy.verify(id).unwrap();
}

#[tokio::test]
async fn what_a_sweep_keeps_can_be_restored_and_what_it_takes_is_reported() {
    let directory = tempfile::tempdir().unwrap();
    let (_store, universes) = open(directory.path()).await;
    let operation = CreateRequest { count: 1, state: strip(Map::new()), ..CreateRequest::default() };
    let id = universes.create(operation).await.unwrap()[0];
    let mut commits = Vec::new();
    for number in 0..30 {
        let updates = json!({ "number": number, "text": "x".repeat(200 + number) });
        universes.update(id, updates.as_object().unwrap().clone(), true).await.unwrap();
        commits.push(universes.commit(id, CommitNote::message(format!("commit {number}"))).await.unwrap());
    }
    universes.tag("kept".to_owned(), None, Some(commits[3].commit.to_string())).await.unwrap();
    let swept = universes.sweep(RetentionPolicy { commits: Some(5), younger_than_ms: 0 }).await.unwrap();
    assert!(swept.objects > 40, "{swept:?}");
    assert_eq!(universes.log(id, 100).unwrap().len(), 5);
    for (number, kept) in commits.iter().enumerate() {
        let stays = number >= 25 || number == 3;
        let restored = universes.restore(id, kept.commit.to_string()).await;
        assert_eq!(restored.is_ok(), stays, "commit {number}: {restored:?}");
        if stays {
            assert_eq!(universes.state(id, "/number").unwrap(), Some(json!(number)));
        }
    }
    assert_eq!(universes.restore(id, "kept".to_owned()).await.unwrap(), commits[3].snapshot);
    let again = universes.sweep(RetentionPolicy { commits: Some(5), younger_than_ms: 0 }).await.unwrap();
    assert_eq!(again.objects, 0, "{again:?}");
    let diff =
        universes.diff(&StateRef::Universe(id), &StateRef::Commit("kept".to_owned()), 10, true).unwrap();
    assert_eq!(diff.stats.changed + diff.stats.added + diff.stats.deleted, 0);
}

#[tokio::test]
async fn a_sweep_reads_the_history_that_forks_share_once() {
    let directory = tempfile::tempdir().unwrap();
    let (_store, universes) = open(directory.path()).await;
    let id = one(&universes, json!({})).await;
    for number in 0..50 {
        set(&universes, id, json!({ "number": number })).await;
        universes.commit(id, CommitNote::message("")).await.unwrap();
    }
    let forks = CreateRequest { count: 50, parent: Some(id), ..CreateRequest::default() };
    let forks = universes.create(forks).await.unwrap();
    let reads = || universes.stats().objects.cache.hits + universes.stats().objects.cache.misses;
    let before = reads();
    universes.sweep(RetentionPolicy { commits: Some(1), younger_than_ms: 3_600_000 }).await.unwrap();
    assert!((50..1_000).contains(&(reads() - before)), "{}", reads() - before);
    assert!(universes.log(forks[0], 100).unwrap().len() >= 50);
}

async fn one(universes: &Universes, state: Value) -> UniverseId {
    let operation =
        CreateRequest { count: 1, state: state.as_object().unwrap().clone(), ..CreateRequest::default() };
    universes.create(operation).await.unwrap()[0]
}

async fn set(universes: &Universes, id: UniverseId, updates: Value) {
    universes.update(id, updates.as_object().unwrap().clone(), true).await.unwrap();
}

fn merge(target: UniverseId, source: UniverseId, strategy: MergeStrategy) -> MergeRequest {
    let (on_conflict, resolutions) = (None, BTreeMap::new());
    MergeRequest {
        target,
        sources: vec![source],
        strategy,
        on_conflict,
        resolutions,
        note: CommitNote::default(),
    }
}

async fn fork(universes: &Universes, parent: UniverseId) -> UniverseId {
    let operation = CreateRequest { count: 1, parent: Some(parent), ..CreateRequest::default() };
    universes.create(operation).await.unwrap()[0]
}

#[tokio::test]
async fn a_backup_has_the_universes_too() {
    let directory = tempfile::tempdir().unwrap();
    let [live, copy, back] = ["live", "copy", "back"].map(|name| directory.path().join(name));
    let (_store, universes) = open(&live).await;
    let id = one(&universes, json!({ "a": [1, { "b": 2 }] })).await;
    let kept = universes.commit(id, CommitNote::message("kept")).await.unwrap();
    // Large, so that it goes to the object store at once; and small, so that it may be on its way.
    set(&universes, id, json!({ "large": "x".repeat(2 << 20) })).await;
    set(&universes, id, json!({ "small": 1 })).await;
    helios::store::tools::create_backup(&live, &copy, &helios::base::Clock::default()).unwrap();
    helios::store::tools::verify_backup(&copy).unwrap();
    helios::store::tools::restore_backup(&copy, &back).unwrap();
    let (_store, restored) = open(&back).await;
    restored.verify(id).unwrap();
    assert_eq!(restored.state(id, "").unwrap(), universes.state(id, "").unwrap());
    restored.restore(id, kept.snapshot.to_string()).await.unwrap();
    assert_eq!(restored.state(id, "").unwrap(), Some(json!({ "a": [1, { "b": 2 }] })));
}

#[tokio::test]
async fn a_sweep_counts_commits_by_the_shortest_way() {
    let directory = tempfile::tempdir().unwrap();
    let (_store, universes) = open(directory.path()).await;
    let base = one(&universes, json!({ "n": 0 })).await;
    for step in 1..=5 {
        let branch = fork(&universes, base).await;
        set(&universes, branch, json!({ "n": step })).await;
        universes.commit(branch, CommitNote::message("tried")).await.unwrap();
        universes.merge(merge(base, branch, MergeStrategy::ThreeWay)).await.unwrap();
        universes.delete(branch).await.unwrap();
    }
    let before = universes.log(base, 10).unwrap();
    universes.sweep(RetentionPolicy { commits: Some(3), younger_than_ms: 0 }).await.unwrap();
    let after = universes.log(base, 10).unwrap();
    assert_eq!(after, before[..3], "the last three of its own history are there");
}

#[tokio::test]
async fn where_history_was_cut_off_nobody_guesses() {
    let directory = tempfile::tempdir().unwrap();
    let (_store, universes) = open(directory.path()).await;
    let base = one(&universes, json!({ "gone": 1 })).await;
    let branch = fork(&universes, base).await;
    set(&universes, base, json!({ "gone": null })).await;
    for id in [base, branch] {
        for step in 0..5 {
            set(&universes, id, json!({ "step": step })).await;
            universes.commit(id, CommitNote::default()).await.unwrap();
        }
    }
    universes.sweep(RetentionPolicy { commits: Some(2), younger_than_ms: 0 }).await.unwrap();
    let refused = universes.merge(merge(base, branch, MergeStrategy::ThreeWay)).await.unwrap_err();
    assert!(refused.to_string().contains("no longer reaches a common ancestor"), "{refused}");
    assert_eq!(universes.state(base, "").unwrap(), Some(json!({ "step": 4 })));
    universes.merge(merge(base, branch, MergeStrategy::Union)).await.unwrap();
    assert_eq!(universes.state(base, "/gone").unwrap(), Some(json!(1)));
}

#[tokio::test]
async fn states_of_others_do_not_take_memory_for_ever() {
    let directory = tempfile::tempdir().unwrap();
    let (_store, universes) = open(directory.path()).await;
    let (mut ids, mut forks) = (Vec::new(), Vec::new());
    for number in 0..50 {
        ids.push(one(&universes, json!({ "text": format!("{number} {}", "x".repeat(2_000)) })).await);
        forks.push(fork(&universes, ids[number]).await);
    }
    // Newer than all forks, and too large to stay.
    one(&universes, json!({ "text": "x".repeat(4_000) })).await;
    let begin = std::time::Instant::now();
    while ids.iter().chain(&forks).filter(|id| universes.is_resident(**id)).count() > 2 {
        assert!(begin.elapsed() < std::time::Duration::from_secs(20), "they are let go of");
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    }
    for (number, id) in ids.iter().enumerate() {
        let text = universes.state(*id, "/text").unwrap().unwrap();
        assert!(text.as_str().unwrap().starts_with(&format!("{number} x")));
    }
}

#[tokio::test]
async fn long_lists_are_joined_in_time() {
    let directory = tempfile::tempdir().unwrap();
    let (_store, universes) = open(directory.path()).await;
    let a = one(&universes, json!({ "l": (0..60_000).collect::<Vec<_>>() })).await;
    let b = one(&universes, json!({ "l": (30_000..90_000).collect::<Vec<_>>() })).await;
    let begin = std::time::Instant::now();
    universes.merge(merge(a, b, MergeStrategy::Union)).await.unwrap();
    assert!(begin.elapsed() < std::time::Duration::from_secs(10), "{:?}", begin.elapsed());
    let joined = universes.state(a, "/l").unwrap().unwrap();
    assert_eq!(joined, json!((0..90_000).collect::<Vec<_>>()));
}

fn expiring_after_a_minute(
    universes_max: usize,
) -> (tempfile::TempDir, helios::base::Clock, Store, Universes) {
    let directory = tempfile::tempdir().unwrap();
    let options = StoreOptions { data_dir: directory.path().to_owned(), ..StoreOptions::default() };
    let clock = helios::base::Clock::manual(1_000_000);
    let store = Store::open(&options, StoreDeps { clock: clock.clone(), ..StoreDeps::default() }).unwrap();
    let options =
        UniverseOptions { ttl: DurationOption::secs(60), universes_max, ..UniverseOptions::default() };
    let universes = Universes::open(&store, &options).unwrap();
    (directory, clock, store, universes)
}

#[tokio::test]
async fn old_universes_go_unless_a_fork_is_young() {
    let (_directory, clock, _store, universes) = expiring_after_a_minute(10_000);
    let (alone, parent) = (one(&universes, json!({})).await, one(&universes, json!({})).await);
    let child = fork(&universes, parent).await;
    clock.advance_ms(50_000);
    set(&universes, child, json!({ "a": 1 })).await;
    clock.advance_ms(20_000);
    let begin = std::time::Instant::now();
    while universes.get(alone).is_ok() {
        assert!(begin.elapsed() < std::time::Duration::from_secs(20), "it goes");
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    }
    assert!(universes.get(parent).is_ok() && universes.get(child).is_ok(), "its fork is young");
    clock.advance_ms(100_000);
    while universes.count() > 0 {
        assert!(begin.elapsed() < std::time::Duration::from_secs(20), "they go together");
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    }
}

#[tokio::test]
async fn more_universes_are_deleted_or_expire_than_fit_into_one_commit() {
    let (_directory, clock, _store, universes) = expiring_after_a_minute(200_000);
    let parent = one(&universes, json!({})).await;
    for parent in [Some(parent); 11].into_iter().chain([None; 101]) {
        universes.create(CreateRequest { count: 1_000, parent, ..CreateRequest::default() }).await.unwrap();
    }
    let deleted = universes.delete(parent).await.unwrap();
    assert_eq!((deleted[0], deleted.len(), universes.count()), (parent, 11_001, 101_000));
    clock.advance_ms(70_000);
    let begin = std::time::Instant::now();
    while universes.count() > 0 {
        assert!(begin.elapsed() < std::time::Duration::from_secs(90), "they go");
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    }
}

#[tokio::test]
async fn a_checkpoint_that_fails_is_not_tried_again_at_once() {
    let directory = tempfile::tempdir().unwrap();
    let disk = helios::testing::MemoryDisk::new(1);
    let options = StoreOptions { data_dir: directory.path().to_owned(), ..StoreOptions::default() };
    let deps = StoreDeps { disk: std::sync::Arc::new(disk.clone()), ..StoreDeps::default() };
    let store = Store::open(&options, deps).unwrap();
    let options = UniverseOptions {
        overlay_bytes: ByteSize::kib(64),
        checkpoint_interval: DurationOption::secs(60),
        ..UniverseOptions::default()
    };
    let universes = Universes::open(&store, &options).unwrap();
    let id = one(&universes, json!({})).await;
    // The write and its flush succeed; what the checkpoint then deletes from the log does not.
    disk.fail_after(3, true);
    set(&universes, id, json!({ "text": "x".repeat(100_000) })).await;
    let failures = || store.metrics().group::<helios::universes::UniverseMetrics>().checkpoint_failures.get();
    let begin = std::time::Instant::now();
    while failures() == 0 {
        assert!(begin.elapsed() < std::time::Duration::from_secs(20), "it is tried");
        tokio::time::sleep(std::time::Duration::from_millis(5)).await;
    }
    tokio::time::sleep(std::time::Duration::from_millis(200)).await;
    assert_eq!(failures(), 1);
}

#[tokio::test]
async fn no_version_of_a_key_is_told_of_two_values() {
    let directory = tempfile::tempdir().unwrap();
    let (mut reported, mut forked) = (BTreeMap::new(), None);
    for life in 0..3 {
        let (store, universes) = open(directory.path()).await;
        if forked.is_none() {
            let operation = CreateRequest { count: 1, ..CreateRequest::default() };
            forked = Some(universes.fork_main(operation).await.unwrap()[0]);
        }
        let id = forked.unwrap();
        // All at once, so that several share a commit of the store.
        let sets: Vec<_> = (0..100)
            .map(|number| {
                let (universes, value) = (universes.clone(), format!("{life}.{number}"));
                tokio::spawn(async move {
                    let set = Command::set(&b"kv:a"[..], Bytes::bytes(value.as_bytes()));
                    let commit = AtomicCommit { commands: vec![set], ..AtomicCommit::default() };
                    match universes.commit_keys(id, commit).await.unwrap() {
                        CommitOutcome::Done { outcomes, .. } => match outcomes.first() {
                            Some(Ok(CommandOutcome::Written { version, .. })) => (*version, value),
                            other => panic!("{other:?}"),
                        },
                        other => panic!("{other:?}"),
                    }
                })
            })
            .collect();
        for set in sets {
            let (version, value) = set.await.unwrap();
            let other = reported.insert(version, value.clone());
            assert_eq!(other, None, "version {version} is that of {value} too");
        }
        universes.close().await;
        store.close().await.unwrap();
    }
}

#[tokio::test]
async fn a_backup_beside_gc_has_the_content_of_every_universe() {
    let place = tempfile::tempdir().unwrap();
    let live = place.path().join("live");
    let (_store, universes) = open(&live).await;
    for round in 0..20 {
        let (from, copy) = (live.clone(), place.path().join(format!("copy-{round}")));
        let to = copy.clone();
        let clock = helios::base::Clock::default();
        let made =
            tokio::task::spawn_blocking(move || helios::store::tools::create_backup(&from, &to, &clock));
        while !made.is_finished() {
            // So long that it never lies in the log.
            let id = one(&universes, json!({ "text": "x".repeat(2 << 20) })).await;
            universes.delete(id).await.unwrap();
            // It may be told to wait for the backup.
            let _ = universes.sweep(RetentionPolicy::default()).await;
        }
        made.await.unwrap().unwrap();
        helios::universes::verify_backup(&copy).unwrap();
        let back = place.path().join(format!("back-{round}"));
        helios::store::tools::restore_backup(&copy, &back).unwrap();
        let (_store, restored) = open(&back).await;
        restored.list(0, 100).iter().for_each(|universe| restored.verify(universe.head.id).unwrap());
    }
}

#[tokio::test]
async fn a_caller_that_looks_beside_a_sweep_finds_the_state_or_is_told_that_it_is_gone() {
    let directory = tempfile::tempdir().unwrap();
    let (_store, universes) = open(directory.path()).await;
    let keeper = one(&universes, json!({})).await;
    for round in 0..60 {
        let members: Map<String, Value> =
            (0..300).map(|at| (format!("m{at}"), json!(format!("{round} {at}")))).collect();
        let id = one(&universes, Value::Object(members)).await;
        let kept = universes.commit(id, CommitNote::default()).await.unwrap().commit.to_string();
        let looking = universes.clone();
        let looked = tokio::task::spawn_blocking(move || {
            loop {
                match looking.state_at(keeper, Some(&kept), "") {
                    Ok(_) => {}
                    Err(UniverseError::UnknownCommit(_)) => return,
                    Err(error) => panic!("round {round}: {error}"),
                }
            }
        });
        universes.delete(id).await.unwrap();
        universes.sweep(RetentionPolicy::default()).await.unwrap();
        looked.await.unwrap();
    }
}

#[tokio::test]
async fn keys_whose_time_is_over_make_room_in_a_universe() {
    use helios::store::{Condition, Expiry};
    let directory = tempfile::tempdir().unwrap();
    let clock = helios::base::Clock::manual(1_000_000);
    let options = StoreOptions { data_dir: directory.path().to_owned(), ..StoreOptions::default() };
    let store = Store::open(&options, StoreDeps { clock: clock.clone(), ..StoreDeps::default() }).unwrap();
    let options = UniverseOptions { state_bytes_max: ByteSize::kib(64), ..UniverseOptions::default() };
    let universes = Universes::open(&store, &options).unwrap();
    let id = universes.fork_main(CreateRequest { count: 1, ..CreateRequest::default() }).await.unwrap()[0];
    for number in 0..40 {
        let set = Command::Set {
            key: format!("kv:{number}").into_bytes().into(),
            value: Bytes::bytes(vec![b'x'; 8_000]),
            condition: Condition::Always,
            expiry: Expiry::At(clock.now_ms() + 500),
        };
        universes
            .commit_keys(id, AtomicCommit { commands: vec![set], ..AtomicCommit::default() })
            .await
            .unwrap();
        clock.advance_ms(100);
    }
}

#[tokio::test]
async fn after_merges_crosswise_what_was_set_back_stays_so() {
    let directory = tempfile::tempdir().unwrap();
    let (_store, universes) = open(directory.path()).await;
    for round in 0..10 {
        let base = one(&universes, json!({ "x": 1, "y": 1, "round": round })).await;
        let (a, b) = (fork(&universes, base).await, fork(&universes, base).await);
        set(&universes, a, json!({ "x": 2 })).await;
        set(&universes, b, json!({ "y": 2 })).await;
        // Forks commit: these have the commits of before the merges.
        let (old_a, new_b) = (fork(&universes, a).await, fork(&universes, b).await);
        universes.merge(merge(a, b, MergeStrategy::ThreeWay)).await.unwrap();
        universes.merge(merge(new_b, old_a, MergeStrategy::ThreeWay)).await.unwrap();
        set(&universes, a, json!({ "x": 1 })).await;
        universes.merge(merge(new_b, a, MergeStrategy::ThreeWay)).await.unwrap();
        assert_eq!(universes.state(new_b, "/x").unwrap(), Some(json!(1)), "round {round}");
    }
}

#[tokio::test]
async fn a_hole_in_a_history_is_no_end_of_it() {
    let directory = tempfile::tempdir().unwrap();
    let (store, universes) = open(directory.path()).await;
    let id = one(&universes, json!({ "n": 0 })).await;
    let mut commits = Vec::new();
    for n in 1..=5 {
        set(&universes, id, json!({ "n": n })).await;
        commits.push(universes.commit(id, CommitNote::default()).await.unwrap().commit);
    }
    universes.close().await;
    store.close().await.unwrap();
    drop((universes, store));
    ObjectStore::open(directory.path(), 0).unwrap().sweep(|it| *it != commits[2], |_, _| true).unwrap();
    let (_store, universes) = open(directory.path()).await;
    let page = universes.log(id, 100).unwrap();
    assert_eq!(
        (page.len(), universes.next_page_start(&page)),
        (2, Some(commits[2])),
        "what is there, and what is missing"
    );
    universes.sweep(RetentionPolicy::default()).await.unwrap_err();
    assert_eq!(
        universes.state_at(id, Some(&commits[0].to_string()), "/n").unwrap(),
        Some(json!(1)),
        "nothing is swept behind it"
    );
}

#[tokio::test]
async fn restored_files_and_the_current_json_are_one_state_also_after_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let (store, universes) = open(directory.path()).await;
    let write = async |id, path: &str| {
        let file = FileChange { path: path.to_owned(), content: Some(path.into()), append: false };
        universes.write_files(id, vec![file]).await.unwrap();
    };
    let (id, expected) =
        (one(&universes, json!({ "a": 1 })).await, one(&universes, json!({ "a": { "b": 2 } })).await);
    write(id, "old").await;
    let commit = universes.commit(id, CommitNote::default()).await.unwrap().commit;
    write(id, "newer").await;
    set(&universes, id, json!({ "a": { "b": 2 } })).await;
    universes.restore_files(id, commit.to_string()).await.unwrap();
    universes.close().await;
    drop(universes);
    let universes = Universes::open(&store, &UniverseOptions::default()).unwrap();
    universes.verify(id).unwrap();
    let file = FileChange { path: "old".to_owned(), content: Some("old".into()), append: false };
    universes.write_files(expected, vec![file]).await.unwrap();
    let state = |id| universes.get(id).map(|it| (it.head.root, it.head.sizes)).unwrap();
    assert_eq!(state(id), state(expected));
}

#[tokio::test]
async fn forks_share_their_memory_after_a_restart_although_their_parent_is_not_read() {
    let directory = tempfile::tempdir().unwrap();
    let (store, universes) = open(directory.path()).await;
    let mut forks = Vec::new();
    for letter in ["x", "y"] {
        let parent = one(&universes, json!({ "text": letter.repeat(100_000) })).await;
        forks.push([fork(&universes, parent).await, fork(&universes, parent).await]);
    }
    universes.close().await;
    drop(universes);
    let universes = Universes::open(&store, &UniverseOptions::default()).unwrap();
    let is_copied = |id| {
        universes.state(id, "").unwrap();
        universes.get(id).unwrap().own_bytes() > 100_000
    };
    assert_eq!(
        [forks[0][0], forks[1][0], forks[0][1], forks[1][1]].map(is_copied),
        [true, true, false, false]
    );
}
