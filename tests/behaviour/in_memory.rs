//! A server without a data directory.

use std::path::Path;

use helios::accounts::{AuditCaller, AuditEntry, AuditLog};
use helios::base::{ByteSize, Clock, DurationOption};
use helios::config::Config;
use helios::store::{Store, StoreDeps, StoreOptions};
use helios::testing::{MockStarling, TestServer};
use serde_json::json;

use crate::cluster_universes::{checkpoint, goes_back, with_history};
use crate::jobs::ask;

/// A store on disk would rotate its log and write snapshots all the time.
fn start(unused: &Path) -> TestServer {
    let configure = |config: &mut Config| {
        let store = &mut config.store;
        (store.in_memory, store.data_dir, store.segment_bytes) = (true, unused.to_owned(), ByteSize::kib(4));
        (store.snapshot_interval_cmds, store.snapshot_pause) = (1, DurationOption::secs(0));
        config.auth.anonymous = vec!["admin:backups".to_owned()];
    };
    TestServer::start_with(configure, |builder| builder)
}

#[tokio::test]
async fn sessions_universes_and_the_audit_log_work_and_no_file_is_written() {
    let home = tempfile::tempdir().unwrap();
    let server = start(&home.path().join("data"));
    let mut ann = MockStarling::connect(server.ws_url()).await;
    ann.cut();
    assert!(ann.resume().await.recovered);

    let mut bob = server.peer().await;
    let history = with_history(&mut bob).await;
    checkpoint(&mut bob).await;
    goes_back(&mut bob, &history).await;

    let audit = AuditLog::new(server.store(), 1, 0);
    audit.record(&AuditCaller::server(), AuditEntry::done("user.create", "ann")).await.unwrap();
    assert!(audit.seal_or_delete().await.unwrap());
    assert_eq!(audit.verify().unwrap().first, 1);

    assert!(!server.store().last_snapshot_failed());
    assert!(server.store().snapshot().await.unwrap_err().to_string().contains("store.in_memory"));
    for method in ["backups:create", "universe:benchmark"] {
        let refused = bob.request(method, &json!({})).await.unwrap_err();
        assert!(refused.to_string().contains("store.in_memory"), "{method}: {refused}");
    }
    drop((audit, server));
    assert_eq!(home.path().read_dir().unwrap().count(), 0);
}

#[tokio::test]
async fn each_start_is_empty_and_uses_no_version_again() {
    let mut versions = Vec::new();
    for _ in 0..2 {
        let server = start(Path::new("/dev/null/data"));
        assert!(server.store().view().get(b"kv:score").is_none());
        ask(&mut server.peer().await, "kv:set", json!({ "key": "score", "value": 1 })).await;
        versions.push(server.store().view().get(b"kv:score").unwrap().version);
    }
    assert!(versions[0] < versions[1], "{versions:?}");
}

#[test]
fn options_that_need_a_disk_are_named() {
    let mut config = Config::default();
    (config.store.in_memory, config.cluster.raft, config.backup.every) =
        (true, true, DurationOption::secs(3_600));
    let problems = config.problems();
    for other in ["cluster.raft", "backup.every"] {
        assert!(
            problems.iter().any(|(key, text)| key == "store.in_memory" && text.contains(other)),
            "{problems:?}"
        );
    }
}

#[tokio::test]
async fn expired_audit_records_make_room_in_a_store_that_they_have_filled() {
    let options =
        StoreOptions { in_memory: true, data_bytes_max: ByteSize::kib(64), ..StoreOptions::default() };
    let store = Store::open(&options, StoreDeps { clock: Clock::manual(1), ..StoreDeps::default() }).unwrap();
    let (forever, for_a_second) = (AuditLog::new(&store, 10, 0), AuditLog::new(&store, 10, 1_000));
    let record =
        async || forever.record(&AuditCaller::server(), AuditEntry::done("user.create", "ann")).await;
    while record().await.is_ok() {
        let _ = forever.seal_or_delete().await;
    }
    assert!(forever.seal_or_delete().await.is_err());
    store.clock().advance_ms(2_000);
    while for_a_second.seal_or_delete().await.unwrap() {}
    record().await.unwrap();
}
