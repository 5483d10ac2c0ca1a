//! Clients go to the leader, whichever node they connect to.

use std::convert::Infallible;
use std::fmt::{self, Debug};
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::FutureExt;
use listener::PendingConnections;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::metrics::RaftServerMetrics;
use store::Tenure;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::broadcast;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tokio_util::sync::CancellationToken;

use crate::lease::LeaderLease;
use crate::node::RaftNode;
use crate::options::FollowerWrites;
use crate::raft_types::RaftTypes;
use crate::tcp::{Dialer, exchange};
use crate::uplink::Uplink;
use crate::wire::{ClientPort, Departure, NodeRequest, NodeResponse};
use crate::{pipe, pipelined};

/// How long a new client waits for a leader: an election takes about a second.
pub(crate) const LEADER_WAIT: Duration = Duration::from_secs(5);

/// How long a node that stops waits for the leader to take note of it.
const NOTICE_WAIT: Duration = Duration::from_secs(1);

/// The exponential backoff between attempts to take a client to the leader. It begins anew with
/// each leader.
const RETRY_MIN: Duration = Duration::from_millis(4);
const RETRY_MAX: Duration = Duration::from_millis(50);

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

    /// Begins a new tenure, if this node leads. Handles of earlier ones can write no more, and what
    /// they have written can be read.
    pub async fn next_tenure(&self) -> Option<Tenure> {
        self.node.replica.next_tenure().await.filter(|_| self.node.has_majority())
    }

    /// Begins a lease, which is valid while this node goes on leading with a majority.
    pub fn lease(&self) -> LeaderLease {
        LeaderLease::new(Arc::clone(&self.node))
    }

    /// Notes that this node stops, so that no other one sends its clients here or makes it leader.
    /// From now on it refuses leadership transfers, except for [`ClusterNode::hand_over`].
    ///
    /// [`ClusterNode::hand_over`]: crate::ClusterNode::hand_over
    pub fn begin_drain(&self) {
        self.node.begin_drain();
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
        let (node, window_ms) = (self.node.id(), window.as_millis() as u64);
        let departure = Departure { node, window_ms, urls, is_handover: false };
        let (notice, began) = (NodeRequest::Leaving(departure), Instant::now());
        loop {
            let ask = async { exchange(&mut self.dial_leader(&self.dialer).await?, &notice, &[]).await };
            let patience = match timeout(NOTICE_WAIT, ask).await {
                Ok(Ok((NodeResponse::Done(heard), _))) if heard == true => return true,
                // The server of a new leader has not started yet.
                Ok(Ok(_)) => LEADER_WAIT,
                _ => NOTICE_WAIT,
            };
            if began.elapsed() >= patience {
                return false;
            }
            sleep(RETRY_MAX).await;
        }
    }

    /// The nodes that announce their departure to this one, from now on.
    pub fn departures(&self) -> broadcast::Receiver<Departure> {
        self.node.departures.subscribe()
    }

    /// Keeps a link to the leader open, and notes for [`Administrator::lacks_link`] when it cannot.
    /// The leader opens the connections of Raft, so they say nothing about this direction.
    /// `memory_max` returns the limit, in bytes, of publications that subscribers have not read.
    ///
    /// [`Administrator::lacks_link`]: crate::Administrator::lacks_link
    pub async fn keep_link(&self, memory_max: impl Fn() -> usize) -> Infallible {
        loop {
            let leader_changed = self.leader_changed();
            let check = async {
                let mut linked_at = Instant::now();
                loop {
                    if let Ok(Ok(link)) = timeout(LEADER_WAIT, self.link()).await {
                        link.inspect(|link| link.limit_backlog(memory_max()));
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
            // The wait ends at once if the node has stopped.
            sleep(RETRY_MIN).await;
        }
    }

    /// Waits until the leader was silent for so long that there would be another one, if there were
    /// a majority.
    async fn leader_lost(&self) {
        let mut silence = Duration::ZERO;
        while silence < LEADER_WAIT {
            sleep(LEADER_WAIT - silence).await;
            // A node that has taken over, was removed or has failed hears no leader, and its
            // clients may still be moving.
            let follows = !self.leads() && self.node.store().ended().now_or_never().is_none();
            let heard = *self.node.heard.lock();
            silence = heard.filter(|_| follows).map_or(Duration::ZERO, |last| last.elapsed());
        }
    }

    /// Before this leader stops: makes the followers keep the connections to it when another node
    /// leads.
    pub async fn announce_handover(&self) {
        self.node.announce_handover().await;
    }

    /// Waits until the leader or the term changes. Returns how long connections to the former
    /// leader are kept.
    pub(crate) fn leader_changed(&self) -> impl Future<Output = Duration> + Send + use<> {
        let (node, mut changes) = (Arc::clone(&self.node), self.node.raft.server_metrics());
        let leadership = |now: &RaftServerMetrics<RaftTypes>| (now.current_leader, now.vote.leader_id.term);
        let before @ (_, term) = leadership(&changes.borrow_watched());
        async move {
            while leadership(&changes.borrow_watched()) == before {
                if changes.changed().await.is_err() {
                    // The consensus has ended. If the disk has failed, clients are drained first.
                    node.closing.cancelled().await;
                    break;
                }
            }
            // A leader that has lost its power says nothing. One that stops closes them when its
            // clients have moved.
            if node.is_handing_over(term) { HANDOVER_MAX } else { Duration::ZERO }
        }
    }

    /// Forwards a client to a port of the leader until either side ends the connection. Returns its
    /// stream if this node leads now. After `closing`, it ends once the client has its answer.
    /// `refusal` answers the first bytes of the client if there is no leader. `lingering` limits
    /// the clients of the port that were closed and have not ended their side yet.
    ///
    /// # Errors
    /// If the connection fails.
    pub async fn forward<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
        &self,
        (mut client, address): (S, SocketAddr),
        (port, lingering): (ClientPort, &PendingConnections),
        closing: &CancellationToken,
        refusal: impl Fn(&io::Error, &[u8]) -> String + Send,
    ) -> io::Result<Option<S>> {
        let close = || pipe::LingeringClose { others: lingering.clone(), client: address.ip() };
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
                Ok((leader, closed)) => {
                    tokio::select! {
                        () = self.uplink.linger(closed, address) => {}
                        () = match port {
                            ClientPort::Store => pipelined::join(client, leader, closing, close()).left_future(),
                            _ => pipe::join(client, leader, closing.cancelled(), close()).right_future(),
                        } => {}
                        () = async { sleep(leader_changed.await).await } => {}
                        () = self.leader_lost() => {}
                    }
                    return Ok(None);
                }
                // Redis clients try again after a close, but not after an error.
                Err(_) if closing.is_cancelled() && port == ClientPort::Store => return Ok(None),
                Err(error)
                    if Instant::now() >= deadline || closing.is_cancelled() || self.node.is_frozen() =>
                {
                    pipe::refuse(&mut client, move |request| refusal(&error, request), close()).await?;
                    return Ok(None);
                }
                Err(_) => {
                    let is_same_leader = timeout(pause, self.leader_changed()).await.is_err();
                    pause = if is_same_leader { RETRY_MAX.min(2 * pause) } else { RETRY_MIN };
                }
            }
        }
    }
}
