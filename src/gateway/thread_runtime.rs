//! The runtime of a thread of a server that ends while its process goes on.

use std::io;
use std::sync::Arc;

use tokio::runtime::{Builder, Runtime};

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
}

impl Drop for ThreadRuntime {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take().and_then(Arc::into_inner) {
            runtime.shutdown_background();
        }
    }
}
