//! Primary-backup replication of volatile topics: one follower, the standby, has a copy in its
//! memory, and the next leader continues from that.
//!
//! The key `topic:standby` names the copy. As long as it does, the copy has every publication whose
//! publisher was answered. So a leader must delete the key before it answers without the standby,
//! which one that was deposed cannot.

mod candidates;
mod follower;
mod leader;

use std::io;
use std::time::Duration;

use bytes::Bytes;
use cluster::NodeChannel;
use hub::TopicChanges;
use serde::{Deserialize, Serialize};

pub(crate) use self::follower::run_topic_standby;
pub(crate) use self::leader::TopicReplicator;

/// The size of a batch of changes, and of a page of the copy.
const BATCH_BYTES: usize = 256 << 10;

/// How long the standby may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// What a leader asks of the standby. Each attempt at a copy has a random id.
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
