//! Topics: publish/subscribe with per-topic history and presence.
//!
//! `topic` describes a topic, `publication` a message, and `history` its replay buffer. `shard`
//! and `round` do the fan-out to many subscribers, `multicast` leaves it to other nodes,
//! `subscriber` tracks each of them, and `lagging` those with a backlog. `subscribe` and `publish`
//! hold the public operations, `presence` knows which sessions are in a topic, `maintenance` runs
//! the timers, `durable_history` handles histories that outlive the process (`loading` and
//! `read_through` read them), `replication` those with a copy on a standby, `outlet` publications
//! between servers, and `mirror` topics that another server owns. A topic's lock orders its
//! publications, so that every subscriber gets them in that order.
//!
//! Not here on purpose: sockets and sessions (a subscriber is anything that implements
//! [`Listener`]), keys and values, and authorization, which callers check first.

mod backlog;
mod batch;
#[cfg(any(debug_assertions, feature = "testing"))]
mod consistency;
mod durable_history;
mod ephemeral;
mod fanout;
mod filter;
mod history;
mod lagging;
mod listener;
mod loading;
mod maintenance;
mod member_description;
mod metrics;
mod mirror;
mod multicast;
mod namespace;
mod nats_options;
mod notices;
mod options;
mod outlet;
mod patterns;
mod position;
mod presence;
mod presence_page;
mod publication;
mod publish;
mod publish_error;
mod publish_request;
mod queries;
mod read_through;
mod replication;
mod round;
mod shard;
mod subscribe;
mod subscriber;
mod subscription;
mod topic;
mod topic_table;

pub use backlog::BacklogBytes;
pub use durable_history::{AppendFuture, HistoryStore, NotPersisted, StoredHistory};
pub use filter::{Filter, Tags};
pub use listener::{DeliveryError, Frame, FrameBatch, Listener};
pub use member_description::MemberDescription;
pub use metrics::TopicMetrics;
pub use mirror::{HistoryQuery, HistoryTail, SequencedPublication, TopicMirror};
pub use multicast::{MulticastGroup, RemoteSocket};
pub use namespace::TopicNamespace;
pub use nats_options::NatsOptions;
pub use options::{Access, InvalidAccess, NamespaceOptions, SenderOption, SlowPolicy, TopicOptions};
pub use outlet::{Outlet, PublicationStamp};
pub use position::Position;
pub use presence_page::{PresenceGrouping, PresenceMember, PresencePage};
pub use publish::{PreparedPublication, PublishReceipt, StartedPublication};
pub use publish_error::PublishError;
pub use publish_request::{PublishRequest, Sender};
pub use queries::{HistoryEntry, TopicListEntry, TopicSummary, TopicTotals};
pub use replication::{ReplicationSource, STANDBYS_MAX, TopicChanges, TopicReplica};
pub use subscribe::{PositionLost, StartedSubscription, SubscribeError, SubscribeRequest};
pub use subscription::Subscription;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};

use parking_lot::{Mutex, RwLock};
use tokio::sync::{Notify, Semaphore, oneshot};

use self::maintenance::Tasks;
use self::namespace::Namespaces;
use self::read_through::ReplayMemory;
use self::replication::ChangeQueue;
use self::shard::Shard;
use self::topic_table::TopicTable;
use base::{Clock, Random};
use protocol::Codec;

/// All topics of a server. Clones share the same state.
#[derive(Clone, Debug)]
pub struct Hub(Arc<Inner>);

/// The dependencies of a [`Hub`].
#[derive(Clone, Debug)]
pub struct HubDeps {
    /// The clock.
    pub clock: Clock,
    /// The metrics of topics.
    pub metrics: Arc<TopicMetrics>,
    /// Appends a complete WebSocket frame around a message.
    pub frame: fn(Codec, &[u8], &mut Vec<u8>),
    /// Bytes that may be queued for one subscriber before its connection gets to write: a quarter
    /// of its outbox.
    pub burst_bytes: usize,
    /// Stores durable histories, if the server has a store.
    pub histories: Option<Arc<dyn HistoryStore>>,
    /// Takes publications to other servers, if there are any.
    pub outlet: Option<Arc<dyn Outlet>>,
}

#[derive(Debug)]
struct Inner {
    deps: HubDeps,
    options: TopicOptions,
    namespaces: Namespaces,
    table: TopicTable,
    shards: RwLock<Vec<Arc<Shard>>>,
    tasks: Mutex<Tasks>,
    /// Wakes the maintenance, which sleeps while there are no tasks.
    tasks_changed: Notify,
    /// Publications whose fan-out is running; bounds the queues of the shards.
    in_flight: Arc<Semaphore>,
    /// The same for persisted ones. Their publishers may hold all of `in_flight` meanwhile.
    persisted_in_flight: Arc<Semaphore>,
    /// Distinguishes topics of this process from those of an earlier one.
    epoch: u32,
    /// Global sequence number: orders publications of all topics.
    sequence: AtomicU64,
    /// Total bytes of all histories.
    history_bytes: AtomicU64,
    replay_memory: ReplayMemory,
    /// Publishers waiting for their publication to come back from the [`HistoryStore`], by
    /// publication id.
    pending_publishes: Mutex<HashMap<u64, oneshot::Sender<usize>>>,
    last_publish_id: AtomicU64,
    changes: [ChangeQueue; STANDBYS_MAX],
    closed: AtomicBool,
}

impl Hub {
    /// Creates a hub without topics. Timers only run while [`Hub::run_maintenance`] does.
    pub fn new(options: &TopicOptions, deps: HubDeps) -> Self {
        let epoch = Random::from_system().next_u64() as u32;
        Self(Arc::new(Inner {
            namespaces: Namespaces::new(options, epoch, deps.histories.as_deref()),
            table: TopicTable::default(),
            shards: RwLock::default(),
            tasks: Mutex::new(Tasks::new()),
            tasks_changed: Notify::new(),
            in_flight: Arc::new(Semaphore::new(options.in_flight_max)),
            persisted_in_flight: Arc::new(Semaphore::new(options.in_flight_max)),
            epoch,
            sequence: AtomicU64::new(0),
            history_bytes: AtomicU64::new(0),
            replay_memory: ReplayMemory::new(options.history_bytes_max.0),
            pending_publishes: Mutex::default(),
            last_publish_id: AtomicU64::new(0),
            changes: Default::default(),
            closed: AtomicBool::new(false),
            options: options.clone(),
            deps,
        }))
    }

    /// Returns the namespace of a topic, if it is configured.
    pub fn namespace(&self, topic: &str) -> Option<&Arc<TopicNamespace>> {
        self.0.namespaces.of(topic)
    }

    /// Returns the options.
    pub fn options(&self) -> &TopicOptions {
        &self.0.options
    }
}
