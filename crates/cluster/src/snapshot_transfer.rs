//! Sends a snapshot to a follower in pieces, and receives it there (InstallSnapshot). A transfer
//! that was interrupted goes on after the bytes that the follower has.

use std::io::{self, Read};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use openraft::type_config::alias::SnapshotOf;
use store::{LogPosition, SnapshotFile, SnapshotMeta, SnapshotWriter, Vote};
use tokio::sync::{Mutex, Notify};
use tokio::time::timeout;

use crate::network::{Network, NodeLink};
use crate::node::RaftNode;
use crate::raft_types::{self, RaftTypes, raft_meta, raft_vote};
use crate::state_machine::blocking;
use crate::wire::{Appended, NodeRequest, NodeResponse};

/// A snapshot is sent in pieces of this size.
const PIECE_BYTES: usize = 1 << 20;

/// How long the other node may take for a piece.
const PIECE_TIMEOUT: Duration = Duration::from_secs(10);

/// The time between two looks for a partial snapshot that is not needed any more.
const ABANDONED_AFTER: Duration = Duration::from_secs(30);

impl<D> Network<D> {
    /// Sends a snapshot as the leader with this vote. Returns the vote of the other node.
    pub(crate) async fn send_snapshot(
        &self,
        (follower, link): (u64, &mut impl NodeLink),
        vote: Vote,
        file: SnapshotFile,
    ) -> io::Result<Vote> {
        let meta = Box::new(file.meta.clone());
        let (length, mut reader) = blocking(self.mode, move || Ok((file.length()?, file.open()?))).await?;
        // After the last piece, the other node verifies and loads the snapshot: 10 MB in a second.
        let last_limit = PIECE_TIMEOUT + Duration::from_millis(length / 10_000);
        // The first request has no bytes, and asks where to begin.
        let (mut offset, mut piece, mut transfer) = (0, Vec::new(), None);
        loop {
            let sent = offset + piece.len() as u64;
            let limit = if sent == length { last_limit } else { PIECE_TIMEOUT };
            let request = NodeRequest::Snapshot { vote, meta: meta.clone(), offset, length };
            offset = match timeout(limit, link.call(request, piece)).await??.0 {
                NodeResponse::SnapshotInstalled { vote } => return Ok(vote),
                NodeResponse::SnapshotReceived { offset } => offset,
                other => return Err(other.into_error()),
            };
            if offset >= length || (transfer.is_some() && offset != sent) {
                return Err(io::Error::other(format!(
                    "the follower has {offset} bytes after {sent} were sent"
                )));
            }
            if sent > 0 {
                self.health.note(follower, true);
            }
            // Not before its first answer: the log is not kept for a node that is down.
            transfer.get_or_insert_with(|| self.lagging.begin_transfer());
            (reader, piece) = blocking(self.mode, move || read_piece(reader, offset - sent)).await?;
        }
    }
}

/// Reads the next piece of a snapshot, after `skipped` bytes.
fn read_piece<R: Read>(mut reader: R, skipped: u64) -> io::Result<(R, Vec<u8>)> {
    let mut piece = Vec::new();
    io::copy(&mut reader.by_ref().take(skipped), &mut io::sink())?;
    reader.by_ref().take(PIECE_BYTES as u64).read_to_end(&mut piece)?;
    Ok((reader, piece))
}

/// The snapshot that is arriving.
#[derive(Default, Debug)]
pub(crate) struct ArrivingSnapshot {
    writer: Mutex<Option<(SnapshotMeta, SnapshotWriter)>>,
    /// Whether a piece has arrived since the last look.
    is_active: AtomicBool,
    /// Whether entries have superseded the snapshot since its last piece.
    is_superseded: AtomicBool,
    superseded: Notify,
    /// The log position of the last snapshot whose failure was logged.
    failed: parking_lot::Mutex<Option<LogPosition>>,
}

impl ArrivingSnapshot {
    /// Has the partial snapshot deleted. Call it for entries that were appended, or refused for
    /// lack of room. Not for a conflict: a re-elected leader probes, and then resumes its transfer.
    pub(crate) fn supersede(&self) {
        if !self.is_superseded.swap(true, Ordering::Relaxed) {
            self.superseded.notify_one();
        }
    }

