//! A replication slot: keeps one standby current, and replaces it if it fails or is slow.

use std::convert::Infallible;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use base::Random;
use cluster::NodeChannel;
use cluster::reports::ClusterPeer;
use hub::ReplicationSource;
use tokio::sync::{Notify, watch};
use tokio::time::sleep;
use tracing::{debug, info};

use super::candidates::StandbyCandidates;
use super::in_sync::{InSyncCopies, StandbyCopy};
use super::{BATCH_BYTES, RETRY, StandbyRequest, channel};

/// How often an idle leader makes sure that the standby is still there, and whether it is needed.
const HEARTBEAT: Duration = Duration::from_millis(500);

/// The end of the exponential backoff after copies that were sent in vain.
const BACKOFF_MAX: Duration = Duration::from_secs(10);

/// How often the latency of the standby is compared with that of the others. It doubles with each
/// replacement, because the faster node may fail as a standby again and again.
const COMPARISON_MIN: Duration = Duration::from_secs(5);
const COMPARISON_MAX: Duration = Duration::from_secs(600);

#[derive(Debug)]
pub(super) struct ReplicationSlot {
    /// From 0. A small cluster uses only the first slot.
    number: usize,
    source: ReplicationSource,
    candidates: Arc<StandbyCandidates>,
    in_sync: Arc<InSyncCopies>,
    /// Whether its standby is among the in-sync copies, or is being added.
    is_in_sync: watch::Sender<bool>,
    flush_requested: Notify,
    /// The standby is in sync, and has just answered.
    answered: Notify,
    /// The standby is in sync, and has acknowledged everything.
    flushed: Notify,
}

/// What a slot remembers of its earlier standbys.
struct StandbySearch {
    /// The nodes that have failed since there was a standby.
    tried: Vec<u64>,
    /// The node for which the last standby was given up.
    preferred: Option<u64>,
    backoff: Duration,
    comparison: Duration,
}

impl ReplicationSlot {
    pub(super) fn new(
        number: usize,
        source: ReplicationSource,
        candidates: &Arc<StandbyCandidates>,
        in_sync: &Arc<InSyncCopies>,
    ) -> Self {
        let (candidates, in_sync) = (Arc::clone(candidates), Arc::clone(in_sync));
        let (is_in_sync, flush_requested, answered, flushed) = Default::default();
        Self { number, source, candidates, in_sync, is_in_sync, flush_requested, answered, flushed }
    }

    /// Keeps the fastest follower current that no other slot has, and the next one if that fails.
    pub(super) async fn run(&self) {
        let mut search = StandbySearch {
            tried: Vec::new(),
            preferred: None,
            backoff: Duration::ZERO,
            comparison: COMPARISON_MIN,
        };
        loop {
            while !self.is_wanted() {
                sleep(HEARTBEAT).await;
            }
            match self.candidates.claim(search.preferred.take(), &search.tried) {
                Some(peer) => {
                    let Err(error) = self.replicate_to(&peer, &mut search).await;
                    debug!(%error, node = peer.name, "a node is no standby of the volatile topics");
                    self.candidates.release(peer.id);
                    search.tried.push(peer.id);
                }
                None => search.tried.clear(),
            }
            sleep(RETRY).await;
        }
    }

    /// Waits until the standby has everything. Returns `false` if none is in sync.
    pub(super) async fn flush(&self) -> bool {
        self.send_until(&self.flushed).await
    }

    /// Checks that a standby is in sync and still answers.
    pub(super) async fn probe(&self) -> bool {
        self.send_until(&self.answered).await
    }

    async fn send_until(&self, signal: &Notify) -> bool {
        let (signal, mut is_in_sync) = (signal.notified(), self.is_in_sync.subscribe());
        self.flush_requested.notify_one();
        tokio::select! {
            () = signal => true,
            _ = is_in_sync.wait_for(|is_in_sync| !is_in_sync) => false,
        }
    }

