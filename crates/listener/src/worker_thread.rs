//! A worker thread of a port, with a runtime of its own.

use std::io;
use std::sync::mpsc;
use std::thread::{self, JoinHandle};

use tokio::runtime::{Builder, Runtime};

/// Starts a thread, and waits until it has its runtime.
///
/// # Errors
/// If the system has no thread or no file descriptors for it.
pub fn spawn_worker(
    name: String,
    work: impl FnOnce(&Runtime) + Send + 'static,
) -> io::Result<JoinHandle<()>> {
    let (started, starting) = mpsc::channel();
    let thread = thread::Builder::new().name(name).spawn(move || {
        match Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => {
                drop(started.send(Ok(())));
                work(&runtime);
            }
            Err(error) => drop(started.send(Err(error))),
        }
    })?;
    starting.recv().map_err(io::Error::other)?.map(|()| thread)
}
