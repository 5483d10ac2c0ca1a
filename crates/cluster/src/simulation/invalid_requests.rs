//! Requests of a leader that is faulty or deposed, or that come late.

use std::io::Read;
use std::sync::Arc;
use std::time::Duration;

use base::Random;
use bytes::Bytes;
use store::disk::Disk;
use store::{Command, LogEntry, LogPayload, LogPosition, SnapshotMeta, Value, Vote, encode_entries};
use tokio::time::sleep;

use super::world::World;
use super::{in_simulated_time, until};
use crate::node::RaftNode;
use crate::raft_types::vote;
use crate::wire::{Appended, NodeRequest, NodeResponse};

/// A cluster at rest, with its leader, the vote of that leader, and a follower.
async fn settled() -> (Arc<World>, Arc<RaftNode>, Vote, usize) {
    let world = World::new(3, 1, None);
    world.heal().await;
    world.agree().await;
    let leader = (0..3).find(|machine| world.node(*machine).unwrap().leads()).unwrap();
    let node = world.node(leader).unwrap();
    let vote = vote(&node.server_metrics().vote);
    (world, node, vote, (leader + 1) % 3)
}

/// The first request for a snapshot that no leader has.
fn other_snapshot(vote: Vote, term: u64) -> NodeRequest {
    let (at, members) = (LogPosition { term, index: 1_000 }, Default::default());
    let meta = Box::new(SnapshotMeta { epoch: 1, revision: 1_000, at, members_at: None, members });
    NodeRequest::Snapshot { vote, meta, offset: 0, length: 100 }
}

#[test]
fn what_no_correct_leader_sends_is_refused_and_leaves_the_log_readable() {
    in_simulated_time(async {
        let (world, leader, vote, machine) = settled().await;
        let follower = world.node(machine).unwrap();
        let (previous, next) = (follower.replica.applied().0, Vote { term: vote.term + 1, ..vote });
        let LogPosition { term, index } = previous.unwrap();
        let append = |vote, entries: &[(u64, u64)]| {
            let blank =
                |&(term, index)| LogEntry { at: LogPosition { term, index }, payload: LogPayload::Blank };
            let mut bytes = Vec::new();
            encode_entries(&Vec::from_iter(entries.iter().map(blank)), &mut bytes);
            (NodeRequest::Append { vote, previous, commit: None, partitioned: false }, Bytes::from(bytes))
        };
        for ((request, bytes), expected) in [
            (append(vote, &[(term, index + 2)]), "does not follow"),
            (append(vote, &[(term, index + 1), (term, index + 5)]), "does not follow"),
            (append(vote, &[(term - 1, index + 1)]), "does not follow"),
            (append(vote, &[(next.term, index + 1)]), "later term"),
            (append(Vote { committed: false, ..next }, &[]), "not an elected leader"),
            (append(Vote { node: follower.id(), ..next }, &[]), "not an elected leader"),
            ((other_snapshot(vote, next.term), Bytes::new()), "later term"),
        ] {
            let response = follower.handle(request, bytes).await;
            assert!(
                matches!(&response, NodeResponse::Error { text, .. } if text.contains(expected)),
                "{response:?}"
            );
        }
        world.power_off(machine);
        world.power_on(machine).await;
        leader.store().run(Command::set(*b"key", Value::bytes(vec![1]))).await.unwrap().unwrap();
        world.agree().await;
        world.stop().await;
    });
}

#[test]
fn the_snapshot_of_a_deposed_leader_is_answered_with_the_newer_vote() {
    in_simulated_time(async {
        let (world, _, current, machine) = settled().await;
        let request = other_snapshot(Vote { term: current.term - 1, ..current }, 0);
        let response = world.node(machine).unwrap().handle(request, Bytes::new()).await;
        assert!(
            matches!(response, NodeResponse::SnapshotInstalled { vote } if vote == current),
            "{response:?}"
        );
        world.stop().await;
    });
}

#[test]
fn a_late_snapshot_whose_entries_a_follower_has_commits_them() {
    in_simulated_time(async {
        let (world, leader, vote, machine) = settled().await;
        let follower = world.node(machine).unwrap();
        world.slow.lock().insert(machine, |_, _| Duration::from_secs(100));
        let previous = follower.log.state().last;
        let write = async |key| leader.store().run(Command::set([key], Value::bytes(vec![1]))).await.unwrap();
        write(1).await.unwrap();
        leader.take_snapshot().await.unwrap();
        write(2).await.unwrap();
        // It gets the entries without learning that they are committed, and then the snapshot.
        let (mut entries, mut content) = (Vec::new(), Vec::new());
        encode_entries(&leader.log.read(previous.unwrap().index + 1..u64::MAX, usize::MAX), &mut entries);
        let append = NodeRequest::Append { vote, previous, commit: None, partitioned: false };
        assert!(matches!(
            follower.handle(append, entries.into()).await,
            NodeResponse::Appended(Appended::All)
        ));
        let file = leader.replica.snapshot_file().unwrap();
        let length = file.open().unwrap().read_to_end(&mut content).unwrap() as u64;
        let snapshot = NodeRequest::Snapshot { vote, meta: Box::new(file.meta.clone()), offset: 0, length };
        let response = follower.handle(snapshot, content.into()).await;
        assert!(matches!(response, NodeResponse::SnapshotInstalled { .. }), "{response:?}");
        until("it has applied them", || follower.store().view().value(&[1]).is_some()).await;
        let files = world.machines.lock()[machine].disk.list(&follower.store().options().data_dir).unwrap();
        assert!(!files.is_empty() && files.iter().all(|file| file.extension() != Some("part".as_ref())));
        world.slow.lock().clear();
        world.agree().await;
        world.stop().await;
    });
}

#[test]
fn a_snapshot_is_sent_again_if_the_follower_has_lost_its_first_pieces() {
    in_simulated_time(async {
        let (world, leader, vote, machine) = settled().await;
        world.power_off(machine);
        let mut random = Random::seeded(1);
        for key in 0..30 {
            let value = Vec::from_iter((0..12_500).flat_map(|_| random.next_u64().to_le_bytes()));
            leader.store().run(Command::set([key], Value::bytes(value))).await.unwrap().unwrap();
        }
        sleep(Duration::from_secs(10)).await;
        world.slow.lock().insert(machine, |request, bytes| match request {
            NodeRequest::Snapshot { .. } if bytes > 0 => Duration::from_secs(3),
            _ => Duration::ZERO,
        });
        world.power_on(machine).await;
        let follower = world.node(machine).unwrap();
        for _ in 0..10 {
            sleep(Duration::from_secs(1)).await;
            follower.handle(other_snapshot(vote, vote.term), Bytes::new()).await;
        }
        let has_all = || follower.store().view().value(&[29]).is_some();
        assert!(!has_all());
        until("it has caught up", has_all).await;
        world.stop().await;
    });
}
