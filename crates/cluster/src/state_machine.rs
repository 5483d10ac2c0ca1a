//! The store, as the state machine of the consensus library.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{Stream, StreamExt};
use openraft::OptionalSend;
use openraft::storage::{EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use openraft::type_config::alias::{LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf};
use store::{FlushMode, LogEntry, LogPayload, Replica, SnapshotFile};
use tokio::time::Instant;

use crate::raft_types::{RaftTypes, entry, log_id, raft_meta, stored_membership};
use crate::removal::add_tombstones;
use crate::statistics::{SnapshotKind, Statistics};

/// Time until the next attempt after a snapshot has failed: the disk may be full.
pub(crate) const SNAPSHOT_RETRY: Duration = Duration::from_secs(10);

/// Entries that are applied together and published as one version.
const APPLY_MAX: usize = 64;

/// The store of this node.
#[derive(Clone, Debug)]
pub(crate) struct StateMachine {
    pub(crate) replica: Replica,
    /// Whether disk work may block the thread: in simulations of a whole cluster in one.
    pub(crate) mode: FlushMode,
    pub(crate) statistics: Arc<Statistics>,
}

/// Writes snapshots.
pub(crate) struct SnapshotBuilder(StateMachine);

impl StateMachine {
    /// Counts a snapshot; without a file, the attempt has failed.
    pub(crate) fn count(&self, kind: SnapshotKind, file: Option<&SnapshotFile>, began: Instant) {
        let of = file.map(|file| (&file.meta, file.length().unwrap_or(0)));
        let kind = if of.is_some() { kind } else { SnapshotKind::Failed };
        self.statistics.snapshot(kind, of, began.elapsed());
    }

    /// Adds the tombstones to each change of the members.
    fn record_removals(&self, entries: &mut [LogEntry]) {
        let mut previous = None;
        for entry in entries {
            if let LogPayload::Members(next) = &mut entry.payload {
                add_tombstones(&previous.unwrap_or_else(|| self.replica.applied().2), next);
                previous = Some(next.clone());
            }
        }
    }
}

fn snapshot(file: SnapshotFile) -> SnapshotOf<RaftTypes, SnapshotFile> {
    SnapshotOf::<RaftTypes, SnapshotFile> { meta: raft_meta(&file.meta), snapshot: file }
}

/// Runs work that uses the disk.
pub(crate) async fn blocking<T: Send + 'static>(
    mode: FlushMode,
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    match mode {
        FlushMode::Caller => work(),
        FlushMode::Thread => tokio::task::spawn_blocking(work).await.map_err(io::Error::other)?,
    }
}

impl RaftSnapshotBuilder<RaftTypes> for SnapshotBuilder {
    type SnapshotData = SnapshotFile;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<RaftTypes, SnapshotFile>> {
        loop {
            let task = self.0.replica.begin_snapshot().ok_or(io::ErrorKind::NotFound)?;
            let began = Instant::now();
            let written = blocking(self.0.mode, move || task.run()).await;
            self.0.count(SnapshotKind::Created, written.as_ref().ok(), began);
            // An error here would end the consensus. The node can go on with its last snapshot and
            // a longer log.
            if let Some(file) = written.ok().or_else(|| self.0.replica.snapshot_file()) {
                return Ok(snapshot(file));
            }
            let store = self.0.replica.store();
            tokio::select! {
                () = tokio::time::sleep(SNAPSHOT_RETRY) => {}
                () = store.ended() => return Err(io::ErrorKind::NotFound.into()),
            }
        }
    }
}

impl RaftStateMachine<RaftTypes> for StateMachine {
    type SnapshotData = SnapshotFile;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(
        &mut self,
    ) -> io::Result<(Option<LogIdOf<RaftTypes>>, StoredMembershipOf<RaftTypes>)> {
        let (applied, members_at, members) = self.replica.applied();
        Ok((applied.map(log_id), stored_membership(members_at, &members)))
    }

    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = Result<EntryResponder<RaftTypes>, io::Error>> + Unpin + OptionalSend,
    {
        let mut groups = entries.ready_chunks(APPLY_MAX);
        while let Some(group) = groups.next().await {
            let (mut entries, mut responders) = (Vec::with_capacity(group.len()), Vec::new());
            for item in group {
                let (raft_entry, responder) = item?;
                entries.push(entry(raft_entry));
                responders.extend(responder);
            }
            self.record_removals(&mut entries);
            self.replica.apply(&entries)?;
            responders.into_iter().for_each(|responder| responder.send(()));
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder(self.clone())
    }

    /// There is nothing to write before the node belongs to a cluster.
    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<SnapshotBuilder> {
        (force || self.replica.applied().0.is_some()).then(|| SnapshotBuilder(self.clone()))
    }

    async fn install_snapshot(
        &mut self,
        _meta: &SnapshotMetaOf<RaftTypes>,
        snapshot: SnapshotFile,
    ) -> io::Result<()> {
        // On a restart, the store has loaded it already.
        if self.replica.applied().0 == Some(snapshot.meta.at) {
            return Ok(());
        }
        let (replica, began) = (self.replica.clone(), Instant::now());
        let installed = blocking(self.mode, move || replica.install_snapshot(snapshot)).await;
        let file = self.replica.snapshot_file().filter(|_| installed.is_ok());
        self.count(SnapshotKind::Received, file.as_ref(), began);
        installed
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<RaftTypes, SnapshotFile>>> {
        Ok(self.replica.snapshot_file().map(snapshot))
    }
}
