//! A TCP proxy for fault injection: cuts the connections between client and server after any number
//! of bytes.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

/// A TCP proxy on the loopback interface. It forwards bytes unchanged until it is told to cut: then
/// all connections are closed at once, and new ones are accepted again.
#[derive(Debug)]
pub struct TestProxy {
    address: SocketAddr,
    state: Arc<ProxyState>,
    listening: JoinHandle<()>,
}

#[derive(Debug)]
struct ProxyState {
    server: Mutex<String>,
    delay: Mutex<Duration>,
    cut: Mutex<CancellationToken>,
    /// How many more bytes to forward to the server and to the client before the cut.
    up: AtomicU64,
    down: AtomicU64,
    /// How many bytes were forwarded to the server and to the client.
    carried_up: AtomicU64,
    carried_down: AtomicU64,
}

const ENDLESS: u64 = u64::MAX / 2;

impl TestProxy {
    /// Starts a proxy to `server`, given as host and port. Needs a tokio runtime.
    ///
    /// # Panics
    /// If it cannot listen on the loopback interface.
    pub async fn to(server: &str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback can be listened on");
        let address = listener.local_addr().expect("it has an address");
        let state = Arc::new(ProxyState {
            server: Mutex::new(server.to_owned()),
            delay: Mutex::default(),
            cut: Mutex::default(),
            up: AtomicU64::new(ENDLESS),
            down: AtomicU64::new(ENDLESS),
            carried_up: AtomicU64::new(0),
            carried_down: AtomicU64::new(0),
        });
        let listening = tokio::spawn(listen(listener, Arc::clone(&state)));
        Self { address, state, listening }
    }

    /// The WebSocket URL of the proxy, such as `ws://127.0.0.1:40000/ws`.
    pub fn ws_url(&self) -> String {
        format!("ws://{}/ws", self.address)
    }

    /// The address that it listens on, for other protocols.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Forwards new connections to another server, for one that restarts on another port.
    pub fn forward_to(&self, server: &str) {
        server.clone_into(&mut self.state.server.lock());
    }

    /// Makes all connections slow: each piece of up to 16 KiB waits so long, in both directions.
    pub fn delay(&self, delay: Duration) {
        *self.state.delay.lock() = delay;
    }

    /// Cuts all connections now.
    pub fn cut(&self) {
        self.state.cut();
    }

    /// Cuts all connections after `bytes` more bytes to the server.
    pub fn cut_after_sent_to_server(&self, bytes: u64) {
        self.state.up.store(bytes, Ordering::SeqCst);
    }

    /// Cuts all connections after `bytes` more bytes to the client.
    pub fn cut_after_sent_to_client(&self, bytes: u64) {
        self.state.down.store(bytes, Ordering::SeqCst);
    }

    /// The number of bytes forwarded to the server and to the client.
    pub fn forwarded_bytes(&self) -> (u64, u64) {
        (self.state.carried_up.load(Ordering::SeqCst), self.state.carried_down.load(Ordering::SeqCst))
    }
}

impl Drop for TestProxy {
    fn drop(&mut self) {
        self.listening.abort();
        self.cut();
    }
}

impl ProxyState {
    fn cut(&self) {
        self.up.store(ENDLESS, Ordering::SeqCst);
        self.down.store(ENDLESS, Ordering::SeqCst);
        // Last: whoever notices the cut may set the next limit.
        std::mem::take(&mut *self.cut.lock()).cancel();
    }
}

async fn listen(listener: TcpListener, state: Arc<ProxyState>) {
    while let Ok((client, _)) = listener.accept().await {
        let server = state.server.lock().clone();
        let state = Arc::clone(&state);
        let cut = state.cut.lock().clone();
        tokio::spawn(async move {
            let Ok(server) = TcpStream::connect(server).await else { return };
            let _ = (client.set_nodelay(true), server.set_nodelay(true));
            let (mut from_client, mut to_client) = client.into_split();
            let (mut from_server, mut to_server) = server.into_split();
            let up =
                copy_until_cut(&mut from_client, &mut to_server, &state.up, &state.carried_up, &state.delay);
            let down = copy_until_cut(
                &mut from_server,
                &mut to_client,
                &state.down,
                &state.carried_down,
                &state.delay,
            );
            tokio::select! {
                () = cut.cancelled() => {}
                whole = up => if !whole && !cut.is_cancelled() { state.cut() },
                whole = down => if !whole && !cut.is_cancelled() { state.cut() },
            }
        });
    }
}

/// Copies bytes until the connection ends. Returns `false` if the limit for a cut was reached.
async fn copy_until_cut(
    from: &mut (impl AsyncReadExt + Unpin),
    to: &mut (impl AsyncWriteExt + Unpin),
    left: &AtomicU64,
    carried: &AtomicU64,
    delay: &Mutex<Duration>,
) -> bool {
    let mut buffer = [0; 16 * 1024];
    loop {
        let Ok(count @ 1..) = from.read(&mut buffer).await else { return true };
        let delay = *delay.lock();
        if !delay.is_zero() {
            tokio::time::sleep(delay).await;
        }
        // In one step, because a test may set the limit at any time.
        let before =
            left.update(Ordering::SeqCst, Ordering::SeqCst, |left| left.saturating_sub(count as u64));
        let may = before.min(count as u64) as usize;
        if to.write_all(&buffer[..may]).await.is_err() {
            return true;
        }
        carried.fetch_add(may as u64, Ordering::SeqCst);
        if before <= count as u64 {
            return false;
        }
    }
}
