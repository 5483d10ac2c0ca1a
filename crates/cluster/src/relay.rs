//! Clients go to the leader, whichever node they connect to.

use std::convert::Infallible;
use std::fmt::{self, Debug};
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::metrics::RaftServerMetrics;
use store::Tenure;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{Mutex, Semaphore, broadcast};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tokio_util::sync::CancellationToken;

use crate::lease::LeaderLease;
use crate::multiplex::{LinkDriver, MultiplexedLink, carry_to_leader};
use crate::node::RaftNode;
use crate::options::FollowerWrites;
use crate::pipe;
use crate::raft_types::{Member, RaftTypes};
use crate::tcp::{Dialer, Stream, exchange};
use crate::wire::{ClientPort, Departure, NodeRequest, NodeResponse};

/// How long a new client waits for a leader: an election takes about a second.
const LEADER_WAIT: Duration = Duration::from_secs(5);

/// Clients that a node takes to the leader at the same time. After a fail-over, all of them at once
/// (a thundering herd) would delay the heartbeats until the next election.
const DIALS_MAX: usize = 16;

/// How long a node that stops waits for the leader to take note of it.
const NOTICE_WAIT: Duration = Duration::from_secs(1);

/// The exponential backoff between attempts to take a client to the leader. It begins anew with
/// each leader.
const RETRY_MIN: Duration = Duration::from_millis(4);
const RETRY_MAX: Duration = Duration::from_millis(50);

/// From this feature level on, each leader has links.
const LINKS_LEVEL: u32 = 2;

/// How often a follower makes sure that it has a link.
const LINK_CHECK: Duration = Duration::from_millis(250);

/// How long the connections to a leader that has handed over are kept at most.
const HANDOVER_MAX: Duration = Duration::from_secs(15);

/// Takes clients of this node to the leader.
#[derive(Clone)]
pub struct Relay {
    pub(crate) node: Arc<RaftNode>,
    pub(crate) dialer: Dialer,
    pub(crate) uplink: Arc<Uplink>,
}

/// What all relays of a node share.
#[derive(Debug)]
pub(crate) struct Uplink {
    /// Places for connections to the leader that are being opened.
    dials: Semaphore,
    /// The link for web clients, and the term in which it was opened. That of an earlier term is
    /// about to end, also if the same node leads again.
    link: Mutex<Option<(u64, LinkAttempt)>>,
}

#[derive(Debug)]
enum LinkAttempt {
    Opened(MultiplexedLink),
    /// The version of the leader has no links. It is asked again after a while.
    Refused(Instant),
}

impl Default for Uplink {
    fn default() -> Self {
        Self { dials: Semaphore::new(DIALS_MAX), link: Mutex::default() }
    }
}

impl Debug for Relay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Relay").field(&self.node.member.name).finish()
    }
}

impl Relay {
    /// Whether this node serves clients itself at the moment: because it leads, or because of its
    /// options.
    pub fn serves_here(&self) -> bool {
        (self.node.replica.leads() && !self.node.is_frozen() && !self.node.is_partitioned(LEADER_WAIT))
            || self.node.options.writes == FollowerWrites::Refuse
    }

    /// Whether this node leads, and a majority has answered it recently. Another one may lead soon
    /// after this ends, so what depends on a single leader must end too.
    pub fn leads(&self) -> bool {
        self.node.leads()
    }

    /// The tenure in which this node leads: it changes whenever another one may have led meanwhile.
    pub fn tenure(&self) -> Option<Tenure> {
        self.node.replica.tenure().filter(|_| self.node.has_majority())
    }

    /// Begins a lease, which is valid while this node goes on leading with a majority.
    pub fn lease(&self) -> LeaderLease {
        LeaderLease::new(Arc::clone(&self.node))
    }

    /// Notes that this node stops, so that no other one sends its clients here.
    pub fn begin_drain(&self) {
        self.node.draining.store(true, Ordering::Relaxed);
    }

    /// The `cluster.client_url` of each node that can take clients now; none if this node lacks
    /// that option. Takes a second if a node is silent.
    pub async fn client_urls(&self) -> Vec<String> {
        self.node.client_urls().await
    }

    /// Before this node stops: makes the leader ask the clients that it forwards to move to another
    /// node, spread over `window`. Returns whether they are asked.
    pub async fn announce_departure(&self, window: Duration) -> bool {
        let urls = self.client_urls().await;
        let departure = Departure { node: self.node.id(), window_ms: window.as_millis() as u64, urls };
        let ask =
            async { exchange(&mut self.dial_leader().await?, &NodeRequest::Leaving(departure), &[]).await };
        matches!(timeout(NOTICE_WAIT, ask).await, Ok(Ok((NodeResponse::Done(heard), _))) if heard == true)
    }

    /// The nodes that announce their departure to this one, from now on.
    pub fn departures(&self) -> broadcast::Receiver<Departure> {
        self.node.departures.subscribe()
    }

