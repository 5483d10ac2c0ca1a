//! Runs jobs over a WebSocket: renews their leases, reports the outcomes, and reconnects.

mod outcome;
mod stop;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context;
use futures_util::TryFutureExt;
use serde::de::DeserializeOwned;
use tokio::sync::mpsc;
use tokio::task::AbortHandle;
use tokio_util::sync::CancellationToken;

use self::outcome::{make_call, send_outcome};
use super::handlers::{HandlerError, HandlerOutput, Handlers};
use crate::api::{self, HeldLease, JobShape, JobsExtendParams, JobsWorkParams, MethodRequest};
use crate::cli::call_errors::{is_unauthorized, may_repeat};
use crate::cli::error_chain::with_causes;
use crate::cli::login_renewal::LoginRenewal;
use crate::cli::server::{RECONNECT_AFTER, ServerArgs};
use crate::cli::typed::{TypedCalls, read};
use client::{Client, ClientError, Received};
use jobs::{JobId, JobType, LeaseToken};

/// The delay before the first attempt to reconnect, and before all while leases run out.
const AGAIN: Duration = Duration::from_millis(500);

/// The delay before a report is repeated that the server could not take.
const REPORT_AGAIN: Duration = Duration::from_secs(1);

/// The delay of a timer that has nothing to wait for.
const NEVER: Duration = Duration::from_secs(365 * 86_400);

/// How long an answer may take before the connection counts as lost. The server gives up a call
/// after 30 s by default, and says so.
const ANSWER_MAX: Duration = Duration::from_secs(35);

/// The error code for a lease that has expired or belongs to another worker.
const LEASE_LOST: &str = "LEASE_LOST";

const UNAUTHORIZED: &str = "the server does not accept the credentials of this worker";

/// Makes a call that the server must answer within [`ANSWER_MAX`].
async fn call<A: DeserializeOwned>(peer: &mut Client, request: MethodRequest<A>) -> Result<A, ClientError> {
    tokio::time::timeout(ANSWER_MAX, peer.call(request))
        .await
        .unwrap_or(Err(ClientError::Timeout(ANSWER_MAX)))
}

fn after(time: Duration) -> tokio::time::Instant {
    tokio::time::Instant::now() + time
}

/// A running job.
struct Running {
    token: LeaseToken,
    every: Duration,
    extended: Instant,
    task: AbortHandle,
}

/// A finished job: its lease and its outcome.
type FinishedJob = (HeldLease, Result<HandlerOutput, HandlerError>);

pub(super) struct SocketWorker {
    name: String,
    has_given_name: bool,
    types: Vec<JobType>,
    concurrency: usize,
    handlers: Handlers,
    server: Arc<ServerArgs>,
    running: HashMap<JobId, Running>,
    /// Whether `running` has each live lease that a worker of this name has received.
    knows_all_leases: bool,
    /// Whether a server may have this worker registered, and give it leases.
    is_registered: bool,
    ended: (mpsc::Sender<FinishedJob>, mpsc::Receiver<FinishedJob>),
    /// A connection that has timed out. It stays open until the next one has taken the leases over:
    /// a server that was only paused would end them with it.
    silent: Option<Client>,
}

impl SocketWorker {
    pub(super) fn new(
        name: String,
        has_given_name: bool,
        types: Vec<JobType>,
        concurrency: usize,
        handlers: Handlers,
        server: ServerArgs,
    ) -> Self {
        let (running, ended) = (HashMap::new(), mpsc::channel(1_024));
        Self {
            name,
            has_given_name,
            types,
            concurrency,
            handlers,
            server: Arc::new(server),
            running,
            // A generated name has no predecessor.
            knows_all_leases: !has_given_name,
            is_registered: false,
            ended,
            silent: None,
        }
    }

