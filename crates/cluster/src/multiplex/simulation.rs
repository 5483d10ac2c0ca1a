//! A leader with 99 followers, whose links are cut in the middle of frames or fall silent.

use std::sync::atomic::{AtomicU64, Ordering};

use base::Random;
use futures_util::future::join_all;
use tokio::io::{DuplexStream, copy, duplex};
use tokio::sync::watch;
use tokio::time::sleep;

use super::*;
use telemetry::Metrics;

const FOLLOWERS: u64 = 99;
const CLIENTS: usize = 10;
const PUBLICATIONS: u64 = 60;
const PUBLICATION_BYTES: usize = 1_000;

const CLIENT: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST), 7);

fn publication(number: u64) -> Vec<u8> {
    number.to_le_bytes().repeat(PUBLICATION_BYTES / 8)
}

struct Leader {
    /// The number of publications so far.
    published: watch::Receiver<u64>,
    metrics: Arc<LinkMetrics>,
    /// How many links have failed.
    failures: AtomicU64,
}

impl Leader {
    /// Opens a link to a follower that fails after so many bytes, by its end or in silence.
    fn link(&self, bytes: u64, is_silent: bool) -> MultiplexedLink {
        let ((near, near_cable), (far, far_cable)) = (duplex(777), duplex(777));
        tokio::spawn(cable(near_cable, far_cable, bytes, is_silent));
        let published = self.published.clone();
        let opened = move |stream, _| drop(tokio::spawn(serve(stream, published.clone())));
        tokio::spawn(MultiplexedLink::start(far, Arc::clone(&self.metrics), opened).1);
        let (link, run) = MultiplexedLink::start(near, Metrics::new().group(), |_, _| ());
        tokio::spawn(run);
        link
    }

    /// A follower whose clients resume at their positions until they have everything.
    async fn follower(&self, seed: u64, bytes_max: u64) {
        let (mut random, mut positions) = (Random::seeded(seed), [0; CLIENTS]);
        loop {
            let link = self.link(random.next_u64() % bytes_max, random.next_u64().is_multiple_of(4));
            let clients = positions.iter_mut().map(|position| subscribe(&link, position, seed));
            if join_all(clients).await.iter().all(Result::is_ok) {
                return;
            }
            self.failures.fetch_add(1, Ordering::Relaxed);
        }
    }
}

async fn cable(follower: DuplexStream, leader: DuplexStream, bytes: u64, is_silent: bool) {
    let ((mut from_follower, mut to_follower), (from_leader, mut to_leader)) =
        (split(follower), split(leader));
    let mut from_leader = from_leader.take(bytes);
    tokio::select! {
        _ = copy(&mut from_follower, &mut to_leader) => {}
        _ = copy(&mut from_leader, &mut to_follower) => {}
    }
    if is_silent {
        std::future::pending::<()>().await;
    }
}

/// Sends a client the publications after the position that it names.
async fn serve(mut stream: LinkStream, mut published: watch::Receiver<u64>) -> io::Result<()> {
    stream.accept();
    for number in stream.read_u64().await?..PUBLICATIONS {
        published.wait_for(|count| *count > number).await.map_err(io::Error::other)?;
        stream.write_all(&publication(number)).await?;
    }
    Ok(())
}

async fn subscribe(link: &MultiplexedLink, position: &mut u64, seed: u64) -> io::Result<()> {
    let (mut stream, mut read) = (link.open(CLIENT).await?, [0; PUBLICATION_BYTES]);
    stream.write_u64(*position).await?;
    while *position < PUBLICATIONS {
        let outcome = stream.read_exact(&mut read).await;
        outcome
            .inspect_err(|error| assert_eq!(error.kind(), io::ErrorKind::ConnectionReset, "seed {seed}"))?;
        assert!(read[..] == publication(*position), "seed {seed}: {position} is not the next publication");
        *position += 1;
    }
    Ok(())
}

/// Runs until each client has each publication. Returns the failed links, and the bytes that the leader has sent.
async fn simulate(link_bytes_max: u64) -> (u64, u64) {
    let (publish, published) = watch::channel(0);
    let leader = Leader { published, metrics: Metrics::new().group(), failures: AtomicU64::new(0) };
    let publisher = async {
        for count in 1..=PUBLICATIONS {
            sleep(Duration::from_millis(500)).await;
            publish.send_replace(count);
        }
    };
    let followers = join_all((0..FOLLOWERS).map(|seed| leader.follower(seed, link_bytes_max)));
    timeout(Duration::from_secs(3_600), async { tokio::join!(publisher, followers) }).await.unwrap();
    (leader.failures.into_inner(), leader.metrics.sent_bytes.get())
}

#[tokio::test(start_paused = true)]
async fn a_publication_crosses_each_of_99_links_once() {
    let (failures, bytes) = simulate(u64::MAX).await;
    // A reference has 9 bytes.
    let expected = FOLLOWERS * PUBLICATIONS * (PUBLICATION_BYTES + 9 * CLIENTS) as u64;
    assert!(
        failures == 0 && (expected..expected + expected / 50).contains(&bytes),
        "{failures}, {bytes} bytes"
    );
}

#[tokio::test(start_paused = true)]
async fn each_client_of_99_followers_gets_everything_once_while_their_links_fail() {
    let (failures, _) = simulate(30_000).await;
    assert!(failures > 3 * FOLLOWERS, "{failures}");
}
