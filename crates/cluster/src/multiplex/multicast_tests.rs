use base::Random;
use futures_util::future::join_all;
use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};
use tokio::time::{sleep, timeout};

use super::super::LinkStream;
use super::super::multiplexer::OUTPUT_BYTES_MAX;
use super::super::stream_state::WINDOW_BYTES;
use super::super::tests::{CLIENT, LinkEnd, STUCK, end, ends, streams};
use super::*;

/// A follower and a leader with so many streams, which are all in one group.
async fn group_of(count: usize) -> ((LinkEnd, LinkEnd), Vec<(LinkStream, LinkStream)>, LinkGroup) {
    let (follower, mut leader) = ends();
    let streams = streams(&follower, &mut leader, count).await;
    let group = streams[0].1.forwarding_node(1).open_group();
    assert!(streams.iter().enumerate().all(|(member, (_, far))| join(far, &group, member)));
    ((follower, leader), streams, group)
}

fn join(stream: &LinkStream, group: &LinkGroup, member: usize) -> bool {
    stream.forwarding_node(1).join(group.id(), member)
}

/// What has arrived.
async fn read(stream: &mut LinkStream) -> Vec<u8> {
    let mut bytes = Vec::new();
    while let Ok(Ok(1..)) = timeout(STUCK, stream.read_buf(&mut bytes)).await {}
    bytes
}

#[tokio::test(start_paused = true)]
async fn what_a_group_gets_costs_the_link_the_same_whatever_its_size() {
    let ((follower, leader), mut streams, group) = group_of(200).await;
    sleep(STUCK).await;
    let before = follower.metrics.received_bytes.get();
    assert_eq!(group.send(&[&"one".into(), &"two".into()]), (200, vec![]));
    let all = join_all(streams.iter_mut().map(|(near, _)| read(near))).await;
    assert!(all.iter().all(|bytes| bytes == b"onetwo"));
    assert_eq!(follower.metrics.received_bytes.get() - before, 2 * (9 + 3));
    drop(group);
    sleep(STUCK).await;
    assert!(
        leader.link.with(|link| link.groups.is_empty()) && follower.link.with(|link| link.inbox.is_empty())
    );
}

#[tokio::test(start_paused = true)]
async fn each_stream_gets_its_own_bytes_and_those_of_its_groups_in_order() {
    for seed in 0..20 {
        let (_ends, mut streams, first) = group_of(4).await;
        let (groups, mut random) =
            ([first, streams[0].1.forwarding_node(1).open_group()], Random::seeded(seed));
        let (mut members, mut expected) = ([[true; 4], [false; 4]], vec![Vec::new(); 4]);
        for step in 0..=u8::MAX {
            let [group, member, action] = [2, 4, 8].map(|most| random.next_u64() as usize % most);
            match action {
                0 if members[group][member] => {
                    groups[group].remove(member);
                    members[group][member] = false;
                }
                0 | 1 if !members[group][member] => {
                    members[group][member] = join(&streams[member].1, &groups[group], member);
                }
                2 => {
                    streams[member].1.write_u8(step).await.unwrap();
                    expected[member].push(step);
                }
                3 if step % 4 == 0 => sleep(STUCK).await,
                _ => {
                    groups[group].send(&[&vec![step].into()]);
                    (0..4).filter(|it| members[group][*it]).for_each(|it| expected[it].push(step));
                }
            }
        }
        assert_eq!(join_all(streams.iter_mut().map(|(near, _)| read(near))).await, expected, "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_reader_drops_out_with_all_that_was_sent_before_and_returns_when_it_has_caught_up() {
    let (_ends, mut streams, group) = group_of(2).await;
    let mut sent = 0;
    while group.send(&[&vec![0; 10_000].into()]) != (1, vec![0]) {
        sent += 10_000;
        assert!(read(&mut streams[1].0).await.len() == 10_000 && sent < 2 * WINDOW_BYTES);
    }
    // A client that does not read may still write.
    streams[0].0.write_u8(7).await.unwrap();
    assert_eq!(read(&mut streams[0].1).await, [7]);
    assert!(!join(&streams[0].1, &group, 0));
    assert_eq!(read(&mut streams[0].0).await.len(), sent);
    assert!(join(&streams[0].1, &group, 0));
}

#[tokio::test(start_paused = true)]
async fn the_window_of_a_member_neither_grows_nor_shrinks() {
    let (_ends, mut streams, group) = group_of(1).await;
    let (near, far) = &mut streams[0];
    for _ in 0..100 {
        group.send(&[&vec![0; 20_000].into()]);
        timeout(STUCK, far.write_all(&[1; 20_000])).await.unwrap().unwrap();
        assert_eq!(read(near).await.len(), 40_000);
    }
    assert!(timeout(STUCK, far.write_all(&[1; WINDOW_BYTES])).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_stream_that_ends_or_leaves_is_reported_once_unless_it_is_removed() {
    let (_ends, streams, group) = group_of(5).await;
    let (mut near, mut far): (Vec<_>, Vec<_>) = streams.into_iter().unzip();
    drop((near.remove(0), far.remove(4)));
    far[1..3].iter().for_each(|far| far.forwarding_node(1).leave_groups());
    group.remove(2);
    sleep(STUCK).await;
    let (members, mut dropped) = group.send(&[]);
    dropped.sort_unstable();
    assert_eq!((members, dropped, group.send(&[])), (1, vec![0, 1, 4], (1, vec![])));
    assert!(!join(&far[0], &group, 0));
}

#[tokio::test(start_paused = true)]
async fn all_members_drop_out_of_a_link_that_takes_nothing() {
    let (connection, mut other) = duplex(100);
    let (mut leader, mut open) = (end(connection), Vec::new());
    LinkFrame::Open(CLIENT).write(1, &mut open);
    other.write_all(&open).await.unwrap();
    let stream = leader.arriving.recv().await.unwrap();
    let group = stream.forwarding_node(1).open_group();
    assert!(join(&stream, &group, 7));
    assert_eq!(group.send(&[&vec![0; OUTPUT_BYTES_MAX].into()]), (1, vec![]));
    assert_eq!(group.send(&[&"x".into()]), (0, vec![7]));
    assert!(!join(&stream, &group, 7));
}
