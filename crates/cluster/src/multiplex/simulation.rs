//! A leader with 99 followers, whose links are cut in the middle of frames or fall silent.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use base::Random;
use bytes::Bytes;
use futures_util::future::join_all;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, copy, duplex, split};
use tokio::sync::{oneshot, watch};
use tokio::time::{sleep, timeout};

use super::*;
use crate::tcp::{Stream, exchange};
use crate::wire::{self, NodeRequest, NodeResponse};
use telemetry::Metrics;

const FOLLOWERS: u64 = 99;
const CLIENTS: usize = 10;
const PUBLICATIONS: u64 = 60;
const PUBLICATION_BYTES: usize = 1_000;

const CLIENT: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST), 7);

fn publication(number: u64) -> Vec<u8> {
    number.to_le_bytes().repeat(PUBLICATION_BYTES / 8)
}

/// How a connection fails.
#[derive(Clone, Copy)]
enum Fault {
    /// Both nodes see its end.
    Cut,
    /// Only the follower does.
    HalfOpen,
    /// Neither does. It comes after some seconds, whatever the bytes: a link ends if several
    /// connections in a row carry nothing.
    Silence,
    /// Neither does, and no new connection can be opened until the link has ended.
    Partition,
}

/// The subscribers of one link that have caught up.
#[derive(Default)]
struct Audience {
    group: Option<LinkGroup>,
    /// The number of the next publication for the group.
    next: u64,
    /// Each member learns that number when it drops out.
    members: HashMap<usize, oneshot::Sender<u64>>,
}

impl Audience {
    fn join(&mut self, stream: &LinkStream, position: u64) -> Option<oneshot::Receiver<u64>> {
        let (node, member, (tell, dropped)) =
            (stream.forwarding_node(0), stream.id as usize, oneshot::channel());
        let group = self.group.get_or_insert_with(|| node.open_group());
        (position == self.next && node.join(group.id(), member)).then(|| {
            self.members.insert(member, tell);
            dropped
        })
    }

    fn send_next(&mut self) {
        let bytes = Bytes::from(publication(self.next));
        for member in self.group.iter().flat_map(|group| group.send(&[&bytes]).1) {
            self.members.remove(&member).unwrap().send(self.next).unwrap();
        }
        self.next += 1;
    }
}

struct Leader {
    /// The number of publications so far.
    published: watch::Receiver<u64>,
    metrics: Arc<LinkMetrics>,
    links: ServedLinks,
    /// Each connection has one of these, after a random number of bytes.
    faults: &'static [Fault],
    /// How many links were resumed, and how many have failed.
    resumes: AtomicU64,
    failures: AtomicU64,
}

impl Leader {
    /// Returns a connection, and whether it ends in a partition.
    fn connect(self: &Arc<Self>, random: &mut Random) -> (Box<dyn Stream>, bool) {
        let ((near, near_cable), (far, far_cable)) = (duplex(777), duplex(777));
        let fault = self.faults.get(random.next_u64() as usize % self.faults.len().max(1)).copied();
        // After the handshake.
        let bytes = [600, 30_000].map(|most| fault.map_or(u64::MAX, |_| 100 + random.next_u64() % most));
        tokio::spawn(cable(near_cable, far_cable, bytes, fault));
        tokio::spawn(Arc::clone(self).answer(Box::new(far)));
        (Box::new(near), matches!(fault, Some(Fault::Partition)))
    }

    async fn answer(self: Arc<Self>, mut connection: Box<dyn Stream>) -> io::Result<()> {
        if let Some((NodeRequest::ResumeLink { link, received }, _)) = wire::receive(&mut connection).await? {
            self.resumes.fetch_add(1, Ordering::Relaxed);
            self.links.resume(link, (connection, received));
            return Ok(());
        }
        let (published, audience) = (self.published.clone(), Arc::<Mutex<Audience>>::default());
        tokio::spawn(multicast(Arc::clone(&audience), published.clone()));
        let opened =
            move |stream, _| drop(tokio::spawn(serve(stream, Arc::clone(&audience), published.clone())));
        self.links.serve(LinkDriver::new(Arc::clone(&self.metrics), opened), connection).await
    }

