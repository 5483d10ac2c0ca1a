//! The configuration: all options in one tree, and the sources of their values.
//!
//! Defaults are overridden by the file, the file by environment variables, and these by flags.
//! Unknown keys are errors that suggest the most similar key, and all problems are reported at
//! once. The doc comment of an option is its manual: [`sample()`] writes `configs/helios.toml` from
//! them.

mod changes;
mod describe;
mod digests;
mod environment;
mod file;
mod legacy_keys;
mod listen_address;
mod load;
mod private_paths;
mod problems;
mod redaction;
mod running;
mod sample;
mod secret_files;
mod user_sections;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::gateway::{ConsoleOptions, GatewayOptions};
use crate::methods::{DemoOptions, HookOptions, KvOptions, ServiceOptions};
use accounts::{AccountOptions, TokenOptions};
use backup::BackupOptions;
use cluster::ClusterOptions;
use graphql::GraphQlOptions;
use hub::{Access, SlowPolicy, TopicOptions};
use jobs::QueueOptions;
use plugins::PluginOptions;
use proxy::ProxyOptions;
use redis::AtlasOptions;
use research::ResearchOptions;
use session::dispatch::{LimitBy, LimitOptions, MethodDefaults, PolicyOptions};
use session::{ConnectionOptions, SessionOptions};
use socket_io::SocketIoOptions;
use store::StoreOptions;
use telemetry::TelemetryOptions;
use universes::UniverseOptions;

pub use environment::variables as environment_variables;
pub(crate) use file::FileWatcher;
pub use file::read_file;
pub use legacy_keys::migrated;
pub use load::{ConfigFlag, ConfigSources};
pub use problems::{ConfigProblem, ConfigProblems};
pub use running::RunningConfig;
pub use sample::sample;

/// All options of a server.
#[derive(Clone, Default, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Config {
    /// The HTTP server and the WebSocket upgrade.
    pub gateway: GatewayOptions,
    /// The console: pages for operators and developers.
    pub console: ConsoleOptions,
    /// WebSocket connections.
    pub connections: ConnectionOptions,
    /// Clients of Socket.IO.
    pub socket_io: SocketIoOptions,
    /// GraphQL.
    pub graphql: GraphQlOptions,
    /// Sessions: the state of a client that outlives its connection.
    pub sessions: SessionOptions,
    /// State tokens: a client presents one to resume its session.
    pub tokens: TokenOptions,
    /// Accounts: users, passwords and logins.
    pub auth: AccountOptions,
    /// Rate limits for calls of methods.
    pub limits: LimitOptions,
    /// Defaults for methods that do not set their own.
    pub methods: MethodDefaults,
    /// The namespace `demo`: methods to try things out.
    pub demo: DemoOptions,
    /// The namespace `kv`: the key-value store for clients.
    pub kv: KvOptions,
    /// HTTP hooks: an endpoint of the application that answers methods and decides who may do what.
    pub hooks: HookOptions,
    /// Services: clients that provide methods for everybody.
    pub services: ServiceOptions,
    /// Topics: publish and subscribe (pub/sub).
    pub topics: TopicOptions,
    /// The job queue: background jobs.
    pub jobs: QueueOptions,
    /// Universes: branchable state.
    pub universes: UniverseOptions,
    /// The research workspace: hypotheses, measured algorithms, projects.
    pub research: ResearchOptions,
    /// The durable store.
    pub store: StoreOptions,
    /// Backups of the store on schedule.
    pub backup: BackupOptions,
    /// The TCP port of the store, for Redis clients and JSON lines.
    pub atlas: AtlasOptions,
    /// A cluster: several nodes that are one durable store, and one server.
    pub cluster: ClusterOptions,
    /// Plugins: code that examines commands, events, hypotheses and reports.
    pub plugins: PluginOptions,
    /// The reverse proxy: HTTP in front of other servers. Its backends and routes change while it
    /// runs: by `helios proxy`, by /admin/proxy or by a file.
    pub proxy: ProxyOptions,
    /// Logs, metrics and traces.
    pub telemetry: TelemetryOptions,
}

/// The secret values, as JSON Pointers.
const SECRETS: [&str; 11] = [
    "/atlas/password",
    "/auth/admin_password",
    "/backup/key",
    "/backup/s3/secret_key",
    "/hooks/secret",
    "/research/keys",
    "/research/model/key",
    "/telemetry/traces/header",
    "/tokens/key",
    "/tokens/previous_key",
    "/topics/nats/password",
];

/// The names, addresses and files of one node of a cluster, as JSON pointers.
const OF_ONE_NODE: [&str; 16] = [
    "/atlas/listen",
    "/atlas/tls",
    "/cluster/advertise",
    "/cluster/client_url",
    "/cluster/join",
    "/cluster/listen",
    "/cluster/node",
    "/cluster/peers",
    "/cluster/read_listen",
    "/cluster/tls/cert",
    "/cluster/tls/key",
    "/console/listen",
    "/gateway/listen",
    "/gateway/tls",
    "/store/data_dir",
    "/telemetry/listen",
];

impl Config {
    /// Returns the configuration as JSON, with secrets replaced by "***", also those in URLs.
    pub fn redacted(&self) -> serde_json::Value {
        let mut shown = serde_json::to_value(self).unwrap_or_default();
        for place in SECRETS {
            if let Some(secret) = shown.pointer_mut(place).filter(|secret| *secret != "") {
                *secret = "***".into();
            }
        }
        redaction::redact_urls(&mut shown);
        shown
    }