    fn is_wanted(&self) -> bool {
        self.number < self.candidates.wanted()
    }

    async fn replicate_to(&self, peer: &ClusterPeer, search: &mut StandbySearch) -> io::Result<Infallible> {
        let copy = StandbyCopy { node: peer.id, copy: Random::from_system().next_u64() };
        let mut standby = channel(&self.candidates.cluster, peer.id)?;
        StandbyRequest::Begin { copy: copy.copy, term: self.candidates.term }.send(&mut standby).await?;
        let Err(error) = match self.catch_up(&mut standby, copy).await {
            Ok(()) => {
                info!(node = peer.name, "the volatile topics have a standby");
                (search.tried, search.backoff) = (Vec::new(), Duration::ZERO);
                self.keep_current(&mut standby, copy, search).await
            }
            Err(error) => {
                search.backoff = (2 * search.backoff).clamp(RETRY, BACKOFF_MAX);
                Err(error)
            }
        };
        info!(%error, node = peer.name, "a standby of the volatile topics is given up");
        self.in_sync.remove(copy).await;
        self.is_in_sync.send_replace(false);
        self.source.stop();
        sleep(search.backoff).await;
        Err(error)
    }

    /// Sends the bulk while publishers do not wait, and then what they have published meanwhile.
    async fn catch_up(&self, standby: &mut NodeChannel, copy: StandbyCopy) -> io::Result<()> {
        self.source.start();
        self.send_pending(standby, copy.copy).await?;
        self.source.make_synchronous();
        self.send_pending(standby, copy.copy).await?;
        self.is_in_sync.send_replace(true);
        self.in_sync.add(copy).await
    }

    async fn keep_current(
        &self,
        standby: &mut NodeChannel,
        copy: StandbyCopy,
        search: &mut StandbySearch,
    ) -> io::Result<Infallible> {
        let mut better = pin!(self.outrun(copy, search.comparison));
        let mut surplus = pin!(self.surplus(copy));
        while self.in_sync.is_stored() {
            self.send_pending(standby, copy.copy).await?;
            self.answered.notify_waiters();
            if self.source.pending() == 0 {
                self.flushed.notify_waiters();
            }
            tokio::select! {
                ClusterPeer { id, name, .. } = &mut better => {
                    search.preferred = Some(id);
                    search.comparison = (2 * search.comparison).min(COMPARISON_MAX);
                    return Err(io::Error::other(format!("{name} answers much faster or more reliably")));
                }
                () = &mut surplus => return Err(io::Error::other("the cluster has shrunk")),
                () = self.source.changed() => {}
                () = self.flush_requested.notified() => {}
                () = sleep(HEARTBEAT) => {}
            }
        }
        Err(io::Error::other("its key was deleted, by another leader or with the whole store"))
    }

    /// Waits until a much better node is free and the other slots are in sync. Returns that node.
    async fn outrun(&self, copy: StandbyCopy, interval: Duration) -> ClusterPeer {
        loop {
            let better = self.candidates.much_better(copy.node, interval).await;
            if self.in_sync.retire(copy, self.candidates.wanted() - 1) {
                return better;
            }
        }
    }

    /// Waits until the cluster has shrunk, and has enough copies without this one.
    async fn surplus(&self, copy: StandbyCopy) {
        while self.is_wanted() || !self.in_sync.retire(copy, self.candidates.wanted()) {
            sleep(HEARTBEAT).await;
        }
    }

    /// Sends at least the topics that are pending now, or else a heartbeat.
    async fn send_pending(&self, standby: &mut NodeChannel, copy: u64) -> io::Result<()> {
        let mut pending = self.source.pending();
        loop {
            let changes = self.source.take_changes(BATCH_BYTES);
            pending = pending.saturating_sub(changes.count());
            StandbyRequest::Apply { copy, changes }.send(standby).await?;
            self.source.acknowledge();
            if pending == 0 {
                return Ok(());
            }
        }
    }
}
