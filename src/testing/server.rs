//! A server that runs on its own thread, for tests.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use tokio::sync::oneshot;

use super::logs;
use crate::app::{DrainOutcome, Helios, HeliosBuilder, RunningServer};
use crate::config::Config;
use client::{Client, ClientOptions};
use hub::Hub;
use session::Starlings;
use store::Store;
use telemetry::Metrics;

/// A server that listens on a free loopback port until it is dropped. Dropping it fails the test if
/// a secret was logged or an invariant of the server does not hold.
#[derive(Debug)]
pub struct TestServer {
    http_url: String,
    ws_url: String,
    starlings: Starlings,
    hub: Hub,
    metrics: Arc<Metrics>,
    stop: Option<oneshot::Sender<Stop>>,
    thread: Option<JoinHandle<()>>,
    store: Store,
    atlas: Option<SocketAddr>,
    proxy: Vec<SocketAddr>,
    /// The data directory, removed at the end.
    directory: PathBuf,
}

/// How long sessions, topics and metrics may take to become consistent at the end of a test.
const SETTLE_MAX: Duration = Duration::from_secs(5);

#[derive(Debug)]
enum Stop {
    AtOnce,
    InOrder(mpsc::Sender<DrainOutcome>),
}

impl TestServer {
    /// Starts a server with the demo methods and the playground.
    pub fn start() -> Self {
        Self::start_with(|_| {}, |builder| builder)
    }

    /// Starts a server with its own options and methods. `build` runs on the thread of the server.
    /// The rate limit of REST is 100 requests a second for each caller.
    ///
    /// # Panics
    /// If the server does not start.
    pub fn start_with(
        configure: impl FnOnce(&mut Config),
        build: impl FnOnce(HeliosBuilder) -> HeliosBuilder + Send + 'static,
    ) -> Self {
        Self::start_boxed(Box::new(configure), Box::new(build))
    }

    /// Not generic, so that a thread and a runtime are not compiled again for each test.
    fn start_boxed(
        configure: Box<dyn FnOnce(&mut Config) + '_>,
        build: Box<dyn FnOnce(HeliosBuilder) -> HeliosBuilder + Send>,
    ) -> Self {
        logs::watch();
        let mut config = Config::default();
        config.gateway.listen.set_port(0);
        config.gateway.workers = 2;
        config.gateway.playground = true;
        config.demo.enabled = true;
        config.kv.everyone = true;
        config.universes.everyone = true;
        config.jobs.everyone = true;
        config.research.everyone = true;
        // A test polls for its conditions, and would soon use up a caller's one request a second.
        config.limits.policies.entry("api".to_owned()).and_modify(|policy| policy.refill = 100);
        let directory = unused_directory();
        config.store.data_dir.clone_from(&directory);
        configure(&mut config);
        let (started, ready) = mpsc::channel();
        let (stop, stopped) = oneshot::channel();
        let thread = std::thread::spawn(move || {
            actix_rt::System::new().block_on(async move {
                let server = build(Helios::builder().config(config)).start().await.expect("it starts");
                let ports = (server.atlas_address(), server.proxy_addresses().to_vec());
                let urls = (server.http_url(), server.ws_url(), ports);
                let metrics = Arc::clone(server.metrics());
                let handles =
                    (server.starlings().clone(), server.hub().clone(), metrics, server.store().clone());
                let _ = started.send((urls, handles));
                finish(server, stopped.await.unwrap_or(Stop::AtOnce)).await;
            });
        });
        let ((http_url, ws_url, (atlas, proxy)), (starlings, hub, metrics, store)) =
            ready.recv().expect("the server starts");
        let (stop, thread) = (Some(stop), Some(thread));
        Self { http_url, ws_url, starlings, hub, metrics, stop, thread, store, atlas, proxy, directory }
    }

    /// The base URL for HTTP, such as `http://127.0.0.1:40000`.
    pub fn http_url(&self) -> &str {
        &self.http_url
    }

