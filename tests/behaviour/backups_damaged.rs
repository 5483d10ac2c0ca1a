//! Backups of a store whose universes are damaged, or whose clock was wrong.

use helios::base::{Clock, DurationOption};
use helios::store::tools::{RecoveryTarget, create_backup_of, restore_backup_until};
use helios::store::{Command, Store, StoreDeps, StoreOptions, Value};
use helios::testing::TestServer;
use serde_json::json;

use crate::backups::{run, start};
use crate::wait::found;

#[tokio::test]
async fn damaged_backups_count_as_failures_and_do_not_displace_the_last_intact_one() {
    for key in ["", "a long secret of mine"] {
        let home = tempfile::tempdir().unwrap();
        let path = |name: &str| home.path().join(name).to_str().unwrap().to_owned();
        let server = start(path("data").as_ref());
        server.peer().await.request("universe:create", &json!({ "state": { "a": 1 } })).await.unwrap();
        drop(server);
        let back_up_until = async |metric: &str| {
            let configure = |config: &mut helios::config::Config| {
                config.store.data_dir = path("data").into();
                (config.backup.every, config.backup.keep) = (DurationOption::secs(1), 1);
                (config.backup.to, config.backup.key) = (path("backups"), key.into());
            };
            let server = TestServer::start_with(configure, |builder| builder);
            let count = || {
                let text = server.metrics().render();
                text.lines().find_map(|line| line.strip_prefix(metric)?.trim().parse::<u64>().ok())
            };
            found(metric, async || (count() >= Some(2)).then_some(())).await;
            server.metrics().render().lines().any(|line| line == "helios_backup_failing 1")
        };
        assert!(!back_up_until("helios_backups_total").await);
        std::fs::remove_file(path("data/objects.redb")).unwrap();
        assert!(back_up_until("helios_backup_failures_total").await);

        let listed = run(&["backup", "list", &path("backups")], key).1;
        let names = Vec::from_iter(listed.lines().filter_map(|line| line.split_whitespace().next()));
        let restore = |name, to| run(&["backup", "restore", name, "--data-dir", &path(to)], key);
        assert!(restore(names[0], "intact").0 && names[1].ends_with("-damaged"), "{listed}");
        let (done, text) = restore(names[names.len() - 1], "damaged");
        assert!(!done && text.contains("restored") && text.contains("is incomplete"), "{text}");
    }
}

#[tokio::test]
async fn a_time_that_the_clock_has_passed_twice_is_no_target_for_a_restore() {
    let (home, clock) = (tempfile::tempdir().unwrap(), Clock::manual(1_795_000_000_000));
    let options = StoreOptions { data_dir: home.path().join("data"), ..StoreOptions::default() };
    let store = Store::open(&options, StoreDeps { clock: clock.clone(), ..StoreDeps::default() }).unwrap();
    let (now, mut revisions) = (clock.now_ms(), Vec::new());
    for (key, ahead_ms) in [("first", 0), ("ahead", 3_600_000), ("corrected", 1_000), ("mistake", 3_000)] {
        clock.set_ms(now + ahead_ms);
        store.run(Command::set(key.as_bytes(), Value::bytes(&b"1"[..]))).await.unwrap().unwrap();
        revisions.push(store.view().revision().to_string());
    }
    let (backup, to) = (home.path().join("backup"), home.path().join("restored"));
    create_backup_of(&store, &backup).unwrap();
    let error = restore_backup_until(&backup, &to, Some(RecoveryTarget::Time(now + 2_000))).unwrap_err();
    let both = format!("first after revision {}, and last after revision {}:", revisions[0], revisions[2]);
    assert!(error.to_string().contains(&both), "{error}");
    let error = restore_backup_until(&backup, &to, Some(RecoveryTarget::Revision(99))).unwrap_err();
    assert!(error.to_string().contains("it ends at revision"), "{error}");
    let (backup, to) = (backup.to_str().unwrap(), to.to_str().unwrap());
    let (done, text) =
        run(&["backup", "restore", backup, "--data-dir", to, "--until-revision", &revisions[2]], "");
    assert!(done && text.contains(" 3 keys"), "{text}");
}
