//! The threads of an application's job handlers. Jobs compute and block, and the main thread of the
//! server must not wait for them: it renews their leases, and on a leader it takes the clients of
//! other nodes.

use std::io;
use std::panic::resume_unwind;
use std::sync::Arc;

use futures_util::FutureExt;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio_util::sync::CancellationToken;

use super::workers::{HandleJob, JobHandler};
use jobs::{JobContext, JobFailure, JobReply};
use telemetry::{current_request, enter_request};

/// Threads start on demand. Tokio's default of 512 is below a worker's maximum concurrency.
const THREADS_MAX: usize = 10_000;

/// A Tokio runtime on which each running job has a thread. In a shared pool, a job that waits for
/// one would have its lease already, and lose its attempts. The end does not wait for the threads.
#[derive(Debug)]
pub(super) struct JobRuntime {
    handle: Handle,
    /// Taken when it is dropped.
    runtime: Option<Runtime>,
}

impl JobRuntime {
    /// Makes `handlers` run on a new runtime, if there are any. They keep it alive.
    pub(super) fn start(handlers: &mut [JobHandler]) -> io::Result<Option<Arc<Self>>> {
        if handlers.is_empty() {
            return Ok(None);
        }
        let runtime = Builder::new_multi_thread()
            // For I/O, timers and the tasks that handlers spawn.
            .worker_threads(1)
            .max_blocking_threads(THREADS_MAX)
            .thread_name("helios-jobs")
            .enable_all()
            .build()?;
        let runtime = Arc::new(Self { handle: runtime.handle().clone(), runtime: Some(runtime) });
        for handler in handlers {
            let (runtime, inner) = (Arc::clone(&runtime), Arc::clone(&handler.handle));
            handler.handle = Arc::new(move |job| Arc::clone(&runtime).run(Arc::clone(&inner), job).boxed());
        }
        Ok(Some(runtime))
    }

    /// Runs a handler until this future is dropped, and passes its panic on.
    async fn run(self: Arc<Self>, handler: Arc<HandleJob>, job: JobContext) -> Result<JobReply, JobFailure> {
        let (dropped, labels) = (CancellationToken::new(), current_request());
        let _guard = dropped.clone().drop_guard();
        let thread = self.handle.spawn_blocking(move || {
            let _scope = labels.map(enter_request);
            Handle::current().block_on(dropped.run_until_cancelled(async { handler(job).await }))
        });
        match thread.await {
            Ok(Some(outcome)) => outcome,
            Err(error) if error.is_panic() => resume_unwind(error.into_panic()),
            _ => Err(JobFailure::retry("the handler was cancelled")),
        }
    }
}

impl Drop for JobRuntime {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
