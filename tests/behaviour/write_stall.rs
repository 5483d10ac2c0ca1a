//! Deletions whose records are larger than the disk reserve wait for compactions.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::process::Command;
use std::{fs, thread};

use crate::cluster_disks::{small_disk, use_disk};
use crate::cluster_members::catches_up;
use crate::cluster_nodes::{Cluster, LATE_ELECTIONS, wait_for};

const CLIENTS: usize = 50;
const DISK_MIB: u64 = 200;
const SNAPSHOT_MIB: u64 = 48;

/// Room for a snapshot, and half of the reserve.
const FREE_MIB: u64 = SNAPSHOT_MIB + 16;

/// Keys that take 2.5 times as much in the log as in a snapshot: 125 and 50 MB for all clients.
fn keys(client: usize) -> Vec<String> {
    let escaped = format!("{}\u{1}", "\\".repeat(7)).repeat(500);
    (0..250).map(|number| format!("{client}-{number}{escaped}")).collect()
}

fn request(words: &[&str]) -> String {
    let bulks: String = words.iter().map(|word| format!("${}\r\n{word}\r\n", word.len())).collect();
    format!("*{}\r\n{bulks}", words.len())
}

/// Sends a command with the keys of these clients. Returns the answer, if there is one.
fn send(address: &str, clients: impl Iterator<Item = usize>, command: &str) -> Option<String> {
    let keys = Vec::from_iter(clients.flat_map(keys));
    let words = keys.iter().flat_map(|key| [key, "1"].into_iter().take(1 + usize::from(command == "MSET")));
    let mut port = TcpStream::connect(address).ok()?;
    port.write_all(request(&Vec::from_iter([command].into_iter().chain(words))).as_bytes()).ok()?;
    BufReader::new(port).lines().next()?.ok()
}

fn store_keys(cluster: &Cluster) {
    for client in 0..CLIENTS {
        let set = || send(&cluster.members[0].clients, client..=client, "MSET");
        wait_for("there is room", || set().filter(|answer| answer == "+OK"));
    }
}

/// All clients delete their keys at once. Returns how many of them have succeeded.
fn delete_keys(address: &str) -> usize {
    // If that takes long, the leader hands over to the first node that has room again.
    let is_final = |answer: &String| !answer.starts_with("-TRYAGAIN");
    let attempts = |client| (0..5).map_while(move |_| send(address, client..=client, "DEL"));
    thread::scope(|scope| {
        let delete = |client| scope.spawn(move || attempts(client).find(is_final));
        let clients = Vec::from_iter((0..CLIENTS).map(delete));
        let answers = Vec::from_iter(clients.into_iter().map(|it| it.join().unwrap()));
        println!("the deletions were answered with {answers:?}");
        answers.iter().flatten().filter(|answer| *answer == ":250").count()
    })
}

/// Fills the disk of a node up to [`FREE_MIB`], also what a compaction reclaims.
fn fill_disk(cluster: &Cluster, node: usize, save: impl Fn()) {
    let disk = small_disk(&cluster.members[node]);
    let mut ballast = fs::File::options().append(true).open(disk.join("ballast")).unwrap();
    wait_for("it has a snapshot and little log", || {
        save();
        let free_mib = rustix::fs::statvfs(&disk).map(|it| (it.f_bavail * it.f_frsize) >> 20).unwrap();
        ballast.write_all(&vec![0; (free_mib.saturating_sub(FREE_MIB) << 20) as usize]).unwrap();
        let used_mib = DISK_MIB - FREE_MIB - (ballast.metadata().unwrap().len() >> 20);
        (used_mib < SNAPSHOT_MIB + 10).then_some(())
    });
}

/// Three nodes, of which the first one leads. `None` if this user may not mount the `small` disks.
fn start(small: &[usize]) -> Option<Cluster> {
    let mut cluster = Cluster::planned("atlas", LATE_ELECTIONS);
    small.iter().all(|node| use_disk(&mut cluster.members[*node], DISK_MIB, DISK_MIB)).then_some(())?;
    (0..3).for_each(|node| cluster.run(node));
    assert_eq!(cluster.leader(), 0);
    Some(cluster)
}

