//! The second stage of a start: topics, universes, jobs and rate limits on top of the store.

use std::sync::Arc;

use super::proxy;
use super::remote_topics::RemoteTopics;
use super::start::StartError;
use super::storage::Storage;
use crate::adapters::{
    RateLimitCheckpoints, StoreHistories, TopicReplicator, delete_stored_sessions, serve_rate_limits,
};
use crate::config::Config;
use crate::methods::{self, JobAuditTrail, ProxyRecords, TopicDeps};
use ::proxy::ProxySockets;
use base::Random;
use hub::{HistoryStore, Hub, HubDeps, TopicOptions};
use jobs::JobQueue;
use research::Research;
use session::dispatch::RateLimiter;
use session::write_message_frame;
use universes::Universes;

/// What the methods work with.
#[derive(Debug)]
pub(super) struct ServerDomain {
    pub(super) hub: Hub,
    pub(super) topics: TopicDeps,
    remote_topics: RemoteTopics,
    /// On a cluster: the way of volatile topics to the next leader.
    pub(super) topic_replicator: Option<Arc<TopicReplicator>>,
    /// The universes, if they are enabled.
    pub(super) universes: Option<Universes>,
    /// The job queue, if it is enabled.
    pub(super) queue: Option<JobQueue>,
    pub(super) job_audit: JobAuditTrail,
    /// The research workspace, if it is enabled.
    pub(super) research: Option<Research>,
    pub(super) limits: RateLimiter,
    pub(super) limit_checkpoints: RateLimitCheckpoints,
    /// The reverse proxy, if it is enabled.
    pub(super) proxy: Option<ProxyRecords>,
}

impl ServerDomain {
    pub(super) async fn open(
        config: &Config,
        storage: &Storage,
        sockets: Option<ProxySockets>,
    ) -> Result<Self, StartError> {
        let store = &storage.store;
        // The rate limits come first, because read replicas wait for them.
        let (limits, limit_checkpoints) = open_limits(config, storage);
        if !config.sessions.durable
            && let Err(error) = delete_stored_sessions(store).await
        {
            tracing::error!(%error, "cannot delete the stored sessions");
        }
        // A node has checked the CA file for NATS at its start. If the file is deleted later, each
        // new leader would exit here.
        if !config.cluster.raft {
            RemoteTopics::check(&config.topics)?;
        }
        let remote_topics = RemoteTopics::connect(&config.topics, &storage.metrics).await?;
        let (hub, topic_replicator) = open_hub(config, storage, &remote_topics).await?;
        let topics = TopicDeps::new(&hub);
        if let Some(administrator) = storage.administrator.clone() {
            storage.tasks.spawn(methods::publish_cluster_events(
                administrator,
                hub.clone(),
                storage.store.clone(),
            ));
        }
        let job_audit = JobAuditTrail::new(storage.accounts.as_ref());
        storage.tasks.spawn(job_audit.clone().run_maintenance(store.clone()));
        let mut domain = Self {
            hub,
            topics,
            remote_topics,
            topic_replicator,
            universes: None,
            queue: None,
            job_audit,
            research: None,
            limits,
            limit_checkpoints,
            proxy: None,
        };
        if let Err(error) = domain.open_optional(config, storage, sockets).await {
            domain.abort_start().await;
            return Err(error);
        }
        Ok(domain)
    }

    /// Opens the parts that can be disabled.
    async fn open_optional(
        &mut self,
        config: &Config,
        storage: &Storage,
        sockets: Option<ProxySockets>,
    ) -> Result<(), StartError> {
        if config.universes.enabled {
            let universes = self.universes.insert(Universes::open(&storage.store, &config.universes)?);
            storage.tasks.spawn(methods::publish_universe_expirations(universes.clone(), self.hub.clone()));
        }
        if config.jobs.enabled {
            let queue = self.queue.insert(JobQueue::new(&storage.store, &config.jobs, Random::from_system()));
            queue.grant_lease_grace().await;
            storage.tasks.spawn(queue.clone().run_maintenance());
            storage.tasks.spawn(methods::publish_job_events(queue.clone(), self.topics.clone()));
        }
        let beside = (self.queue.as_ref(), self.universes.as_ref());
        self.research = open_research(config, storage, beside, &self.topics)?;
        self.proxy = proxy::start(sockets, config, storage).await?;
        Ok(())
    }

    /// Closes what a start that has failed has opened, so that the program can try again.
    pub(super) async fn abort_start(&self) {
        self.hub.close();
        self.close().await;
    }

    /// Stops, and writes what is in memory only. No request runs any more.
    pub(super) async fn close(&self) {
        if let Some(records) = &self.proxy {
            records.proxy().close().await;
        }
        if let Some(universes) = &self.universes {
            universes.close().await;
        }
        self.job_audit.flush().await;
        self.limit_checkpoints.write().await;
        self.remote_topics.close().await;
    }
}

