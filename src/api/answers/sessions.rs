//! The answers of `starling:*`, `sessions:*`, `system:*`, `metrics:*` and `demo:*`.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

use session::dispatch::MethodDescription;
use telemetry::CustomMetric;

answers! {
    /// The connection state in a token, with the spelling that existing clients read too.
    ConnectionState {
        connectd: bool,
        connected: bool,
        last_connected: Option<u64>,
    }
    /// A state token.
    SessionToken {
        token: String,
        /// Seconds.
        expires_in: u64,
        state: ConnectionState,
    }
    SessionFrames {
        watching: bool,
    }
    SessionSaved {
        /// Whether the value is on disk: that needs a state token and sessions.durable.
        saved: bool,
    }
    /// One value, or all.
    SessionValues {
        /// Null if it does not exist.
        value?: Option<Value>,
        values?: Option<BTreeMap<String, Value>>,
    }
    /// A session.
    #[derive(Deserialize)]
    SessionEntry {
        id: String,
        username: Option<String>,
        user_id: Option<String>,
        connected: bool,
        address: Option<String>,
        created_at: u64,
        /// The number of its subscriptions.
        topics: u64,
    }
    #[derive(Deserialize)]
    SessionList {
        sessions: Vec<SessionEntry>,
        cursor: Option<String>,
    }
    /// A request that is not answered yet.
    SessionCall {
        id: String,
        method: String,
        /// Milliseconds since it began.
        since: u64,
    }
    /// A session, and what it does.
    SessionDetails {
        session: SessionEntry,
        /// The topics and patterns that it is subscribed to.
        subscriptions: Vec<String>,
        /// Its requests that are not answered yet.
        in_flight: u64,
        /// Those of them that wait for something, the oldest first; at most 100.
        running: Vec<SessionCall>,
        /// Bytes that it has not read yet, or that wait until it is connected again.
        waiting_bytes: u64,
        /// The data that it has stored with `starling:set`.
        values: BTreeMap<String, Value>,
    }
    SessionDisconnected {
        disconnected: bool,
        ended: bool,
    }
    /// The custom metrics, ordered by name.
    MetricDefinitions {
        metrics: Vec<CustomMetric>,
    }
    MetricsPage {
        text: String,
    }
    /// What occupies the memory of the server, in bytes.
    ServerMemory {
        /// All that the process occupies; null where the system does not tell it.
        resident: Option<u64>,
        /// What it may occupy.
        available: Option<u64>,
        /// Keys and values of the store.
        keys: u64,
        /// Histories of topics.
        histories: u64,
        /// What waits for clients that read slowly.
        slow_clients: u64,
        /// What waits for clients that have lost their connection.
        disconnected_clients: u64,
        /// New objects of universes, and the cache of others.
        universes: u64,
    }
    #[derive(Deserialize)]
    ProcessorProfile {
        /// The stacks that were met, each with the number of samples, as tools for flame graphs
        /// read them.
        stacks: String,
    }
    Pong {
        /// Milliseconds since the Unix epoch.
        timestamp: u64,
        /// Seconds.
        uptime: f64,
    }
    MethodList {
        methods: Vec<MethodDescription>,
    }
    DemoSteps {
        steps: u32,
    }
    DemoSent {
        sent: bool,
    }
    DemoScheduled {
        scheduled: bool,
    }
}
