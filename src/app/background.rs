//! The background tasks of a server.

use futures_util::FutureExt;
use tokio_util::sync::CancellationToken;

/// Tasks that end together. Clones share them.
#[derive(Clone, Debug, Default)]
pub(super) struct BackgroundTasks(CancellationToken);

impl BackgroundTasks {
    /// Runs a task on this thread until [`BackgroundTasks::cancel`].
    pub(super) fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        actix_rt::spawn(self.0.clone().run_until_cancelled_owned(task.boxed_local()));
    }

    /// Ends all of them.
    pub(super) fn cancel(&self) {
        self.0.cancel();
    }
}
