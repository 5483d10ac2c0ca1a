//! An object is durable, verified on every read, and deleted by a sweep.

use super::*;
use crate::{Command, Store, StoreDeps, StoreOptions, Value};
use base::{ByteSize, Random};

fn some(count: u8) -> Vec<(ContentId, Vec<u8>)> {
    let object = |number: u8| vec![number; usize::from(number) * 40];
    (0..count).map(|number| (ContentId::of(&object(number)), object(number))).collect()
}

fn put(objects: &ObjectStore, some: &[(ContentId, Vec<u8>)]) -> ObjectTotals {
    let names = vec![(b"last".to_vec(), vec![some.len() as u8])];
    objects.put(some.iter().map(|(id, object)| (*id, object.as_slice())), names).unwrap()
}

#[test]
fn objects_survive_reopening() {
    let directory = tempfile::tempdir().unwrap();
    let all = some(100);
    {
        let objects = ObjectStore::open(directory.path(), 0).unwrap();
        let added = put(&objects, &all);
        assert_eq!(added.objects, 100);
        assert!(added.bytes < 20_000, "{} bytes: objects are compressed", added.bytes);
        assert_eq!(put(&objects, &all), ObjectTotals::default(), "nothing is written twice");
    }
    let objects = ObjectStore::open(directory.path(), 1 << 20).unwrap();
    for round in 0..2 {
        for (id, object) in &all {
            assert_eq!(&*objects.get(*id).unwrap(), object.as_slice(), "in round {round}");
        }
    }
    let stats = objects.stats();
    assert_eq!((stats.cache.hits, stats.cache.misses, stats.objects), (100, 100, 100));
    assert_eq!(objects.named(b"last").unwrap(), Some(vec![100]));
    assert_eq!(objects.named(b"none").unwrap(), None);
    let missing = ContentId::of(b"missing");
    assert!(objects.find(missing).unwrap().is_none());
    assert!(objects.get(missing).unwrap_err().to_string().contains("is missing"));
}

#[test]
fn a_closed_file_is_not_taken_back_by_a_later_use() {
    let directory = tempfile::tempdir().unwrap();
    let closed = ObjectStore::open(directory.path(), 0).unwrap();
    put(&closed, &some(3));
    assert!(ObjectStore::open(directory.path(), 0).unwrap_err().is_in_use());
    closed.close();
    closed.named(b"last").unwrap_err();
    assert_eq!(ObjectStore::open(directory.path(), 0).unwrap().named(b"last").unwrap(), Some(vec![3]));
}

#[test]
fn a_sweep_deletes_unreferenced_objects() {
    let directory = tempfile::tempdir().unwrap();
    let objects = ObjectStore::open(directory.path(), 1 << 20).unwrap();
    let all = some(10);
    put(&objects, &all);
    objects.get(all[9].0).unwrap();
    let gone = objects.sweep(|id| *id == all[3].0, |_, _| false).unwrap();
    assert_eq!((gone.objects, objects.stats().objects), (9, 1));
    assert!(objects.find(all[9].0).unwrap().is_none(), "also not in the cache");
    assert!(objects.find(all[3].0).unwrap().is_some());
    assert_eq!(objects.named(b"last").unwrap(), None);
}

#[test]
fn wrong_content_is_reported_as_damage() {
    let directory = tempfile::tempdir().unwrap();
    let objects = ObjectStore::open(directory.path(), 0).unwrap();
    let id = ContentId::of(b"something");
    objects.put([(id, b"something else".as_slice())], []).unwrap();
    assert!(matches!(objects.get(id), Err(ObjectStoreError::Damaged { .. })));
}

/// Flips single bits all over the file: each read returns the original object or an error, nothing
/// panics, and `verify` finds the damage.
#[test]
fn a_flipped_bit_is_detected() {
    let seed = std::env::var("HELIOS_SEED").ok().and_then(|seed| seed.parse().ok());
    // These also hit an inner page, and the definition of a table.
    seed.map_or(vec![1, 5, 7], |seed| vec![seed]).into_iter().for_each(flip_bits);
}

fn flip_bits(seed: u64) {
    let directory = tempfile::tempdir().unwrap();
    let all = some(60);
    put(&ObjectStore::open(directory.path(), 0).unwrap(), &all);
    let path = directory.path().join(FILE);
    let good = std::fs::read(&path).unwrap();
    assert_eq!(verify(&path).unwrap(), 60);
    assert_eq!(std::fs::read(&path).unwrap(), good, "verifying changes nothing");
    // Only bytes that are in use: most of the file is empty.
    let used: Vec<usize> = (0..good.len()).filter(|at| good[*at] != 0).collect();
    let mut random = Random::seeded(seed);
    let (mut found, mut harmless) = (0, 0);
    for _ in 0..150 {
        let at = used[random.next_u64() as usize % used.len()];
        let mut bad = good.clone();
        bad[at] ^= 1 << (random.next_u64() % 8);
        std::fs::write(&path, &bad).unwrap();
        let verified = verify(&path);
        let read = ObjectStore::open(directory.path(), 0).map(|objects| {
            let whole = |(id, object): &(ContentId, Vec<u8>)| match objects.find(*id) {
                Ok(Some(found)) => {
                    assert_eq!(&*found, object.as_slice(), "seed {seed}, byte {at}: the object differs");
                    true
                }
                Ok(None) | Err(_) => false,
            };
            all.iter().filter(|one| whole(one)).count() == all.len()
        });
        if let Ok(objects) = ObjectStore::open(directory.path(), 0) {
            // Writes may fail, but must not panic.
            let new = some(90);
            let _ = objects.put(new.iter().map(|(id, object)| (*id, object.as_slice())), []);
            let _ = objects.sweep(|id| id.as_bytes()[0] % 2 == 0, |_, _| true);
        }
        match verified {
            Ok(60) => assert!(read.unwrap_or(false), "seed {seed}, byte {at}: the damage was not found"),
            _ => found += 1,
        }
        harmless += usize::from(matches!(verified, Ok(60)));
    }
    assert!(found > 4, "seed {seed}: {found} were found, {harmless} were harmless");
}

