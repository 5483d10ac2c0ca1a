//! Nodes whose disks have little room.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use serde_json::json;

use crate::backups::run;
use crate::cluster_clients::connect;
use crate::cluster_follower_drain::{events_socket, overlap_calls};
use crate::cluster_members::catches_up;
use crate::cluster_nodes::{Cluster, LATE_ELECTIONS, Member, ask, wait_for};
use crate::session_quota::fill;

fn use_small_disk(member: &mut Member, free_mib: u64) -> bool {
    use_disk(member, 64, free_mib)
}

/// Gives a node a disk of its own, which a file "ballast" fills up to `free_mib`. Returns whether
/// this user may do that.
pub(crate) fn use_disk(member: &mut Member, size_mib: u64, free_mib: u64) -> bool {
    if !Command::new("unshare").args(["-r", "-m", "true"]).status().is_ok_and(|it| it.success()) {
        println!("not run: there is no unshare, or it may not make a mount");
        return false;
    }
    let script = format!(
        "mkdir \"$0\" && echo $$ > \"$0.pid\" && mount -t tmpfs -o size={size_mib}m tmpfs \"$0\" && \
         head -c {}M /dev/zero > \"$0/ballast\" && exec \"$@\"",
        size_mib - free_mib
    );
    let launcher = ["unshare", "-r", "-m", "sh", "-c", &script, member.directory.to_str().unwrap()];
    member.launcher = launcher.map(str::to_owned).into();
    true
}

/// That disk as other processes reach it.
pub(crate) fn small_disk(member: &Member) -> PathBuf {
    let pid = fs::read_to_string(member.directory.with_extension("pid")).unwrap();
    format!("/proc/{}/root{}", pid.trim(), member.directory.display()).into()
}

pub(crate) fn write_megabytes(cluster: &Cluster, leader: usize, count: usize) {
    for number in 0..count * 20 {
        cluster.ask(leader, &format!("SET key{number} {}", "x".repeat(50_000)));
    }
}

#[test]
fn a_node_without_room_for_the_snapshot_says_so_and_joins_once_there_is() {
    let mut cluster = Cluster::start("atlas", &format!("{LATE_ELECTIONS}cluster.log_bytes_max = \"1MiB\""));
    let leader = cluster.leader();
    cluster.add_member();
    if !use_small_disk(&mut cluster.members[3], 2) {
        return;
    }
    write_megabytes(&cluster, leader, 6);
    cluster.admin(leader, &["snapshot"]).unwrap();
    let join = cluster.members[leader].address.clone();
    cluster.run_with(3, &["--join", &join]);
    wait_for("it says why it has no data", || {
        cluster.log(3).contains("bytes free, and this needs").then_some(())
    });
    let disk = small_disk(&cluster.members[3]);
    fs::write(disk.join("other"), vec![0; 1 << 20]).expect("it does not fill its disk in vain");
    fs::remove_file(disk.join("ballast")).unwrap();
    catches_up(&cluster, 3, leader);
}

#[test]
fn a_snapshot_that_cannot_fit_is_not_begun() {
    let mut cluster = Cluster::planned("atlas", LATE_ELECTIONS);
    if !use_small_disk(&mut cluster.members[2], 5) {
        return;
    }
    (0..3).for_each(|node| cluster.run(node));
    let leader = cluster.leader();
    write_megabytes(&cluster, leader, 3);
    catches_up(&cluster, 2, leader);
    assert!(cluster.admin(2, &["snapshot"]).is_none());
    wait_for("it says why", || cluster.log(2).contains("bytes free, and this needs").then_some(()));
    cluster.ask(leader, "SET after it");
    catches_up(&cluster, 2, leader);
}

/// Three nodes with small disks, if this user may make them.
fn with_small_disks(free_mib: u64) -> Option<Cluster> {
    let mut cluster = Cluster::planned("atlas", LATE_ELECTIONS);
    cluster.members.iter_mut().all(|member| use_small_disk(member, free_mib)).then_some(())?;
    (0..3).for_each(|node| cluster.run(node));
    Some(cluster)
}

/// The same for one store without a cluster, as member 0. Such a small disk has no reserve then.
fn single_store_with_small_disk(free_mib: u64) -> Option<Cluster> {
    let mut alone = Cluster::planned("atlas", "");
    use_small_disk(&mut alone.members[0], free_mib).then_some(())?;
    alone.launch(0, &[]);
    Some(alone)
}

