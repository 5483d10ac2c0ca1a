//! The state that all connections of the port share.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use prometheus::{Histogram, IntCounter};
use serde_json::Value as Json;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::channels::Channels;
use super::client_list::ClientList;
use super::commands::COMMANDS;
use super::cursors::Cursors;
use super::draining::DrainDeadline;
use super::eviction::ClientMemory;
use super::notifications::{KeyspaceEvents, Notifications};
use super::options::AtlasOptions;
use super::pending_logins::PendingLogins;
use super::publish::ChannelTopics;
use super::relay::{ClientRelay, PeerRequest};
use accounts::Accounts;
use plugins::Plugins;
use store::{Key, Keyspace, Store, reserved};

/// The shared state of the port.
#[derive(Debug)]
pub(super) struct PortState {
    pub(super) store: Store,
    pub(super) options: AtlasOptions,
    /// The accounts, if the options let clients authenticate with them.
    pub(super) accounts: Option<Accounts>,
    /// Which keys clients without an account see.
    pub(super) keyspace: Keyspace,
    /// On a node of a cluster: where clients go if another node leads.
    pub(super) relay: Option<Arc<dyn ClientRelay>>,
    pub(super) cursors: Cursors,
    /// Publish/subscribe.
    pub(super) channels: Arc<Channels>,
    /// Topics of the server that are channels as well.
    pub(super) topics: Option<Arc<dyn ChannelTopics>>,
    pub(super) client_list: ClientList,
    /// Keyspace notifications.
    pub(super) notifications: Notifications,
    /// Plugins that decide about commands.
    pub(super) plugins: Option<Plugins>,
    /// Cancelled to stop the program, if a client may do that.
    pub(super) shutdown: Option<CancellationToken>,
    /// Keys that FLUSHALL does not delete.
    pub(super) protected_keys: Arc<[Key]>,
    /// Whether an HTTP request on the port has been logged.
    pub(super) http_logged: AtomicBool,
    /// Whether a snapshot is being written in the background.
    saving: AtomicBool,
    pub(super) clients: AtomicUsize,
    pub(super) memory: ClientMemory,
    /// The connections that may still execute requests.
    pub(super) executing: TaskTracker,
    pub(super) drain: DrainDeadline,
    /// Cancelled when the port is dropped. That blocks a thread, which may have subscribers.
    pub(super) dropped: CancellationToken,
    pub(super) pending_logins: PendingLogins,
    pub(super) accepted: AtomicU64,
    pub(super) commands: AtomicU64,
    /// In the order of the command table, then one for JSON lines.
    metrics: Vec<CommandMetrics>,
}

#[derive(Debug)]
struct CommandMetrics {
    ok: IntCounter,
    error: IntCounter,
    duration: Histogram,
}

impl PortState {
    /// Starts a snapshot in the background, unless one that was started here is still running. The
    /// log, LASTSAVE and INFO report the result, as in Redis.
    pub(super) fn save_in_background(self: &Arc<Self>) -> Result<(), String> {
        if self.saving.swap(true, Ordering::AcqRel) {
            return Err("ERR Background save already in progress".to_owned());
        }
        let port = Arc::clone(self);
        tokio::spawn(async move {
            drop(port.store.snapshot().await);
            port.saving.store(false, Ordering::Release);
        });
        Ok(())
    }

    /// Whether a snapshot is being written in the background.
    pub(super) fn is_saving(&self) -> bool {
        self.saving.load(Ordering::Acquire)
    }

    /// Whether clients should connect again: another node leads the cluster.
    pub(super) fn has_moved(&self) -> bool {
        self.relay.as_ref().is_some_and(|relay| !relay.serves_here())
    }

    /// How many other nodes have what was written: every write is on a majority before it is
    /// answered.
    pub(super) async fn replicas(&self) -> i64 {
        let Some(relay) = &self.relay else { return 0 };
        let peers = relay.peers(PeerRequest::List).await.unwrap_or_default();
        let votes = |peer: &&Json| peer["state"] != "learner";
        let voters = peers.as_object().map_or(0, |peers| peers.values().filter(votes).count());
        (voters / 2) as i64
    }

    pub(super) fn new(
        store: Store,
        options: AtlasOptions,
        accounts: Option<Accounts>,
        keyspace: Keyspace,
        relay: Option<Arc<dyn ClientRelay>>,
        (channels, topics): (Arc<Channels>, Option<Arc<dyn ChannelTopics>>),
        (shutdown, plugins): (Option<CancellationToken>, Option<Plugins>),
    ) -> Arc<Self> {
        let notifications = Notifications::default();
        let events = KeyspaceEvents::parse(options.notify_keyspace_events.as_bytes());
        notifications.set(events.unwrap_or_default(), &store);
        let atlas = store.atlas_metrics();
        let metrics =
            COMMANDS.iter().map(|command| command.name).chain(["json"]).map(|name| CommandMetrics {
                ok: atlas.commands.with_label_values(&[name, "ok"]),
                error: atlas.commands.with_label_values(&[name, "error"]),
                duration: atlas.command_duration.with_label_values(&[name]),
            });
        let metrics = metrics.collect();
        let limit = telemetry::limit_or_share(options.connections_memory_max, 8);
        let memory =
            ClientMemory::new(limit, &channels, atlas.connections_refused.with_label_values(&["memory"]));
        Arc::new(Self {
            store,
            accounts: accounts.filter(|_| options.accounts),
            pending_logins: PendingLogins::new(&options),
            memory,
            options,
            keyspace,
            relay,
            cursors: Cursors::default(),
            channels,
            topics,
            client_list: ClientList::default(),
            notifications,
            plugins,
            shutdown,
            protected_keys: if keyspace == Keyspace::Application { reserved() } else { Arc::new([]) },
            http_logged: AtomicBool::new(false),
            saving: AtomicBool::new(false),
            drain: DrainDeadline::default(),
            dropped: CancellationToken::new(),
            executing: TaskTracker::new(),
            clients: AtomicUsize::new(0),
            accepted: AtomicU64::new(0),
            commands: AtomicU64::new(0),
            metrics,
        })
    }

    /// Counts commands that were answered together: each by its index in the table and whether it
    /// succeeded.
    pub(super) fn count(&self, answered: &[(usize, bool)], took: Duration) {
        self.commands.fetch_add(answered.len() as u64, Ordering::Relaxed);
        for (command, ok) in answered {
            let Some(metrics) = self.metrics.get(*command) else { continue };
            if *ok { &metrics.ok } else { &metrics.error }.inc();
            metrics.duration.observe(took.as_secs_f64());
        }
    }
}