    /// A follower whose clients resume at their positions until they have everything.
    async fn follower(self: &Arc<Self>, seed: u64) {
        let (random, mut positions) = (Arc::new(Mutex::new(Random::seeded(seed))), [0; CLIENTS]);
        loop {
            let (mut connection, is_last) = self.connect(&mut random.lock());
            let answer =
                exchange(&mut connection, &NodeRequest::Link { via: seed, groups: true, deep: false }, &[])
                    .await;
            let Ok((NodeResponse::Done(id), _)) = answer else { panic!("seed {seed}: {answer:?}") };
            let driver = LinkDriver::new(Metrics::new().group(), |_, _| ());
            let (link, leader, random) = (driver.link(), Arc::clone(self), Arc::clone(&random));
            let is_partitioned = AtomicBool::new(is_last);
            let dial = move || {
                let (connection, is_last) = leader.connect(&mut random.lock());
                let fails = is_partitioned.fetch_or(is_last, Ordering::Relaxed);
                std::future::ready(if fails { Err(io::ErrorKind::TimedOut.into()) } else { Ok(connection) })
            };
            tokio::spawn(carry_to_leader(driver, (connection, id.as_u64()), dial));
            let clients = positions.iter_mut().map(|position| subscribe(&link, position, seed));
            if join_all(clients).await.iter().all(Result::is_ok) {
                return;
            }
            self.failures.fetch_add(1, Ordering::Relaxed);
        }
    }
}

async fn cable(
    mut follower: DuplexStream,
    mut leader: DuplexStream,
    [up, down]: [u64; 2],
    fault: Option<Fault>,
) {
    let ((from_follower, mut to_follower), (from_leader, mut to_leader)) =
        (split(&mut follower), split(&mut leader));
    let (time, [up, down]) = match fault {
        Some(Fault::Silence) => (Duration::from_millis(10 * up), [u64::MAX; 2]),
        _ => (Duration::MAX, [up, down]),
    };
    let (mut from_follower, mut from_leader) = (from_follower.take(up), from_leader.take(down));
    tokio::select! {
        _ = copy(&mut from_follower, &mut to_leader) => {}
        _ = copy(&mut from_leader, &mut to_follower) => {}
        () = sleep(time) => {}
    }
    match fault {
        None | Some(Fault::Cut) => return,
        Some(Fault::HalfOpen) => drop(follower),
        Some(Fault::Silence | Fault::Partition) => {}
    }
    std::future::pending().await
}

/// Sends the group of a link each publication.
async fn multicast(audience: Arc<Mutex<Audience>>, mut published: watch::Receiver<u64>) {
    for number in 0..PUBLICATIONS {
        drop(published.wait_for(|count| *count > number).await);
        audience.lock().send_next();
    }
    audience.lock().members.clear();
}

/// Sends a client the publications after the position that it names: through the group if it can.
async fn serve(
    mut stream: LinkStream,
    audience: Arc<Mutex<Audience>>,
    mut published: watch::Receiver<u64>,
) -> io::Result<()> {
    stream.accept();
    let mut number = stream.read_u64().await?;
    while number < PUBLICATIONS {
        let dropped = audience.lock().join(&stream, number);
        if let Some(dropped) = dropped {
            number = dropped.await.map_err(io::Error::other)?;
        }
        published.wait_for(|count| *count > number).await.map_err(io::Error::other)?;
        stream.write_all(&publication(number)).await?;
        number += 1;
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

/// Runs until each client has each publication. Returns the resumed and the failed links, and the
/// bytes that the leader has sent.
async fn simulate(faults: &'static [Fault]) -> (u64, u64, u64) {
    let (publish, published) = watch::channel(0);
    let (links, resumes, failures) = Default::default();
    let leader =
        Arc::new(Leader { published, metrics: Metrics::new().group(), links, faults, resumes, failures });
    let publisher = async {
        for count in 1..=PUBLICATIONS {
            sleep(Duration::from_millis(500)).await;
            publish.send_replace(count);
        }
    };
    let followers = join_all((0..FOLLOWERS).map(|seed| leader.follower(seed)));
    timeout(Duration::from_secs(3_600), async { tokio::join!(publisher, followers) }).await.unwrap();
    (
        leader.resumes.load(Ordering::Relaxed),
        leader.failures.load(Ordering::Relaxed),
        leader.metrics.sent_bytes.get(),
    )
}

#[tokio::test(start_paused = true)]
async fn a_publication_crosses_each_of_99_links_once() {
    let (_, failures, bytes) = simulate(&[]).await;
    // The head of a frame has 9 bytes.
    let expected = FOLLOWERS * PUBLICATIONS * (PUBLICATION_BYTES + 9) as u64;
    assert!(
        failures == 0 && (expected..expected + expected / 50).contains(&bytes),
        "{failures}, {bytes} bytes"
    );
}

#[tokio::test(start_paused = true)]
async fn each_client_of_99_followers_gets_everything_once_while_their_links_fail() {
    let (_, failures, _) = simulate(&[Fault::Cut, Fault::Partition, Fault::Partition]).await;
    assert!(failures > 3 * FOLLOWERS, "{failures}");
}

#[tokio::test(start_paused = true)]
async fn no_client_of_99_followers_notices_that_connections_are_cut_or_stall() {
    let (resumes, failures, _) = simulate(&[Fault::Cut, Fault::HalfOpen, Fault::Silence]).await;
    assert!(resumes > 3 * FOLLOWERS && failures == 0, "{resumes} resumed, {failures} failed");
}