/// Writes half a megabyte. Returns `None` if that is refused because of the disk.
pub(crate) fn set_large(cluster: &Cluster, key: &str) -> Option<()> {
    let value = "x".repeat(500_000);
    let command = format!("*3\r\n$3\r\nSET\r\n${}\r\n{key}\r\n${}\r\n{value}", key.len(), value.len());
    let answer = ask(&cluster.members[0].clients, &command).unwrap();
    assert!(answer == "+OK" || answer.starts_with("-MISCONF the server is nearly out of disk"), "{answer}");
    (answer == "+OK").then_some(())
}

#[test]
fn a_log_that_would_fill_the_disks_is_compacted_early() {
    let Some(cluster) = with_small_disks(48) else { return };
    let leader = cluster.leader();
    (0..120).for_each(|_| wait_for("there is room", || set_large(&cluster, "same")));
    (0..3).for_each(|node| catches_up(&cluster, node, leader));
}

#[test]
fn a_store_without_a_cluster_compacts_its_log_early_too() {
    let Some(alone) = single_store_with_small_disk(48) else { return };
    for number in 0..240 {
        alone.ask(0, &format!("SET last {number}"));
        set_large(&alone, "same").unwrap();
    }
    // As the next start would find it.
    let (disk, copy) = (small_disk(&alone.members[0]), alone.members[0].directory.with_extension("copy"));
    let (done, said) =
        run(&["backup", "create", "--data-dir", disk.to_str().unwrap(), copy.to_str().unwrap()], "");
    assert!(done && said.contains("revision 480"), "{said}");
}

#[test]
fn a_store_without_a_cluster_gives_up_its_previous_snapshot_for_the_next() {
    let Some(alone) = single_store_with_small_disk(40) else { return };
    // Two snapshots fit, three do not.
    (0..30).for_each(|number| wait_for("there is room", || set_large(&alone, &format!("key{number}"))));
    for number in 0..4 {
        alone.ask(0, &format!("SET last {number}"));
        assert_eq!(alone.ask(0, "SAVE"), "+OK");
    }
}

#[test]
fn a_cluster_whose_disks_fill_up_refuses_writes_until_data_is_deleted() {
    let Some(cluster) = with_small_disks(48) else { return };
    let leader = cluster.leader();
    let mut stored = (0..120).filter(|number| set_large(&cluster, &format!("key{number}")).is_some()).count();
    // The log may still take some of the room.
    wait_for("it is full for good", || {
        stored += usize::from(set_large(&cluster, &format!("more{stored}")).is_some());
        cluster.log(leader).contains("is nearly full").then_some(())
    });
    assert!((8..40).contains(&stored), "{stored}");
    assert_eq!(cluster.ask(1, "DBSIZE"), format!(":{stored}"));
    assert_eq!(cluster.ask(1, "FLUSHALL"), "+OK");
    wait_for("there is room", || set_large(&cluster, "after"));
    (0..3).for_each(|node| catches_up(&cluster, node, leader));
}

#[test]
fn a_deletion_makes_room_although_the_log_is_short() {
    let Some(cluster) = with_small_disks(64) else { return };
    cluster.leader();
    (0..24).for_each(|number| wait_for("there is room", || set_large(&cluster, &format!("key{number}"))));
    for (node, member) in cluster.members.iter().enumerate() {
        wait_for("it has a snapshot", || {
            cluster.admin(node, &["snapshot"]).filter(|it| it["revision"] == 24)
        });
        fs::write(small_disk(member).join("other"), vec![0; 24 << 20]).unwrap();
    }
    let mut keys = (0..).map(|number| format!("SET small{number} 1"));
    wait_for("it is full", || ask(&cluster.members[0].clients, &keys.next()?).ok().filter(|it| it != "+OK"));
    assert_eq!(cluster.ask(0, "FLUSHALL"), "+OK");
    wait_for("there is room", || set_large(&cluster, "after"));
}

