use std::time::Duration;

use futures_util::future::join_all;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::sleep;

use super::super::tests::{LinkEnd, ends, streams};
use super::super::{LinkGroup, LinkStream};
use super::*;

const LIMIT: usize = 100_000;
const MOMENT: Duration = Duration::from_millis(1);

/// A follower with a limit, its leader, and both ends of their streams.
struct Limited {
    follower: LinkEnd,
    _leader: LinkEnd,
    streams: Vec<(LinkStream, LinkStream)>,
}

impl Limited {
    async fn with_streams(count: usize) -> Self {
        let (follower, mut leader) = ends();
        follower.link.limit_backlog(LIMIT);
        Self { streams: streams(&follower, &mut leader, count).await, follower, _leader: leader }
    }

    fn group(&self, members: impl IntoIterator<Item = usize>) -> LinkGroup {
        let group = self.streams[0].1.forwarding_node(1).open_group();
        for member in members {
            assert!(self.streams[member].1.forwarding_node(1).join(group.id(), member));
        }
        group
    }

    /// Sends a chunk and lets time pass. Returns the evictions so far.
    async fn send(&self, group: &LinkGroup, bytes: usize, pause: Duration) -> u64 {
        group.send(&[&vec![0; bytes].into()]);
        sleep(pause).await;
        self.follower.metrics.evictions.get()
    }

    async fn can_read(&mut self, member: usize, bytes: usize) -> bool {
        self.streams[member].0.read_exact(&mut vec![0; bytes]).await.is_ok()
    }
}

#[tokio::test(start_paused = true)]
async fn above_the_limit_the_streams_with_the_oldest_chunks_are_reset() {
    let mut link = Limited::with_streams(5).await;
    let closed = tokio::spawn(link.streams[4].0.closed());
    let all = link.group(0..5);
    // Each has less than a window, and the last stream is the first to fall behind.
    for (member, evictions) in [(4, 0), (3, 0), (2, 0), (1, 1), (0, 2)] {
        assert_eq!(link.send(&link.group([member]), 30_000, 2 * BURST).await, evictions);
    }
    assert!(closed.is_finished() && link.streams[4].1.write_u8(0).await.is_err());
    for member in 0..5 {
        assert_eq!(link.can_read(member, 30_000).await, member < 3);
    }
    assert_eq!((link.follower.link.with(|link| link.backlog.bytes()), all.send(&[]).0), (0, 3));
}

#[tokio::test(start_paused = true)]
async fn a_chunk_counts_once_for_its_group() {
    let link = Limited::with_streams(8).await;
    let all = link.group(0..8);
    link.send(&all, 30_000, 2 * BURST).await;
    assert_eq!(link.send(&all, 30_000, 2 * BURST).await, 0);
}

#[tokio::test(start_paused = true)]
async fn a_reader_that_always_has_something_left_is_not_taken_for_the_slowest() {
    let mut link = Limited::with_streams(3).await;
    let steady = link.group([0]);
    link.send(&steady, 100, 2 * BURST).await;
    link.send(&link.group([1]), 60_000, 2 * BURST).await;
    link.send(&steady, 100, 2 * BURST).await;
    assert!(link.can_read(0, 100).await);
    assert_eq!(link.send(&link.group([2]), 60_000, MOMENT).await, 1);
    assert!(link.can_read(0, 100).await && !link.can_read(1, 1).await);
}

#[tokio::test(start_paused = true)]
async fn a_burst_may_take_twice_the_limit() {
    let link = Limited::with_streams(4).await;
    for (member, evictions) in [0, 0, 0, 1].into_iter().enumerate() {
        assert_eq!(link.send(&link.group([member]), 60_000, MOMENT).await, evictions);
    }
}

#[tokio::test(start_paused = true)]
async fn the_queues_of_tiny_chunks_count() {
    let mut link = Limited::with_streams(100).await;
    let all = link.group(0..100);
    for _ in 0..100 {
        link.send(&all, 1, BURST).await;
    }
    let left = join_all(link.streams.iter_mut().map(|(near, _)| near.read_u8())).await;
    let left = left.iter().flatten().count();
    assert!((1..=LIMIT / (100 * size_of::<UnreadChunk>()) * 2).contains(&left), "{left}");
}

#[tokio::test(start_paused = true)]
async fn readers_get_their_turn_before_anybody_is_evicted() {
    let mut link = Limited::with_streams(100).await;
    let groups = [link.group(0..100), link.group(0..100)];
    let read = |(mut near, far): (LinkStream, LinkStream)| {
        tokio::spawn(async move { near.read_exact(&mut [0; 1_000]).await.map(|_| far) })
    };
    let readers = Vec::from_iter(link.streams.drain(..).map(read));
    sleep(MOMENT).await;
    // Chunks of alternating groups are not joined, so the queues take many times the limit.
    for group in groups.iter().cycle().take(1_000) {
        group.send(&[&"x".into()]);
    }
    assert!(join_all(readers).await.into_iter().all(|read| read.unwrap().is_ok()));
    assert_eq!(link.follower.metrics.evictions.get(), 0);
}
