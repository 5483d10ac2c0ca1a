//! The takeover: a new leader fetches the volatile topics from a standby of the previous one.

use std::cell::Cell;
use std::io;
use std::time::Duration;

use cluster::Administrator;
use futures_util::future::select_ok;
use hub::{ReplicationSource, TopicChanges};
use tokio::time::{Instant, sleep_until, timeout};
use tracing::{info, warn};

use super::in_sync::StandbyCopy;
use super::{StandbyRequest, channel};

/// How long a new leader fetches at most. All clients wait for that.
const TAKEOVER_MAX: Duration = Duration::from_secs(2);

/// After so long without a page from one standby, the other one is read.
const HEDGE_AFTER: Duration = Duration::from_millis(250);

/// Restores as many topics as it can get in time. It asks all standbys, of which there must be one
/// at least (hedged requests), because one may have been lost with its leader.
pub(super) async fn restore_topics(cluster: &Administrator, copies: &[StandbyCopy], to: &ReplicationSource) {
    let turn = ReadingTurn::default();
    let fetched = select_ok(copies.iter().map(|copy| Box::pin(fetch(cluster, *copy, &turn, to))));
    match timeout(TAKEOVER_MAX, fetched).await.unwrap_or_else(|late| Err(late.into())) {
        Ok((topics, _)) => info!(topics, "volatile topics were taken over from a standby"),
        Err(error) => {
            warn!(%error, "not all volatile topics were taken over: their subscribers are notified of a gap");
        }
    }
}

/// Restores a copy page by page. Returns the number of its topics.
async fn fetch(
    cluster: &Administrator,
    StandbyCopy { node, copy }: StandbyCopy,
    turn: &ReadingTurn,
    to: &ReplicationSource,
) -> io::Result<usize> {
    let (mut standby, mut topics) = (channel(cluster, node)?, 0);
    loop {
        let page = StandbyRequest::Take { copy }.send(&mut standby).await?;
        turn.take(node, topics).await;
        let page: TopicChanges = serde_json::from_slice(&page)?;
        if page.count() == 0 {
            return Ok(topics);
        }
        topics += page.count();
        to.restore(page);
    }
}

/// The standby that is being read, how many topics it had delivered, and until when its next page
/// is awaited. Reading both copies at once would halve the speed.
#[derive(Default)]
struct ReadingTurn(Cell<Option<(u64, usize, Instant)>>);

impl ReadingTurn {
    /// Waits as long as another standby delivers, unless that is behind this one.
    async fn take(&self, node: u64, topics: usize) {
        while let Some((other, its_topics, due)) = self.0.get()
            && other != node
            && its_topics >= topics
            && due > Instant::now()
        {
            sleep_until(due).await;
        }
        self.0.set(Some((node, topics, Instant::now() + HEDGE_AFTER)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_second_standby_is_read_once_the_first_one_stalls() {
        let (turn, began) = (ReadingTurn::default(), Instant::now());
        let five_pages = async {
            for page in 0..5 {
                turn.take(1, page).await;
                tokio::time::sleep(HEDGE_AFTER / 2).await;
            }
        };
        tokio::join!(biased; five_pages, turn.take(2, 0));
        assert_eq!(began.elapsed(), 3 * HEDGE_AFTER);
        turn.take(1, 5).await;
        assert_eq!(began.elapsed(), 3 * HEDGE_AFTER, "the first one is back, and ahead");
    }
}