#[test]
fn a_leader_whose_disk_is_nearly_full_hands_over() {
    let mut cluster = Cluster::planned("atlas", LATE_ELECTIONS);
    if !use_small_disk(&mut cluster.members[0], 8) {
        return;
    }
    (0..3).for_each(|node| cluster.run(node));
    wait_for("it hands over", || (cluster.leader() != 0).then_some(()));
    assert_eq!(cluster.ask(0, "SET a 1"), "+OK");
}

#[test]
fn a_leader_with_room_does_not_fill_the_disks_of_its_followers() {
    let mut cluster = Cluster::planned("atlas", LATE_ELECTIONS);
    if !cluster.members[1..].iter_mut().all(|member| use_small_disk(member, 60)) {
        return;
    }
    (0..3).for_each(|node| cluster.run(node));
    assert_eq!(cluster.leader(), 0);
    let stored = (0..160).filter(|number| set_large(&cluster, &format!("key{number}")).is_some()).count();
    assert!((8..60).contains(&stored), "{stored}");
    assert_eq!(cluster.ask(1, "FLUSHALL"), "+OK");
    wait_for("there is room", || set_large(&cluster, "after"));
    (1..3).for_each(|node| catches_up(&cluster, node, 0));
}

#[test]
fn only_administrators_write_audit_records_into_the_rest_of_the_reserve() {
    let mut cluster = Cluster::planned("serve", LATE_ELECTIONS);
    if !cluster.members.iter_mut().all(|member| use_small_disk(member, 10)) {
        return;
    }
    (0..3).for_each(|node| cluster.run(node));
    cluster.login(0);
    let account = json!({ "username": "mallory", "password": "a long password" });
    let register = || cluster.http(0, "POST /api/v1/rpc/auth:register", "", &account).unwrap();
    let (status, answer) = register();
    assert!(status == 507 && answer.to_string().contains("nearly out of disk space"), "{answer}");
    assert_eq!(answer["error"]["code"], "DISK_FULL");
    cluster.members.iter().for_each(|member| fs::remove_file(small_disk(member).join("ballast")).unwrap());
    wait_for("there is room", || (register().0 == 200).then_some(()));
}

#[tokio::test(flavor = "multi_thread")]
async fn anonymous_sessions_leave_room_on_the_disks_of_a_cluster() {
    let mut cluster = Cluster::planned("serve", LATE_ELECTIONS);
    if !cluster.members.iter_mut().all(|member| use_small_disk(member, 64)) {
        return;
    }
    (0..3).for_each(|node| cluster.run(node));
    let mut admin = connect(&cluster, 1, &cluster.login(1)).await;
    assert!(fill(&cluster.url(2), None, 60_000).await.len() > 50);
    admin.request("kv:set", &json!({ "key": "a", "value": "x".repeat(500_000) })).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_whose_disk_is_full_says_so_and_drains_its_clients() {
    let config = format!("{LATE_ELECTIONS}limits.enabled = false\nservices.everyone = true");
    let mut cluster = Cluster::planned("serve", &config);
    if !use_small_disk(&mut cluster.members[2], 1) {
        return;
    }
    (0..3).for_each(|node| cluster.run(node));
    let leader = cluster.leader();
    let mut provider = connect(&cluster, leader, &cluster.login(2)).await;
    let (socket, call) = (events_socket(&cluster, 2).await, r#"{"event":"shop:buy","ack":1}"#);
    overlap_calls(socket, call, &mut provider, || write_megabytes(&cluster, leader, 2)).await;
    cluster.wait_for_failure(2);
    assert!(cluster.log(2).contains("is full: make room, then start the node again"));
}

#[test]
fn a_start_deletes_the_snapshots_and_backups_that_a_crash_has_left_unfinished() {
    let mut cluster = Cluster::start("atlas", LATE_ELECTIONS);
    cluster.leader();
    cluster.kill(2);
    let left = [
        "dump-00000000000000000007.rdb.tmp",
        "backup-staging/dump",
        "backup-by-hand/dump",
        ".helios-backup-0/LOCK",
        "notes.tmp",
    ];
    let left = left.map(|name| cluster.members[2].directory.join(name));
    for path in &left {
        fs::create_dir_all(path.parent().unwrap()).and_then(|()| fs::write(path, "half")).unwrap();
    }
    cluster.run(2);
    assert_eq!(left.map(|path| path.exists()), [false, false, false, false, true]);
}
