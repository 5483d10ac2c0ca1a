//! Waiting for conditions, never for a while.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use helios::config::Config;
use helios::dispatch::Context;
use helios::store::{Command, ReadOp, StoreWork};
use helios::testing::TestServer;
use serde_json::Value;
use tokio::sync::Semaphore;

/// The longest that any condition may take to come true.
pub(crate) const PATIENCE: Duration = Duration::from_secs(20);

/// Waits until `holds`.
pub(crate) async fn until(what: &str, holds: impl Fn() -> bool) {
    let begin = Instant::now();
    while !holds() {
        assert!(begin.elapsed() < PATIENCE, "waited in vain until {what}");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

/// Asks until there is an answer, and gives it.
pub(crate) async fn found<T>(what: &str, mut ask: impl AsyncFnMut() -> Option<T>) -> T {
    let begin = Instant::now();
    loop {
        if let Some(answer) = ask().await {
            return answer;
        }
        assert!(begin.elapsed() < PATIENCE, "waited in vain until {what}");
        // As often as the rate limits of a `TestServer` allow for ever.
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Holds the writer of the store, as a slow disk does, until what this gives is dropped.
pub(crate) async fn slow_disk(server: &TestServer) -> mpsc::Sender<()> {
    let (release, released) = mpsc::channel();
    let (store, held) = (server.store().clone(), Arc::new(AtomicBool::new(false)));
    let holds = Arc::clone(&held);
    let read = ReadOp::new(move |_| {
        holds.store(true, Ordering::SeqCst);
        // Ends with its other side.
        let _ = released.recv();
        Vec::new()
    });
    std::thread::spawn(move || store.run_all_blocking(vec![StoreWork::One(Command::Read(read))]));
    until("the writer is held", || held.load(Ordering::SeqCst)).await;
    release
}

/// A server with the method `gated:echo`. Each call waits until the test adds a permit.
pub(crate) fn gated_server(configure: impl FnOnce(&mut Config)) -> (TestServer, Arc<Semaphore>) {
    let gate = Arc::new(Semaphore::new(0));
    let permits = Arc::clone(&gate);
    let echo = move |_: Context, value: Value| {
        let permit = Arc::clone(&permits).acquire_owned();
        async move {
            permit.await.unwrap().forget();
            Ok(value)
        }
    };
    (TestServer::start_with(configure, |builder| builder.method("gated:echo", echo)), gate)
}
