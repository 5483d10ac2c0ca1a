//! A dry run of the server when its node starts. A follower does not run one, so it would report
//! ready with options that it cannot lead with, and a rolling restart would spread them to all.

use std::io;
use std::sync::Arc;

use tokio::sync::oneshot;
use tracing::subscriber::{NoSubscriber, with_default};

use super::MakeBuilder;
use crate::app::builder::HeliosBuilder;
use crate::app::domain::ServerDomain;
use crate::app::registry;
use crate::app::remote_topics::RemoteTopics;
use crate::app::start::{StartError, check_jobs};
use crate::app::storage::Storage;
use crate::app::topic_channels::TopicChannels;
use crate::config::{Config, RunningConfig};
use crate::gateway::ThreadRuntime;
use crate::methods;
use listener::ListenError;
use store::{Store, StoreDeps, StoreOptions};

/// Assembles the server on an empty store in memory, and drops it. It opens no port, and calls no
/// handler or plugin.
pub(super) async fn dry_run(config: &Config, make: Arc<MakeBuilder>) -> Result<(), StartError> {
    RemoteTopics::check(&config.topics)?;
    let (config, (sender, result)) = (isolated(config), oneshot::channel());
    let run = move || {
        let assembled = ThreadRuntime::block_on(async { assemble(&config, make()).await });
        drop(sender.send(assembled));
    };
    // Its log would tell of new keys and roles.
    let silently = move || {
        with_default(NoSubscriber::new(), run);
        tracing::callsite::rebuild_interest_cache();
    };
    std::thread::Builder::new().name("helios-dry-run".into()).spawn(silently).map_err(ListenError::Start)?;
    result
        .await
        .unwrap_or_else(|_| Err(io::Error::other("its builder has panicked")))
        .map_err(ListenError::Start)?
}

/// Leaves out NATS, plugins, and what needs the data. Only the host of `hooks.url` is looked up.
fn isolated(config: &Config) -> Config {
    let mut config = config.clone();
    config.topics.nats = hub::NatsOptions::default();
    config.plugins.dir.clear();
    config.auth.admin_user.clear();
    if config.cluster.raft {
        // A leader has this namespace even if the topics of the application are disabled.
        match config.topics.enabled {
            true => methods::add_cluster_topics(&mut config.topics),
            false => config.atlas.topics.retain(|topic| topic != "cluster:events"),
        }
    }
    config
}

async fn assemble(config: &Config, builder: HeliosBuilder) -> Result<(), StartError> {
    session::check_namespaces(&builder.providers)?;
    check_jobs(config, &builder.jobs)?;
    let store =
        Store::open(&StoreOptions { in_memory: true, ..StoreOptions::default() }, StoreDeps::default())?;
    let storage = Storage::on_store(config, store, Vec::new()).await?;
    let domain = ServerDomain::open(config, &storage, None).await?;
    let running = RunningConfig::new(config, None, (&storage.store, &storage.audit), |_| {});
    registry::build((config, &running), &storage, &domain, builder.methods, builder.hooks)?;
    if config.atlas.address().is_some() {
        TopicChannels::open(&domain.hub, &config.atlas.topics, &Arc::default())?;
    }
    domain.close().await;
    // Nothing of it is needed.
    drop(storage.store.close().await);
    Ok(())
}
