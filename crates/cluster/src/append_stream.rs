//! The requests by which a follower gets the log.

use std::time::Duration;

use futures_util::{Stream, StreamExt, stream};
use openraft::raft::AppendEntriesRequest;
use tokio::time::{Instant, timeout_at};

use crate::raft_types::RaftTypes;

/// How long a follower may wait to hear what is committed, if no entries follow that tell it.
const COMMIT_DELAY: Duration = Duration::from_millis(2);

/// Leaves out requests that only tell what is committed, if the next entries come soon enough to
/// tell it too: half of all requests while clients write. The response to the entries counts for
/// both.
pub(crate) fn join_commits(
    requests: impl Stream<Item = AppendEntriesRequest<RaftTypes>> + Unpin,
) -> impl Stream<Item = AppendEntriesRequest<RaftTypes>> {
    stream::unfold((requests.fuse(), None), async |(mut requests, kept)| {
        let mut request = match kept {
            Some(request) => request,
            None => requests.next().await?,
        };
        let deadline = Instant::now() + COMMIT_DELAY;
        while request.entries.is_empty() {
            match timeout_at(deadline, requests.next()).await {
                Ok(Some(next)) if (next.vote, next.prev_log_id) == (request.vote, request.prev_log_id) => {
                    request = next;
                }
                Ok(next) => return Some((request, (requests, next))),
                Err(_) => break,
            }
        }
        Some((request, (requests, None)))
    })
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use openraft::{Entry, EntryPayload};
    use store::{LogPosition, Vote};
    use tokio::sync::mpsc;

    use super::*;
    use crate::raft_types::{LogRecords, log_id, raft_vote};

    fn request(previous: u64, commit: u64, entries: u64) -> AppendEntriesRequest<RaftTypes> {
        let at = |index| log_id(LogPosition { term: 1, index });
        let payload = || EntryPayload::Normal(LogRecords(Bytes::from_static(b"records")));
        let entry = |number| Entry { log_id: at(previous + number), payload: payload() };
        AppendEntriesRequest {
            vote: raft_vote(Vote { term: 1, node: 1, committed: true }),
            prev_log_id: Some(at(previous)),
            leader_commit: Some(at(commit)),
            entries: (1..=entries).map(entry).collect(),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_commit_is_reported_with_the_next_entries_or_soon_by_itself() {
        let (sender, mut receiver) = mpsc::unbounded_channel();
        let requests = Box::pin(stream::poll_fn(move |context| receiver.poll_recv(context)));
        let mut joined = Box::pin(join_commits(requests));
        let send = |request| sender.send(request).unwrap();
        [request(4, 3, 1), request(5, 5, 0), request(5, 5, 2)].into_iter().for_each(send);
        for expected in [request(4, 3, 1), request(5, 5, 2)] {
            assert_eq!(joined.next().await.unwrap().to_string(), expected.to_string());
        }
        let began = Instant::now();
        send(request(7, 7, 0));
        assert_eq!(joined.next().await.unwrap().to_string(), request(7, 7, 0).to_string());
        assert!((COMMIT_DELAY..2 * COMMIT_DELAY).contains(&began.elapsed()));
        // What does not follow is not joined.
        [request(7, 7, 0), request(3, 7, 1)].into_iter().for_each(send);
        drop(sender);
        for expected in [request(7, 7, 0), request(3, 7, 1)] {
            assert_eq!(joined.next().await.unwrap().to_string(), expected.to_string());
        }
        assert!(joined.next().await.is_none());
    }
}