/// Name the leader last, or it would hand over.
fn fill_disks(cluster: &Cluster, small: &[usize]) {
    store_keys(cluster);
    for &node in small {
        catches_up(cluster, node, 0);
        fill_disk(cluster, node, || drop(cluster.admin(node, &["snapshot"])));
    }
    let is_noticed = |node| cluster.log(node).contains("is nearly full");
    wait_for("it is noticed", || small.iter().copied().all(is_noticed).then_some(()));
}

fn survives_deletions(small: &[usize]) {
    let Some(cluster) = start(small) else { return };
    fill_disks(&cluster, small);
    assert_eq!(delete_keys(&cluster.members[0].clients), CLIENTS);
    (1..3).for_each(|node| catches_up(&cluster, node, 0));
}

#[test]
fn on_a_store_without_a_cluster() {
    let mut store = Cluster::planned("atlas", "");
    if !use_disk(&mut store.members[0], DISK_MIB, DISK_MIB) {
        return;
    }
    store.launch(0, &[]);
    store_keys(&store);
    fill_disk(&store, 0, || drop(store.ask(0, "SAVE")));
    wait_for("it is noticed", || store.log(0).contains("is nearly full").then_some(()));
    let refusal = send(&store.members[0].clients, 0..20, "DEL").unwrap();
    assert!(refusal.starts_with("-MISCONF") && refusal.ends_with("in smaller batches"), "{refusal}");
    assert_eq!(delete_keys(&store.members[0].clients), CLIENTS);
}

#[test]
fn on_equal_disks() {
    survives_deletions(&[2, 1, 0]);
}

#[test]
fn on_the_followers_of_a_leader_with_room() {
    survives_deletions(&[1, 2]);
}

#[test]
fn on_a_follower_that_no_majority_needs() {
    survives_deletions(&[2]);
}

#[test]
fn a_snapshot_that_did_not_fit_is_made_as_soon_as_it_does() {
    let Some(cluster) = start(&[2]) else { return };
    fill_disks(&cluster, &[2]);
    let other = small_disk(&cluster.members[2]).join("other");
    fs::write(&other, vec![0; 24 << 20]).unwrap();
    (0..4).for_each(|client| drop(send(&cluster.members[0].clients, client..=client, "DEL")));
    wait_for("it fails", || cluster.log(2).contains("bytes free, and this needs").then_some(()));
    fs::remove_file(other).unwrap();
    assert_eq!(delete_keys(&cluster.members[0].clients), CLIENTS - 4);
    catches_up(&cluster, 2, 0);
}

#[test]
fn on_a_leader_that_sends_its_snapshot_to_a_node_that_hangs() {
    let Some(mut cluster) = start(&[1, 0]) else { return };
    cluster.kill(2);
    fill_disks(&cluster, &[1, 0]);
    cluster.run(2);
    let files = || fs::read_dir(&cluster.members[2].directory).unwrap().flatten().map(|it| it.path());
    wait_for("the transfer begins", || files().find(|it| it.extension().is_some_and(|it| it == "part")));
    cluster.signal(2, "-STOP");
    assert_eq!(delete_keys(&cluster.members[0].clients), CLIENTS);
    cluster.signal(2, "-CONT");
    catches_up(&cluster, 2, 0);
}

#[test]
fn a_leader_that_stops_hands_over_during_its_stall() {
    let Some(cluster) = start(&[2, 1, 0]) else { return };
    fill_disks(&cluster, &[2, 1, 0]);
    // Its next snapshot never ends.
    let disk = small_disk(&cluster.members[0]);
    let files = (0..200).map(|revision| disk.join(format!("dump-{revision:020}.rdb.tmp")));
    assert!(Command::new("mkfifo").args(files).status().unwrap().success());
    let address = cluster.members[1].clients.clone();
    thread::spawn(move || delete_keys(&address));
    wait_for("it stalls", || cluster.log(0).contains("writes wait for a log compaction").then_some(()));
    cluster.signal(0, "-TERM");
    let leader = || cluster.admin(1, &["status"])?["leader"]["name"].as_str().map(str::to_owned);
    wait_for("it hands over", || leader().filter(|name| *name != cluster.members[0].name));
}
