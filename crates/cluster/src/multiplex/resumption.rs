//! Resumes a link whose connection was cut: the follower connects again, and each end says how many
//! bytes it has.

use std::collections::HashMap;
use std::io;
use std::time::Duration;

use base::Random;
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::LinkDriver;
use crate::tcp::{Stream, exchange};
use crate::wire::{self, NodeRequest, NodeResponse};

/// How long a link waits for its next connection. The leader notices the death of a follower so
/// much later.
const RESUME_WAIT: Duration = Duration::from_secs(1);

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
                tokio::time::sleep(RESUME_WAIT).await;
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
    (connection, id): (Box<dyn Stream>, Option<u64>),
    dial: impl Fn() -> F,
) -> io::Result<()> {
    driver.carry(connection, 0).await?;
    let Some(link) = id else { return Ok(()) };
    loop {
        // One attempt: if the leader has died, its clients must learn that at once.
        let request = NodeRequest::ResumeLink { link, received: driver.received() };
        let (connection, received) = timeout(RESUME_WAIT, reconnect(dial(), request)).await??;
        tracing::info!("the connection to the leader was cut: the link is resumed");
        driver.carry(connection, received).await?;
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