/// Opens the research workspace, if it is enabled, and starts its background tasks.
fn open_research(
    config: &Config,
    storage: &Storage,
    (queue, universes): (Option<&JobQueue>, Option<&Universes>),
    topics: &TopicDeps,
) -> Result<Option<Research>, StartError> {
    if !config.research.enabled {
        return Ok(None);
    }
    let accounts = storage.accounts.as_ref();
    let beside = (Some(&storage.plugins), universes);
    let research = Research::open(&storage.store, &config.research, &storage.audit, accounts, queue, beside);
    let research = research.map_err(StartError::Research)?;
    storage.tasks.spawn(research.clone().run_maintenance());
    storage.tasks.spawn(research.clone().rotate_keys());
    storage.tasks.spawn(research.clone().inform(storage.plugins.clone()));
    storage.tasks.spawn(methods::publish_research_events(research.clone(), topics.clone()));
    Ok(Some(research))
}

/// Creates the pub/sub hub and starts its background tasks.
async fn open_hub(
    config: &Config,
    storage: &Storage,
    remote: &RemoteTopics,
) -> Result<(Hub, Option<Arc<TopicReplicator>>), StartError> {
    let mut topics = config.topics.clone();
    if !topics.enabled {
        topics.namespaces.clear();
    } else if config.demo.enabled {
        methods::add_demo_topics(&mut topics);
    }
    let replicated = replicated_namespaces(config, storage, &topics);
    add_server_topics(config, storage, &mut topics);
    let histories = StoreHistories::open(&storage.store, &topics).await.map_err(StartError::Topics)?;
    let hub_deps = HubDeps {
        clock: storage.clock.clone(),
        metrics: storage.metrics.group(),
        frame: write_message_frame,
        burst_bytes: config.connections.outbox_bytes_max.0 / 4,
        histories: histories.clone().map(|histories| Arc::new(histories) as Arc<dyn HistoryStore>),
        outlet: remote.outlet(),
    };
    let hub = Hub::new(&topics, hub_deps);
    let replicator = replicate(&hub, &replicated, storage).await?;
    remote.start(&hub);
    storage.tasks.spawn(hub.clone().run_maintenance());
    if let Some(histories) = histories {
        storage.tasks.spawn(histories.follow(hub.clone()));
    }
    Ok((hub, replicator))
}

/// Adds the namespaces in which the server publishes its events.
fn add_server_topics(config: &Config, storage: &Storage, topics: &mut TopicOptions) {
    methods::add_metrics_topics(topics);
    if config.universes.enabled {
        methods::add_universe_topics(topics);
    }
    if config.jobs.enabled {
        methods::add_job_topics(topics);
    }
    if config.research.enabled {
        methods::add_research_topics(topics);
    }
    if storage.administrator.is_some() {
        methods::add_cluster_topics(topics);
    }
}

/// Only namespaces of the application continue on the next leader, and only if each publisher
/// learns of a publication that has failed. Other servers do not.
fn replicated_namespaces(config: &Config, storage: &Storage, topics: &TopicOptions) -> Vec<String> {
    // The configuration may have rules for these, too.
    let mut of_server = TopicOptions::default();
    add_server_topics(config, storage, &mut of_server);
    let of_nats = |name: &String| topics.nats.import.contains(name) || topics.nats.mirror.contains(name);
    let names = topics.namespaces.keys().filter(|name| !of_nats(name));
    names.filter(|name| !of_server.namespaces.contains_key(*name)).cloned().collect()
}

/// Restores the rate limits. On a cluster, the read replicas share them.
fn open_limits(config: &Config, storage: &Storage) -> (RateLimiter, RateLimitCheckpoints) {
    let limits = RateLimiter::new(&config.rate_limits(), &storage.clock, &storage.metrics);
    let checkpoints = RateLimitCheckpoints::open(&storage.store, &limits, config.limits.checkpoint_interval);
    storage.tasks.spawn(checkpoints.clone().run());
    if let Some(cluster) = &storage.administrator {
        storage.tasks.spawn(serve_rate_limits(limits.clone(), cluster.leader_calls()));
    }
    (limits, checkpoints)
}

/// On a cluster: continues the volatile topics of the previous leader, and replicates them.
async fn replicate(
    hub: &Hub,
    namespaces: &[String],
    storage: &Storage,
) -> Result<Option<Arc<TopicReplicator>>, StartError> {
    let Some(cluster) = &storage.administrator else { return Ok(None) };
    let taken = TopicReplicator::take_over(hub.replicate(namespaces), &storage.store, cluster).await;
    let replicator = Arc::new(taken.map_err(StartError::Topics)?);
    storage.tasks.spawn(Arc::clone(&replicator).run());
    Ok(Some(replicator))
}