#[test]
fn objects_in_keys_have_any_size_and_move_to_the_file_of_a_store_by_itself() {
    let directory = tempfile::tempdir().unwrap();
    let (data_dir, value_bytes_max) = (directory.path().to_owned(), ByteSize::kib(4));
    let options = StoreOptions { data_dir, value_bytes_max, ..StoreOptions::default() };
    let store = Store::open(&options, StoreDeps::default()).unwrap();
    let keys = ObjectStore::of(directory.path(), Backend::Keys(ObjectKeys::new(&store)));
    let mut random = Random::seeded(1);
    let noise = |bytes| (0..bytes).map(|_| random.next_u64() as u8).collect::<Vec<_>>();
    let all = [0, 4_095, 4_096, 8_191, 3 << 20].map(noise).map(|object| (ContentId::of(&object), object));
    assert_eq!(put(&keys, &all).objects, 5);
    assert_eq!(put(&keys, &all), ObjectTotals::default(), "nothing is written twice");
    assert_eq!(keys.sweep(|id| *id != all[3].0, |_, _| true).unwrap().objects, 1);

    let file = store.objects(0).unwrap();
    assert_eq!(store.view().len(), 0, "no key is left");
    for (number, (id, object)) in all.iter().enumerate() {
        assert_eq!(file.find(*id).unwrap().as_deref(), (number != 3).then_some(object.as_slice()));
    }
    assert_eq!(file.named(b"last").unwrap(), Some(vec![5]));
}

#[test]
fn a_node_without_the_file_does_not_serve_an_import_that_was_cut_short() {
    let options = StoreOptions { in_memory: true, ..StoreOptions::default() };
    let store = Store::open(&options, StoreDeps::default()).unwrap();
    put(&store.objects(0).unwrap(), &some(3));
    commit(&store, vec![Command::set(transfer::IMPORTING, Value::bytes([]))]).unwrap();
    let objects = ObjectStore::unavailable(Path::new(""), &store.objects(0).unwrap_err());
    assert!(format!("{:?}", objects.usable()).contains("let the node lead that has objects.redb"));
}

/// A store in memory has its objects in keys, like that of a cluster.
#[test]
fn objects_in_keys_need_room_for_their_keys_and_are_written_beyond_it() {
    let options =
        StoreOptions { in_memory: true, data_bytes_max: ByteSize::kib(64), ..StoreOptions::default() };
    let store = Store::open(&options, StoreDeps::default()).unwrap();
    let objects = store.objects(0).unwrap();
    let tiny =
        Vec::from_iter((0..1_000_u32).map(|it| it.to_le_bytes().to_vec()).map(|it| (ContentId::of(&it), it)));
    let fit = |all: &[(ContentId, Vec<u8>)]| {
        objects.check_room_for(|visit| all.iter().for_each(|(id, it)| visit(*id, it.clone()))).is_ok()
    };
    assert!(fit(&tiny[..500]) && !fit(&tiny[..800]));
    put(&objects, &tiny[..500]);
    assert!(fit(&tiny[..600]), "what is there needs no room");
    put(&objects, &tiny);
    assert_eq!(objects.sweep(|_| false, |_, _| false).unwrap().objects, 1_000);
}

#[test]
fn an_import_needs_room_for_the_names_of_its_file() {
    for (names, fit) in [(300, true), (1_000, false)] {
        let directory = tempfile::tempdir().unwrap();
        let (data_dir, data_bytes_max) = (directory.path().to_owned(), ByteSize::kib(64));
        let options = StoreOptions { data_dir, data_bytes_max, ..StoreOptions::default() };
        let store = Store::open(&options, StoreDeps::default()).unwrap();
        let all = (0..names).map(|it| (format!("{it:032}").into_bytes(), vec![0; 32]));
        store.objects(0).unwrap().put([], all).unwrap();
        assert_eq!(store.objects_in_keys().is_ok(), fit);
        assert_eq!(store.view().count(b"universe:name:"), if fit { names } else { 0 });
    }
}

#[test]
fn a_sweep_that_is_ended_while_it_ranks_deletes_nothing() {
    let options = StoreOptions { in_memory: true, ..StoreOptions::default() };
    let store = Store::open(&options, StoreDeps::default()).unwrap();
    let objects = store.objects(0).unwrap();
    put(&objects, &some(3));
    let rank = |_: &[u8]| {
        objects.end_sweeps();
        Some(1)
    };
    assert!(objects.sweep_in_order(|_| false, rank).is_err());
    assert!(objects.sweep(|_| false, |_, _| false).is_err());
    assert_eq!(objects.stats().objects, 3);
}
