//! Both ends of a link on a simulated connection, with a clock that stands still.

use std::time::Duration;

use base::Random;
use bytes::Bytes;
use futures_util::future::join_all;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex, split};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::driver::SILENCE_MAX;
use super::frame::{FIRST_GROUP, LinkFrame};
use super::multiplexer::OUTPUT_BYTES_MAX;
use super::receiving::SLICE;
use super::stream_state::WINDOW_BYTES;
use super::*;
use telemetry::Metrics;

pub(super) const CLIENT: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST), 7);

/// Time stands still in these tests, so this passes only if all tasks wait for something else.
pub(super) const STUCK: Duration = Duration::from_millis(100);

pub(super) struct LinkEnd {
    pub(super) link: MultiplexedLink,
    pub(super) metrics: Arc<LinkMetrics>,
    pub(super) arriving: mpsc::UnboundedReceiver<LinkStream>,
    task: JoinHandle<io::Result<()>>,
}

pub(super) fn end(connection: DuplexStream) -> LinkEnd {
    let ((opened, arriving), metrics) = (mpsc::unbounded_channel(), Metrics::new().group::<LinkMetrics>());
    let opened = move |stream, client| {
        assert_eq!(client, CLIENT);
        drop(opened.send(stream));
    };
    let mut driver = LinkDriver::new(Arc::clone(&metrics), opened);
    let link = driver.link();
    LinkEnd { link, metrics, arriving, task: tokio::spawn(async move { driver.carry(connection, 0).await }) }
}

/// A follower and a leader, with a connection that splits frames.
pub(super) fn ends() -> (LinkEnd, LinkEnd) {
    let (one, other) = duplex(1_001);
    (end(one), end(other))
}

pub(super) async fn streams(
    follower: &LinkEnd,
    leader: &mut LinkEnd,
    count: usize,
) -> Vec<(LinkStream, LinkStream)> {
    let mut streams = Vec::new();
    for _ in 0..count {
        let accept = async { leader.arriving.recv().await.inspect(LinkStream::accept).unwrap() };
        let (opened, accepted) = tokio::join!(follower.link.open(CLIENT), accept);
        streams.push((opened.unwrap(), accepted));
    }
    streams
}

/// Writes until it has to wait. Returns how many bytes that were.
async fn fill(stream: &mut LinkStream, mut chunk: impl FnMut() -> Vec<u8>) -> usize {
    let mut written = 0;
    while let Ok(bytes) = timeout(STUCK, stream.write(&chunk())).await {
        written += bytes.unwrap();
    }
    written
}

