//! The disk reserve of a server without a cluster.

use std::fs;

use serde_json::json;

use crate::cluster_disks::{set_large, small_disk, use_disk};
use crate::cluster_nodes::{Cluster, ask, wait_for};

/// One server, as member 0, on a disk with a reserve. `None` if this user may not mount one.
fn alone(program: &'static str, free_mib: u64) -> Option<Cluster> {
    alone_with(program, free_mib, "")
}

fn alone_with(program: &'static str, free_mib: u64, config: &str) -> Option<Cluster> {
    let mut alone = Cluster::planned(program, "");
    let backups = alone.members[0].directory.join("backups").display().to_string();
    alone.configure(&format!("backup.to = {backups:?}\n{config}"));
    use_disk(&mut alone.members[0], free_mib.max(128), free_mib).then_some(())?;
    alone.launch(0, &[]);
    Some(alone)
}

/// Adds values until they are refused. Returns their number.
fn fill(server: &Cluster) -> usize {
    let mut stored = 0;
    // The log may still take some of the room.
    wait_for("it is full for good", || {
        stored += (stored..).map_while(|key| set_large(server, &format!("key{key}"))).count();
        server.log(0).contains("is nearly full").then_some(())
    });
    stored
}

#[test]
fn a_client_cannot_fill_the_disk_so_that_nothing_can_be_deleted() {
    let Some(server) = alone("serve", 64) else { return };
    server.login(0);
    let stored = fill(&server);
    assert!((16..40).contains(&stored), "{stored}");
    let (_, health) = server.http(0, "GET /health", &server.login(0), &json!({})).unwrap();
    assert!(health.to_string().contains("the disk is nearly full"), "{health}");
    assert_eq!([server.ask(0, "SAVE"), server.ask(0, "FLUSHALL")], ["+OK", "+OK"]);
    wait_for("there is room", || set_large(&server, "after"));
    wait_for("it says so", || server.log(0).contains("has room again").then_some(()));
}

#[test]
fn a_value_can_be_overwritten_for_ever_on_a_nearly_full_disk() {
    let Some(store) = alone("atlas", 40) else { return };
    (0..240).for_each(|_| wait_for("there is room", || set_large(&store, "same")));
}

#[test]
fn a_deletion_makes_room_although_the_log_is_short() {
    let Some(store) = alone("atlas", 64) else { return };
    (0..24).for_each(|number| wait_for("there is room", || set_large(&store, &format!("key{number}"))));
    for number in 0..2 {
        store.ask(0, &format!("SET last {number}"));
        store.ask(0, "SAVE");
    }
    fs::write(small_disk(&store.members[0]).join("other"), vec![0; 24 << 20]).unwrap();
    let mut keys = (0..).map(|number| format!("SET small{number} 1"));
    wait_for("it is full", || ask(&store.members[0].clients, &keys.next()?).ok().filter(|it| it != "+OK"));
    assert_eq!(store.ask(0, "FLUSHALL"), "+OK");
    wait_for("there is room", || set_large(&store, "after"));
}

#[test]
fn a_snapshot_that_did_not_fit_is_made_once_it_does() {
    let Some(store) = alone("atlas", 256) else { return };
    for number in 0..24 + 40 {
        wait_for("there is room", || set_large(&store, &format!("key{}", number % 24)));
    }
    let other = small_disk(&store.members[0]).join("other");
    // It must not see a disk on which the snapshot still fits.
    store.signal(0, "-STOP");
    fs::write(&other, vec![0; 221 << 20]).unwrap();
    store.signal(0, "-CONT");
    assert!(ask(&store.members[0].clients, "SAVE").unwrap().starts_with('-'));
    // Enough for the snapshot. The reserve is there once the log is gone.
    fs::File::options().write(true).open(other).unwrap().set_len(195 << 20).unwrap();
    wait_for("it compacts", || store.log(0).contains("a snapshot was written").then_some(()));
    wait_for("there is room", || set_large(&store, "after"));
}

#[test]
fn backups_on_the_same_disk_leave_the_reserve() {
    alone("serve", 64).inspect(back_up_until_refused);
}

#[test]
fn encrypted_backups_on_the_same_disk_leave_the_reserve() {
    alone_with("serve", 80, "backup.key = \"a long secret of mine\"").inspect(back_up_until_refused);
}

fn back_up_until_refused(server: &Cluster) {
    let token = server.login(0);
    (0..10).for_each(|number| set_large(server, &format!("key{number}")).unwrap());
    let backup = || server.http(0, "POST /api/v1/rpc/backups:create", &token, &json!({})).unwrap();
    assert_eq!(backup().0, 200);
    let (_, refusal) = (0..8).map(|_| backup()).find(|(status, _)| *status != 200).unwrap();
    assert!(refusal.to_string().contains("reserve of the store"), "{refusal}");
    set_large(server, "after").unwrap();
}

#[test]
fn a_server_starts_within_its_reserve_and_serves_administrators() {
    let Some(server) = alone("serve", 4) else { return };
    let token = server.login(0);
    let set =
        || server.http(0, "POST /api/v1/rpc/kv:set", &token, &json!({ "key": "a", "value": 1 })).unwrap();
    let (status, answer) = set();
    assert_eq!((status, &answer["error"]["code"]), (507, &json!("DISK_FULL")));
    fs::remove_file(small_disk(&server.members[0]).join("ballast")).unwrap();
    wait_for("there is room", || (set().0 == 200).then_some(()));
}
