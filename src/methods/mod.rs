//! The built-in methods, one file or folder for each namespace.
//!
//! A method translates a request into calls of the crates below: it checks permissions, converts
//! parameters and results, and maps errors. `protocol-spec/methods/` describes each namespace, as
//! `system:methods` does; a test writes it.

mod accounts;
mod activity;
mod backups;
mod cluster;
mod cluster_events;
mod config;
mod demo;
mod diagnosis;
mod errors;
mod http_hooks;
mod jobs;
mod kv;
mod limits;
mod metrics;
mod namespace;
mod options;
mod overview;
mod page;
mod plugins;
mod proxy;
mod research;
mod services;
mod session_frames;
mod sessions;
mod sessions_admin;
mod system;
mod token;
mod topics;
mod universes;

pub use crate::api::{ConfigVersion, OptionChange, OptionDescription};
pub use cluster_events::{add_cluster_topics, publish_cluster_events};
pub use config::{ChangedBy, ConfigControl, ConfigError, NewConfig, config_entry};
pub use http_hooks::{HookOptions, add_http_hooks};
pub use jobs::{JobAuditTrail, publish_job_events};
pub use kv::{KvAccess, KvNamespaceOptions};
pub use options::{DemoOptions, KvOptions, ServiceOptions};
pub use proxy::ProxyRecords;
pub use research::publish_research_events;
pub use topics::{TopicDeps, publish_metrics};
pub use universes::publish_universe_expirations;

use std::sync::Arc;

use ::accounts::{Accounts, KeyRing};
use ::cluster::Administrator;
use ::jobs::JobQueue;
use ::plugins::Plugins;
use ::research::Research;
use ::universes::Universes;
use backup::BackupOptions;
use base::Clock;
use hub::TopicOptions;
use session::SessionOptions;
use session::dispatch::{RateLimiter, RegistryBuilder};
use store::Store;
use telemetry::Metrics;

/// Registers the namespace `system`.
pub fn add_system(to: &mut RegistryBuilder, clock: &Clock, metrics: &Arc<Metrics>) {
    system::add(to, clock, metrics);
    diagnosis::add(to, metrics);
}

/// Registers what an operator looks at first: the state of the server, its activity and its log.
pub fn add_overview(
    to: &mut RegistryBuilder,
    metrics: &Arc<Metrics>,
    store: &Store,
    backups: &BackupOptions,
) {
    overview::add(to, metrics, store, backups);
}

/// Registers the namespace `demo`: methods to try things out and to test clients.
pub fn add_demo(to: &mut RegistryBuilder) {
    demo::add(to);
}

/// Registers the namespace `kv`.
pub fn add_kv(
    to: &mut RegistryBuilder,
    places: (&Store, Option<&Universes>, &Plugins),
    options: &KvOptions,
    topics: &TopicDeps,
    jobs: Option<(&JobQueue, &JobAuditTrail)>,
) {
    let jobs = jobs.map(|jobs| job_deps(jobs, topics, options, places.2));
    kv::add(to, places, options, (topics, jobs.as_ref()));
}

fn job_deps(
    (queue, trail): (&JobQueue, &JobAuditTrail),
    topics: &TopicDeps,
    kv: &KvOptions,
    plugins: &Plugins,
) -> jobs::JobDeps {
    jobs::JobDeps {
        queue: queue.clone(),
        topics: topics.clone(),
        kv_everyone: kv.everyone && kv.enabled,
        kv_rules: Arc::new(kv::KeyRules::new(kv)),
        trail: trail.clone(),
        plugins: plugins.clone(),
        searches: base::BlockingPool::new(4, 2),
    }
}

/// Registers the namespace `jobs`.
pub fn add_jobs(
    to: &mut RegistryBuilder,
    jobs: (&JobQueue, &JobAuditTrail),
    topics: &TopicDeps,
    kv: &KvOptions,
    plugins: &Plugins,
) {
    jobs::add(to, &job_deps(jobs, topics, kv, plugins));
}

/// Registers the namespace `backups`. `files` is the data directory; without it, only keys are
/// backed up.
pub fn add_backups(
    to: &mut RegistryBuilder,
    options: &BackupOptions,
    store: &Store,
    accounts: Option<&Accounts>,
) {
    backups::add(to, options, store, accounts);
}

