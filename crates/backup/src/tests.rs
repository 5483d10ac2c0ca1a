//! Names, retention and failures of backups in a directory.

use store::Store;

use super::*;

#[test]
fn the_name_of_a_backup_says_when_it_was_made() {
    assert_eq!(time_of("backup-20261224T063000Z").unwrap().to_string(), "2026-12-24T06:30:00Z");
    assert_eq!(time_of("backup-20261224T063000Z-09af09af"), time_of("backup-20261224T063000Z"));
    for other in ["backup-monday", "backup-20261224T063000Z-kept", "backup-20261224T063000Z-/../../a"] {
        assert_eq!(time_of(other), None);
    }
}

#[test]
fn only_old_backups_of_its_own_are_deleted() {
    let home = tempfile::tempdir().unwrap();
    let (data, to) = (home.path().join("data"), home.path().join("backups"));
    let options = store::StoreOptions { data_dir: data.clone(), ..Default::default() };
    drop(Store::open(&options, store::StoreDeps::default()).unwrap());
    let make = |name: &str| drop(tools::create_backup(&data, &to.join(name), &Clock::default()).unwrap());
    fs::create_dir(&to).unwrap();
    let all = ["backup-20201224T063000Z", "backup-20251224T063000Z", "backup-20990101T000000Z"];
    let others = [".backup-20201224T063000Z", "backup-before-upgrade"];
    all.iter().chain(&others).for_each(|name| make(name));
    let backups = Backups(Place::Directory(to.clone()));
    assert_eq!(
        backups.keep_newest(&BackupSource::Files(data), 1, "2026-12-24T06:30:00Z".parse().unwrap()).unwrap(),
        2
    );
    assert_eq!(backups.list().unwrap(), [all[1]]);
    assert!(to.join(others[1]).exists() && !to.join(others[0]).exists());
}

#[test]
fn two_backups_of_one_second_are_two() {
    let home = tempfile::tempdir().unwrap();
    let options = store::StoreOptions { data_dir: home.path().join("data"), ..Default::default() };
    let store = Store::open(&options, store::StoreDeps::default()).unwrap();
    let backups = Backups(Place::Directory(home.path().join("backups")));
    let create =
        || backups.create(&BackupSource::Store(store.clone()), home.path(), store.clock()).unwrap().name;
    let made = [create(), create(), create()];
    assert_eq!(backups.list().unwrap(), made);
}

#[test]
fn backups_that_begin_at_the_same_time_are_all_intact() {
    let home = tempfile::tempdir().unwrap();
    let options = store::StoreOptions { data_dir: home.path().join("data"), ..Default::default() };
    let source = BackupSource::Store(Store::open(&options, store::StoreDeps::default()).unwrap());
    for key in ["", "a long secret of mine"] {
        let to = home.path().join(format!("to-{}", key.len())).display().to_string();
        let backups = Backups::open(&BackupOptions { to, key: key.into(), ..Default::default() }).unwrap();
        let (clock, start) = (Clock::manual(1_795_000_000_000), std::sync::Barrier::new(4));
        std::thread::scope(|threads| {
            for number in 0..4 {
                let staging = home.path().join(format!("staging-{number}"));
                let (backups, source, clock, start) = (&backups, &source, &clock, &start);
                threads.spawn(move || {
                    start.wait();
                    backups.create(source, &staging, clock).unwrap();
                });
            }
        });
        let names = backups.list().unwrap();
        assert_eq!(names.len(), 4, "{names:?}");
        for name in names {
            backups.verify(&name, &home.path().join("staging")).unwrap();
        }
    }
}

#[test]
fn a_failed_backup_leaves_nothing() {
    let home = tempfile::tempdir().unwrap();
    let backups = Backups(Place::Directory(home.path().join("backups")));
    let nothing = BackupSource::Files(home.path().join("nothing"));
    backups.create(&nothing, home.path(), &Clock::default()).unwrap_err();
    assert_eq!(fs::read_dir(home.path().join("backups")).unwrap().count(), 0);
}

#[test]
fn backups_from_before_the_key_was_set_or_removed_are_kept_like_others() {
    const KEY: &str = "a long secret of mine";
    for (keys, advice) in [(["", KEY], "without backup.key"), ([KEY, ""], "set backup.key")] {
        let home = tempfile::tempdir().unwrap();
        let options = store::StoreOptions { data_dir: home.path().join("data"), ..Default::default() };
        let source = BackupSource::Store(Store::open(&options, store::StoreDeps::default()).unwrap());
        let (clock, staging) = (Clock::manual(1_795_000_000_000), home.path().join("staging"));
        let [before, after] = keys.map(|key| {
            let to = home.path().join("backups").display().to_string();
            Backups::open(&BackupOptions { to, key: key.into(), ..Default::default() }).unwrap()
        });
        let names = [&before, &before, &after].map(|backups| {
            clock.advance_ms(2 * 86_400_000);
            backups.create(&source, &staging, &clock).unwrap().name
        });
        after.keep_newest(&source, 2, time_by(&clock)).unwrap();
        before.verify(&names[1], &staging).unwrap();
        assert_eq!(after.list().unwrap(), names[1..]);
        let error = after.verify(&names[1], &staging).unwrap_err().to_string();
        assert!(error.contains(advice), "{error}");
    }
}

#[test]
fn a_backup_that_cannot_be_deleted_does_not_keep_the_others() {
    let home = tempfile::tempdir().unwrap();
    fs::write(home.path().join("no-directory"), "").unwrap();
    fs::create_dir(home.path().join("old")).unwrap();
    let backups = Backups(Place::Directory(home.path().into()));
    let error = backups.delete_all(&["no-directory".into(), "old".into()]).unwrap_err();
    assert!(error.to_string().contains("no-directory") && !home.path().join("old").exists(), "{error}");
}
