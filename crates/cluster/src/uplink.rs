//! The connections over which a follower forwards its clients to the leader: one link for all web
//! clients, and a connection for each other one.

use std::future::pending;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use listener::PendingConnections;
use tokio::sync::{Mutex, Semaphore, SemaphorePermit};
use tokio::time::{Instant, sleep};

use crate::multiplex::{ClosedBy, LinkDriver, MultiplexedLink, carry_to_leader};
use crate::raft_types::Member;
use crate::relay::{LEADER_WAIT, Relay};
use crate::tcp::{Dialer, Stream, exchange};
use crate::wire::{ClientPort, NodeRequest, NodeResponse};

/// Clients that a node takes to the leader at the same time. After a fail-over, all of them at once
/// (a thundering herd) would delay the heartbeats until the next election.
const DIALS_MAX: usize = 16;

/// A stream that is being opened takes up to so many places, and fewer the farther away the leader
/// is: otherwise each round trip would admit only [`DIALS_MAX`] clients.
const PLACES_MAX: u32 = 16;

/// From this feature level on, each leader has links.
const LINKS_LEVEL: u32 = 2;

/// Clients that may linger after the leader has closed them. Each holds up to a window of the link.
const LINGERING_MAX: usize = 1_000;

/// A client only counts as lingering after this time: thousands may be closed at once.
const LINGERING_AFTER: Duration = Duration::from_secs(1);

/// What all relays of a node share.
#[derive(Debug)]
pub(crate) struct Uplink {
    /// Places for connections to the leader that are being opened.
    dials: Semaphore,
    /// The same for streams of the link, which must not wait behind a flood on another port.
    openings: Semaphore,
    /// Held by the client that is next to get places of `openings`.
    next_opening: Mutex<()>,
    /// The shortest time that opening a stream of the link has taken, in milliseconds: a round trip
    /// without load.
    fastest_opening_ms: AtomicU32,
    /// The link for web clients, and the term in which it was opened. That of an earlier term is
    /// about to end, also if the same node leads again.
    link: Mutex<Option<(u64, LinkAttempt)>>,
    /// Clients that the leader has closed, and that have not read everything yet.
    lingering: PendingConnections,
}

#[derive(Debug)]
enum LinkAttempt {
    Opened(MultiplexedLink),
    /// The version of the leader has no links. It is asked again after a while.
    Refused(Instant),
}

impl Default for Uplink {
    fn default() -> Self {
        Self {
            dials: Semaphore::new(DIALS_MAX),
            openings: Semaphore::new(DIALS_MAX * PLACES_MAX as usize),
            next_opening: Mutex::default(),
            fastest_opening_ms: AtomicU32::new(u32::MAX),
            link: Mutex::default(),
            lingering: PendingConnections::new(LINGERING_MAX),
        }
    }
}

impl Uplink {
    /// Waits for the places of a stream. Their number is chosen when its turn has come: after a
    /// fail-over, thousands of clients queue before the first round trip is measured.
    async fn take_places(&self) -> io::Result<SemaphorePermit<'_>> {
        let _turn = self.next_opening.lock().await;
        self.openings.acquire_many(self.places()).await.map_err(io::Error::other)
    }

    /// The places of a stream that is being opened: 8,000 can be opened in a second, up to a round
    /// trip of 32 ms.
    fn places(&self) -> u32 {
        match self.fastest_opening_ms.load(Ordering::Relaxed) {
            0 | u32::MAX => PLACES_MAX,
            ms => (2 * PLACES_MAX / ms).clamp(1, PLACES_MAX),
        }
    }

    /// Completes when a client is evicted, or has to make room. The limits of the leader no longer
    /// count one that it has `closed`, although it may read slowly, or never.
    pub(crate) async fn linger(&self, closed: Option<impl Future<Output = ClosedBy>>, client: SocketAddr) {
        let Some(closed) = closed else { return pending().await };
        if closed.await == ClosedBy::ThisNode {
            return;
        }
        // Boxed, so that an open connection has no timer.
        Box::pin(sleep(LINGERING_AFTER)).await;
        drop(self.lingering.run(client.ip(), Duration::MAX, pending::<io::Result<()>>()).await);
    }
}

