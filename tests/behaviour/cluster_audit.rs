//! The audit log on a cluster: each leader has all of it, also the sealed segments.

use std::path::Path;

use helios::accounts::{AuditCaller, AuditEntry, AuditLog};
use helios::store::{Store, StoreDeps, StoreOptions, SyncMode};
use serde_json::{Value, json};

use crate::backups::run;
use crate::cluster_nodes::{Cluster, wait_for};

/// The records that stay in the store, and those of a segment.
const KEPT: u64 = 1_000;

/// Writes a log with one sealed segment, and records for two more.
async fn with_old_records(directory: &Path) {
    let options =
        StoreOptions { data_dir: directory.to_owned(), sync_mode: SyncMode::None, ..StoreOptions::default() };
    let audit = AuditLog::new(&Store::open(&options, StoreDeps::default()).unwrap(), KEPT, 0);
    for _ in 0..4 * KEPT {
        audit.record(&AuditCaller::server(), AuditEntry::done("user.create", "ann")).await.unwrap();
    }
    assert!(audit.seal_or_delete().await.unwrap());
}

/// Restores a backup of a node as a store by itself.
fn restored(node: &Path, home: &Path) -> Store {
    let (backup, data_dir) = (home.join("backup"), home.join("restored"));
    let [node, to, data] = [node, &backup, &data_dir].map(|it| it.to_str().unwrap());
    for command in
        [["backup", "create", "--data-dir", node, to], ["backup", "restore", to, "--data-dir", data]]
    {
        let (done, text) = run(&command, "");
        assert!(done, "{command:?}: {text}");
    }
    Store::open(&StoreOptions { data_dir, ..StoreOptions::default() }, StoreDeps::default()).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn sealed_records_survive_the_loss_of_their_leader_are_in_backups_and_expire() {
    let mut cluster = Cluster::planned("serve", &format!("auth.audit_max = {KEPT}"));
    with_old_records(&cluster.members[0].directory).await;
    (0..3).for_each(|number| cluster.run(number));
    assert_eq!(cluster.leader(), 0);
    let token = cluster.login(0);
    let (backup, _home) = wait_for("a follower has sealed records", || {
        let home = tempfile::tempdir().unwrap();
        let store = restored(&cluster.members[1].directory, home.path());
        (1..2 * KEPT as usize).contains(&store.view().count(b"audit:log:")).then_some((store, home))
    });
    let audit = AuditLog::new(&backup, KEPT, 1);
    assert_eq!(audit.verify().unwrap().first, 1);
    while audit.seal_or_delete().await.unwrap() {}
    assert_eq!((audit.verify().unwrap().first, backup.view().count(b"audit:archive:")), (3 * KEPT + 1, 0));

    cluster.kill(0);
    cluster.serves(1);
    let (_, verified) = cluster.http(1, "POST /api/v1/rpc/audit:verify", &token, &json!({})).unwrap();
    assert_eq!(verified["data"]["log"]["first"], Value::from(1), "{verified}");
}