    /// Keeps a link to the leader open, and notes for [`Administrator::lacks_link`] when it cannot.
    /// The leader opens the connections of Raft, so they say nothing about this direction.
    ///
    /// [`Administrator::lacks_link`]: crate::Administrator::lacks_link
    pub async fn keep_link(&self) -> Infallible {
        loop {
            let leader_changed = self.leader_changed();
            let check = async {
                let mut linked_at = Instant::now();
                loop {
                    if matches!(timeout(LEADER_WAIT, self.link()).await, Ok(Ok(_))) {
                        linked_at = Instant::now();
                    }
                    // A leader that has died is replaced by then.
                    let is_lost = linked_at.elapsed() > 4 * self.node.options.election_timeout.get();
                    self.node.lacks_link.store(is_lost, Ordering::Relaxed);
                    sleep(LINK_CHECK).await;
                }
            };
            self.node.lacks_link.store(false, Ordering::Relaxed);
            tokio::select! {
                _ = leader_changed => {}
                () = check => {}
            }
            // The wait ends at once if the consensus has.
            sleep(RETRY_MIN).await;
        }
    }

    /// Waits until the leader was silent for so long that there would be another one, if there were
    /// a majority.
    async fn leader_lost(&self) {
        let mut silence = Duration::ZERO;
        while silence < LEADER_WAIT {
            sleep(LEADER_WAIT - silence).await;
            // A node that has taken over hears no leader, and its clients may still be moving.
            let heard = *self.node.heard.lock();
            silence = heard.filter(|_| !self.leads()).map_or(Duration::ZERO, |last| last.elapsed());
        }
    }

    /// Before this leader stops: makes the followers keep the connections to it when another node
    /// leads.
    pub async fn announce_handover(&self) {
        self.node.announce_handover().await;
    }

    /// Waits until the leader or the term changes. Returns how long connections to the former
    /// leader are kept.
    fn leader_changed(&self) -> impl Future<Output = Duration> + Send + use<> {
        let (node, mut changes) = (Arc::clone(&self.node), self.node.raft.server_metrics());
        let leadership = |now: &RaftServerMetrics<RaftTypes>| (now.current_leader, now.vote.leader_id.term);
        let before @ (_, term) = leadership(&changes.borrow_watched());
        async move {
            while leadership(&changes.borrow_watched()) == before && changes.changed().await.is_ok() {}
            // A leader that has lost its power says nothing. One that stops closes them when its
            // clients have moved.
            if node.is_handing_over(term) { HANDOVER_MAX } else { Duration::ZERO }
        }
    }

    /// Forwards a client to a port of the leader until either side ends the connection. Returns its
    /// stream if this node leads now. After `closing`, it ends once the client has its answer.
    /// `refusal` answers the first bytes of the client if there is no leader.
    ///
    /// # Errors
    /// If the connection fails.
    pub async fn forward<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
        &self,
        (mut client, address): (S, SocketAddr),
        port: ClientPort,
        closing: &CancellationToken,
        refusal: impl Fn(&io::Error, &[u8]) -> String + Send,
    ) -> io::Result<Option<S>> {
        let (deadline, mut pause) = (Instant::now() + LEADER_WAIT, RETRY_MIN);
        loop {
            let mut leader_changed = pin!(self.leader_changed());
            if self.leads() {
                return Ok(Some(client));
            }
            // Boxed, or each client would keep the room for a TLS handshake.
            let connected = tokio::select! {
                connected = timeout_at(deadline, Box::pin(self.connect(address, port))) => {
                    connected.unwrap_or_else(|late| Err(late.into()))
                }
                _ = &mut leader_changed => Err(io::Error::other("the leader has changed")),
                () = closing.cancelled() => Err(io::Error::other("this node stops")),
            };
            match connected {
                Ok(leader) => {
                    tokio::select! {
                        () = pipe::join(client, leader, closing.cancelled()) => {}
                        () = async { sleep(leader_changed.await).await } => {}
                        () = self.leader_lost() => {}
                    }
                    return Ok(None);
                }
                Err(error)
                    if Instant::now() >= deadline || closing.is_cancelled() || self.node.is_frozen() =>
                {
                    pipe::refuse(&mut client, move |request| refusal(&error, request)).await?;
                    return Ok(None);
                }
                Err(_) => {
                    let is_same_leader = timeout(pause, self.leader_changed()).await.is_err();
                    pause = if is_same_leader { RETRY_MAX.min(2 * pause) } else { RETRY_MIN };
                }
            }
        }
    }

    /// Opens a connection to a port of the leader.
    async fn connect(&self, client: SocketAddr, port: ClientPort) -> io::Result<Box<dyn Stream>> {
        if self.node.is_frozen() {
            return Err(io::Error::other("the disk of this node is stalled"));
        }
        // A removed node still reaches the leader, but `leader_lost` would end the connection.
        if self.node.heard.lock().is_none_or(|last| last.elapsed() >= LEADER_WAIT) {
            return Err(io::Error::other("the cluster has no leader that this node hears"));
        }
        let _place = self.uplink.dials.acquire().await.map_err(io::Error::other)?;
        if port == ClientPort::Web
            && let Some(link) = self.link().await?
        {
            return Ok(Box::new(link.open(client).await?));
        }
        let mut stream = self.dial_leader().await?;
        match exchange(&mut stream, &NodeRequest::Client { address: client, port }, &[]).await?.0 {
            NodeResponse::Done(_) => Ok(stream),
            other => Err(io::Error::other(format!("the leader refused the client: {other:?}"))),
        }
    }

    /// The link to the leader, which is opened if there is none. `None` if its version has no
    /// links.
    async fn link(&self) -> io::Result<Option<MultiplexedLink>> {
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
        let request = NodeRequest::Link { via: self.node.id(), groups: true };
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

    async fn dial_leader(&self) -> io::Result<Box<dyn Stream>> {
        let (id, member) = self.leader()?;
        self.dialer.connect(&member.address, Some(id)).await
    }
}