impl Relay {
    /// Opens a connection to a port of the leader. Returns it, and what completes when it is
    /// closed, if it is a stream of the link.
    pub(crate) async fn connect(
        &self,
        client: SocketAddr,
        port: ClientPort,
    ) -> io::Result<(Box<dyn Stream>, Option<impl Future<Output = ClosedBy> + use<>>)> {
        if self.node.is_frozen() {
            return Err(io::Error::other("the disk of this node is stalled"));
        }
        // A removed node still reaches the leader, but `leader_lost` would end the connection.
        if self.node.heard.lock().is_none_or(|last| last.elapsed() >= LEADER_WAIT) {
            return Err(io::Error::other("the cluster has no leader that this node hears"));
        }
        if port == ClientPort::Web {
            let _places = self.uplink.take_places().await?;
            if let Some(link) = self.link().await? {
                let began = Instant::now();
                let stream = link.open(client).await?;
                self.uplink
                    .fastest_opening_ms
                    .fetch_min(began.elapsed().as_millis() as u32, Ordering::Relaxed);
                let closed = stream.closed();
                return Ok((Box::new(stream), Some(closed)));
            }
        }
        let _place = self.uplink.dials.acquire().await.map_err(io::Error::other)?;
        let mut stream = self.dial_leader(&self.dialer.without_reserve()).await?;
        match exchange(&mut stream, &NodeRequest::Client { address: client, port }, &[]).await?.0 {
            NodeResponse::Done(_) => Ok((stream, None)),
            other => Err(io::Error::other(format!("the leader refused the client: {}", other.into_error()))),
        }
    }

    /// The link to the leader, which is opened if there is none. `None` if its version has no
    /// links.
    pub(crate) async fn link(&self) -> io::Result<Option<MultiplexedLink>> {
        let mut known = self.uplink.link.lock().await;
        let leader_changed = self.leader_changed();
        let term = self.node.server_metrics().vote.leader_id.term;
        let (leader, member) = self.leader()?;
        match known.as_ref().filter(|(opened_in, _)| *opened_in == term).map(|(_, attempt)| attempt) {
            Some(LinkAttempt::Opened(link)) if !link.is_broken() => return Ok(Some(link.clone())),
            Some(LinkAttempt::Refused(at)) if at.elapsed() < LEADER_WAIT => return Ok(None),
            _ => {}
        }
        let mut connection = self.dialer.connect(&member.address, Some(leader)).await?;
        let request = NodeRequest::Link { via: self.node.id(), groups: true, deep: true };
        let asked = exchange(&mut connection, &request, &[]).await;
        let Ok((NodeResponse::Done(id), _)) = asked else {
            if self.node.level() >= LINKS_LEVEL {
                return Err(io::Error::other("the leader did not open a link"));
            }
            *known = Some((term, LinkAttempt::Refused(Instant::now())));
            return Ok(None);
        };
        let driver = LinkDriver::new(self.node.store().metrics().group(), |_, _| ());
        let (link, dialer) = (driver.link(), self.dialer.clone());
        link.deepen_received();
        self.uplink.fastest_opening_ms.store(u32::MAX, Ordering::Relaxed);
        tokio::spawn(async move {
            let dial = || dialer.connect(&member.address, Some(leader));
            let run = carry_to_leader(driver, (connection, id.as_u64()), dial);
            tokio::select! {
                ended = run => tracing::info!(error = ended.err().map(tracing::field::display), "the link to the leader has ended"),
                () = async { sleep(leader_changed.await).await } => {}
            }
        });
        *known = Some((term, LinkAttempt::Opened(link.clone())));
        Ok(Some(link))
    }

    fn leader(&self) -> io::Result<(u64, Member)> {
        let leader = self.node.leader().filter(|(id, _)| *id != self.node.id());
        leader.ok_or_else(|| io::Error::other("the cluster has no leader"))
    }

    pub(crate) async fn dial_leader(&self, dialer: &Dialer) -> io::Result<Box<dyn Stream>> {
        let (id, member) = self.leader()?;
        dialer.connect(&member.address, Some(id)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_streams_are_opened_at_once_if_the_leader_is_far_away() {
        let uplink = Uplink::default();
        let at_once = [u32::MAX, 70, 10, 2, 0].map(|ms| {
            uplink.fastest_opening_ms.store(ms, Ordering::Relaxed);
            uplink.openings.available_permits() / uplink.places() as usize
        });
        assert_eq!(at_once, [16, 256, 85, 16, 16]);
    }

    #[tokio::test(start_paused = true)]
    async fn clients_that_have_queued_before_the_first_round_trip_benefit_from_it() {
        let (uplink, began) = (Uplink::default(), Instant::now());
        let open = async |_| {
            let _places = uplink.take_places().await.unwrap();
            sleep(Duration::from_millis(40)).await;
            uplink.fastest_opening_ms.store(40, Ordering::Relaxed);
        };
        futures_util::future::join_all((0..4_000).map(open)).await;
        assert!(began.elapsed() < Duration::from_secs(1), "{:?}", began.elapsed());
    }
}
