//! Pushes leases to a worker over its session, with backpressure: a slow consumer gets no more
//! until it has reconnected.

use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use serde_json::json;
use tokio::time::{Instant, sleep, timeout_at};
use tokio_util::sync::CancellationToken;

use super::work::WorkerNames;
use super::{JobDeps, WORK};
use crate::api::{HeldLease, JobShape};
use jobs::{JobQueue, WorkerMessage, WorkerSession};
use session::dispatch::{Context, SendError};
use session::{DeliveryError, Session};
use telemetry::{RequestLabels, in_request};

/// Topics of the notifications to workers.
const LEASE: &str = "jobs:lease";
const LEASES: &str = "jobs:leases";
const LOST: &str = "jobs:lost";
const ENDED: &str = "jobs:ended";

/// The highest number of leases in one message, and roughly the bytes of their payloads.
const MESSAGE_LEASES_MAX: usize = 100;
const MESSAGE_BYTES_MAX: usize = 64 * 1024;

/// How long leases that have arrived together wait for a worker that reads slowly. Their time runs
/// meanwhile, so after that they are given back. It is a slow consumer if it has taken none in the
/// second half.
const ROOM_WAIT: Duration = Duration::from_secs(10);

/// How long the leases of a worker without a token wait for it, if it is expected back.
const RETURN: Duration = Duration::from_secs(15);

/// How often a dismissed worker is checked for leases: no message tells of their acknowledgement.
const IDLE_CHECK: Duration = Duration::from_secs(1);

/// Delivers leases to one worker.
pub(super) struct LeaseDelivery {
    pub(super) ctx: Context,
    pub(super) client: Arc<Session>,
    pub(super) deps: JobDeps,
    pub(super) worker: String,
    /// Whether the worker accepts several leases in one message.
    pub(super) together: bool,
    /// Whether the worker registers again after any lost connection.
    pub(super) reconnects: bool,
    /// Cancelled when the page that has registered the worker is gone.
    pub(super) page_ended: CancellationToken,
}

/// Several leases in one message.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Leases<'a> {
    worker_id: &'a str,
    jobs: &'a [JobShape],
}

impl LeaseDelivery {
    /// Delivers leases until the session or its page ends, or the caller loses its permission.
    pub(super) async fn run(self, mut session: WorkerSession) {
        // Notifications come after the response to `jobs:work`.
        self.ctx.answer_sent().await;
        let starling = self.ctx.starling();
        let mut presence = starling.presence();
        // The session may have lost its connection before it got the response.
        session.set_away(!*presence.borrow_and_update());
        let lost_nodes = || self.client.lost_nodes();
        let mut lost_before = lost_nodes();
        let mut has_lost_node = || std::mem::replace(&mut lost_before, lost_nodes()) != lost_before;
        let (mut principal, mut is_dismissed) = (self.client.principal_changes(), false);
        // It may have changed during the registration.
        principal.mark_changed();
        let gone = loop {
            if is_dismissed && session.is_idle() {
                break true;
            }
            tokio::select! {
                Ok(()) = presence.changed() => {
                    session.set_away(!*presence.borrow_and_update() || is_dismissed);
                    if has_lost_node() {
                        self.deps.queue.grant_worker_grace(&self.worker).await;
                    }
                }
                // At once: without the permission, the client could not even stop the worker.
                Ok(()) = principal.changed() => if !self.is_permitted() {
                    self.dismiss(&session, &mut is_dismissed);
                },
                message = session.next() => match message {
                    // Another session has taken over the worker, or the worker was unregistered.
                    None => break false,
                    Some(message) => match self.deliver(message, &mut session).await {
                        Ok(()) => {}
                        Err(SendError::PermissionLost) => self.dismiss(&session, &mut is_dismissed),
                        Err(_) => break true,
                    },
                },
                // The worker has let a lease expire: it gets no more until it sends a heartbeat.
                () = starling.confirm_alive(), if session.is_silent() => session.record_heartbeat(),
                () = async { sleep(IDLE_CHECK).await }, if is_dismissed => {}
                () = self.page_ended.cancelled() => break true,
            }
        };
        if gone {
            if has_lost_node() {
                session.set_away(true);
                self.deps.queue.grant_worker_grace(&self.worker).await;
            }
            self.end(session, self.reconnects || self.client.is_sent_away()).await;
        }
    }

    fn is_permitted(&self) -> bool {
        self.deps.may(&self.ctx.starling().principal(), WORK)
    }

    /// Stops leasing to a worker that has lost its permission, and tells it once. Its leases go on,
    /// in case it gets the permission back.
    fn dismiss(&self, session: &WorkerSession, is_dismissed: &mut bool) {
        session.set_away(true);
        if !std::mem::replace(is_dismissed, true) {
            // A session that has ended needs no message.
            let _ =
                self.ctx.starling().notify(ENDED, &json!({ "worker": self.worker, "reason": "permission" }));
        }
    }

