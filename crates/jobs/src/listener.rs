//! The listener of a queue, which is notified of the events and the progress of jobs.

use tokio::sync::mpsc;

use super::{JobEvent, JobId, JobQueue, JobType, Progress};

/// An event listener: its filter of jobs, and the channel that it reads.
pub(super) struct JobListener {
    wants: Box<dyn Fn(JobId) -> bool + Send + Sync>,
    to: mpsc::Sender<JobNotification>,
}

impl std::fmt::Debug for JobListener {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("JobListener")
    }
}

/// A notification about a job.
#[derive(Clone, Debug)]
pub enum JobNotification {
    /// The status of the job has changed.
    Event(Box<JobEvent>),
    /// The worker of the job has reported progress.
    Progress(JobId, JobType, Progress),
}

/// Notifications that may wait for the listener. Beyond that, every change of a job waits
/// (backpressure).
const NOTIFICATIONS_MAX: usize = 10_000;

impl JobQueue {
    /// Registers the event listener. It receives the notifications of all jobs that `wants`
    /// accepts, in order. There can be one listener: later callers get a closed channel.
    pub fn listen(
        &self,
        wants: impl Fn(JobId) -> bool + Send + Sync + 'static,
    ) -> mpsc::Receiver<JobNotification> {
        let (to, receiver) = mpsc::channel(NOTIFICATIONS_MAX);
        // If there is a listener already, this one is dropped, which closes its channel.
        let _ = self.0.listener.set(JobListener { wants: Box::new(wants), to });
        receiver
    }

    /// Notifies the event listener, if the job matches its filter.
    pub(super) async fn notify(&self, id: JobId, notification: impl FnOnce() -> JobNotification) {
        if let Some(JobListener { to, .. }) = self.0.listener.get().filter(|listener| (listener.wants)(id)) {
            // The receiver is gone when the server stops.
            let _ = to.send(notification()).await;
        }
    }
}