/// Registers the namespace `plugins`.
pub fn add_plugins(to: &mut RegistryBuilder, all: &Plugins, accounts: Option<&Accounts>) {
    plugins::add(to, all, accounts);
}

/// Registers the namespace `starling`: methods of the caller's own session.
pub fn add_sessions(to: &mut RegistryBuilder) {
    sessions::add(to);
}

/// Registers the namespaces `topic` and `metrics`.
pub fn add_topics(to: &mut RegistryBuilder, topics: &TopicDeps) {
    topics::add(to, topics);
}

/// Registers the namespaces `universe` and `universes`.
pub fn add_universes(
    to: &mut RegistryBuilder,
    all: &Universes,
    kv: &KvOptions,
    topics: &TopicDeps,
    plugins: &Plugins,
) {
    universes::add(to, all, kv, topics, plugins);
}

/// Registers only the methods of `universe` that a read replica can answer.
pub fn add_universe_reads(to: &mut RegistryBuilder, all: &Universes, kv: &KvOptions) {
    universes::UniverseReader::new(all, kv).add(to);
}

/// Registers the namespace `research`. With `everyone`, callers need no permission.
pub fn add_research(to: &mut RegistryBuilder, research: &Research, everyone: bool, topics: &TopicDeps) {
    research::add(to, research, everyone, topics);
}

/// Registers the namespaces of accounts: `auth`, `users`, `roles`, `audit`.
pub fn add_accounts(to: &mut RegistryBuilder, accounts: &Accounts, research: Option<&Research>) {
    accounts::add(to, accounts, research);
}

/// Registers the namespace `limits`.
pub fn add_limits(to: &mut RegistryBuilder, limits: &RateLimiter, accounts: Option<&Accounts>) {
    limits::add(to, limits, accounts);
}

/// Registers the methods of `metrics` for the custom metrics of the application.
pub fn add_custom_metrics(
    to: &mut RegistryBuilder,
    metrics: &Arc<Metrics>,
    store: &Store,
    accounts: Option<&Accounts>,
) {
    metrics::add(to, metrics, store, accounts);
}

/// Registers the namespace `proxy`.
pub fn add_proxy(to: &mut RegistryBuilder, records: &ProxyRecords, accounts: Option<&Accounts>) {
    proxy::add(to, records, accounts);
}

/// Registers the namespace `cluster`, whose methods fail on a server that is not part of one.
pub fn add_cluster(
    to: &mut RegistryBuilder,
    administrator: Option<&Administrator>,
    accounts: Option<&Accounts>,
) {
    cluster::add(to, administrator, accounts);
}

/// Registers the namespace `services`: clients that provide methods for everybody. With durable
/// sessions, their methods are restored unless the name is taken, so register all others first.
pub fn add_services(to: &mut RegistryBuilder, options: &ServiceOptions, kept: (&Store, &SessionOptions)) {
    services::add(to, options, kept);
}

/// Registers the namespace `sessions`.
pub fn add_sessions_admin(to: &mut RegistryBuilder, accounts: Option<&Accounts>) {
    session_frames::add(to, accounts);
    sessions_admin::add(to, accounts);
}

/// Registers the namespace `config`.
pub fn add_config(to: &mut RegistryBuilder, running: Arc<dyn ConfigControl>, accounts: Option<&Accounts>) {
    config::add(to, running, accounts);
}

/// Registers the namespace `token`.
pub fn add_token(to: &mut RegistryBuilder, ring: &KeyRing, accounts: Option<&Accounts>) {
    token::add(to, ring, accounts);
}

/// Adds the topics on which the server announces events of jobs.
pub fn add_job_topics(to: &mut TopicOptions) {
    jobs::add_topics(to);
}

/// Adds the topics on which the server announces events of universes.
pub fn add_universe_topics(to: &mut TopicOptions) {
    universes::add_topics(to);
}

/// Adds the topics on which the server announces events of research.
pub fn add_research_topics(to: &mut TopicOptions) {
    research::add_topics(to);
}

/// Adds the topic of the server's own metrics.
pub fn add_metrics_topics(to: &mut TopicOptions) {
    topics::add_metrics_topics(to);
}

/// Opens the topics `demo:*` and the server's statistics to everybody.
pub fn add_demo_topics(to: &mut TopicOptions) {
    demo::add_topics(to);
}
