//! The replicated log of the store, as the consensus library uses it.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};

use openraft::OptionalSend;
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use openraft::type_config::alias::{EntryOf, LogIdOf, VoteOf};
use store::ReplicatedLog;
use tokio::sync::oneshot;

use crate::raft_types::{RaftTypes, entry, log_id, position, raft_entry, raft_vote, vote};

/// Entries of one message to another node have about this size at most.
const MESSAGE_BYTES_MAX: usize = 4 << 20;

/// The log. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct LogStorage(pub(crate) ReplicatedLog);

impl RaftLogReader<RaftTypes> for LogStorage {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<EntryOf<RaftTypes>>> {
        let start = match range.start_bound() {
            Bound::Included(start) => *start,
            Bound::Excluded(before) => before + 1,
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(last) => last + 1,
            Bound::Excluded(end) => *end,
            Bound::Unbounded => u64::MAX,
        };
        Ok(self.0.read(start..end, usize::MAX).into_iter().map(raft_entry).collect())
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<EntryOf<RaftTypes>>> {
        let entries = self.0.read(start..end, MESSAGE_BYTES_MAX);
        // If the first ones were purged meanwhile, the others must not be sent in their place.
        let complete = entries.first().is_some_and(|first| first.at.index == start);
        Ok(entries.into_iter().filter(|_| complete).map(raft_entry).collect())
    }

    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<RaftTypes>>> {
        Ok(self.0.vote().map(raft_vote))
    }
}

impl RaftLogStorage<RaftTypes> for LogStorage {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<RaftTypes>> {
        let state = self.0.state();
        Ok(LogState { last_purged_log_id: state.purged.map(log_id), last_log_id: state.last.map(log_id) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, granted: &VoteOf<RaftTypes>) -> io::Result<()> {
        let (done, flushed) = oneshot::channel();
        self.0.save_vote(vote(granted), Box::new(|result| drop(done.send(result))));
        flushed.await.unwrap_or_else(|_| Err(io::ErrorKind::BrokenPipe.into()))
    }

    async fn save_committed(&mut self, committed: Option<LogIdOf<RaftTypes>>) -> io::Result<()> {
        self.0.save_committed(committed.map(position));
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogIdOf<RaftTypes>>> {
        Ok(self.0.committed().map(log_id))
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<RaftTypes>) -> io::Result<()>
    where
        I: IntoIterator<Item = EntryOf<RaftTypes>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries = entries.into_iter().map(entry).collect();
        self.0.append(entries, Box::new(|result| flushed.io_completed(result)));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<RaftTypes>>) -> io::Result<()> {
        // If it came back after a power failure, it could contradict a snapshot that is installed
        // next.
        let (done, flushed) = oneshot::channel();
        self.0.truncate(last.map_or(0, |last| last.index + 1), Box::new(|result| drop(done.send(result))));
        flushed.await.unwrap_or_else(|_| Err(io::ErrorKind::BrokenPipe.into()))
    }

    async fn purge(&mut self, upto: LogIdOf<RaftTypes>) -> io::Result<()> {
        self.0.purge(position(upto));
        Ok(())
    }
}