    /// The URL for WebSocket connections, such as `ws://127.0.0.1:40000/ws`.
    pub fn ws_url(&self) -> &str {
        &self.ws_url
    }

    /// The host and port of the server.
    pub fn address(&self) -> &str {
        self.http_url.split("//").nth(1).unwrap_or_default()
    }

    /// The connected clients and their sessions.
    pub fn starlings(&self) -> &Starlings {
        &self.starlings
    }

    /// The pub/sub hub with all topics.
    pub fn hub(&self) -> &Hub {
        &self.hub
    }

    /// The addresses of the reverse proxy, if the options enable it.
    pub fn proxy_addresses(&self) -> &[SocketAddr] {
        &self.proxy
    }

    /// The address of the store's TCP port, if the options enable it.
    pub fn atlas_address(&self) -> Option<SocketAddr> {
        self.atlas
    }

    /// The key-value store.
    pub fn store(&self) -> &Store {
        &self.store
    }

    /// The metrics.
    pub fn metrics(&self) -> &Metrics {
        &self.metrics
    }

    /// The metrics of connections, messages and calls.
    pub fn connection_metrics(&self) -> Arc<session::ConnectionMetrics> {
        self.metrics.group()
    }

    /// Connects a client that speaks the current protocol, and receives its `hello`.
    ///
    /// # Panics
    /// If the server refuses the connection.
    pub async fn peer(&self) -> Client {
        let mut peer = self.connect(&ClientOptions::default()).await;
        peer.receive().await.expect("hello");
        peer
    }

    /// Connects a client without the subprotocol, as existing clients do.
    ///
    /// # Panics
    /// If the server refuses the connection.
    pub async fn plain_peer(&self) -> Client {
        self.connect(&ClientOptions { plain: true, ..ClientOptions::default() }).await
    }

    /// Connects a client with its own options.
    ///
    /// # Panics
    /// If the server refuses the connection.
    pub async fn connect(&self, options: &ClientOptions) -> Client {
        Client::connect(&self.ws_url, options).await.expect("the server accepts")
    }

    /// Starts a graceful shutdown. The returned channel receives the result at the end.
    ///
    /// # Panics
    /// If called twice.
    pub fn drain(&mut self) -> mpsc::Receiver<DrainOutcome> {
        let (done, drained) = mpsc::channel();
        let stop = self.stop.take().expect("a server stops once");
        let _ = stop.send(Stop::InOrder(done));
        drained
    }

    /// Waits until sessions, topics and metrics are consistent. Returns the difference if they
    /// still are not at the end of the time.
    fn difference(&self) -> Option<String> {
        let began = Instant::now();
        loop {
            let difference = self.stop.as_ref().and_then(|_| self.starlings.difference());
            if difference.is_none() || std::thread::panicking() || began.elapsed() > SETTLE_MAX {
                return difference;
            }
            std::thread::park_timeout(Duration::from_millis(5));
        }
    }
}

async fn finish(server: RunningServer, stop: Stop) {
    match stop {
        Stop::AtOnce => server.stop().await,
        Stop::InOrder(done) => {
            let _ = done.send(server.drain().await);
        }
    }
}

impl Drop for TestServer {
    fn drop(&mut self) {
        let difference = self.difference();
        drop(self.stop.take());
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
        // Ignores errors: a test with its own data directory has none here.
        let _ = std::fs::remove_dir_all(&self.directory);
        let lines = logs::found();
        // A test that already fails is not reported twice.
        if !std::thread::panicking() {
            assert!(lines.is_empty(), "secrets were logged: {lines:#?}");
            assert_eq!(difference, None, "an invariant does not hold");
            assert_eq!(
                self.metrics.group::<jobs::JobMetrics>().slots_freed.get(),
                0,
                "a slot of a worker was forgotten"
            );
        }
    }
}

/// Returns a directory name that no other test server uses.
fn unused_directory() -> PathBuf {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    let name = format!("helios-test-{}-{}", std::process::id(), NEXT.fetch_add(1, Ordering::Relaxed));
    std::env::temp_dir().join(name)
}