    /// Unregisters a worker whose session or page has ended, unless it comes back.
    async fn end(&self, mut session: WorkerSession, is_expected_back: bool) {
        let starling = self.ctx.starling();
        if is_expected_back && !starling.is_connected() {
            // After a timeout the worker counts as gone.
            let _ = tokio::time::timeout(RETURN, self.wait_for_takeover(&mut session)).await;
        }
        starling.extensions().with(|workers: &mut WorkerNames| workers.0.remove(&self.worker));
        // As its user, also after a logout: a busy store must take its acknowledgements first.
        let labels = RequestLabels {
            id: self.ctx.request_id().as_ascii(),
            user: starling.principal().user().or(self.ctx.principal().user()),
            trace: None,
        };
        // Its jobs may have been started.
        if let Err(error) = in_request(labels, session.unregister(false)).await {
            let worker = &self.worker;
            tracing::warn!(%error, worker, "the leases of a disconnected worker could not be ended: they end when they expire");
        }
    }

    /// Waits until the worker registers again, which takes its leases out of `session`.
    async fn wait_for_takeover(&self, session: &mut WorkerSession) {
        session.set_away(true);
        while let Some(message) = session.next().await {
            if let WorkerMessage::Lease(lease) = message {
                give_back(session, vec![JobShape::of_lease(*lease)]).await;
            }
        }
    }

    /// Sends all messages to the worker that have arrived by now.
    async fn deliver(&self, first: WorkerMessage, session: &mut WorkerSession) -> Result<(), SendError> {
        let (mut leases, mut bytes) = (Vec::new(), 0);
        let (mut next, patience_ends) = (Some(first), Instant::now() + ROOM_WAIT);
        let (mut late, mut is_reading) = (Vec::new(), false);
        while let Some(message) = next {
            match message {
                WorkerMessage::Silent => {}
                WorkerMessage::Lease(lease) if !late.is_empty() => late.push(JobShape::of_lease(*lease)),
                WorkerMessage::Lost { id, kind } => {
                    self.hand_over(std::mem::take(&mut leases), session).await?;
                    let lost = json!({ "id": id, "reason": kind.as_str() });
                    self.ctx.starling().notify(LOST, &lost)?;
                }
                WorkerMessage::Lease(lease) => {
                    bytes += lease.job.payload.as_ref().map_or(0, |payload| payload.get().len());
                    leases.push(JobShape::of_lease(*lease));
                    if !self.together || leases.len() == MESSAGE_LEASES_MAX || bytes > MESSAGE_BYTES_MAX {
                        if self.has_room_by(patience_ends, bytes).await {
                            is_reading = Instant::now() + ROOM_WAIT / 2 > patience_ends;
                        } else if is_reading {
                            late.append(&mut leases);
                        }
                        self.hand_over(std::mem::take(&mut leases), session).await?;
                        bytes = 0;
                    }
                }
            }
            next = session.try_next();
        }
        give_back(session, late).await;
        self.hand_over(leases, session).await
    }

    async fn has_room_by(&self, deadline: Instant, bytes: usize) -> bool {
        let began = Instant::now();
        // The wait also ends by a timeout of its own.
        timeout_at(deadline, self.ctx.starling().wait_for_room(bytes)).await.is_ok()
            && began.elapsed() < ROOM_WAIT
    }

    async fn hand_over(&self, leases: Vec<JobShape>, session: &WorkerSession) -> Result<(), SendError> {
        if leases.is_empty() {
            return Ok(());
        }
        if !self.is_permitted() {
            session.set_away(true);
            give_back(session, leases).await;
            return Err(SendError::PermissionLost);
        }
        // The next server could not tell the worker if they end, so it leases the jobs anew.
        let sent = match &*leases {
            [lease] if !self.together => self.client.notify_volatile(LEASE, lease),
            jobs => self.client.notify_volatile(LEASES, &Leases { worker_id: &self.worker, jobs }),
        };
        match (sent, &*leases) {
            (Err(error @ (SendError::Payload(_) | SendError::Encode(_))), [lease]) => {
                fail(&self.deps.queue, lease, &error.to_string()).await;
                Ok(())
            }
            (Err(SendError::Payload(_) | SendError::Encode(_)), _) => {
                // The batch is too long, or one of the leases is: they are sent one by one.
                for lease in leases {
                    Box::pin(self.hand_over(vec![lease], session)).await?;
                }
                Ok(())
            }
            (Err(SendError::Delivery(DeliveryError::SlowConsumer | DeliveryError::Full)), _) => {
                // The worker is a slow consumer, and its socket is being closed; the session may be
                // resumed.
                session.set_away(true);
                give_back(session, leases).await;
                Ok(())
            }
            (sent, _) => {
                session.record_sent(leases.iter().filter_map(|lease| lease.lease_token), self.client.gaps());
                // Lets the socket send this message before the next one.
                tokio::task::yield_now().await;
                sent
            }
        }
    }
}

/// Releases leases that the worker was not notified of.
async fn give_back(session: &WorkerSession, leases: Vec<JobShape>) {
    let held = leases.iter().filter_map(JobShape::held_lease).map(|it| (it.id, it.lease_token));
    if let Err(error) = session.release(held.collect()).await {
        tracing::debug!(%error, "undelivered leases could not be released: they end when they expire");
    }
}

/// Fails a job whose lease is too long for a message: it would never be delivered.
pub(super) async fn fail(queue: &JobQueue, lease: &JobShape, error: &str) {
    let Some(HeldLease { id, lease_token }) = lease.held_lease() else { return };
    let reason = Some(format!("the job cannot be sent to a worker: {error}"));
    if let Err(error) = queue.nack(id, lease_token, reason, true, None).await {
        tracing::error!(%error, job = %id, "a job that cannot be delivered could not be failed");
    }
}
