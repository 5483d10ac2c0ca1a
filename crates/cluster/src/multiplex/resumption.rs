//! Resumes a link whose connection was cut or has stalled: the follower connects again, and each
//! end says how many bytes it has.

use std::collections::HashMap;
use std::future::ready;
use std::io;
use std::time::Duration;

use base::Random;
use futures_util::FutureExt;
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::LinkDriver;
use crate::tcp::{Stream, exchange};
use crate::wire::{self, NodeRequest, NodeResponse};

/// How long a link waits for its next connection. The leader notices the death of a follower so
/// much later.
const RESUME_WAIT: Duration = Duration::from_secs(1);

/// A connection that is silent for so long has missed a ping. A firewall may have forgotten it, or
/// TCP backs off after a partition that has healed: a new one works in both cases.
const STALL: Duration = Duration::from_secs(2);

/// Time between attempts to replace a stalled connection.
const RETRY: Duration = Duration::from_millis(100);

/// A connection for a link, and the bytes that the other end has received before.
type NextConnection = (Box<dyn Stream>, u64);

/// The links that other nodes have opened to this one, by their ids.
#[derive(Default)]
pub(crate) struct ServedLinks(Mutex<HashMap<u64, mpsc::Sender<NextConnection>>>);

impl ServedLinks {
    /// Answers [`NodeRequest::Link`], and carries the link until it ends.
    pub(crate) async fn serve(
        &self,
        mut driver: LinkDriver,
        mut connection: Box<dyn Stream>,
    ) -> io::Result<()> {
        let (id, mut connections) = self.register();
        let (mut answer, mut received) = (id, 0);
        loop {
            wire::send(&mut connection, &NodeResponse::Done(answer.into()), &[]).await?;
            let carry = async {
                driver.carry(connection, received).await?;
                sleep(RESUME_WAIT).await;
                Ok(())
            };
            // The follower may notice a cut first.
            (connection, received) = tokio::select! {
                Some(next) = connections.recv() => next,
                ended = carry => return ended,
            };
            answer = driver.received();
        }
    }

    /// Answers [`NodeRequest::ResumeLink`]. If the link has ended, so does the connection.
    pub(crate) fn resume(&self, link: u64, next: NextConnection) {
        if let Some(connections) = self.0.lock().get(&link) {
            drop(connections.try_send(next));
        }
    }

    /// Ids are random, so that a node takes none from before its restart for its own.
    fn register(&self) -> (u64, mpsc::Receiver<NextConnection>) {
        let (id, (sender, connections)) = (Random::from_system().next_u64(), mpsc::channel(1));
        let mut links = self.0.lock();
        links.retain(|_, link| !link.is_closed());
        links.insert(id, sender);
        (id, connections)
    }
}

/// Carries the end of a follower until the link ends. A leader of an older version gives it no id,
/// and cannot resume it.
pub(crate) async fn carry_to_leader<F: Future<Output = io::Result<Box<dyn Stream>>>>(
    mut driver: LinkDriver,
    (mut connection, id): (Box<dyn Stream>, Option<u64>),
    dial: impl Fn() -> F,
) -> io::Result<()> {
    let Some(link) = id else { return driver.carry(connection, 0).await };
    let (heard, mut received) = (driver.last_heard(), 0);
    loop {
        let next = tokio::select! {
            // One attempt: if the leader has died, its clients must learn that at once.
            cut = driver.carry(connection, received) => cut.map(|()| dial().left_future())?,
            opened = replacement(&heard, &dial) => ready(Ok(opened)).right_future(),
        };
        let request = NodeRequest::ResumeLink { link, received: driver.received() };
        (connection, received) = timeout(RESUME_WAIT, reconnect(next, request)).await??;
        tracing::info!("the connection to the leader was cut or has stalled: the link is resumed");
    }
}

/// Opens another connection when the current one stalls. That stays in use meanwhile, and is kept
/// if it recovers.
async fn replacement<F: Future<Output = io::Result<Box<dyn Stream>>>>(
    heard: impl Fn() -> Instant,
    dial: impl Fn() -> F,
) -> Box<dyn Stream> {
    sleep(STALL).await;
    loop {
        let last = heard();
        sleep_until(last + STALL).await;
        if heard() == last
            && let Ok(connection) = dial().await
            && heard() == last
        {
            return connection;
        }
        sleep(RETRY).await;
    }
}

async fn reconnect(
    dial: impl Future<Output = io::Result<Box<dyn Stream>>>,
    request: NodeRequest,
) -> io::Result<NextConnection> {
    let mut connection = dial.await?;
    match exchange(&mut connection, &request, &[]).await?.0 {
        NodeResponse::Done(received) => Ok((connection, serde_json::from_value(received)?)),
        other => Err(io::Error::other(format!("the leader did not resume the link: {}", other.into_error()))),
    }
}
