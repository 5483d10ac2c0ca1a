//! Primary-backup replication of volatile topics: some followers, the standbys, have a copy in
//! their memory, and the next leader continues from any of them. A cluster has one standby, and
//! two from five nodes on.
//!
//! `leader` has a `slot` for each standby, and fills it with one of the `candidates`. `in_sync`
//! says which copies are complete, `takeover` fetches one, and `follower` keeps it.

mod candidates;
mod follower;
mod in_sync;
mod leader;
mod slot;
mod takeover;

use std::io;
use std::time::Duration;

use bytes::Bytes;
use cluster::{Administrator, NodeChannel};
use hub::TopicChanges;
use serde::{Deserialize, Serialize};

pub(crate) use self::follower::run_topic_standby;
pub(crate) use self::leader::TopicReplicator;

/// The size of a batch of changes, and of a page of the copy.
const BATCH_BYTES: usize = 256 << 10;

/// How long the standby may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// Time between attempts to find a standby, or to give one up.
const RETRY: Duration = Duration::from_millis(50);

/// What a leader asks of a standby. Each attempt at a copy has a random id.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum StandbyRequest {
    /// Begins an empty copy in place of any other, unless that is of a later term of Raft.
    Begin { copy: u64, term: u64 },
    /// Applies changes. Without any, it is a heartbeat.
    Apply { copy: u64, changes: TopicChanges },
    /// Takes the next page, and fences off the former leader. The last page is empty.
    Take { copy: u64 },
}

impl StandbyRequest {
    async fn send(&self, standby: &mut NodeChannel) -> io::Result<Bytes> {
        standby.call(serde_json::to_vec(self)?, ANSWER_TIMEOUT).await
    }
}

fn channel(cluster: &Administrator, node: u64) -> io::Result<NodeChannel> {
    cluster.channel(node).ok_or_else(|| io::Error::other("the standby has left the cluster"))
}