    /// Returns what the audit log compares at a start. On a cluster that leaves out the options in
    /// which nodes differ, or each new leader would look like a change.
    pub(crate) fn audited(&self) -> serde_json::Value {
        let mut shown = self.redacted();
        for place in OF_ONE_NODE.iter().filter(|_| self.cluster.raft) {
            shown.pointer_mut(place).map(serde_json::Value::take);
        }
        shown
    }

    /// Returns all rate limits: those of `[limits]`, and the policy `demo` of
    /// `gateway.api_requests_max`.
    pub(crate) fn rate_limits(&self) -> LimitOptions {
        let requests = self.gateway.api_requests_max.min(PolicyOptions::CAPACITY_MAX);
        let mut limits = self.limits.clone();
        limits.policies.entry("demo".to_owned()).or_insert(PolicyOptions {
            face: "demo".to_owned(),
            by: LimitBy::Address,
            capacity: requests,
            refill: requests,
            per: self.gateway.api_window,
            window: true,
            ..PolicyOptions::default()
        });
        limits
    }

    /// Validates the values. Returns the key and the description of each problem.
    pub fn problems(&self) -> Vec<(String, String)> {
        let rooms = [
            ("gateway", self.gateway.problems()),
            ("console", self.console.problems()),
            ("connections", self.connections.problems()),
            ("socket_io", self.socket_io.problems()),
            ("graphql", self.graphql.problems()),
            ("sessions", self.sessions.problems()),
            ("tokens", self.tokens.problems()),
            ("auth", self.auth.problems()),
            ("methods", self.methods.problems()),
            ("universes", self.universes.problems()),
            ("research", self.research.problems()),
            ("store", self.store.problems()),
            ("backup", self.backup.problems()),
            ("atlas", self.atlas.problems()),
            ("cluster", self.cluster.problems()),
            ("hooks", self.hooks.problems()),
            ("plugins", self.plugins.problems()),
            ("proxy", self.proxy.problems()),
            ("telemetry", self.telemetry.problems()),
        ];
        let named = |(room, problems): (&str, Vec<(&str, String)>)| {
            let room = room.to_owned();
            problems.into_iter().map(move |(key, text)| (format!("{room}.{key}"), text)).collect::<Vec<_>>()
        };
        let topics = self.topics.problems().into_iter();
        let topics = topics.map(|(key, text)| (format!("topics.{key}"), text));
        let limits = self.limits.problems().into_iter();
        let limits = limits.map(|(key, text)| (format!("limits.{key}"), text));
        let jobs = self.jobs.problems().into_iter();
        let jobs = jobs.map(|(key, text)| (format!("jobs.{key}"), text));
        let rooms = rooms.into_iter().flat_map(named);
        let storage = named(("store", self.storage_problems()));
        rooms
            .chain(topics)
            .chain(limits)
            .chain(jobs)
            .chain(self.namespace_problems())
            .chain(storage)
            .collect()
    }

    /// Returns the options of namespaces that contradict other sections.
    fn namespace_problems(&self) -> Vec<(String, String)> {
        let (outbox, mut problems) = (self.connections.outbox_bytes_max.0, Vec::new());
        let nats = &self.topics.nats;
        let anybody_registers = self.auth.enabled && self.auth.registration && !self.hooks.connect;
        for (name, rules) in &self.topics.namespaces {
            let mut add =
                |key, text: &str| problems.push((format!("topics.namespaces.{name}.{key}"), text.to_owned()));
            if rules.slow != SlowPolicy::Disconnect && rules.slow_bytes.0 + rules.max_size.0 > outbox {
                add(
                    "slow_bytes",
                    "and max_size together must fit into connections.outbox_bytes_max, beyond which a slow connection is closed",
                );
            }
            if rules.durable && self.universes.enabled && matches!(&**name, "universe" | "universes") {
                add(
                    "durable",
                    "must be false: a restart can lose events of universes, and a durable topic would report no gap",
                );
            }
            let is_received = nats.mirror.contains(name) || nats.import.contains(name);
            if rules.subscribe == Access::Owner && is_received && nats.enabled() && anybody_registers {
                add(
                    "subscribe",
                    "\"owner\" needs auth.registration = false if the namespace comes from NATS: anybody could register the name that a user has on another server",
                );
            }
        }
        problems
    }

    /// Returns the options of the store that contradict those of other sections.
    fn storage_problems(&self) -> Vec<(&'static str, String)> {
        if self.store.in_memory {
            let needs_disk =
                [("cluster.raft", self.cluster.raft), ("backup.every", !self.backup.every.is_zero())];
            let set = needs_disk.into_iter().filter(|(_, is_set)| *is_set);
            return set
                .map(|(key, _)| ("in_memory", format!("does not work with {key}, which needs a disk")))
                .collect();
        }
        let public = &self.gateway.public_dir;
        let is_open = self.gateway.serves_files() && crate::gateway::lies_in(&self.store.data_dir, public);
        let text = || format!("lies in gateway.public_dir ({}), which everybody can read", public.display());
        Vec::from_iter(is_open.then(|| ("data_dir", text())))
    }
}