    /// Logs a failure once for each snapshot: the leader tries again every second.
    pub(crate) fn report(&self, at: LogPosition, error: &io::Error) {
        if self.failed.lock().replace(at) != Some(at) {
            tracing::error!(%error, "the snapshot of the leader cannot be received; the leader tries again");
        }
    }
}

impl RaftNode {
    /// Takes a piece of a snapshot, and puts it in force after the last one.
    pub(crate) async fn receive_snapshot(
        &self,
        vote: Vote,
        meta: SnapshotMeta,
        (offset, length): (u64, u64),
        piece: &[u8],
    ) -> io::Result<NodeResponse> {
        // A deposed leader is told at once, or its pieces would replace those of the current one.
        let own = raft_types::vote(&self.server_metrics().vote);
        if vote.term < own.term {
            return Ok(NodeResponse::SnapshotInstalled { vote: own });
        }
        self.catch_up.raise(meta.at);
        self.arriving.is_active.store(true, Ordering::Relaxed);
        self.arriving.is_superseded.store(false, Ordering::Relaxed);
        let mut arriving = self.arriving.writer.lock().await;
        let known = arriving.take().filter(|(known, _)| *known == meta);
        let mut writer = match known {
            Some((_, writer)) => writer,
            None => self.replica.receive_snapshot(meta.clone(), length)?,
        };
        if offset == writer.received() {
            writer.write(piece)?;
        }
        let received = writer.received();
        if received < length {
            *arriving = Some((meta, writer));
            return Ok(NodeResponse::SnapshotReceived { offset: received });
        }
        let file = self.blocking_with_lock(move || writer.finish()).await?;
        if self.commit_own_entries(vote, meta.at).await {
            self.blocking_with_lock(move || file.discard()).await?;
            return Ok(NodeResponse::SnapshotInstalled { vote });
        }
        let snapshot = SnapshotOf::<RaftTypes, SnapshotFile> { meta: raft_meta(&meta), snapshot: file };
        match self.raft.install_full_snapshot(raft_vote(vote), snapshot).await {
            Ok(response) => Ok(NodeResponse::SnapshotInstalled { vote: raft_types::vote(&response.vote) }),
            Err(failed) => Err(io::Error::other(failed.to_string())),
        }
    }

    /// Runs work that may outlive this node, and keeps the data directory locked until it ends.
    async fn blocking_with_lock<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let replica = self.replica.clone();
        blocking(self.mode, move || {
            let _holds_lock = replica;
            work()
        })
        .await
    }

    /// Deletes what an interrupted transfer has left, once this node can catch up without it: the
    /// next leader may still have the log.
    pub(crate) async fn remove_abandoned_snapshots(self: Arc<Self>) {
        loop {
            let is_due = timeout(ABANDONED_AFTER, self.arriving.superseded.notified()).await.is_err();
            let mut arriving = self.arriving.writer.lock().await;
            let is_abandoned = if is_due {
                !self.arriving.is_active.swap(false, Ordering::Relaxed) && self.status().problem().is_none()
            } else {
                self.arriving.is_superseded.load(Ordering::Relaxed)
            };
            if !is_abandoned {
                continue;
            }
            *arriving = None;
            let replica = self.replica.clone();
            if let Err(error) = blocking(self.mode, move || replica.remove_partial_snapshots()).await {
                tracing::warn!(%error, "a partial snapshot cannot be deleted");
            }
        }
    }

    /// If the log goes on after the last entry of a snapshot, commits it up to there, and returns
    /// `true`. Openraft would install the snapshot, and take that for the end of the log.
    async fn commit_own_entries(&self, vote: Vote, at: LogPosition) -> bool {
        self.log.state().last.is_some_and(|last| last.index > at.index)
            && matches!(
                self.append(vote, Some(at), Some(at), Bytes::new()).await,
                NodeResponse::Appended(Appended::All)
            )
    }
}