    /// Runs jobs until `stopping` is cancelled. Returns the connection, if there is one then.
    async fn run(&mut self, retry: Duration, stopping: &CancellationToken) -> anyhow::Result<Option<Client>> {
        loop {
            let Some(connected) = stopping.run_until_cancelled(self.connect()).await else { return Ok(None) };
            let delay = if connected.is_ok() || !self.running.is_empty() { retry.min(AGAIN) } else { retry };
            match connected {
                Ok(mut peer) => match self.serve(&mut peer, stopping).await {
                    Ok(()) => return Ok(Some(peer)),
                    Err(error) => self.leave(peer, &error),
                },
                Err(error) => match error.downcast::<ClientError>() {
                    // A retry would fail too.
                    Ok(ClientError::Failed(failure)) if !may_repeat(&failure.code) => {
                        return Err(ClientError::Failed(failure)).context("the server rejects this worker");
                    }
                    Ok(error) => err!("the server cannot be reached: {error}"),
                    Err(error) if is_unauthorized(&error) => return Err(error).context(UNAUTHORIZED),
                    Err(error) => err!("the server cannot be reached: {}", with_causes(&error)),
                },
            }
            stopping.run_until_cancelled(tokio::time::sleep(delay)).await;
        }
    }

    async fn connect(&mut self) -> anyhow::Result<Client> {
        let mut peer = self.server.connect_with_heartbeat(RECONNECT_AFTER).await?;
        self.register(&mut peer).await?;
        Ok(peer)
    }

    async fn register(&mut self, peer: &mut Client) -> Result<(), ClientError> {
        let params = JobsWorkParams {
            worker: self.name.clone(),
            types: self.types.clone(),
            concurrency: self.concurrency,
            held: self.running.iter().map(|(id, it)| HeldLease { id: *id, lease_token: it.token }).collect(),
            resumed: self.knows_all_leases,
            reconnects: true,
            together: false,
        };
        self.is_registered = true;
        for id in call(peer, api::JOBS_WORK.with(&params)).await?.lost {
            self.abort_job(id);
        }
        (self.silent, self.knows_all_leases) = (None, true);
        Ok(())
    }

    fn leave(&mut self, peer: Client, error: &ClientError) {
        err!("the connection is lost: {error}");
        self.silent = matches!(error, ClientError::Timeout(_)).then_some(peer);
    }

    /// Runs jobs over one connection until it is lost, or `stopping` is cancelled.
    async fn serve(&mut self, peer: &mut Client, stopping: &CancellationToken) -> Result<(), ClientError> {
        let mut renewal = LoginRenewal::new(&self.server).await;
        loop {
            let due = self.next_extension();
            tokio::select! {
                received = peer.receive() => match received? {
                    Received::Notification { topic, .. } if topic == "jobs:ended" => self.register(peer).await?,
                    other => self.handle_message(other),
                },
                () = renewal.due() => renewal.renew(peer).await,
                Some(ended) = self.ended.1.recv() => self.report(peer, ended).await?,
                () = tokio::time::sleep_until(due) => self.extend(peer).await?,
                () = stopping.cancelled() => return Ok(()),
            }
        }
    }

    fn handle_message(&mut self, received: Received) {
        match received {
            Received::Notification { topic, data, .. } if topic == "jobs:lease" => match read(&data) {
                Ok(job) => self.start_job(job),
                Err(error) => err!("a lease cannot be read: {error}"),
            },
            Received::Notification { topic, data, .. } if topic == "jobs:lost" => {
                read(&data["id"]).into_iter().for_each(|id| self.abort_job(id));
            }
            Received::Response { result: Err(error), .. } => err!("{error}"),
            _ => {}
        }
    }

