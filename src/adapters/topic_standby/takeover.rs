//! The takeover: a new leader fetches the volatile topics from a standby of the previous one.

use std::io;
use std::time::Duration;

use cluster::{Administrator, NodeChannel};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use hub::{ReplicationSource, TopicChanges};
use tokio::time::timeout;
use tracing::{info, warn};

use super::in_sync::StandbyCopy;
use super::{StandbyRequest, channel};

/// How long a new leader fetches at most. All clients wait for that.
const TAKEOVER_MAX: Duration = Duration::from_secs(2);

/// Restores as many topics as it can get in time.
pub(super) async fn restore_topics(cluster: &Administrator, copies: &[StandbyCopy], to: &ReplicationSource) {
    match timeout(TAKEOVER_MAX, fetch(cluster, copies, to)).await.unwrap_or_else(|late| Err(late.into())) {
        Ok(topics) => info!(topics, "volatile topics were taken over from a standby"),
        Err(error) => {
            warn!(%error, "not all volatile topics were taken over: their subscribers are notified of a gap");
        }
    }
}

/// Asks all standbys at once (hedged requests), because one may have been lost with its leader. The
/// first to answer sends the rest, and the next one if that fails.
async fn fetch(cluster: &Administrator, copies: &[StandbyCopy], to: &ReplicationSource) -> io::Result<usize> {
    let mut answers = FuturesUnordered::from_iter(copies.iter().map(|copy| CopyReader::open(cluster, *copy)));
    let mut restored = Ok(0);
    while let Some(reader) = answers.next().await {
        restored = async { reader?.restore(to).await }.await;
        if restored.is_ok() {
            break;
        }
    }
    restored
}

/// Reads a copy page by page.
struct CopyReader {
    standby: NodeChannel,
    copy: u64,
    page: TopicChanges,
}

impl CopyReader {
    async fn open(cluster: &Administrator, StandbyCopy { node, copy }: StandbyCopy) -> io::Result<Self> {
        let mut standby = channel(cluster, node)?;
        Ok(Self { page: take_page(&mut standby, copy).await?, standby, copy })
    }

    /// Returns the number of topics.
    async fn restore(mut self, to: &ReplicationSource) -> io::Result<usize> {
        let mut topics = 0;
        while self.page.count() > 0 {
            topics += self.page.count();
            to.restore(self.page);
            self.page = take_page(&mut self.standby, self.copy).await?;
        }
        Ok(topics)
    }
}

async fn take_page(standby: &mut NodeChannel, copy: u64) -> io::Result<TopicChanges> {
    Ok(serde_json::from_slice(&StandbyRequest::Take { copy }.send(standby).await?)?)
}