#[tokio::test(start_paused = true)]
async fn each_stream_gets_its_own_bytes_in_order_whatever_the_others_repeat() {
    let (follower, mut leader) = ends();
    let echo = async |(seed, (near, far)): (usize, (LinkStream, LinkStream))| {
        let mut random = Random::seeded(seed as u64);
        // Few enough kinds that they repeat, and too many to be remembered.
        let mut piece = || {
            vec![(random.next_u64() % 6) as u8; [1, 7, 300, 16_384, 40_000][(random.next_u64() % 5) as usize]]
        };
        let pieces: Vec<Vec<u8>> = (0..40).map(|_| piece()).collect();
        let ((mut from_near, mut to_near), (mut from_far, mut to_far)) = (split(near), split(far));
        let write = async {
            for piece in &pieces {
                to_near.write_all(piece).await?;
                tokio::task::yield_now().await;
            }
            to_near.shutdown().await
        };
        let answer = async { tokio::io::copy(&mut from_far, &mut to_far).await.and(to_far.shutdown().await) };
        let mut echoed = Vec::new();
        tokio::try_join!(write, answer, from_near.read_to_end(&mut echoed)).unwrap();
        assert!(echoed == pieces.concat(), "the stream with seed {seed} has other bytes");
    };
    join_all(streams(&follower, &mut leader, 20).await.into_iter().enumerate().map(echo)).await;
    assert!(follower.metrics.deduplicated_bytes.get() > 0);
    assert_eq!((follower.metrics.clients.get(), leader.metrics.clients.get()), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn what_many_streams_get_crosses_the_link_once() {
    let (follower, mut leader) = ends();
    let mut streams = streams(&follower, &mut leader, 100).await;
    let publication: Vec<u8> = (0..40_000_u32).map(|at| (at % 251) as u8).collect();
    for (_, far) in &mut streams {
        far.write_all(&publication).await.unwrap();
    }
    for (near, _) in &mut streams {
        let mut read = vec![0; publication.len()];
        near.read_exact(&mut read).await.unwrap();
        assert!(read == publication);
    }
    assert!(follower.metrics.received_bytes.get() < 45_000);
}

#[tokio::test(start_paused = true)]
async fn shared_bytes_are_written_whole_and_in_order_or_not_at_all() {
    let (follower, mut leader) = ends();
    let (mut near, mut far) = streams(&follower, &mut leader, 1).await.remove(0);
    let (node, shared) = (far.forwarding_node(1), Bytes::from_iter((0..40_000).map(|at| (at % 251) as u8)));
    far.write_all(b"first").await.unwrap();
    assert!(node.try_write_shared(&shared));
    assert!(!node.try_write_shared(&shared), "the window has room for a part only");
    let mut read = vec![0; 40_005];
    near.read_exact(&mut read).await.unwrap();
    assert!(read == [b"first", &*shared].concat());
    sleep(STUCK).await;
    assert!(node.try_write_shared(&"last".into()));
    assert_eq!(timeout(STUCK, near.read(&mut read)).await.unwrap().unwrap(), 4, "it waits for nothing else");
    drop(far);
    assert!(!node.try_write_shared(&"late".into()));
}

#[tokio::test(start_paused = true)]
async fn a_publication_that_arrives_during_a_fan_out_joins_its_remaining_writes() {
    let (one, other) = duplex(100_000);
    let (follower, mut leader) = (end(one), end(other));
    let (near, far): (Vec<_>, Vec<_>) = streams(&follower, &mut leader, 20 * SLICE).await.into_iter().unzip();
    let nodes: Vec<_> = far.iter().map(|far| far.forwarding_node(1)).collect();
    let publish = move || assert!(nodes.iter().all(|node| node.try_write_shared(&"x".into())));
    let read = |(number, mut near): (usize, LinkStream)| {
        let again = (number == 0).then(|| publish.clone());
        tokio::spawn(async move {
            let bytes = near.read(&mut [0; 2]).await.unwrap();
            again.inspect(|publish| publish());
            bytes
        })
    };
    let reads: Vec<_> = near.into_iter().enumerate().map(read).collect();
    sleep(STUCK).await;
    publish();
    let joined = join_all(reads).await.into_iter().flatten().filter(|bytes| *bytes == 2).count();
    assert!(joined >= 10 * SLICE, "{joined}");
}

#[tokio::test(start_paused = true)]
async fn a_cut_link_takes_no_bytes_and_is_not_resumed_at_a_position_that_the_ring_lacks() {
    let (opened, mut arriving) = mpsc::unbounded_channel();
    let mut driver = LinkDriver::new(Metrics::new().group(), move |stream, _| drop(opened.send(stream)));
    let mut open = Vec::new();
    LinkFrame::Open(CLIENT).write(1, &mut open);
    driver.carry(tokio::io::join(&open[..], tokio::io::sink()), 0).await.unwrap();
    let mut stream = arriving.recv().await.unwrap();
    // The other node says nothing over the next connection.
    let (connection, _other) = duplex(100);
    assert!(timeout(STUCK, driver.carry(connection, 0)).await.is_err());
    assert!(!stream.forwarding_node(1).try_write_shared(&"x".into()));
    assert_eq!(fill(&mut stream, || vec![0]).await, 0);
    assert!(driver.carry(duplex(1).0, 1_000).await.is_err());
    drop(driver);
    assert_eq!(stream.write_u8(0).await.unwrap_err().kind(), io::ErrorKind::ConnectionReset);
}

#[tokio::test(start_paused = true)]
async fn a_slow_reader_holds_up_its_own_writer_only() {
    let (follower, mut leader) = ends();
    let mut streams = streams(&follower, &mut leader, 3).await;
    assert!((WINDOW_BYTES / 2..=WINDOW_BYTES).contains(&fill(&mut streams[0].1, || vec![0; 1_000]).await));
    assert!(fill(&mut streams[1].1, || vec![0]).await <= WINDOW_BYTES / 64, "a tiny chunk takes memory too");
    streams[2].1.write_u8(7).await.unwrap();
    assert_eq!(streams[2].0.read_u8().await.unwrap(), 7);
    streams[0].0.read_exact(&mut [0; WINDOW_BYTES / 2]).await.unwrap();
    assert!(fill(&mut streams[0].1, || vec![0; 1_000]).await > 0, "it goes on once its reader does");
}

#[tokio::test(start_paused = true)]
async fn a_link_that_takes_nothing_holds_up_all_writers_until_it_does() {
    let (connection, mut other) = duplex(100);
    let mut leader = end(connection);
    let mut opens = Vec::new();
    (1..=30).for_each(|id| LinkFrame::Open(CLIENT).write(id, &mut opens));
    other.write_all(&opens).await.unwrap();
    let (mut random, mut written, mut streams) = (Random::seeded(1), 0, Vec::new());
    for _ in 0..30 {
        let mut stream = leader.arriving.recv().await.unwrap();
        written += fill(&mut stream, || random.next_u64().to_le_bytes().repeat(1_000)).await;
        streams.push(stream);
    }
    assert!(written < OUTPUT_BYTES_MAX + 2 * WINDOW_BYTES, "{written}");
    tokio::spawn(async move { tokio::io::copy(&mut other, &mut tokio::io::sink()).await });
    timeout(STUCK, streams[29].write_u8(1)).await.unwrap().unwrap();
}

#[tokio::test(start_paused = true)]
async fn the_last_bytes_of_a_closed_stream_are_read_and_a_refused_one_fails() {
    let (follower, mut leader) = ends();
    let (mut near, mut far) = streams(&follower, &mut leader, 1).await.remove(0);
    far.write_all(b"bye").await.unwrap();
    drop(far);
    let mut read = String::new();
    near.read_to_string(&mut read).await.unwrap();
    assert_eq!((&*read, near.write_u8(1).await.unwrap_err().kind()), ("bye", io::ErrorKind::BrokenPipe));
    let (refused, ()) =
        tokio::join!(follower.link.open(CLIENT), async { drop(leader.arriving.recv().await) });
    assert!(refused.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_quiet_link_stays_and_a_lost_one_is_no_end_of_file() {
    let (follower, mut leader) = ends();
    let (mut near, mut far) = streams(&follower, &mut leader, 1).await.remove(0);
    sleep(10 * SILENCE_MAX).await;
    far.write_u8(7).await.unwrap();
    assert_eq!(near.read_u8().await.unwrap(), 7);
    let closed = tokio::spawn(near.closed());
    sleep(STUCK).await;
    leader.task.abort();
    assert_eq!(timeout(STUCK, closed).await.unwrap().unwrap(), ClosedBy::Peer);
    for stream in [&mut near, &mut far] {
        assert_eq!(stream.read_u8().await.unwrap_err().kind(), io::ErrorKind::ConnectionReset);
    }
    assert!(follower.link.is_broken() && follower.link.open(CLIENT).await.is_err());
    assert_eq!((follower.metrics.links.get(), leader.metrics.links.get()), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn silence_and_invalid_frames_end_the_link() {
    let frames = |frames: &[LinkFrame<'_>]| {
        let mut bytes = Vec::new();
        frames.iter().for_each(|frame| frame.write(1, &mut bytes));
        bytes
    };
    let (open, big, again) = (LinkFrame::Open(CLIENT), LinkFrame::Data(&[0; 16_384]), LinkFrame::Repeat(0));
    for (bytes, expected) in [
        (Vec::new(), "timed out"),
        (vec![99; 9], "kind 99"),
        (vec![1; 9], "16843009 bytes"),
        (frames(&[LinkFrame::Data(&[])]), "has 0 bytes"),
        (frames(&[again]), "unknown chunk"),
        (frames(&[open, open]), "opened twice"),
        (frames(&[open, big, again, again, again]), "exceeds its window"),
    ] {
        let (connection, mut other) = duplex(100_000);
        let leader = end(connection);
        other.write_all(&bytes).await.unwrap();
        let error = leader.task.await.unwrap().unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

/// A frame about one of few streams and groups, so that frames meet each other's state.
fn any_frame(random: &mut Random) -> (u32, LinkFrame<'static>) {
    let mut one_of = |values: &[u32]| values[random.next_u64() as usize % values.len()];
    let ids = [0, 1, 2, FIRST_GROUP, u32::MAX];
    let frames = [
        LinkFrame::Open(CLIENT),
        LinkFrame::Accept,
        LinkFrame::Data(&[7; 16_384][..one_of(&[1, 100, 16_384]) as usize]),
        LinkFrame::Repeat(one_of(&[0, 1, 16, u32::MAX])),
        LinkFrame::Credit(one_of(&[0, 1, u32::MAX])),
        LinkFrame::Finish,
        LinkFrame::Close,
        LinkFrame::Join(one_of(&ids)),
        LinkFrame::Leave(one_of(&ids)),
        LinkFrame::Congested,
        LinkFrame::Drained,
    ];
    (one_of(&ids), frames[random.next_u64() as usize % frames.len()])
}

#[test]
fn no_order_of_frames_reads_and_writes_causes_a_panic() {
    let (metrics, waker) = (Metrics::new().group::<LinkMetrics>(), Waker::noop());
    for seed in 0..500 {
        println!("seed {seed}");
        let (mut random, mut link) = (Random::seeded(seed), Multiplexer::new(Arc::clone(&metrics)));
        for _ in 0..200 {
            let (id, frame) = any_frame(&mut random);
            // An error would end the link. Going on reaches more states.
            let _ = link.receive(id, frame);
            match random.next_u64() % 8 {
                0 => drop(link.poll_read(id, &mut tokio::io::ReadBuf::new(&mut [0; 10_000]), waker)),
                1 => drop(link.poll_write(id, &[7; 10_000], waker)),
                2 => link.close(id),
                3 => link.fan_out(),
                _ => {}
            }
        }
    }
}
