//! The host names of nodes. While DNS fails or hangs, their last addresses stay in use (serve
//! stale, RFC 8767): an election needs new connections, and so does a heartbeat after a late one.

use std::collections::HashMap;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

/// How long a lookup is awaited if the name has addresses from before.
const PATIENCE: Duration = Duration::from_millis(50);

/// A name that was not used for so long is forgotten. Those of voters are used every few seconds.
const UNUSED_MAX: Duration = Duration::from_secs(3_600);

/// Resolves names, with one lookup at a time for each.
#[derive(Default)]
pub(crate) struct NodeResolver(Mutex<HashMap<String, watch::Sender<Lookup>>>);

/// The last lookup of a name.
struct Lookup {
    began: Instant,
    is_running: bool,
    /// The result of the last successful lookup.
    addresses: Vec<SocketAddr>,
    error: Option<io::Error>,
}

impl NodeResolver {
    /// Returns the addresses of `host:port`.
    pub(crate) async fn resolve(&self, name: &str) -> io::Result<Vec<SocketAddr>> {
        if let Ok(address) = name.parse() {
            return Ok(vec![address]);
        }
        let mut lookup = self.look_up(name)?;
        let deadline = lookup.borrow().began + PATIENCE;
        drop(timeout_at(deadline, lookup.wait_for(|it| !it.is_running)).await);
        let found = lookup.wait_for(|it| !it.is_running || !it.addresses.is_empty()).await;
        let found = found.map_err(io::Error::other)?;
        match &found.error {
            Some(error) if found.addresses.is_empty() => Err(io::Error::new(error.kind(), error.to_string())),
            _ => Ok(found.addresses.clone()),
        }
    }

    /// Begins a lookup, unless one runs. On its own thread, it outlives callers that give up.
    fn look_up(&self, name: &str) -> io::Result<watch::Receiver<Lookup>> {
        let (mut names, began) = (self.0.lock(), Instant::now());
        names.retain(|other, lookup| other == name || lookup.borrow().began.elapsed() < UNUSED_MAX);
        let new =
            || watch::Sender::new(Lookup { began, is_running: false, addresses: Vec::new(), error: None });
        let lookup = names.entry(name.to_owned()).or_insert_with(new);
        if !lookup.borrow().is_running {
            lookup.send_modify(|it| (it.began, it.is_running) = (began, true));
            let (name, shared) = (name.to_owned(), lookup.clone());
            let thread = std::thread::Builder::new().name("atlas-dns".into()).spawn(move || {
                let found = name.to_socket_addrs().map(Vec::from_iter);
                shared.send_modify(|it| it.finish(&name, found));
            });
            thread.inspect_err(|_| lookup.send_modify(|it| it.is_running = false))?;
        }
        Ok(lookup.subscribe())
    }
}

impl Lookup {
    fn finish(&mut self, name: &str, found: io::Result<Vec<SocketAddr>>) {
        if let Err(error) = &found
            && self.error.is_none()
            && !self.addresses.is_empty()
        {
            tracing::warn!(name, %error, "the name of a node cannot be resolved: its last addresses are used");
        }
        self.error = found.map(|addresses| self.addresses = addresses).err();
        self.is_running = false;
    }
}