    fn start_job(&mut self, job: JobShape) {
        let Some(lease @ HeldLease { id, lease_token: token }) = job.held_lease() else { return };
        let (handlers, ended, server) =
            (self.handlers.clone(), self.ended.0.clone(), Arc::clone(&self.server));
        let payload =
            job.payload.and_then(|payload| serde_json::from_str(payload.get()).ok()).unwrap_or_default();
        let headers = [("traceparent", job.traceparent), ("tracestate", job.tracestate)];
        let trace: Vec<_> = headers.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
        let task = tokio::spawn(async move {
            let id = id.to_string();
            let done = handlers.run((&id, &trace), job.r#type.as_str(), payload);
            let done = done.and_then(|output| make_call(&server, output)).await;
            // If the receiver is gone, the worker has stopped and released the job.
            let _ = ended.send((lease, done)).await;
        });
        let every = Duration::from_secs(job.visibility_timeout) / 3;
        let running = Running { token, every, extended: Instant::now(), task: task.abort_handle() };
        // The job was leased again after its lease had expired: the earlier run no longer counts.
        if let Some(before) = self.running.insert(id, running) {
            before.task.abort();
        }
    }

    fn abort_job(&mut self, id: JobId) {
        if let Some(running) = self.running.remove(&id) {
            running.task.abort();
            err!("{id}: the lease is lost");
        }
    }

    /// Reports the outcome of a job.
    async fn report(&mut self, peer: &mut Client, (lease, done): FinishedJob) -> Result<(), ClientError> {
        let id = lease.id;
        // The lease is lost, or the job was leased again: the outcome no longer counts.
        if self.running.get(&id).is_none_or(|running| running.token != lease.lease_token) {
            return Ok(());
        }
        match send_outcome(peer, lease, &done).await {
            Ok(_) => {}
            // The lease has expired, or another worker holds it.
            Err(ClientError::Failed(failure)) if failure.code == LEASE_LOST => err!("{id}: {failure}"),
            // The connection stays: closing it would end all leases.
            Err(ClientError::Failed(failure)) if may_repeat(&failure.code) => {
                err!("{id}: {failure}");
                self.report_later((lease, done), REPORT_AGAIN);
                return Ok(());
            }
            // The server rejects the result, and would do so again: the job fails with the reason.
            Err(ClientError::Failed(failure)) if done.is_ok() => {
                err!("{id}: {failure}");
                let refused = Err(HandlerError { reason: failure.to_string(), permanent: false });
                return Box::pin(self.report(peer, (lease, refused))).await;
            }
            // The result does not fit into a message, on any connection.
            Err(error @ (ClientError::Encode(_) | ClientError::Payload(_))) if done.is_ok() => {
                let failed = Err(HandlerError { reason: error.to_string(), permanent: true });
                return Box::pin(self.report(peer, (lease, failed))).await;
            }
            Err(ClientError::Failed(failure)) => {
                err!("{id}: {failure}");
                self.knows_all_leases = false;
            }
            Err(error) => {
                self.report_later((lease, done), Duration::ZERO);
                return Err(error);
            }
        }
        self.running.remove(&id);
        Ok(())
    }

    /// Queues an outcome again after `delay`. Its lease is renewed meanwhile.
    fn report_later(&self, finished: FinishedJob, delay: Duration) {
        let ended = self.ended.0.clone();
        tokio::spawn(async move {
            tokio::time::sleep(delay).await;
            // If the receiver is gone, the worker has stopped and released the job.
            let _ = ended.send(finished).await;
        });
    }

    /// When the next lease has to be renewed.
    fn next_extension(&self) -> tokio::time::Instant {
        let due = self.running.values().map(|running| running.extended + running.every).min();
        due.map_or_else(|| after(NEVER), tokio::time::Instant::from_std)
    }

    /// Renews the leases that are due.
    async fn extend(&mut self, peer: &mut Client) -> Result<(), ClientError> {
        let now = Instant::now();
        for (id, running) in &mut self.running {
            if now.duration_since(running.extended) >= running.every {
                running.extended = now;
                let request = api::JOBS_EXTEND.with(&JobsExtendParams {
                    id: *id,
                    lease_token: running.token,
                    seconds: None,
                });
                peer.send_request(request.method, Some(&request.payload)).await?;
            }
        }
        Ok(())
    }
}
