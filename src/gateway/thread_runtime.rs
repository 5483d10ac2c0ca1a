//! The runtime of a thread of a server that ends while its process goes on.

use std::io;
use std::sync::Arc;

use tokio::runtime::{Builder, Runtime};

/// A runtime whose end does not wait for blocking work, as that of Tokio does. A backup may take an
/// hour, and the next server of a node only starts when the last one has ended.
#[derive(Debug)]
pub(crate) struct ThreadRuntime(Option<Arc<Runtime>>);

impl ThreadRuntime {
    /// Also returns the runtime for the thread, which must drop it first.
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
