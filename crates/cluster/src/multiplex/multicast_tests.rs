use base::Random;
use futures_util::future::join_all;
use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex, split};
use tokio::time::{sleep, timeout};

use super::super::LinkStream;
use super::super::multiplexer::OUTPUT_BYTES_MAX;
use super::super::stream_state::{BURST_BYTES, WINDOW_BYTES};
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
async fn a_member_may_be_behind_for_a_moment_but_not_without_bound() {
    let (_ends, mut streams, group) = group_of(2).await;
    let piece = Bytes::from(vec![0; BURST_BYTES / 16]);
    for _ in 0..15 {
        assert_eq!(group.send(&[&piece]), (2, vec![]));
        sleep(STUCK / 100).await;
    }
    assert_eq!(read(&mut streams[1].0).await.len(), 15 * piece.len());
    group.send(&[&piece, &piece]);
    sleep(STUCK / 100).await;
    assert_eq!(group.send(&[]), (1, vec![0]));
}

#[tokio::test(start_paused = true)]
async fn a_round_of_publications_crosses_the_link_once_for_streams_without_a_group() {
    let ((follower, leader), mut streams, _) = group_of(10).await;
    follower.link.deepen_received();
    leader.link.deepen_sent();
    let round = Vec::from_iter((0..=u8::MAX).map(|number| Bytes::from(vec![number; 100])));
    for (near, far) in &mut streams {
        assert!(round.iter().all(|frame| far.forwarding_node(1).try_write_shared(frame)));
        assert_eq!(read(near).await, round.concat());
    }
    assert_eq!(leader.metrics.deduplicated_bytes.get(), 9 * 256 * 100);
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

#[tokio::test(start_paused = true)]
async fn answers_to_members_dissolve_no_group() {
    let (_ends, streams, group) = group_of(100).await;
    // The link gets no turn meanwhile.
    let answers = streams.iter().zip(0..).filter(|((_, far), byte)| {
        far.forwarding_node(1).try_write_shared(&vec![*byte; OUTPUT_BYTES_MAX / 64].into())
    });
    assert!((1..100).contains(&answers.count()));
    assert_eq!(group.send(&[&"x".into()]), (100, vec![]));
}

#[tokio::test(start_paused = true)]
async fn bulk_transfers_on_a_slow_link_take_turns_and_dissolve_no_group() {
    let ((near, mut one), (far, mut other)) = (duplex(20_000), duplex(20_000));
    let (follower, mut leader) = (end(near), end(far));
    tokio::spawn(async move {
        let ((mut from_one, mut to_one), (mut from_other, mut to_other)) =
            (split(&mut one), split(&mut other));
        // 2 MB a second.
        let down = async {
            let mut piece = vec![0; 20_000];
            while let Ok(length @ 1..) = from_other.read(&mut piece).await {
                to_one.write_all(&piece[..length]).await.unwrap();
                sleep(STUCK / 10).await;
            }
        };
        tokio::join!(tokio::io::copy(&mut from_one, &mut to_other), down).0
    });
    let mut streams = streams(&follower, &mut leader, 101).await;
    let (_near, member) = streams.remove(0);
    let group = member.forwarding_node(1).open_group();
    assert!(join(&member, &group, 0));
    let downloads = streams.into_iter().zip(0..).map(|((mut near, mut far), seed)| {
        let mut random = Random::seeded(seed);
        tokio::spawn(async move {
            while far.write_all(&random.next_u64().to_le_bytes().repeat(2_000)).await.is_ok() {}
        });
        tokio::spawn(async move {
            let mut read = Vec::new();
            drop(timeout(STUCK * 80, near.read_to_end(&mut read)).await);
            read.len()
        })
    });
    let downloads = Vec::from_iter(downloads);
    for _ in 0..80 {
        sleep(STUCK).await;
        assert_eq!(group.send(&[&"x".into()]), (1, vec![]));
    }
    let least = join_all(downloads).await.into_iter().map(Result::unwrap).min();
    assert!(least > Some(WINDOW_BYTES), "{least:?} of about 160,000 bytes");
}
