//! Graceful shutdown of a worker.

use std::cell::Cell;
use std::time::Duration;

use anyhow::{Context, bail};
use tokio::time::{Instant, sleep, sleep_until, timeout_at};
use tokio_util::sync::CancellationToken;

use super::{AGAIN, RECONNECT_AFTER, SocketWorker, after, call, may_repeat};
use crate::api::{self, JobShape, JobsExtendParams, JobsRestParams};
use crate::app::Signals;
use crate::cli::error_chain::with_causes;
use crate::cli::server_signals::SIGNALS;
use crate::cli::typed::{TypedCalls, read};
use client::{Client, ClientError, Received};

/// How long after the grace period the server may take to release the remaining jobs.
const RELEASE: Duration = Duration::from_secs(5);

/// How long a worker without jobs tries to unregister. That is enough to pass over a silent node.
const UNREGISTER: Duration = Duration::from_secs(4);
const UNREGISTER_ATTEMPTS: usize = 3;

impl SocketWorker {
    /// Runs jobs until a signal. Then lets running jobs finish for `grace`, and releases the rest.
    pub(in crate::cli::worker) async fn work(
        mut self,
        retry: Duration,
        grace: Duration,
    ) -> anyhow::Result<()> {
        let mut signals = Signals::new().context(SIGNALS)?;
        let (stopping, until) = (CancellationToken::new(), Cell::new(Instant::now()));
        let overdue = async {
            let signal = signals.stop().await;
            err!("{signal}: stopping");
            until.set(after(grace));
            stopping.cancel();
            sleep_until(until.get() + RELEASE).await;
        };
        let work = async {
            let peer = self.run(retry, &stopping).await?;
            self.stop(peer, until.get()).await;
            Ok(())
        };
        tokio::select! {
            stopped = work => stopped,
            () = overdue => bail!("the server does not answer: unreported jobs run again when their leases end"),
        }
    }

    /// Reconnects as often as it takes to report or release all jobs.
    async fn stop(&mut self, mut peer: Option<Client>, until: Instant) {
        loop {
            if let Some(mut peer) = peer.take()
                && let Err(error) = self.finish(&mut peer, until).await
            {
                self.leave(peer, &error);
            }
            if self.running.is_empty() {
                let deadline = after(UNREGISTER).min(until + UNREGISTER);
                // A name that was given may be that of its successor by now.
                if self.is_registered
                    && !self.has_given_name
                    && timeout_at(deadline, self.unregister()).await != Ok(true)
                {
                    err!(
                        "the server cannot be reached: any job that was on its way here counts as attempted"
                    );
                }
                return;
            }
            sleep(AGAIN).await;
            peer = self.reconnect().await.unwrap_or_else(|error| {
                err!("the server cannot be reached: {}", with_causes(&error));
                None
            });
        }
    }

    /// Registers again for the jobs that still run, unless a successor may have the name: then all
    /// leases are lost.
    async fn reconnect(&mut self) -> anyhow::Result<Option<Client>> {
        let mut peer = self.server.connect_with_heartbeat(RECONNECT_AFTER).await?;
        if self.has_given_name && !self.holds_a_lease(&mut peer).await? {
            return Ok(None);
        }
        // No room for new jobs, unless a lease was lost meanwhile.
        self.concurrency = self.running.len();
        self.register(&mut peer).await?;
        Ok(Some(peer))
    }

    /// Renews leases until one is valid, and aborts the jobs of those before it.
    async fn holds_a_lease(&mut self, peer: &mut Client) -> Result<bool, ClientError> {
        while let Some((&id, running)) = self.running.iter().next() {
            let lease = JobsExtendParams { id, lease_token: running.token, seconds: None };
            match call(peer, api::JOBS_EXTEND.with(&lease).untyped()).await {
                Ok(_) => return Ok(true),
                Err(ClientError::Failed(failure)) if !may_repeat(&failure.code) => self.abort_job(id),
                Err(error) => return Err(error),
            }
        }
        Ok(false)
    }

    /// Releases the leases that were lost with the connection. Returns whether that has succeeded.
    async fn unregister(&mut self) -> bool {
        for _ in 0..UNREGISTER_ATTEMPTS {
            sleep(AGAIN).await;
            if let Ok(mut peer) = self.server.connect(UNREGISTER).await
                && self.finish(&mut peer, Instant::now()).await.is_ok()
            {
                return true;
            }
        }
        false
    }

    /// Handles a message, but releases a new job instead of starting it.
    async fn decline(&mut self, peer: &mut Client, received: Received) -> Result<(), ClientError> {
        match received {
            Received::Notification { topic, data, .. } if topic == "jobs:lease" => {
                if let Some(lease) = read(&data).ok().as_ref().and_then(JobShape::held_lease) {
                    let request = api::JOBS_RELEASE.with(&lease);
                    peer.send_request(request.method, Some(&request.payload)).await?;
                }
            }
            other => self.handle_message(other),
        }
        Ok(())
    }

    /// Reports the jobs that finish in time, and releases the others.
    async fn finish(&mut self, peer: &mut Client, until: Instant) -> Result<(), ClientError> {
        let worker = self.name.clone();
        let rest = |finish| api::JOBS_REST.with(&JobsRestParams { worker: worker.clone(), finish }).untyped();
        peer.call(rest(true)).await?;
        let mut renewal = super::LoginRenewal::new(&self.server).await;
        while !self.running.is_empty() {
            let due = self.next_extension();
            tokio::select! {
                // A job that has finished is reported rather than released.
                biased;
                () = sleep_until(due) => self.extend(peer).await?,
                Some(ended) = self.ended.1.recv() => {
                    let id = ended.0.id;
                    self.report(peer, ended).await?;
                    // Refused outcomes come back, and would keep the timer from its turn.
                    if self.running.contains_key(&id) && Instant::now() >= until {
                        break;
                    }
                }
                () = sleep_until(until) => break,
                () = renewal.due() => renewal.renew(peer).await,
                received = peer.receive() => self.decline(peer, received?).await?,
            }
        }
        self.running.values().for_each(|running| running.task.abort());
        // Lets the runtime drop the aborted tasks, so that no released job still runs here.
        tokio::task::yield_now().await;
        peer.call(rest(false)).await?;
        self.is_registered = false;
        if let left @ 1.. = self.running.drain().count() {
            err!("{left} jobs were released");
        }
        Ok(())
    }
}
