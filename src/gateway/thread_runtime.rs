//! A runtime whose end does not hang on blocking work.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use tokio::runtime::{Builder, Runtime};

/// How long the end of a program waits for blocking work.
const EXIT_GRACE: Duration = Duration::from_secs(1);

/// A Tokio runtime that shuts down without waiting for `spawn_blocking` work. A plain drop waits: a
/// backup may take an hour, and a node starts its next server only when the last one has ended.
#[derive(Debug)]
pub(crate) struct ThreadRuntime(Option<Arc<Runtime>>);

impl ThreadRuntime {
    /// Creates a runtime. The second value is for the thread, and must be dropped before the first.
    pub(crate) fn new() -> io::Result<(Self, Arc<Runtime>)> {
        let runtime = Arc::new(Builder::new_current_thread().enable_all().build()?);
        Ok((Self(Some(Arc::clone(&runtime))), runtime))
    }

    /// Runs the work of a program in a system of actors. A DNS lookup that hangs cannot be
    /// cancelled, and is left behind.
    pub(crate) fn block_on<T>(work: impl Future<Output = T>) -> io::Result<T> {
        let (mut runtime, for_thread) = Self::new()?;
        let result = actix_rt::System::with_tokio_rt(|| for_thread).block_on(work.boxed_local());
        runtime.shut_down(EXIT_GRACE);
        Ok(result)
    }

    fn shut_down(&mut self, grace: Duration) {
        if let Some(runtime) = self.0.take().and_then(Arc::into_inner) {
            runtime.shutdown_timeout(grace);
        }
    }
}

impl Drop for ThreadRuntime {
    fn drop(&mut self) {
        self.shut_down(Duration::ZERO);
    }
}
