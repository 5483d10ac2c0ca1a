//! Graceful shutdown of a worker.

use std::time::Duration;

use super::SocketWorker;
use crate::api::{self, JobsRestParams};
use crate::cli::typed::TypedCalls;
use client::{Client, ClientError};

/// The delay before an outcome is reported again that the server could not take, when the worker
/// stops.
const AGAIN: Duration = Duration::from_millis(500);

impl SocketWorker {
    /// Graceful shutdown: lets running jobs finish for `grace`, and releases the rest.
    pub(super) async fn stop(mut self, mut peer: Client, grace: Duration) -> anyhow::Result<()> {
        let worker = self.name.clone();
        let rest = |finish| api::JOBS_REST.with(&JobsRestParams { worker: worker.clone(), finish }).untyped();
        peer.call(rest(true)).await?;
        let until = tokio::time::Instant::now() + grace;
        while !self.running.is_empty() {
            let due = self.next_extension();
            tokio::select! {
                received = peer.receive() => self.handle_message(received?),
                Some(ended) = self.ended.1.recv() => match self.report(&mut peer, ended).await {
                    Err(ClientError::Failed(failure)) => {
                        err!("{failure}");
                        tokio::time::sleep(AGAIN).await;
                        // There is room for what was just taken out.
                        self.unreported.drain(..).for_each(|ended| drop(self.ended.0.try_send(ended)));
                    }
                    reported => reported?,
                },
                () = tokio::time::sleep_until(due) => self.extend(&mut peer, false).await?,
                () = tokio::time::sleep_until(until) => break,
            }
        }
        let left = self.running.len();
        self.running.drain().for_each(|(_, running)| running.task.abort());
        // Lets the runtime drop the aborted tasks, so that no released job still runs here.
        tokio::task::yield_now().await;
        peer.call(rest(false)).await?;
        if left > 0 {
            err!("{left} jobs were released");
        }
        Ok(())
    }
}
